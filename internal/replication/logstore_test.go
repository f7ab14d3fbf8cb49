package replication

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/s2"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
)

type logFixture struct {
	t     *testing.T
	disk  *storagetest.Disk
	store *storage.Store
	log   *logStore
	fatal []error
	full  int
}

func newLogFixture(t *testing.T, limits Limits) *logFixture {
	f := &logFixture{t: t, disk: storagetest.NewDisk()}
	f.open(limits)
	t.Cleanup(func() { f.store.Close() })
	return f
}

func (f *logFixture) open(limits Limits) {
	f.t.Helper()
	var err error
	if f.store, err = storage.Open("log", storage.Options{FS: f.disk.FS(), ForLog: true, MemTableBytes: 1 << 20}); err != nil {
		f.t.Fatal(err)
	}
	space, err := f.store.Space(3)
	if err != nil {
		f.t.Fatal(err)
	}
	f.log, err = openLog(space, limits.withDefaults(), func(err error) { f.fatal = append(f.fatal, err) }, func() { f.full++ })
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *logFixture) append(from, to uint64, size int) {
	f.t.Helper()
	var logs []*raft.Log
	for i := from; i <= to; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: 2, Type: raft.LogCommand, Data: bytes.Repeat([]byte{byte(i)}, size), AppendedAt: time.Unix(0, 5)})
	}
	if err := f.log.StoreLogs(logs); err != nil {
		f.t.Fatal(err)
	}
}

// check verifies that the log has the entries first through last, both by its reported indexes and by reading the
// entries.
func (f *logFixture) check(first, last uint64) {
	f.t.Helper()
	gotFirst, _ := f.log.FirstIndex()
	gotLast, _ := f.log.LastIndex()
	if gotFirst != first || gotLast != last {
		f.t.Errorf("log is %d to %d, want %d to %d", gotFirst, gotLast, first, last)
	}
	var l raft.Log
	for i := first; i != 0 && i <= last; i++ {
		if err := f.log.GetLog(i, &l); err != nil || l.Index != i || (len(l.Data) > 0 && l.Data[0] != byte(i)) {
			f.t.Errorf("entry %d is %+v, %v", i, l, err)
		}
	}
	for _, i := range []uint64{0, first - 1, last + 1} {
		if i >= first && i <= last && last != 0 {
			continue
		}
		if err := f.log.GetLog(i, &l); !errors.Is(err, raft.ErrLogNotFound) {
			f.t.Errorf("entry %d gave %v, want ErrLogNotFound", i, err)
		}
	}
	bytes := int64(0)
	for _, s := range f.log.sizes {
		bytes += int64(s)
	}
	if bytes != f.log.bytes || (last != 0 && len(f.log.sizes) != int(last-first+1)) {
		f.t.Errorf("accounting shows %d bytes in %d entries, but the sizes add up to %d", f.log.bytes, len(f.log.sizes), bytes)
	}
}

// wantViolation checks that a call has failed an assertion, and has stopped the replica.
func (f *logFixture) wantViolation(what string, err error) {
	f.t.Helper()
	if !errors.Is(err, errInvariant) || len(f.fatal) != 1 {
		f.t.Errorf("%s: got %v and the failures %v, want one violation", what, err, f.fatal)
	}
	f.fatal = nil
}

// Raft has chosen to compact entries 1 to 10 of 12. Before it does, a new leader removes the last two.
func TestLateCompactionKeepsTheLastEntry(t *testing.T) {
	f := newLogFixture(t, Limits{TrailingEntries: 1})
	f.append(1, 12, 10)
	f.log.snapshotTaken(10)
	if err := errors.Join(f.log.DeleteRange(11, 12), f.log.DeleteRange(1, 10)); err != nil {
		t.Fatal(err)
	}
	f.check(10, 10)
}

func TestAppliedEntriesAreNotDeleted(t *testing.T) {
	f := newLogFixture(t, Limits{})
	f.append(1, 12, 10)
	appliedTerm := uint64(2)
	f.log.applied = func() (index, term uint64, err error) { return 10, appliedTerm, nil }
	f.wantViolation("an applied entry", f.log.DeleteRange(10, 12))
	f.check(1, 12)
	appliedTerm = 3 // the state has come from another replica
	if err := f.log.DeleteRange(10, 12); err != nil {
		t.Fatal(err)
	}
	f.check(1, 9)
}

func TestLogStore(t *testing.T) {
	f := newLogFixture(t, Limits{TrailingBytes: 1 << 20, TrailingEntries: 3})
	f.check(0, 0)
	f.append(1, 1000, 10)
	f.check(1, 1000)
	f.append(1001, 1002, 0)
	if err := f.log.StoreLogs([]*raft.Log{{Index: 1004}}); err == nil {
		t.Error("an append with a gap was accepted")
	}
	// Replace a conflicting suffix.
	if err := f.log.DeleteRange(900, 1002); err != nil {
		t.Fatal(err)
	}
	f.check(1, 899)
	f.append(900, 950, 20)
	f.check(1, 950)
	f.wantViolation("a hole in the log", f.log.DeleteRange(100, 200))
	f.wantViolation("a prefix without a snapshot", f.log.DeleteRange(1, 500))
	f.wantViolation("an earlier term", f.log.StoreLog(&raft.Log{Index: 951, Term: 1}))
	// Delete a prefix. Some trailing entries are retained.
	f.log.snapshotTaken(949)
	f.wantViolation("a suffix in the snapshot", f.log.DeleteRange(949, 950))
	if err := f.log.DeleteRange(1, 500); err != nil {
		t.Fatal(err)
	}
	f.check(501, 950)
	if err := f.log.DeleteRange(501, 949); err != nil {
		t.Fatal(err)
	}
	f.check(948, 950)
	f.append(951, 960, 10)
	// Entries that are retained for a follower are not deleted.
	release := f.log.retainFrom(955)
	f.log.snapshotTaken(959)
	if err := f.log.DeleteRange(948, 959); err != nil {
		t.Fatal(err)
	}
	f.check(955, 960)
	release()
	f.store.Close()
	f.open(Limits{TrailingBytes: 1 << 20, TrailingEntries: 3})
	f.check(955, 960)
	// Delete the whole log.
	if err := f.log.DeleteRange(955, 960); err != nil {
		t.Fatal(err)
	}
	f.check(0, 0)
	f.log.snapshotTaken(1999)
	f.append(2000, 2001, 10)
	f.check(2000, 2001)
	f.log.close()
	if _, err := f.log.FirstIndex(); !errors.Is(err, ErrStopped) {
		t.Errorf("a closed log gave %v", err)
	}
	if len(f.fatal) != 0 {
		t.Errorf("the log reports a failure: %v", f.fatal)
	}
}

func TestLogRetentionByBytes(t *testing.T) {
	f := newLogFixture(t, Limits{TrailingBytes: 1000, SnapshotBytes: 4000})
	f.append(1, 30, 90) // about 100 bytes each
	if f.full != 0 {
		t.Error("the log is already full")
	}
	f.log.covered = 29
	if err := f.log.DeleteRange(1, 29); err != nil {
		t.Fatal(err)
	}
	first, _, _ := f.log.extent()
	if first < 19 || first > 22 {
		t.Errorf("the log begins at %d; want 1000 trailing bytes retained", first)
	}
	f.append(31, 60, 90)
	if f.full != 1 {
		t.Error("the log is not full after 4000 bytes")
	}
}

// A delayed AppendEntries request is extended with the entries that were appended during the delay.
func TestDelayedAppendIncludesNewerEntries(t *testing.T) {
	f := newLogFixture(t, Limits{})
	f.append(1, 6, 10)
	if err := f.log.StoreLog(&raft.Log{Index: 7, Term: 3}); err != nil {
		t.Fatal(err)
	}
	request := func(from, to uint64) (entries []*raft.Log) {
		for i := from; i <= to; i++ {
			entries = append(entries, &raft.Log{Index: i, Term: 2})
		}
		return entries
	}
	for _, test := range []struct {
		from, to, term, last uint64
	}{
		{from: 2, to: 3, term: 2, last: 6}, // entry 7 belongs to a later term
		{from: 6, to: 6, term: 2, last: 6},
		{from: 7, to: 7, term: 3, last: 7},
		{from: 9, to: 9, term: 3, last: 9}, // the log has been truncated since
	} {
		entries := f.log.appendNewer(request(test.from, test.to), test.term)
		for i, l := range entries {
			if l.Index != test.from+uint64(i) {
				t.Errorf("%+v: entry %d is where %d should be", test, l.Index, test.from+uint64(i))
			}
		}
		if last := entries[len(entries)-1].Index; last != test.last {
			t.Errorf("%+v: the last entry is %d", test, last)
		}
	}
	if err := f.log.DeleteRange(7, 7); err != nil {
		t.Fatal(err)
	}
	f.append(7, 40, 10)
	if n := len(f.log.appendNewer(request(8, 8), 2)); n != entriesPerMessage {
		t.Errorf("a message has %d entries", n)
	}
}

func TestStableStore(t *testing.T) {
	f := newLogFixture(t, Limits{})
	if _, err := f.log.Get([]byte("k")); err == nil || err.Error() != "not found" {
		t.Errorf("a missing key gave %v; raft wants the text \"not found\"", err)
	}
	if _, err := f.log.GetUint64([]byte("n")); err == nil || err.Error() != "not found" {
		t.Errorf("a missing key gave %v", err)
	}
	if err := f.log.Set([]byte("k"), []byte("v")); err != nil {
		t.Fatal(err)
	}
	if err := f.log.SetUint64([]byte("n"), 7); err != nil {
		t.Fatal(err)
	}
	f.disk = f.disk.Crash()
	f.store.Close()
	f.open(Limits{})
	v, err := f.log.Get([]byte("k"))
	n, err2 := f.log.GetUint64([]byte("n"))
	if string(v) != "v" || n != 7 || err != nil || err2 != nil {
		t.Errorf("after a power loss: %q, %v, %d, %v", v, err, n, err2)
	}
}

func TestLogEntryCodec(t *testing.T) {
	for _, l := range []raft.Log{
		{Index: 9, Type: raft.LogNoop, Term: 1},
		{Index: 9, Type: raft.LogCommand, Term: 1 << 60, Data: []byte("data"), AppendedAt: time.Unix(0, 12345)},
		{Index: 9, Type: raft.LogConfiguration, Term: 3, Data: []byte("data"), Extensions: []byte("ext")},
	} {
		var got raft.Log
		if err := decodeLog(&got, 9, appendLog(nil, &l)); err != nil || fmt.Sprint(got) != fmt.Sprint(l) {
			t.Errorf("%+v became %+v, %v", l, got, err)
		}
	}
}

func TestToken(t *testing.T) {
	want := snapshotToken{group: 5, index: 1 << 40, term: 3, node: "node-a"}
	b := want.encode()
	if len(b) != tokenBytes {
		t.Errorf("token has %d bytes, want %d", len(b), tokenBytes)
	}
	if got, err := decodeToken(b); got != want || err != nil {
		t.Errorf("got %+v, %v", got, err)
	}
	b[20]++
	if _, err := decodeToken(b); err == nil {
		t.Error("a damaged token was accepted")
	}
}

func TestCommandsCodec(t *testing.T) {
	commands := []AddressedCommand{{0, []byte("a")}, {1<<32 - 1, []byte{}}, {300, bytes.Repeat([]byte("b"), 1000)}}
	data := appendCommandsHeader(nil, 2)
	data = appendProposal(appendProposal(data, commands[:2]), commands[2:])
	got, sizes, err := decodeCommands(nil, nil, data)
	if err != nil || !reflect.DeepEqual(got, commands) || !slices.Equal(sizes, []int{2, 1}) {
		t.Errorf("got %v, %v, %v", got, sizes, err)
	}
	for n := range len(data) {
		if _, _, err := decodeCommands(nil, nil, data[:n]); err == nil {
			t.Errorf("the first %d bytes were accepted", n)
		}
	}
}

// Large entries are compressed if that makes them smaller, and no entry may decompress to more than the size limit.
func TestEntriesAreCompressed(t *testing.T) {
	noise := make([]byte, 2*minCompressBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	for i, c := range []struct {
		command    []byte
		compressed bool
	}{{make([]byte, 100), false}, {make([]byte, minCompressBytes), true}, {noise, false}, {make([]byte, maxCompressBytes), false}} {
		commands := []AddressedCommand{{7, c.command}}
		data := encodeEntry([]*proposal{{commands: commands}}, 0)
		got, _, err := decodeCommands(nil, nil, data)
		if err != nil || !reflect.DeepEqual(got, commands) || (len(data) < len(c.command)) != c.compressed {
			t.Errorf("command %d: %d bytes for %d, %v", i, len(data), len(c.command), err)
		}
		if size := len(data) + compressionSavings(&raft.Log{Data: data}); size < len(c.command) || size > len(c.command)+16 {
			t.Errorf("command %d counts as %d bytes", i, size)
		}
		if _, _, err := decodeCommands(nil, nil, data[:len(data)-1]); err == nil {
			t.Errorf("truncated command %d was accepted", i)
		}
	}
	large := appendProposal(appendCommandsHeader(nil, 1), []AddressedCommand{{7, make([]byte, maxCompressBytes)}})
	if _, _, err := decodeCommands(nil, nil, append([]byte{entryCompressed}, s2.Encode(nil, large)...)); err == nil {
		t.Error("an entry expanded beyond the limit")
	}
}

func FuzzDecoders(f *testing.F) {
	req := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 4, Entries: []*raft.Log{{Index: 5, Data: []byte("x")}}}
	b, _ := encodeAppend(1, req, 100)
	f.Add(b[4:])
	f.Add(appendProposal(appendCommandsHeader(nil, 1), []AddressedCommand{{3, []byte("c")}, {4, nil}}))
	f.Add(appendChecksumEntry(nil, entryChecksum, 300))
	f.Add(encodeEntry([]*proposal{{commands: []AddressedCommand{{3, make([]byte, minCompressBytes)}}}}, 8))
	f.Add(encodeVote(1, 2, 3, 4, true)[4:])
	f.Add(encodeInstall(1, &raft.InstallSnapshotRequest{}, snapshotToken{}.encode())[4:])
	f.Add(snapshotToken{node: "a"}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if req, err := decodeAppend("n", b); err == nil {
			again, err := encodeAppend(0, req, 1<<30)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := decodeAppend("n", again[4:]); err != nil {
				t.Fatalf("the decoded value does not round-trip: %v", err)
			}
		}
		_, _, _ = decodeCommands(nil, nil, b)
		if len(b) > 0 {
			_, _ = decodeChecksum(b)
		}
		_, _, _, _, _ = decodeVote(b)
		_, _, _ = decodeVoteAnswer(b)
		_, _, _ = decodeInstall("n", b)
		_, _ = decodeToken(b)
		_, _ = decodeAppendAnswer("n", b, new(raft.AppendEntriesResponse))
		_, _, _ = readStreamFrame(bytes.NewReader(b), nil)
		_ = decodeLog(new(raft.Log), 1, b)
	})
}

func TestAppendMessage(t *testing.T) {
	var req raft.AppendEntriesRequest
	req.Term, req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex = 4, 10, 3, 8
	for i := range uint64(20) {
		req.Entries = append(req.Entries, &raft.Log{Index: 11 + i, Term: 4, Data: make([]byte, 100)})
	}
	b, err := encodeAppend(9, &req, 1000)
	if err != nil {
		t.Fatal(err)
	}
	if n := len(req.Entries); n < 5 || n > 10 || len(b) > 1100 {
		t.Errorf("a message of 1000 bytes has %d entries, %d bytes", n, len(b))
	}
	group, b, err := groupOf(b)
	got, err2 := decodeAppend("from", b)
	if err != nil || err2 != nil || group != object.RaftGroupID(9) {
		t.Fatal(group, err, err2)
	}
	if got.Term != 4 || got.PrevLogEntry != 10 || got.PrevLogTerm != 3 || got.LeaderCommitIndex != 8 ||
		len(got.Entries) != len(req.Entries) || got.Entries[2].Index != 13 || string(got.ID) != "from" {
		t.Errorf("got %+v", got)
	}
	big := &raft.AppendEntriesRequest{Entries: []*raft.Log{{Index: 1, Data: make([]byte, 5000)}, {Index: 2}}}
	if _, err := encodeAppend(9, big, 1000); err != nil || len(big.Entries) != 1 {
		t.Errorf("a large entry: %d entries, %v", len(big.Entries), err)
	}
	if _, err := encodeAppend(9, &raft.AppendEntriesRequest{Entries: []*raft.Log{{Index: 7}}}, 1000); err == nil {
		t.Error("entries out of sequence were accepted")
	}
}
