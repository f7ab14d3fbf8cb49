package state

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// A schema change waits for transactions that have locked objects of the table, and later commands queue behind it.
func TestSchemaChangeWaitsForLocks(t *testing.T) {
	f := newPair(t)
	f.says("prepare", prep(tx(1), two, increment(directoryTable, 1, 10)), "yes")
	newer := testTable(t, directoryTable)
	newer.Version = 2
	p := f.wantQueued("install", &command.InstallTable{Table: newer})
	w := f.wantQueued("behind", increment(directoryTable, 2, 10))
	f.says("another table", create(staticTable, 1, 1, 0), "1")
	f.says("commit", commits(tx(1)), "rest 0")
	f.ended("installed", p, "0")
	f.ended("behind", w, "schema old")
	f.says("slots while nothing is locked", &command.InstallSlots{Version: 7}, "0")
	f.says("prepare", prep(tx(2), two, create(directoryTable, 60, 1, 12)), "schema old")
	part := prep(tx(2), two)
	w2 := create(directoryTable, 60, 1, 12)
	w2.Schema = 2
	part.Part = command.TransactionPart{Writes: []*command.Write{w2}}
	f.says("prepare", part, "yes")
	slots := f.wantQueued("slots", &command.InstallSlots{Version: 8})
	other := f.wantQueued("behind", create(staticTable, 2, 1, 0))
	drop := f.wantQueued("drop", &command.DropTable{Table: directoryTable})
	f.reopen()
	for _, p := range []*PendingCommand{slots, other, drop} {
		f.ended("restarted", p, "nothing")
	}
	f.says("abort", aborts(tx(2)), "rest 0")
	if !f.m.locks.Idle() {
		t.Fatalf("leaked locks: %+v", f.m.Locks(10))
	}
	f.expect("dropped", chunkOutcome(t, f.point(directoryTable, 1, 10)), "schema old")
}

// A committed transaction is remembered until its coordinator sends Forget. A Forget from another node does not
// drop it, because the coordinator may still ask about it.
func TestForget(t *testing.T) {
	f := newPair(t)
	from := func(node object.NodeID, incarnation, sequence uint64, body command.Body) any {
		return f.entry(&command.Command{ID: object.CommandID{Node: node, Incarnation: incarnation, Sequence: sequence}, Body: body})[0]
	}
	for n := 1; n <= 3; n++ {
		f.says("prepare", prep(tx(n), two, increment(directoryTable, 1, 10)), "yes")
		f.says("commit", commits(tx(n)), "rest 0")
	}
	from("c", 1, 1, &command.Finalize{Forget: []object.TransactionID{tx(1)}})
	f.expect("own", f.stateOf(tx(1)), "unknown")
	from("x", 1, 1, &command.Finalize{Forget: []object.TransactionID{tx(2)}})
	f.reopen()
	f.expect("another's", f.stateOf(tx(2)), "committed")
	from("c", 2, 1, &command.CleanUpMove{})
	from("x", 1, 2, &command.Finalize{Forget: []object.TransactionID{tx(2), tx(3)}})
	f.expect("gone", f.stateOf(tx(2))+f.stateOf(tx(3)), "unknownunknown")

	late := func(n int) object.TransactionID {
		return object.TransactionID{Node: "d", Incarnation: 1, Sequence: uint64(n)}
	}
	for n := range maxForgotten + 2 {
		f.says("prepare", prep(late(n), two, increment(directoryTable, 1+n%4, 10)), "yes")
		f.do(commits(late(n)))
		from("x", 1, uint64(10+n), &command.Finalize{Forget: []object.TransactionID{late(n)}})
		if n%200 == 0 {
			f.reopen()
		}
	}
	f.expect("the oldest are dropped", f.stateOf(late(1))+f.stateOf(late(2)), "unknowncommitted")
	if n := len(f.m.transactions.byID); n != maxForgotten || len(f.m.Transactions()) != 0 {
		t.Fatalf("%d transactions are remembered", n)
	}
}

func (f *fixture) stateOf(id object.TransactionID) string {
	if t := f.m.transactions.byID[id]; t != nil {
		return t.State.String()
	}
	return "unknown"
}

// An object keeps its revision when it moves.
func TestMoveKeepsRevision(t *testing.T) {
	f, g := newPair(t), newFixture(t, 2)
	x := idOf(directoryTable, 1)
	r := f.revisionOf(directoryTable, 1)
	d := f.do(departs(20, 2, x)).(*command.DepartResult)
	again := f.do(departs(20, 2, x)).(*command.DepartResult)
	if d.Objects[0].Revision != r || again.Objects[0].Revision != r {
		t.Fatalf("departed with %x and %x, not %x", d.Objects[0].Revision, again.Objects[0].Revision, r)
	}
	b, _, _ := f.space.Get(nil, stored.AppendVersionKey(nil, stored.PrefixOutgoing, 20, x))
	if o, gone, err := stored.DecodeOutgoing(b); err != nil || !gone || o.Revision != r || numberOf(t, o.Row) != 10 {
		t.Fatalf("outgoing: %+v %v %v", o, gone, err)
	}
	var moves []object.PartitionID
	if err := stored.ReadOutgoing(f.space, func(move object.LocationVersion, to object.PartitionID) error {
		moves = append(moves, object.PartitionID(move), to)
		return nil
	}); err != nil || len(moves) != 2 || moves[0] != 20 || moves[1] != 2 {
		t.Fatalf("%v %v", moves, err)
	}
	a := &command.Arrive{Move: 20, Objects: []command.ArrivingObject{{ID: x, Row: d.Objects[0].Row, Revision: d.Objects[0].Revision}}}
	g.do(a)
	if g.revisionOf(directoryTable, 1) != r {
		t.Fatal("the revision changed during the move")
	}
	g.says("prepared by revision", effects(tx(1), two, effectOn(x, 20, command.EffectNone, r, nil)), "yes")
	f.says("not here", effects(tx(1), two, effectOn(x, 20, command.EffectNone, r, nil)), "elsewhere p2@20")
}

// locksLeft returns the expected DebugCounts if a transaction holds n exclusive locks and no command waits.
func locksLeft(n int) string {
	return fmt.Sprintf("%d locks held on %d objects, %d intents on %d objects, 0 waiters (0 oracle commands, 0 may skip the queue, 0 with ranges), 0 bytes queued", n, n, n, n)
}
