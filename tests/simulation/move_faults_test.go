//go:build long

package main

import (
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
)

// largeGroup returns a plan in which a placement group is copied row by row from partition 1 to partition 2, while
// clients read and write its rows.
func largeGroup(static bool) *plan {
	p := &plan{Seed: 1, Partitions: 3, Nodes: 3, Group: 1}
	for range placementGroupRows {
		p.Keys = append(p.Keys, keyPlan{Static: static, Permanent: true})
	}
	for c := range 3 {
		client := clientPlan{Node: c}
		for n := range 3 {
			key := (c + n) % placementGroupRows
			client.Transactions = append(client.Transactions,
				transactionPlan{Way: waySession, Pause: 2000, Ops: []opPlan{{Do: doAppend, Key: key}, {Do: doRead, Key: (key + 1) % placementGroupRows}}},
				transactionPlan{Way: []transactionKind{wayScan, waySweep, waySingle}[c], Ops: []opPlan{{Do: doAppend, Key: key}}})
		}
		p.Clients = append(p.Clients, client)
	}
	return p
}

// strikes are the faults that can be injected at a step of a move.
var strikes = []struct {
	name string
	do   func(w *world, to object.PartitionID)
}{
	{"the oracle's leader crashes", func(w *world, _ object.PartitionID) { w.crashLeader(0) }},
	{"the destination's leader crashes", func(w *world, to object.PartitionID) { w.crashLeader(int(to)) }},
	{"the leader of another partition crashes", func(w *world, to object.PartitionID) { w.crashLeader(1 + int(to)%3) }},
	{"all leaders change", func(w *world, _ object.PartitionID) {
		for _, g := range w.raftGroups {
			if g.leader != nil {
				g.elect(g.replicas[(int(g.term))%len(g.replicas)])
			}
		}
	}},
	{"all nodes crash", func(w *world, _ object.PartitionID) {
		w.inject(&fault{Kind: faultAll, For: 5000}, nil)
	}},
	{"the move is cancelled", func(w *world, to object.PartitionID) {
		w.sendToOracle(&oraclestate.CancelMoves{To: to, IDs: []object.ID{w.directoryID(0)}})
	}},
	{"the move is cancelled, and the oracle's leader crashes", func(w *world, to object.PartitionID) {
		w.sendToOracle(&oraclestate.CancelMoves{To: to, IDs: []object.ID{w.directoryID(0)}})
		w.after(3*millisecond, func() { w.crashLeader(0) })
	}},
}

func (w *world) crashLeader(group int) {
	if r := w.raftGroups[group].leader; r != nil {
		w.inject(&fault{Kind: faultCrash, A: r.node.n, For: 5000}, nil)
	}
}

// moves reports whether a move is in progress or its source has yet to be cleaned up.
func (w *world) moves() bool {
	r := w.oracleGroup().leader
	if r == nil {
		return false
	}
	work := r.machine.(*oraclestate.Machine).Work()
	return len(work.Batches)+len(work.Cleanups) > 0
}

func (w *world) sendToOracle(c oraclestate.Command) {
	if r := w.oracleGroup().leader; r != nil {
		r.propose(oraclestate.EncodeCommand(c), func(any, error) {})
	}
}

// TestFaultsAtEveryStepOfGroupMove injects faults before and after every step of moving a large placement group.
// All checks of the simulation must pass, and all work must eventually finish.
func TestFaultsAtEveryStepOfGroupMove(t *testing.T) {
	stores := &storeCache{}
	defer stores.close()
	every := 3
	if testing.Short() {
		every = 12
	}
	for offset, static := range []bool{false, true} {
		run := func(at int, strike func(w *world, to object.PartitionID)) (steps int, o runResult) {
			store, err := stores.open()
			if err != nil {
				t.Fatal(err)
			}
			w := newWorld(largeGroup(static), store)
			from := object.PartitionID(1) // the first object's partition, unless placement is static
			if static {
				from = w.home(0)
			}
			to := 1 + from%3
			w.onStep = func() {
				if !w.moves() {
					return
				}
				if steps++; steps == at {
					strike(w, to)
				}
			}
			move := &oraclestate.BeginMoves{To: to, IDs: []object.ID{w.directoryID(0)}}
			w.after(5*millisecond, func() { w.sendToOracle(move) })
			o = w.simulate(nil)
			return steps, o
		}
		steps, o := run(0, nil)
		if o.err != nil || o.counts["steps of groups"] < placementGroupRows-1 || o.counts["switches of groups"] != 1 {
			t.Fatalf("static %v, without faults: %v, %v", static, o.err, o.counts)
		}
		cancelled := 0
		for i, s := range strikes {
			for at := 1; at <= steps; at++ {
				if (at+i)%every != offset { // each step gets only a sample of the faults
					continue
				}
				_, o := run(at, s.do)
				if o.err != nil {
					t.Errorf("static %v, %s at step %d: %v", static, s.name, at, o.err)
				}
				cancelled += o.counts["discarded copies"] - o.counts["switches of groups"]
			}
		}
		if cancelled <= 0 {
			t.Error("no copy was cancelled")
		}
		t.Logf("static %v: %d steps, and %d copies were cancelled", static, steps, cancelled)
	}
}
