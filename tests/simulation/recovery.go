package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state"
	"github.com/ssmr/ssmr/partitions/twophase"
)

// runPartitionMaintenance runs for as long as the replica leads. It recovers transactions that have been prepared
// for too long, finishes committed transactions whose records the partition has kept for too long, and builds
// indexes.
func runPartitionMaintenance(t *task, r *replica) {
	term := r.g.term
	type firstSeen struct {
		since micros
		state command.TransactionState
	}
	seen := make(map[object.TransactionID]firstSeen)
	busy := make(map[object.TransactionID]bool)
	for r.g.leader == r && r.g.term == term && !r.moved {
		now := make(map[object.TransactionID]firstSeen)
		for _, info := range transactionsOf(r) {
			s, known := seen[info.ID]
			if !known || s.state != info.State {
				s = firstSeen{t.w.now, info.State}
			}
			now[info.ID] = s
			age := t.w.now - s.since
			if busy[info.ID] || age < recoverAfter || info.State == command.TransactionCommitted && age < 2*recoverAfter {
				continue
			}
			busy[info.ID] = true
			t.calls++
			r.node.spawn(fmt.Sprintf("recovers %s in %s, term %d, %d", info.ID, r.g, term, t.calls), func(s *task) {
				defer delete(busy, info.ID)
				recoverOne(s, r, &info)
			})
		}
		seen = now
		for _, b := range r.machine.(*state.Machine).PendingIndexBuilds() {
			if index := (object.TransactionID{Sequence: uint64(b.Index)}); !busy[index] {
				busy[index] = true
				r.node.spawn(fmt.Sprintf("builds index %d in %s, term %d, %d", b.Index, r.g, term, t.calls), func(s *task) {
					defer delete(busy, index)
					s.sleep(between(s.rng, 0, 20*millisecond))
					_, _ = driveExecute(s, r, object.PartitionID(r.g.id), &b)
				})
			}
		}
		t.sleep(between(t.rng, 3*millisecond, 8*millisecond))
	}
}

func transactionsOf(r *replica) []state.TransactionInfo {
	list := r.machine.(*state.Machine).Transactions(
		command.TransactionPreparing, command.TransactionPrepared, command.TransactionCommitted)
	slices.SortFunc(list, func(a, b state.TransactionInfo) int {
		return cmp.Or(strings.Compare(string(a.ID.Node), string(b.ID.Node)),
			cmp.Compare(a.ID.Incarnation, b.ID.Incarnation), cmp.Compare(a.ID.Sequence, b.ID.Sequence))
	})
	return list
}

// recoverOne drives one transaction to completion in place of its coordinator.
func recoverOne(t *task, r *replica, info *state.TransactionInfo) {
	n := r.node
	t.w.eventCounts["recoveries"]++
	t.w.tracef("%s: recovers %s, which is %s", r, info.ID, info.State)
	// A real leader checks with the coordinator before it lets participants forget a transaction. Sometimes skip
	// that check, to exercise the state machine's own safeguard.
	skipCheck := t.rng.IntN(2) == 0
	x := &coordinator{n: n, id: info.ID, forget: func(s *task) bool {
		if skipCheck {
			return true
		}
		alive, known := n.coordinatorAlive(s, info.ID)
		return known && !alive
	}}
	a := twophase.Recover(info.Participants)
	if info.State == command.TransactionCommitted {
		a = twophase.Finish(info.Participants)
	}
	x.begin(t, a)
	for !x.a.Finished() {
		t.sleep(millisecond)
	}
}

// coordinatorAlive asks the node that started a transaction whether it is still coordinating it. known is false if
// the node does not respond, in which case the coordinator may still be alive.
func (n *node) coordinatorAlive(t *task, id object.TransactionID) (alive, known bool) {
	for _, owner := range t.w.nodes {
		if owner.name != id.Node {
			continue
		}
		alive, err := call(t, n, owner, "lives "+id.String(), callTimeout, func(*task) (bool, error) {
			return owner.incarnation == id.Incarnation && owner.undecided[id], nil
		})
		return alive, err == nil
	}
	return false, true
}
