package state

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// tx returns the id of test transaction n.
func tx(n int) object.TransactionID {
	return object.TransactionID{Node: "c", Incarnation: 1, Sequence: uint64(n)}
}

var two = []object.PartitionID{1, 2}

var bothTables = []command.TableVersion{{Table: directoryTable, Schema: schemaVersion}, {Table: staticTable, Schema: schemaVersion}}

// prep returns a Prepare of the given Writes.
func prep(t object.TransactionID, participants []object.PartitionID, writes ...*command.Write) *command.Prepare {
	for _, w := range writes {
		w.Schema = schemaVersion
	}
	return &command.Prepare{Transaction: t, Participants: participants, Part: command.TransactionPart{Tables: bothTables, Writes: writes}}
}

// effects returns a Prepare of the given precomputed effects.
func effects(t object.TransactionID, participants []object.PartitionID, list ...command.Effect) *command.Prepare {
	return &command.Prepare{Transaction: t, Participants: participants, Part: command.TransactionPart{Tables: bothTables, Effects: list}}
}

func effectOn(id object.ID, version object.LocationVersion, kind command.EffectKind, revision object.Revision, row []byte) command.Effect {
	return command.Effect{Target: command.Target{ID: id, Version: version, Row: row}, Kind: kind, Revision: revision}
}

func waitingPrepare(b *command.Prepare) *command.Prepare {
	b.Wait = true
	return b
}

func voteText(v *command.Vote) string {
	s := ""
	switch {
	case v.Rejection != nil:
		s = rejectionText(v.Rejection)
	case v.Err != nil:
		return v.Err.Code
	case v.Conflict == nil:
		return "yes"
	}
	if v.Conflict != nil {
		if s != "" {
			s += " "
		}
		s += "conflict"
		if v.Conflict.ID != "" {
			s += fmt.Sprintf(" %d", keyOf(v.Conflict.ID))
		}
	}
	return s
}

// answer describes any outcome in a few words.
func answer(o any) string {
	switch a := o.(type) {
	case *PendingCommand:
		return "waits"
	case *command.Result:
		return outcome(a)
	case *command.Vote:
		return voteText(a)
	case *command.DepartResult:
		if a.Rejection != nil {
			return rejectionText(a.Rejection)
		}
		return fmt.Sprintf("gone %v", a.Objects[0].Gone)
	case *command.FinalizeResult:
		return fmt.Sprintf("rest %d", len(a.Rest))
	case *command.ResolveResult:
		return a.State.String()
	case *command.SplitResult:
		return fmt.Sprintf("split state %d", a.State)
	case nil:
		return "nothing"
	}
	return fmt.Sprintf("%T", o)
}

func (f *fixture) says(what string, body command.Body, want string) any {
	f.t.Helper()
	if w, ok := body.(*command.Write); ok {
		w.Schema = schemaVersion
	}
	o := f.do(body)
	f.expect(what, answer(o), want)
	return o
}

// wantQueued executes a command and checks that it waits in the lock queue.
func (f *fixture) wantQueued(what string, body command.Body) *PendingCommand {
	f.t.Helper()
	return f.says(what, body, "waits").(*PendingCommand)
}

// ended checks the outcome of a queued command. want is "" if the command should still be waiting.
func (f *fixture) ended(what string, p *PendingCommand, want string) {
	f.t.Helper()
	got := ""
	select {
	case <-p.Done():
		got = answer(p.Outcome())
	default:
	}
	f.expect(what, got, want)
}

func commits(list ...object.TransactionID) *command.Finalize { return &command.Finalize{Commit: list} }
func aborts(list ...object.TransactionID) *command.Finalize  { return &command.Finalize{Abort: list} }

func newPair(t *testing.T) *fixture {
	f := newFixture(t, 1).allSlots(5)
	for id := 1; id <= 4; id++ {
		f.says("create", create(directoryTable, id, 10*id, 10), "1")
	}
	return f
}

func (f *fixture) revisionOf(table object.TableID, id int) object.Revision {
	f.t.Helper()
	b, found, err := f.space.Get(nil, objects.AppendKey(nil, idOf(table, id)))
	if err != nil || !found {
		f.t.Fatalf("object %d: %v", id, err)
	}
	return must(objects.Decode(b)).Revision
}

func (f *fixture) overlapsIntents(targets []command.Target, spans []command.Span) bool {
	return f.m.locks.Intents.Overlaps(targets, spans, func(locks.Intent) bool { return true })
}

func (f *fixture) hasIntents(id object.ID) bool {
	return f.overlapsIntents([]command.Target{{ID: id}}, nil)
}

// A Prepare validates, locks and stages its part atomically. The objects change at the commit, and other commands
// wait until then.
func TestPrepareStages(t *testing.T) {
	f := newPair(t)
	one, other := idOf(directoryTable, 1), idOf(directoryTable, 2)
	v := f.says("prepare", prep(tx(1), two, increment(directoryTable, 1, 10)), "yes").(*command.Vote)
	f.expect("returned", values(t, v.Results[0].Rows), "11")
	f.expect("unchanged", chunkOutcome(t, f.point(directoryTable, 2, 10)), "2,20,s")
	if !f.hasIntents(one) || f.hasIntents(other) {
		t.Fatal("the wrong objects have intents")
	}
	for _, reopened := range []bool{false, true} {
		if reopened {
			f.reopen()
		}
		if b, _, _ := f.space.Get(nil, objects.AppendKey(nil, one)); numberOf(t, must(objects.Decode(b)).Row) != 10 {
			t.Fatal("the object has changed")
		}
		f.says("others proceed", increment(directoryTable, 2, 10), "1")
		f.says("no wait", prep(tx(2), two, increment(directoryTable, 1, 10)), "locked conflict 1")
	}
	p := f.wantQueued("a write", increment(directoryTable, 1, 10))
	f.ended("still", p, "")
	f.says("commit", commits(tx(1)), "rest 0")
	f.ended("after the commit", p, "1")
	f.expect("both", chunkOutcome(t, f.point(directoryTable, 1, 10)), "1,12,s")
	if f.hasIntents(one) {
		t.Fatal("an intent remains")
	}
	f.says("its outcome", &command.Resolve{Transaction: tx(1)}, "committed")
	f.says("again", commits(tx(1)), "rest 0")
	f.says("an abort that is late", aborts(tx(1)), "rest 0")
	f.says("still", &command.Resolve{Transaction: tx(1)}, "committed")
	if n := len(f.m.Transactions()); n != 1 {
		t.Fatalf("%d transactions", n)
	}
}

// The row locks that a transaction depends on are stored for as long as it is prepared.
func TestPrepareStoresRequiredLocks(t *testing.T) {
	f := newPair(t)
	b := prep(tx(1), two, increment(directoryTable, 1, 10))
	b.Owner, b.DependentLocks = tx(2), []command.RowLocks{{Mode: command.ForKeyShare, IDs: []object.ID{idOf(directoryTable, 2)}}}
	f.says("prepare", b, "yes")
	f.reopen()
	f.expect("after a restart", fmt.Sprint(f.m.LockDependencies()[tx(2)]), fmt.Sprint(b.DependentLocks))
	f.says("commit", commits(tx(1)), "rest 0")
	f.expect("committed", fmt.Sprint(f.m.LockDependencies()), "map[]")
	f.reopen()
	f.expect("after another restart", fmt.Sprint(f.m.LockDependencies()), "map[]")
}

// An abort leaves nothing behind.
func TestAbortRestores(t *testing.T) {
	f := newPair(t)
	before := content(t, f.space)
	f.says("prepare", prep(tx(1), two, increment(directoryTable, 1, 10), create(directoryTable, 9, 1, 10), remove(directoryTable, 2, 10)), "yes")
	f.says("abort", aborts(tx(1)), "rest 0")
	for k, v := range content(t, f.space) {
		if k[0] != stored.PrefixResults && before[k] != v {
			t.Errorf("key %q was %q, is %q", k, before[k], v)
		}
	}
	f.says("unknown", aborts(tx(2)), "rest 0")
	f.says("not remembered", prep(tx(2), two, increment(directoryTable, 1, 10)), "yes")
}

// A transaction with one participant commits in one log entry and leaves no record.
func TestOneParticipant(t *testing.T) {
	f := newPair(t)
	f.says("one", prep(tx(1), two[:1], increment(directoryTable, 1, 10), increment(directoryTable, 1, 10), create(directoryTable, 9, 5, 12)), "yes")
	f.expect("changed", chunkOutcome(t, f.point(directoryTable, 1, 10)), "1,12,s")
	f.expect("created", chunkOutcome(t, f.point(directoryTable, 9, 12)), "9,5,s")
	if len(f.m.Transactions()) != 0 || !f.m.locks.Idle() {
		t.Fatal("state was left behind")
	}
	f.says("fails", prep(tx(2), two[:1], increment(directoryTable, 1, 10), create(directoryTable, 9, 5, 12)), "23505")
	f.expect("nothing was done", chunkOutcome(t, f.point(directoryTable, 1, 10)), "1,12,s")
	if s := f.m.Sizes()[directoryTable]; s.Objects != 5 {
		t.Fatalf("%+v", s)
	}
}

// Effects are validated against the revisions that the transaction read.
func TestEffects(t *testing.T) {
	f := newPair(t)
	one, two2, nine := idOf(directoryTable, 1), idOf(directoryTable, 2), idOf(directoryTable, 9)
	r1, r2 := f.revisionOf(directoryTable, 1), f.revisionOf(directoryTable, 2)
	if r1 == r2 {
		t.Fatal("objects written by two log entries have the same revision")
	}
	f.says("stale", effects(tx(1), two, effectOn(one, 10, command.EffectPut, r2, rowOf(1, 5, "s"))), "conflict 1")
	f.says("phantom", effects(tx(2), two, effectOn(one, 10, command.EffectPut, 0, rowOf(1, 5, "s"))), "conflict 1")
	f.says("gone", effects(tx(3), two, effectOn(nine, 10, command.EffectNone, r2, nil)), "conflict 9")
	if !f.m.locks.Idle() {
		t.Fatal("locks were leaked")
	}
	f.says("yes", effects(tx(4), two,
		effectOn(one, 10, command.EffectPut, r1, rowOf(1, 100, "x")), effectOn(two2, 10, command.EffectNone, r2, nil),
		effectOn(nine, 12, command.EffectPut, 0, rowOf(9, 9, "new"))), "yes")
	f.says("a shared lock is shared", effects(tx(5), two, effectOn(two2, 10, command.EffectNone, r2, nil)), "yes")
	if f.hasIntents(two2) {
		t.Fatal("readers wait for a transaction that only reads")
	}
	p := f.wantQueued("a write to an object in the read set", increment(directoryTable, 2, 10))
	f.says("commit", commits(tx(4)), "rest 0")
	f.ended("another reader remains", p, "")
	f.says("commit", commits(tx(5)), "rest 0")
	f.ended("no reader remains", p, "1")
	f.expect("put", chunkOutcome(t, f.point(directoryTable, 1, 10)), "1,100,x")
	f.expect("created", chunkOutcome(t, f.point(directoryTable, 9, 12)), "9,9,new")
	if r := f.revisionOf(directoryTable, 1); r&(1<<20) == 0 || r == r1 {
		t.Fatalf("revision %x", uint64(r))
	}
	f.says("delete", effects(tx(6), two, effectOn(nine, 12, command.EffectDelete, f.revisionOf(directoryTable, 9), nil)), "yes")
	f.says("commit", commits(tx(6)), "rest 0")
	f.says("its id is vacant", create(directoryTable, 9, 1, 0), "1")
	f.says("malformed", effects(tx(7), two, effectOn(one, 10, command.EffectPut, r1, nil)), "XX000")
	f.says("malformed", &command.Prepare{Transaction: tx(7), Participants: two,
		Part: command.TransactionPart{Effects: []command.Effect{effectOn(one, 10, command.EffectNone, r1, nil)}}}, "XX000")
}

// A Prepare checks ownership and descriptor versions before it takes locks.
func TestPrepareRejections(t *testing.T) {
	f := newPair(t)
	f.says("elsewhere", prep(tx(1), two, increment(directoryTable, 1, 10), increment(directoryTable, 50, 0)), "elsewhere")
	unsure := increment(directoryTable, 51, 10)
	unsure.Targets[0].MaybeStale = true
	f.says("unsure", prep(tx(2), two, unsure), "elsewhere")
	f.says("unsure alone", unsure, "elsewhere")
	f.says("sure", increment(directoryTable, 51, 10), "absent")
	old := prep(tx(3), two, increment(directoryTable, 1, 10))
	old.Part.Tables = []command.TableVersion{{Table: directoryTable, Schema: 7}}
	f.says("schema", old, "schema new")
	if !f.m.locks.Idle() || len(f.m.Transactions()) != 0 {
		t.Fatal("state was left behind")
	}
}

// Queued commands run in arrival order, in the log entry that releases their locks. Later commands do not overtake
// them.
func TestQueueIsFair(t *testing.T) {
	f := newPair(t)
	f.says("holder", prep(tx(1), two, increment(directoryTable, 1, 10)), "yes")
	a := f.wantQueued("prepare of 1 and 2", waitingPrepare(prep(tx(2), two, increment(directoryTable, 1, 10), increment(directoryTable, 2, 10))))
	b := f.wantQueued("write of 2, queued", increment(directoryTable, 2, 10))
	c := f.wantQueued("write of 1, queued", increment(directoryTable, 1, 10))
	f.says("no wait", prep(tx(3), two, increment(directoryTable, 2, 10)), "locked conflict 2")
	f.says("another", increment(directoryTable, 3, 10), "1")
	move := f.wantQueued("a move", departs(20, 2, idOf(directoryTable, 1)))
	f.reopen()
	// The restart completes the pending commands without an outcome, but they stay in the queue.
	for _, p := range []*PendingCommand{a, b, c, move} {
		f.ended("after a restart", p, "nothing")
	}
	info := f.m.Transactions(command.TransactionUnknown)
	if len(info) != 1 || info[0].ID != tx(2) || len(info[0].WaitsFor) != 1 || info[0].WaitsFor[0] != tx(1) {
		t.Fatalf("waiting: %+v", info)
	}
	if n := len(f.m.Locks(100)); n != 6 {
		t.Fatalf("%d locks: %+v", n, f.m.Locks(100))
	}
	f.says("commit", commits(tx(1)), "rest 0")
	if s := f.m.Transactions(command.TransactionPrepared); len(s) != 1 || s[0].ID != tx(2) {
		t.Fatalf("prepared: %+v", s)
	}
	f.expect("waiting", fmt.Sprint(len(f.m.locks.Waiters())), "3")
	f.says("abort", aborts(tx(2)), "rest 0")
	f.expect("waiting", fmt.Sprint(len(f.m.locks.Waiters())), "0")
	f.expect("2", chunkOutcome(t, f.point(directoryTable, 2, 10)), "2,21,s")
	f.expect("1 has moved", chunkOutcome(t, f.point(directoryTable, 1, 10)), "elsewhere p2@20")
	if !f.m.locks.Idle() {
		t.Fatal("locks were leaked")
	}
	d := f.do(departs(20, 2, idOf(directoryTable, 1))).(*command.DepartResult)
	if n := numberOf(t, d.Objects[0].Row); n != 12 {
		t.Fatalf("moved with %d", n)
	}
}

// A retry of a queued command gets the same PendingCommand, and later the same outcome. The queue survives a
// restart and is part of a copy of the state.
func TestRetryOfQueuedCommand(t *testing.T) {
	f := newPair(t)
	f.unacknowledged = true
	f.says("holder", prep(tx(1), two, increment(directoryTable, 1, 10)), "yes")
	w := increment(directoryTable, 1, 10)
	w.Schema = schemaVersion
	c := f.command(w)
	first := f.entry(c, c)
	if first[0] != first[1] || answer(first[0]) != "waits" {
		t.Fatal("not the same")
	}
	f.reopen()
	again := f.entry(c)[0].(*PendingCommand)
	other := newFixture(t, 1)
	other.become(f)
	other.next = f.next
	exists := other.entry(c)[0].(*PendingCommand)
	f.says("commit", commits(tx(1)), "rest 0")
	f.ended("first", first[0].(*PendingCommand), "nothing")
	f.ended("again", again, "1")
	f.expect("rows", values(t, again.Outcome().(*command.Result).Rows), "12")
	f.expect("remembered", values(t, f.entry(c)[0].(*command.Result).Rows), "12")
	other.says("commit", commits(tx(1)), "rest 0")
	other.ended("there", exists, "1")
	open := f.pends0(t)
	f.m.Close()
	f.ended("closed", open, "nothing")
	f.m.Close()
}

// pends0 locks an object and queues a write to it.
func (f *fixture) pends0(t *testing.T) *PendingCommand {
	f.says("holder", prep(tx(90), two, increment(directoryTable, 4, 10)), "yes")
	return f.wantQueued("waits", increment(directoryTable, 4, 10))
}

// CancelCommand removes a command from the lock queue, which unblocks the commands behind it.
func TestCancelQueuedCommand(t *testing.T) {
	f := newPair(t)
	f.unacknowledged = true
	f.says("reader", effects(tx(1), two, effectOn(idOf(directoryTable, 1), 10, command.EffectNone, f.revisionOf(directoryTable, 1), nil)), "yes")
	c := f.command(waitingPrepare(prep(tx(2), two, increment(directoryTable, 1, 10))))
	p := f.entry(c)[0].(*PendingCommand)
	q := f.wantQueued("a queued reader", waitingPrepare(effects(tx(3), two, effectOn(idOf(directoryTable, 1), 10, command.EffectNone, f.revisionOf(directoryTable, 1), nil))))
	stranger := &command.Command{ID: object.CommandID{Node: "b", Incarnation: 1, Sequence: 1}, Body: &command.CancelCommand{Command: c.ID}}
	f.entry(stranger)
	f.ended("another sender's", p, "")
	f.says("withdraw", &command.CancelCommand{Command: c.ID}, "1")
	f.ended("withdrawn", p, "withdrawn")
	f.ended("behind", q, "yes")
	f.expect("again", answer(f.entry(&command.Command{ID: c.ID, Body: c.Body})[0]), "withdrawn")
	f.says("nothing", &command.CancelCommand{Command: c.ID}, "0")
	// With OnlyIfWaiting, a command that arrives after its cancellation is still executed.
	c = f.command(prep(tx(4), two, increment(directoryTable, 2, 10)))
	f.says("not there", &command.CancelCommand{Command: c.ID, OnlyIfWaiting: true}, "0")
	f.expect("comes", answer(f.entry(c)[0]), "yes")
}

// Each command of a large transaction sees the changes that its earlier commands staged. The transaction releases
// all its locks at the end, whether or not other transactions hold locks.
func TestLocksOfLargeTransactions(t *testing.T) {
	for _, others := range []bool{false, true} {
		f := newPair(t)
		w := create(directoryTable, 100, 1, 10)
		for i := range 2 * 256 {
			w.Targets = append(w.Targets, create(directoryTable, 101+i, 1, 10).Targets...)
		}
		first, second := prep(tx(1), two, w), prep(tx(1), two, increment(directoryTable, 200, 10), increment(directoryTable, 1, 10))
		first.More, second.Continues = true, true
		f.says("first part", first, "yes")
		f.says("second part", second, "yes")
		want := 0
		if others {
			f.says("another", prep(tx(2), two, increment(directoryTable, 2, 10)), "yes")
			want = 1
		}
		f.do(&command.Finalize{Commit: []object.TransactionID{tx(1)}})
		f.expect("what is left", f.m.locks.DebugCounts(), locksLeft(want))
		f.expect("changed twice", chunkOutcome(t, f.point(directoryTable, 200, 10)), "200,2,s")
	}
}

// A transaction with many locks releases them over several log entries, on commit and on abort, and also after a
// restart. Commands that wait for the locks eventually run.
func TestLocksAreReleasedInBatches(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation on one goroutine")
	}
	const parts, each = 5, maxFinalizeLocks / 4
	const all, first, last = parts*each + 1, 100, 99 + parts*each
	for _, c := range []struct {
		finalize    *command.Finalize
		held        []int
		first, last string
	}{
		{commits(tx(1)), []int{all, all, each + 1}, "100,2,s", "20579,2,s"},
		{aborts(tx(1)), []int{all, each + 1}, "absent", "absent"},
	} {
		f := newPair(t)
		f.says("another", prep(tx(2), two, increment(directoryTable, 2, 10)), "yes")
		var b *command.Prepare
		for i := range parts {
			w := create(directoryTable, first+i*each, 1, 10)
			for j := 1; j < each; j++ {
				w.Targets = append(w.Targets, create(directoryTable, first+i*each+j, 1, 10).Targets...)
			}
			b = prep(tx(1), two, w)
			b.Continues, b.More = i > 0, i < parts-1
			f.says("part", b, "yes")
		}
		f.wantQueued("waits for the first", increment(directoryTable, first, 10))
		f.wantQueued("waits for the last", increment(directoryTable, last, 10))
		held := []int{}
		for left := true; left; left = len(f.do(c.finalize).(*command.FinalizeResult).Rest) > 0 {
			held = append(held, f.m.locks.Held())
			f.reopen()
			if n := f.m.locks.Held(); n != held[len(held)-1] {
				t.Fatalf("%d locks are held after a restart, %d before", n, held[len(held)-1])
			}
			if f.m.transactions.byID[tx(1)].State == command.TransactionAborted {
				f.says("it is over", b, "aborted")
				f.says("also when resent", prep(tx(1), two, increment(directoryTable, 3, 10)), "aborted")
				f.wantStop("it was not committed", commits(tx(1)))
			}
		}
		if !slices.Equal(held, c.held) {
			t.Errorf("%d locks were held, not %d", held, c.held)
		}
		f.expect("what is left", f.m.locks.DebugCounts(), locksLeft(1))
		f.expect("the first", chunkOutcome(t, f.point(directoryTable, first, 10)), c.first)
		f.expect("the last", chunkOutcome(t, f.point(directoryTable, last, 10)), c.last)
	}
}

// After Resolve, a transaction that was not prepared can never be prepared. If a node has too many abort records,
// its abort floor rises instead.
func TestResolve(t *testing.T) {
	f := newPair(t)
	f.says("prepare", prep(tx(1), two, increment(directoryTable, 1, 10)), "yes")
	f.says("prepared", &command.Resolve{Transaction: tx(1)}, "prepared")
	p := f.wantQueued("waits", waitingPrepare(prep(tx(2), two, increment(directoryTable, 1, 10))))
	f.says("waiting", &command.Resolve{Transaction: tx(2)}, "aborted")
	f.ended("resolved", p, "aborted")
	f.says("unknown", &command.Resolve{Transaction: tx(3)}, "aborted")
	more := prep(tx(4), two, increment(directoryTable, 2, 10))
	more.More = true
	f.says("first part", more, "yes")
	f.says("preparing", &command.Resolve{Transaction: tx(4)}, "aborted")
	last := prep(tx(4), two, increment(directoryTable, 3, 10))
	last.Continues = true
	f.says("continues", last, "aborted")
	f.says("its lock is gone", increment(directoryTable, 2, 10), "1")
	f.reopen()
	for n := 2; n <= 4; n++ {
		f.says("never", prep(tx(n), two, increment(directoryTable, 2, 10)), "aborted")
	}
	f.says("the end", aborts(tx(1)), "rest 0")
	f.says("was aborted by all", &command.Resolve{Transaction: tx(1)}, "aborted")

	for n := 100; n < 100+maxAborted; n++ {
		f.do(&command.Resolve{Transaction: tx(n)})
	}
	if n := len(f.m.aborted.nodes["c"].list); n != maxAborted {
		t.Fatalf("%d transactions are remembered", n)
	}
	f.reopen()
	f.says("below the floor", prep(tx(3), two, increment(directoryTable, 2, 10)), "aborted")
	f.says("above, and not asked about", prep(tx(99), two, increment(directoryTable, 2, 10)), "yes")
	f.says("another node's", prep(object.TransactionID{Node: "b", Incarnation: 1, Sequence: 1}, two, increment(directoryTable, 3, 10)), "yes")
}

// A large part is sent as several commands, and only the last one prepares the transaction.
func TestPrepareInSeveralCommands(t *testing.T) {
	f := newPair(t)
	one := prep(tx(1), two, increment(directoryTable, 1, 10))
	one.More = true
	f.says("first", one, "yes")
	f.wantStop("not prepared", commits(tx(1)))
	w := f.wantQueued("waits for 1 and 2", waitingPrepare(prep(tx(2), two, increment(directoryTable, 1, 10), increment(directoryTable, 2, 10))))
	f.reopen()
	next := prep(tx(1), two, increment(directoryTable, 1, 10), increment(directoryTable, 2, 10))
	next.Continues = true
	v := f.says("overtakes its own waiters", next, "yes").(*command.Vote)
	f.expect("sees the first part", values(t, v.Results[0].Rows), "12")
	f.says("prepared", &command.Resolve{Transaction: tx(1)}, "prepared")
	f.reopen()
	f.says("commit", commits(tx(1)), "rest 0")
	f.ended("waits", w, "nothing")
	f.expect("1", values(t, f.read(&command.Read{Table: directoryTable, Targets: []command.Target{{ID: idOf(directoryTable, 3)}}}).Rows), "3,30,s")
	f.says("abort", aborts(tx(2)), "rest 0")
	f.expect("1", chunkOutcome(t, f.point(directoryTable, 1, 10)), "1,12,s")
	f.expect("2", chunkOutcome(t, f.point(directoryTable, 2, 10)), "2,21,s")
	f.says("a continuation of nothing", &command.Prepare{Transaction: tx(8), Participants: two, Continues: true}, "aborted")

	// A transaction with one participant is staged too if it needs several commands.
	first := prep(tx(3), two[:1], increment(directoryTable, 3, 10))
	first.More = true
	f.says("one participant", first, "yes")
	last := prep(tx(3), two[:1], increment(directoryTable, 3, 10))
	last.Continues = true
	f.says("one participant", last, "yes")
	f.says("commit", commits(tx(3)), "rest 0")
	f.expect("3", chunkOutcome(t, f.point(directoryTable, 3, 10)), "3,32,s")
}

func spanOf(table object.TableID, from, to int) command.Span {
	return command.Span{Start: idOf(table, from), End: idOf(table, to)}
}

// A Prepare validates the ranges that the transaction read, and locks them against writers.
func TestPrepareValidatesAndLocksRanges(t *testing.T) {
	f := newPair(t)
	span := spanOf(directoryTable, 1, 4)
	print := func() command.Fingerprint {
		var p conflicts.Fingerprint
		for id := 1; id < 4; id++ {
			p.Add([]byte(idOf(directoryTable, id)), f.revisionOf(directoryTable, id))
		}
		return p.Summary(f.index)
	}
	reads := func(n int, p command.Fingerprint) *command.Prepare {
		return &command.Prepare{Transaction: tx(n), Participants: two, Part: command.TransactionPart{Tables: bothTables,
			Ranges: []command.ReadRange{{Table: directoryTable, Spans: []command.Span{span}, Fingerprint: p}}}}
	}
	stale := print()
	f.says("change", increment(directoryTable, 2, 10), "1")
	f.says("changed", reads(1, stale), "conflict")
	old := print()
	f.says("outside", increment(directoryTable, 4, 10), "1")
	f.says("same", reads(2, old), "yes")
	f.says("shared", reads(3, print()), "yes")
	f.says("outside", increment(directoryTable, 4, 10), "1")
	in := f.wantQueued("a create inside", create(directoryTable, 2, 1, 10))
	out := f.wantQueued("a move away", departs(30, 2, idOf(directoryTable, 3)))
	f.says("no wait", prep(tx(4), two, increment(directoryTable, 1, 10)), "locked conflict 1")
	f.reopen()
	f.says("one", commits(tx(2)), "rest 0")
	f.expect("still", fmt.Sprint(len(f.m.locks.Waiters())), "2")
	f.says("both", commits(tx(3)), "rest 0")
	f.expect("none", fmt.Sprint(len(f.m.locks.Waiters())), "0")
	f.ended("create", in, "nothing")
	f.ended("move", out, "nothing")
}

// A prepared Write over spans locks the whole spans, including ids that do not exist.
func TestPrepareOverSpans(t *testing.T) {
	f := newPair(t)
	w := &command.Write{Kind: command.Update, Table: directoryTable, PushdownExpr: incrementProgram(), Spans: []command.Span{spanOf(directoryTable, 2, 100)}}
	gone := remove(directoryTable, 3, 10)
	f.says("prepare", prep(tx(1), two, gone, w), "yes")
	if !f.hasIntents(idOf(directoryTable, 50)) || f.hasIntents(idOf(directoryTable, 1)) ||
		!f.overlapsIntents(nil, []command.Span{spanOf(directoryTable, 0, 3)}) || f.overlapsIntents(nil, []command.Span{spanOf(directoryTable, 0, 2)}) {
		t.Fatal("the wrong objects have intents")
	}
	p := f.wantQueued("a create inside", create(directoryTable, 50, 1, 10))
	f.says("outside", increment(directoryTable, 1, 10), "1")
	f.says("commit", commits(tx(1)), "rest 0")
	f.ended("after", p, "1")
	f.expect("all", values(t, f.read(&command.Read{Table: directoryTable, Spans: []command.Span{spanOf(directoryTable, 0, 100)}}).Rows),
		"1,11,s 2,21,s 4,41,s 50,1,s")
	// With one participant, the Write is applied immediately.
	again := &command.Write{Kind: command.Delete, Table: directoryTable, Spans: []command.Span{spanOf(directoryTable, 2, 100)}}
	f.says("one", prep(tx(2), two[:1], increment(directoryTable, 2, 10), again), "yes")
	f.expect("all", values(t, f.read(&command.Read{Table: directoryTable, Spans: []command.Span{spanOf(directoryTable, 0, 100)}}).Rows), "1,11,s")
	f.says("fails", prep(tx(3), two[:1], &command.Write{Kind: command.Update, Table: directoryTable, PushdownExpr: incrementProgram(),
		Spans: []command.Span{spanOf(directoryTable, 0, 100)}}, create(directoryTable, 1, 1, 10)), "23505")
	f.expect("nothing", values(t, f.read(&command.Read{Table: directoryTable, Spans: []command.Span{spanOf(directoryTable, 0, 100)}}).Rows), "1,11,s")
}

// A part that exceeds the limits of one log entry continues with Result.Rest. Its commit takes several Finalize
// commands, and all objects stay locked until the last one.
func TestLargeTransaction(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation on one goroutine")
	}
	f := newFixture(t, 1).allSlots(5)
	const n = writes.MaxSpanChanges + 100
	for from := 0; from < n; from += 1000 {
		w := &command.Write{Kind: command.Create, Table: directoryTable}
		for id := from; id < min(from+1000, n); id++ {
			w.Targets = append(w.Targets, command.Target{ID: idOf(directoryTable, id), Version: 10, Row: rowOf(id, 1, "s")})
		}
		f.write(w)
	}
	w := &command.Write{Kind: command.Update, Table: directoryTable, Spans: []command.Span{spanOf(directoryTable, 0, n)},
		PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 1,
			Value: must(expr.NewOperator("+", columnN, expr.NewConst(datum.NewInt(1), datum.Int4)))}}})}
	v := f.says("first part", prep(tx(1), two[:1], w), "yes").(*command.Vote)
	if len(v.Results) != 1 || len(v.Results[0].Rest) != 1 || v.Results[0].Affected != writes.MaxSpanChanges {
		t.Fatalf("%d affected, rest %v", v.Results[0].Affected, v.Results[0].Rest)
	}
	f.wantStop("not prepared", commits(tx(1)))
	f.reopen()
	rest := &command.Write{Kind: w.Kind, Table: w.Table, PushdownExpr: w.PushdownExpr, Spans: v.Results[0].Rest}
	next := prep(tx(1), two[:1], rest)
	next.Continues = true
	v = f.says("second part", next, "yes").(*command.Vote)
	f.expect("affected", fmt.Sprint(v.Results[0].Affected), "100")
	p := f.wantQueued("waits", increment(directoryTable, n-1, 10))
	f.says("commit", commits(tx(1)), "rest 1")
	f.ended("locked", p, "")
	if !f.hasIntents(idOf(directoryTable, 0)) {
		t.Fatal("a partial commit is visible")
	}
	f.says("abort", aborts(tx(1)), "rest 0")
	f.reopen()
	f.says("committed", &command.Resolve{Transaction: tx(1)}, "committed")
	f.says("commit", commits(tx(1)), "rest 0")
	f.expect("idle", fmt.Sprint(f.m.locks.Idle()), "true")
	f.expect("first", chunkOutcome(t, f.point(directoryTable, 0, 10)), "0,2,s")
	f.expect("last", chunkOutcome(t, f.point(directoryTable, n-1, 10)), fmt.Sprintf("%d,3,s", n-1))
	for k := range content(t, f.space) {
		if k[0] == stored.PrefixStaged || k[0] == stored.PrefixLocks || k[0] == stored.PrefixQueue {
			t.Fatalf("key %q was left behind", k)
		}
	}
}

// Transactions and locks can be listed while log entries are applied.
func TestListingDuringApply(t *testing.T) {
	f := newPair(t)
	stop := make(chan struct{})
	var asking sync.WaitGroup
	asking.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
			}
			f.m.Transactions()
			f.m.Locks(10)
			f.m.Counters()
			f.overlapsIntents([]command.Target{{ID: idOf(directoryTable, 1)}}, []command.Span{spanOf(directoryTable, 0, 9)})
		}
	})
	for n := 1; n < 200; n++ {
		f.says("prepare", prep(tx(n), two, increment(directoryTable, 1, 10), &command.Write{Kind: command.Delete, Table: directoryTable,
			Spans: []command.Span{spanOf(directoryTable, 50, 60)}}), "yes")
		p := f.wantQueued("next", waitingPrepare(prep(tx(1000+n), two, increment(directoryTable, 1, 10))))
		if n%2 == 0 {
			f.says("commit", commits(tx(n)), "rest 0")
		} else {
			f.says("abort", aborts(tx(n)), "rest 0")
		}
		f.ended("next", p, "yes")
		f.says("abort", aborts(tx(1000+n)), "rest 0")
	}
	close(stop)
	asking.Wait()
	if c := f.m.Counters(); c.Prepared != 398 || c.Committed != 99 || c.Aborted != 299 || c.Queued != 199 {
		t.Fatalf("%+v", c)
	}
}
