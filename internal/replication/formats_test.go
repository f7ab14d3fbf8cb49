package replication

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

func TestFormatOfTheLog(t *testing.T) {
	g := formattest.Open(t, "raft-log")
	g.Constants("log entry kinds", formattest.Names{
		"commands": entryCommands, "checksum": entryChecksum, "compressed": entryCompressed, "background checksum": entryBackgroundChecksum,
		"split": entrySplit,
	})
	g.Constants("key prefixes of the log", formattest.Names{"entry": keyLog, "stable": keyStable, "snapshot": keySnapshot})
	g.Constants("Raft group and machine of the oracle", formattest.Names{"group": object.OracleRaftGroup, "machine": object.OracleMachine})
	g.Bytes("key of a log entry", logKey(0x0102))
	g.Bytes("key of the applied index", keyApplied)
	g.Bytes("key of the clock", keyClock)
	g.Bytes("stamped entry", encodeEntry([]*proposal{{commands: []AddressedCommand{{To: 7, Command: []byte("command")}}}}, 0x0108))
	g.Bytes("entry that advances the clock", encodeEntry([]*proposal{{kind: entryStamped}}, 0x0108))
	g.Bytes("key of the term history", keyTerms)
	g.Bytes("key of the received index", keyReceived)
	g.Bytes("key of the leader's note", keyLeaderNote)
	g.Constants("log entry kinds of version 13", formattest.Names{"leader note": entryLeaderNote})
	g.Bytes("key of the splits", keySplits)
	g.Bytes("key of a child's origin", keyOrigin)
	g.Bytes("member id", []byte(NewMemberID("node", 2, "DIRECTORY", 7)))
	g.Constants("records of the log store", formattest.Names{"replicas": replicasRecord})
	formattest.JSON[[]storedReplica](g, "replicas of a node")

	log := formattest.Fill[raft.Log](g)
	formattest.Binary(g, "log entry", &log, formattest.Appender(appendLog), func(b []byte) (*raft.Log, error) {
		l := new(raft.Log)
		err := decodeLog(l, log.Index, b)
		l.AppendedAt = l.AppendedAt.UTC()
		return l, err
	})
	encode := func(commands []AddressedCommand) []byte {
		return appendProposal(appendCommandsHeader(nil, 1), commands)
	}
	decode := func(b []byte) ([]AddressedCommand, error) {
		commands, _, err := decodeCommands(nil, nil, b)
		return commands, err
	}
	formattest.Binary(g, "commands of a log entry", formattest.Fill[[]AddressedCommand](g), encode, decode)
	formattest.Binary(g, "checksum entry", object.StateMachineID(300),
		func(id object.StateMachineID) []byte { return appendChecksumEntry(nil, entryChecksum, id) }, decodeChecksum)
	// The compressor may produce different bytes for the same input, so only decoding is checked.
	if got, err := decode([]byte("\x03\x0d\x14\x01\x01\x01\x07\x08a\x0d\x01")); err != nil || len(got) != 1 || string(got[0].Command) != "aaaaaaaa" {
		t.Errorf("a compressed entry decodes to %v, %v", got, err)
	}

	formattest.Skip(g, func(m *raft.SnapshotMeta) []any { return []any{&m.Peers} }) // used only by old versions of the Raft library
	formattest.JSON[storedSnapshot](g, "snapshot record")
	formattest.JSON[splitEntry](g, "split entry")
	formattest.JSON[childOrigin](g, "origin of a child")
	formattest.Binary(g, "snapshot record from raft's types", new(formattest.Fill[snapshotRecord](g)), func(r *snapshotRecord) []byte {
		b, _ := r.encode()
		return b
	}, decodeSnapshotRecord)
	g.Bytes("members of a Raft group", raft.EncodeConfiguration(formattest.Fill[raft.Configuration](g)))

	path := filepath.Join(t.TempDir(), "attempts")
	attempts, err := OpenApplyAttempts(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range []uint64{0x0102, 0x0304} { // the first attempt never finishes
		s, err := attempts.start(7)
		if err = errors.Join(err, s.begin(entry)); err != nil {
			t.Fatal(err)
		}
		s.setApplied(entry - 1)
	}
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	g.Lines("attempts file", fmt.Sprintf("%d bytes: %s", len(file), formattest.Escape(bytes.TrimRight(file, "\x00"))))
}

func TestFormatOfRaftMessages(t *testing.T) {
	g := formattest.Open(t, "raft-messages")
	g.Constants("Raft methods", formattest.Names{
		"append": methodAppend, "vote": methodVote, "pre vote": methodPreVote, "install": methodInstall,
		"timeout now": methodTimeoutNow, "checksum": methodChecksum, "indexes": methodReadIndex,
		"committed": methodCommitted, "conflict": methodConflict,
	})
	g.Constants("Raft streams and flags", formattest.Names{"state stream": streamState, "follower lease bit": uint64(followerLeaseBit)})
	const group = 0x01020304
	formattest.Use(g, func(int) raft.RPCHeader { return rpcHeader("a") })
	// The deprecated field is not sent.
	formattest.Skip(g, func(r *raft.AppendEntriesRequest) []any { return []any{&r.Leader} })
	formattest.Skip(g, func(r *raft.InstallSnapshotRequest) []any { return []any{&r.Leader, &r.Peers} })
	formattest.Skip(g, func(l *raft.Log) []any { return []any{&l.AppendedAt} }) // covered by the "log entry" golden entry

	entries := formattest.Fill(g, func(r *raft.AppendEntriesRequest) {
		for i, l := range r.Entries {
			l.Index = r.PrevLogEntry + 1 + uint64(i)
		}
	})
	formattest.Binary(g, "append entries", &entries, func(r *raft.AppendEntriesRequest) []byte {
		b, _ := encodeAppend(group, r, 1<<20)
		return b
	}, func(b []byte) (*raft.AppendEntriesRequest, error) { return decodeAppend("a", b[4:]) })

	type appended struct {
		response raft.AppendEntriesResponse
		promise  time.Duration
	}
	formattest.Binary(g, "append entries reply", formattest.Fill(g, func(a *appended) { a.promise = time.Second }),
		func(a appended) []byte { return encodeAppendAnswer(&a.response, a.promise) },
		func(b []byte) (a appended, err error) {
			a.promise, err = decodeAppendAnswer("a", b, &a.response)
			return a, err
		})

	type vote struct {
		term, lastIndex, lastTerm uint64
		transfer                  bool
	}
	formattest.Binary(g, "request vote", formattest.Fill[vote](g),
		func(v vote) []byte { return encodeVote(group, v.term, v.lastIndex, v.lastTerm, v.transfer) },
		func(b []byte) (v vote, err error) {
			v.term, v.lastIndex, v.lastTerm, v.transfer, err = decodeVote(b[4:])
			return v, err
		})

	type voted struct {
		term    uint64
		granted bool
	}
	formattest.Binary(g, "request vote reply", formattest.Fill[voted](g),
		func(v voted) []byte { return encodeVoteAnswer(v.term, v.granted) },
		func(b []byte) (v voted, err error) {
			v.term, v.granted, err = decodeVoteAnswer(b)
			return v, err
		})

	formattest.Binary(g, "install snapshot", new(formattest.Fill(g, func(r *raft.InstallSnapshotRequest) { r.Size = int64(len("token")) })),
		func(r *raft.InstallSnapshotRequest) []byte { return encodeInstall(group, r, []byte("token")) },
		func(b []byte) (*raft.InstallSnapshotRequest, error) {
			r, _, err := decodeInstall("a", b[4:])
			return r, err
		})
	formattest.Binary(g, "newest committed entry", formattest.Fill[entryID](g), formattest.Appender(appendEntryID), decodeEntryID)
	g.Bytes("request with a term or an index", encodeNumber(group, 0x0506))
	g.Bytes("request for the leader's indexes", encodeReadIndexRequest([]object.RaftGroupID{group, 5}, true))
	g.Bytes("checksum reply", encodeChecksumReply(formattest.Fill[Checksum](g)))
	formattest.Binary(g, "snapshot token", formattest.Fill[snapshotToken](g), snapshotToken.encode, decodeToken)
	g.Bytes("message between replaced members", addMemberIDs(appendU64(startMessage(group, 8), 5), "a@2.A", "b@3.B"))
}

func TestFormatOfStateTransfer(t *testing.T) {
	g := formattest.Open(t, "raft-state")
	g.Constants("frames of a state transfer", formattest.Names{"state": frameState, "keys": frameKeys, "end": frameEnd, "rejected": frameRejected})
	g.Constants("frames of a state transfer of version 13", formattest.Names{"leader note": frameLeaderNote})
	store, err := storage.Open("state", storage.Options{FS: storage.NewMemFS()})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	space, err := store.Space(1)
	if err != nil {
		t.Fatal(err)
	}
	batch := space.NewBatch()
	defer batch.Close()
	batch.Set([]byte("key"), []byte("value"))
	batch.SetMeta(keyApplied, appendU64(nil, 0x0102, 3))
	(&applier{batch: batch, index: 0x0101, term: 2}).endTerm()
	if err := batch.Commit(storage.NoSync); err != nil {
		t.Fatal(err)
	}
	snap, err := space.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()

	from, to := net.Pipe()
	sent := make(chan error, 1)
	go func() { sent <- errors.Join(sendSnapshot(&streamWriter{conn: from}, snap), from.Close()) }()
	stream, err := io.ReadAll(to)
	if err := errors.Join(err, <-sent); err != nil {
		t.Fatal(err)
	}
	g.Bytes("state transfer", stream)
	sum, err := hashSnapshot(t.Context(), snap, 0x0102, false)
	if err != nil {
		t.Fatal(err)
	}
	g.Lines("checksum of a state", fmt.Sprintf("%x of %d keys and %d bytes", sum.Hash, sum.Keys, sum.Bytes))
}
