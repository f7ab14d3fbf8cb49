package main

import (
	"fmt"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
)

// runOracleDriver performs the oracle's pending work for as long as the replica leads: moves, releases, cleanup of
// move sources, and raising the version floor. The next leader may repeat any of these steps.
func runOracleDriver(t *task, r *replica) {
	active := make(map[string]bool)
	term := r.g.term
	leads := func() bool { return r.g.leader == r && r.g.term == term && !r.down }
	announced := object.LocationVersion(0)
	start := func(name string, body func(s *task) error) {
		if active[name] {
			return
		}
		active[name] = true
		r.node.spawn(fmt.Sprintf("drives %s, term %d, %d", name, term, t.calls), func(s *task) {
			defer delete(active, name)
			s.sleep(between(s.rng, 0, 1000))
			for leads() {
				err := body(s)
				if err == nil {
					return
				}
				s.w.tracef("%s: %s: %v", r, name, err)
				s.sleep(between(s.rng, 500, 4000))
			}
		})
	}
	for leads() {
		t.calls++
		work := r.machine.(*oraclestate.Machine).Work()
		for _, b := range work.Batches {
			start(fmt.Sprintf("move %d", b.Move), func(s *task) error { return driveMove(s, r, b) })
		}
		for _, from := range slices.Sorted(maps.Keys(work.Cleanups)) {
			moves := slices.Sorted(slices.Values(work.Cleanups[from]))
			start(fmt.Sprintf("settle %d", from), func(s *task) error { return driveCleanUp(s, r, from, moves) })
		}
		if needsSlotSplit(oracleCatalog(r)) && t.w.now >= micros(t.w.plan.SlotSplitAt) {
			start("slot split", func(s *task) error { return driveSlotSplit(s, r) })
		}
		switch {
		case work.Floor > announced:
			floor := work.Floor
			start("floor", func(s *task) error {
				for _, p := range oracleCatalog(r).Partitions {
					if _, err := driveExecute(s, r, p.ID, &command.RaiseVersionFloor{Floor: floor}); err != nil {
						return err
					}
				}
				announced = floor
				return nil
			})
		case !t.w.faultsDisabled && t.rng.IntN(12) == 0:
			start("floor", func(s *task) error { return drivePropose(s, r, &oraclestate.RaiseFloor{}) })
		}
		t.sleep(between(t.rng, 500, 3000))
	}
}

// driveExecute sends a command to a partition and converts a rejection into an error.
func driveExecute(t *task, r *replica, p object.PartitionID, body command.Body) (any, error) {
	t.atStep()
	outcome, err := r.node.send(t, p, body)
	t.atStep()
	if err != nil {
		return nil, err
	}
	switch o := outcome.(type) {
	case *command.DepartResult:
		if o.Rejection != nil {
			return nil, fmt.Errorf("rejected: %s", o.Rejection.Reason)
		}
	case *command.Result:
		if o.Rejection != nil {
			return nil, fmt.Errorf("rejected: %s", o.Rejection.Reason)
		}
	}
	return outcome, nil
}

func drivePropose(t *task, r *replica, c oraclestate.Command) error {
	t.atStep()
	answer := newFuture[any](t.w)
	r.propose(oraclestate.EncodeCommand(c), answer.resolve)
	_, err := answer.wait(t, 1000*millisecond)
	t.atStep()
	return err
}

// atStep runs the test hook world.onStep, if it is set. It is called before and after each step of the oracle's
// driver.
func (t *task) atStep() {
	if t.w.onStep != nil {
		t.w.after(0, t.w.onStep)
		t.sleep(1)
	}
}

// driveMove moves a batch of objects from its source to its destination.
func driveMove(t *task, r *replica, b oraclestate.MoveBatch) error {
	live := func() bool { return r.machine.(*oraclestate.Machine).BatchInFlight(b.Move) }
	if !live() {
		return nil
	}
	if b.Step == oraclestate.DiscardStep {
		return ignoreIfMoveEnded(live, driveDiscard(t, r, b))
	}
	depart := &command.Depart{Move: b.Move, To: b.To, Objects: b.IDs, Spans: t.w.groupSpans(b.IDs), CopyOnly: b.Step == oraclestate.CopyStep}
	for _, id := range b.IDs { // simulate the source's leader, which finds different locks on each attempt
		if t.w.plan.Locked > 0 && b.To != 0 && !depart.CopyOnly && t.rng.Float64() < t.w.plan.Locked {
			depart.Locked = append(depart.Locked, id)
		}
	}
	outcome, err := driveExecute(t, r, b.From, depart)
	if err != nil {
		return ignoreIfMoveEnded(live, err)
	}
	departed := outcome.(*command.DepartResult)
	t.w.eventCounts["moves"] += len(departed.Members)
	if b.To != 0 && len(depart.Spans) > 1 {
		t.w.eventCounts["batches of several groups"]++
	}
	arrivals := make(map[object.PartitionID]*command.Arrive)
	for i, d := range departed.Objects {
		switch {
		case d.Locked && d.Copy != command.NotCopied:
			t.w.eventCounts["locked switches"]++
		case d.Locked:
			t.w.eventCounts["locked moves"]++
		case d.Copy == command.Switched:
			t.w.eventCounts["switches of groups"]++
		case d.Copy != command.NotCopied:
			t.w.eventCounts["steps of groups"]++
		case d.Row != nil:
			t.w.eventCounts["moves"]++
		}
		if home := r.machine.(*oraclestate.Machine).Home(b.IDs[i]); b.To == 0 && d.Gone && home != 0 && home != b.From { // notify the home partition of a release
			if arrivals[home] == nil {
				arrivals[home] = &command.Arrive{Move: b.Move}
			}
			arrivals[home].Objects = append(arrivals[home].Objects, command.ArrivingObject{ID: b.IDs[i]})
		}
	}
	if a := depart.ArriveCommand(departed); b.To != 0 && len(a.Objects) > 0 {
		arrivals[b.To] = a
	}
	for _, g := range t.w.raftGroups[1:] {
		p := object.PartitionID(g.id)
		if a := arrivals[p]; a != nil {
			if _, err := driveExecute(t, r, p, a); err != nil {
				return ignoreIfMoveEnded(live, err)
			}
		}
	}
	if b.To != 0 && t.rng.IntN(3) > 0 { // the source is only sometimes notified of the arrival
		_, _ = driveExecute(t, r, b.From, &command.CleanUpMove{Moves: []object.LocationVersion{b.Move}, Arrived: true})
	}
	return ignoreIfMoveEnded(live, drivePropose(t, r, oraclestate.NewFinishBatch(b.Move, departed, "", 0)))
}

// driveDiscard discards the leftover copies of placement groups at the destination and the source.
func driveDiscard(t *task, r *replica, b oraclestate.MoveBatch) error {
	for _, p := range []object.PartitionID{b.To, b.From} {
		for more := true; more; {
			outcome, err := driveExecute(t, r, p, &command.Discard{Move: b.Move, Groups: b.IDs})
			if err != nil {
				return err
			}
			more = len(outcome.(*command.Result).Rest) > 0
		}
	}
	t.w.eventCounts["discarded copies"]++
	return drivePropose(t, r, oraclestate.NewFinishDiscard(b.Move, len(b.IDs)))
}

// groupSpans returns the key spans of the placement groups among ids. IDs of individual objects have no span.
func (w *world) groupSpans(ids []object.ID) (spans []command.Span) {
	for _, t := range []*catalog.Table{w.tables.directory, w.tables.static} {
		for _, id := range ids {
			if t.Grouped() && id.Table() == t.Placement.Group.ID {
				spans = append(spans, command.GroupSpan(t.ID, id))
			}
		}
	}
	return spans
}

func ignoreIfMoveEnded(live func() bool, err error) error {
	if err != nil && !live() {
		return nil
	}
	return err
}

// driveCleanUp notifies a source partition that its moves have finished, so that it can clean up.
func driveCleanUp(t *task, r *replica, from object.PartitionID, moves []object.LocationVersion) error {
	if _, err := driveExecute(t, r, from, &command.CleanUpMove{Moves: moves}); err != nil {
		return err
	}
	return drivePropose(t, r, &oraclestate.RemoveCleanedUpMoves{Moves: moves})
}

// move simulates MOVE by asking the oracle to move objects. If the plan has placement groups, it sometimes cancels
// the move shortly afterwards.
func (c *client) move(t *task, plan *transactionPlan) {
	to := plan.Ops[0].To
	var ids []object.ID
	for _, o := range plan.Ops {
		if id := t.w.directoryID(o.Key); !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	pin := catalog.PinMode(t.rng.IntN(int(catalog.Unpin) + 1))
	begin := &oraclestate.BeginMoves{To: object.PartitionID(to), IDs: ids, Pin: pin}
	if plan.ByPolicy {
		begin.Pin, begin.Origin.Policy, begin.Reasons = catalog.KeepPins, "colocate", slices.Repeat([]string{"used together"}, len(ids))
	}
	if _, err := c.node.askOracle(t, fmt.Sprintf("move %s to p%d (pins %d)", names(t.w, ids), to, begin.Pin), begin); err != nil {
		t.w.tracef("client %d: move: %v", c.n, err)
	}
	if t.w.plan.Group > 0 && t.rng.IntN(2) == 0 {
		t.sleep(between(t.rng, 0, 5000))
		_, _ = c.node.askOracle(t, fmt.Sprintf("cancel the move of %s to p%d", names(t.w, ids), to), &oraclestate.CancelMoves{To: begin.To, IDs: ids})
	}
}

// release notifies the oracle of a deleted object after a random delay. It sometimes skips the notification.
func (n *node) release(t *task, k int) {
	if t.rng.IntN(3) == 0 {
		return
	}
	n.spawn(fmt.Sprintf("releases x%d for %s, %d", k, t.name, t.calls), func(s *task) {
		s.sleep(between(s.rng, 0, 5000))
		_, _ = n.askOracle(s, fmt.Sprintf("release x%d", k), releaseCommand(s.w.directoryID(k)))
	})
}
