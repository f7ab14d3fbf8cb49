package replication

import (
	"bytes"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// scriptedLeader sends the messages of a leader to a replica whose peers are stopped.
type scriptedLeader struct {
	t    *testing.T
	to   *RaftGroup
	from MemberID
	term uint64
}

// newScriptedLeader returns a leader of a new term, whose follower has an empty log and a snapshot at index 100.
func newScriptedLeader(t *testing.T) *scriptedLeader {
	c := newTestCluster(t, 3, nil)
	c.stop("a")
	c.stop("b")
	g := c.replicas["c"].group.RaftGroup
	l := &scriptedLeader{t: t, to: g, from: "a", term: g.raft.CurrentTerm() + 10}
	l.install(100)
	return l
}

// snapshot returns a snapshot of the current term. Its token names the follower's own state, so no state transfer follows.
func (l *scriptedLeader) snapshot(index uint64) (req *raft.InstallSnapshotRequest, token []byte) {
	return &raft.InstallSnapshotRequest{
		SnapshotVersion: raft.SnapshotVersionMax, Term: l.term, LastLogIndex: index, LastLogTerm: l.term, Size: tokenBytes,
		Configuration: raft.EncodeConfiguration(l.to.raft.GetConfiguration().Configuration()), ConfigurationIndex: 1,
	}, snapshotToken{group: l.to.id, index: l.to.AppliedIndex(), term: l.term, node: l.from.Node()}.encode()
}

// install sends a snapshot, and fails the test if it is rejected.
func (l *scriptedLeader) install(index uint64) {
	l.t.Helper()
	req, token := l.snapshot(index)
	_, message, _ := groupOf(encodeInstall(l.to.id, req, token))
	answer, err := l.to.transport.handleInstall(l.t.Context(), l.from, message)
	if err != nil {
		l.t.Fatal(err)
	}
	if _, ok, err := decodeVoteAnswer(answer); !ok {
		l.t.Fatalf("the snapshot at %d was rejected: %v", index, err)
	}
}

// append sends the entries in (prev, last], all of the current term, and fails the test if they are rejected.
func (l *scriptedLeader) append(prev, last, commit uint64) {
	l.t.Helper()
	req := &raft.AppendEntriesRequest{Term: l.term, PrevLogEntry: prev, PrevLogTerm: l.term, LeaderCommitIndex: commit}
	for index := prev + 1; index <= last; index++ {
		req.Entries = append(req.Entries, &raft.Log{Index: index, Term: l.term, Type: raft.LogNoop})
	}
	message, err := encodeAppend(l.to.id, req, maxAppendBytes)
	if err != nil {
		l.t.Fatal(err)
	}
	_, message, _ = groupOf(message)
	answer, err := l.to.transport.handleAppend(l.t.Context(), l.from, message)
	if err != nil {
		l.t.Fatal(err)
	}
	var resp raft.AppendEntriesResponse
	if _, err := decodeAppendAnswer(l.to.member, answer, &resp); !resp.Success {
		l.t.Fatalf("the entries in (%d, %d] were rejected: %v", prev, last, err)
	}
}

func (l *scriptedLeader) wantLog(first, last uint64) {
	l.t.Helper()
	if f, e, _ := l.to.logs.extent(); f != first || e != last || l.to.raft.LastIndex() != last {
		l.t.Errorf("the log has entries %d to %d, and Raft's last index is %d; want %d to %d", f, e, l.to.raft.LastIndex(), first, last)
	}
}

// The leader sends entries again if the response is lost.
func TestEntriesAfterSnapshotCanBeResent(t *testing.T) {
	bubble.Test(t, testEntriesAfterSnapshotCanBeResent)
}

func testEntriesAfterSnapshotCanBeResent(t *testing.T) {
	l := newScriptedLeader(t)
	l.append(100, 103, 0)
	l.append(100, 105, 0)
	l.append(97, 106, 0)
	l.append(90, 95, 0)
	l.wantLog(101, 106)
}

func TestLateSnapshotKeepsAcknowledgedEntries(t *testing.T) {
	bubble.Test(t, testLateSnapshotKeepsAcknowledgedEntries)
}

func testLateSnapshotKeepsAcknowledgedEntries(t *testing.T) {
	l := newScriptedLeader(t)
	l.append(100, 105, 0)
	for _, index := range []uint64{100, 90, 103} {
		l.install(index)
		l.wantLog(101, 105)
	}
}

func TestSnapshotReplacesLongerConflictingLog(t *testing.T) {
	bubble.Test(t, testSnapshotReplacesLongerConflictingLog)
}

func testSnapshotReplacesLongerConflictingLog(t *testing.T) {
	l := newScriptedLeader(t)
	l.append(100, 110, 0)
	l.term++
	l.install(103)
	l.append(103, 103, 108)
	l.append(103, 105, 108)
	l.wantLog(104, 105)
}

// A message that ends within the snapshot says nothing about the entries that follow the snapshot.
func TestEntriesWithinSnapshotCommitNothingNewer(t *testing.T) {
	bubble.Test(t, testEntriesWithinSnapshotCommitNothingNewer)
}

func testEntriesWithinSnapshotCommitNothingNewer(t *testing.T) {
	l := newScriptedLeader(t)
	l.append(100, 105, 0)
	l.term++
	l.append(90, 95, 105)
	if got := l.to.raft.CommitIndex(); got > 100 {
		t.Errorf("the commit index is %d, want at most 100", got)
	}
}

// A message can be trimmed to one snapshot, and reach Raft after the next one has emptied the log.
func TestDelayedEntriesDoNotStartTheLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newScriptedLeader(t)
		delayed := trimToSnapshot(&raft.AppendEntriesRequest{
			RPCHeader: rpcHeader(l.from), Term: l.term, PrevLogEntry: 100, PrevLogTerm: l.term,
			Entries: []*raft.Log{{Index: 101, Term: l.term, Type: raft.LogNoop}},
		}, 100)
		l.install(200)
		if _, err := l.to.transport.handle(t.Context(), delayed, nil); err != nil {
			t.Fatal(err)
		}
		l.append(200, 202, 0)
		l.wantLog(201, 202)
	})
}

// A snapshot can wait for Raft while the leader sends it again, and continues with entries.
func TestDelayedSnapshotKeepsAcknowledgedEntries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newScriptedLeader(t)
		l.append(100, 103, 0)
		for _, index := range []uint64{90, 100, 102} {
			req, token := l.snapshot(index)
			req.RPCHeader = rpcHeader(l.from)
			if _, err := l.to.transport.handle(t.Context(), req, bytes.NewReader(token)); err == nil {
				t.Errorf("the snapshot at %d was installed", index)
			}
			l.wantLog(101, 103)
		}
	})
}
