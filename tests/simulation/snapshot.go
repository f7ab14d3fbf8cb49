package main

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// maxApplyPause limits how long a leader pauses applying entries for a snapshot.
const maxApplyPause = 8 * millisecond

// snapshot is the state of several partitions at a single instant.
type snapshot struct {
	n     *node
	parts map[object.PartitionID]*pinnedPartition
}

type pinnedPartition struct {
	node        *node
	incarnation uint64 // incarnation of the node when it pinned the state
	r           *replica
	term        uint64
	hold        *applyPause
	pinned      *reads.PinnedState
	all         []command.PinnedTransaction
	moves       []command.PinnedMove
	include     []object.TransactionID
	outgoing    []object.LocationVersion
}

// snapshot pins the given partitions at a single instant. It also pins any partitions that share a prepared
// transaction or a move with them.
func (n *node) snapshot(t *task, parts []object.PartitionID) (*snapshot, error) {
	wanted := slices.Compact(slices.Sorted(slices.Values(parts)))
	for range 40 {
		s := n.pinAll(t, wanted)
		if s == nil {
			t.sleep(between(t.rng, 500, 4000))
			continue
		}
		more, err := s.resolveInFlight()
		if err == nil && len(more) == 0 {
			t.w.eventCounts["snapshots"]++
			return s, nil
		}
		s.close()
		wanted = slices.Compact(slices.Sorted(slices.Values(append(wanted, more...))))
	}
	return nil, errGivenUp
}

// pinAll pauses and pins all wanted partitions, and then resumes them. It returns nil if it cannot confirm that all
// pinned states were current at the same instant.
func (n *node) pinAll(t *task, wanted []object.PartitionID) *snapshot {
	t.w.tracef("%s: pins %v", n, wanted)
	s := &snapshot{n: n, parts: make(map[object.PartitionID]*pinnedPartition)}
	answers := make([]*future[*pinnedPartition], len(wanted))
	for i, p := range wanted {
		answers[i] = newFuture[*pinnedPartition](t.w)
		t.calls++
		n.spawn(fmt.Sprintf("pins p%d, %d for %s", p, t.calls, t.name), func(c *task) {
			part, _, err := callLeader(c, n, t.w.partition(p), "pin", 10*millisecond, func(l *task, r *replica, _ bool) (*pinnedPartition, error) {
				return r.pin(len(wanted) > 1)
			})
			answers[i].resolve(part, err)
		})
	}
	valid := true
	for i, p := range wanted {
		part, err := answers[i].wait(t, 60*millisecond)
		valid = valid && err == nil
		if err == nil {
			s.parts[p] = part
		}
	}
	if !valid {
		s.close()
		return nil
	}
	for _, p := range wanted {
		part := s.parts[p]
		ok, err := call(t, n, part.node, "release", callTimeout, func(*task) (bool, error) { return part.release(), nil })
		valid = valid && ok && err == nil
	}
	if !valid {
		s.close()
		return nil
	}
	return s
}

// pin pins the leader's state. If held is true, it also pauses applying entries.
func (r *replica) pin(held bool) (*pinnedPartition, error) {
	part := &pinnedPartition{node: r.node, incarnation: r.node.incarnation, r: r, term: r.g.term}
	take := func() (err error) {
		part.pinned, err = r.machine.(*state.Machine).Pin()
		return err
	}
	var err error
	if held {
		part.hold, err = r.hold(maxApplyPause, take)
	} else {
		err = r.read(take)
	}
	if err != nil {
		return nil, err
	}
	r.g.w.pins = append(r.g.w.pins, part.pinned)
	r.g.w.tracef("%s: pinned at %d", r, part.pinned.Index())
	return part, nil
}

// release lets the leader apply entries again. It reports whether the pinned state remained the partition's current
// state from the pin until now.
func (p *pinnedPartition) release() bool {
	ok := p.available() && p.r.g.leader == p.r && p.r.g.term == p.term
	if p.hold != nil {
		ok = p.r.release(p.hold) && ok
	}
	if ok {
		var err error
		if p.all, err = p.pinned.Transactions(); err == nil {
			p.moves, err = p.pinned.Outgoing()
		}
		ok = err == nil
	}
	return ok
}

// available reports whether the node still has the pinned state, which a crash destroys.
func (p *pinnedPartition) available() bool {
	return !p.node.down && p.node.incarnation == p.incarnation
}

func (p *pinnedPartition) stateOf(id object.TransactionID) command.TransactionState {
	for i := range p.all {
		if p.all[i].ID == id {
			return p.all[i].State
		}
	}
	return command.TransactionUnknown
}

// resolveInFlight decides which prepared transactions the snapshot includes, and in which partition each moving
// object is visible. It returns any further partitions that must be pinned to decide this.
func (s *snapshot) resolveInFlight() (more []object.PartitionID, err error) {
	for _, p := range s.ids() {
		part := s.parts[p]
		for i := range part.all {
			x := &part.all[i]
			if x.State != command.TransactionPrepared {
				continue
			}
			committed := true
			for _, q := range x.Participants {
				other := s.parts[q]
				if other == nil {
					more = append(more, q)
					continue
				}
				is := other.stateOf(x.ID)
				committed = committed && (is == command.TransactionPrepared || is == command.TransactionCommitted)
			}
			if committed {
				part.include = append(part.include, x.ID)
			}
		}
		for _, m := range part.moves {
			to := s.parts[m.To]
			if to == nil {
				more = append(more, m.To)
				continue
			}
			arrived, err := to.pinned.Arrived([]object.LocationVersion{m.Move})
			if err != nil {
				return nil, err
			}
			if !arrived[0] {
				part.outgoing = append(part.outgoing, m.Move)
			}
		}
	}
	return more, nil
}

func (s *snapshot) ids() []object.PartitionID {
	return slices.Sorted(maps.Keys(s.parts))
}

// read reads from a partition's pinned state. An error means that the state is no longer available.
func (s *snapshot) read(t *task, p object.PartitionID, q *command.Read) (*command.ReadChunk, error) {
	part := s.parts[p]
	q.View.Include, q.View.Outgoing = part.include, part.outgoing
	t.w.tracef("%s reads its snapshot of p%d: %s", s.n, p, describeRead(t.w, q))
	return call(t, s.n, part.node, "read of a snapshot", callTimeout, func(*task) (*command.ReadChunk, error) {
		if !part.available() {
			return nil, reads.ErrUnpinned
		}
		query, err := part.pinned.Begin(q)
		if err != nil {
			return nil, err
		}
		chunk, err := readAllChunks(query)
		if err == nil {
			t.w.tracef("%s <- p%d: %s", s.n, p, describeChunk(t.w, chunk))
		}
		return chunk, err
	})
}

func (s *snapshot) close() {
	for _, part := range s.parts {
		if part.hold != nil && part.available() {
			part.r.release(part.hold)
		}
		part.pinned.Close()
	}
}

// evaluate asks a partition to compute the effects of a Write without applying them.
func (n *node) evaluate(t *task, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	t.w.tracef("%s evaluates at p%d: %s%s", n, p, describeWrite(t.w, e.Write), describeView(t.w, &e.View))
	out, _, err := callLeader(t, n, t.w.partition(p), "evaluate", commandTimeout, func(s *task, r *replica, _ bool) (out *command.EvaluateResult, err error) {
		err = retryUntilArrived(s, r, func(m *state.Machine) (bool, error) {
			q := m.Evaluate(e, nil)
			defer q.Close()
			if err := r.read(q.Pin); err != nil {
				return false, err
			}
			out, err = q.Run(context.Background())
			return err == nil && isNotArrived(out.Rejection), err
		})
		return out, err
	})
	if err == nil {
		t.w.tracef("%s <- p%d: %s", n, p, describeEvaluation(t.w, out))
	}
	return out, err
}

// validate asks a partition whether earlier reads are still valid.
func (n *node) validate(t *task, p object.PartitionID, v *command.ValidateRequest) (*command.ValidateResult, error) {
	out, _, err := callLeader(t, n, t.w.partition(p), "validate", commandTimeout, func(s *task, r *replica, _ bool) (out *command.ValidateResult, err error) {
		err = retryUntilArrived(s, r, func(m *state.Machine) (bool, error) {
			q := m.Validate(v)
			defer q.Close()
			if err := r.read(q.Pin); err != nil {
				return false, err
			}
			out, err = q.Run(context.Background())
			return err == nil && isNotArrived(out.Rejection), err
		})
		return out, err
	})
	if err == nil {
		t.w.tracef("%s validates at p%d %s: %s", n, p, describePart(t.w, &v.Part), describeVote(t.w, &out.Vote))
	}
	return out, err
}

// retryUntilArrived runs compute on the latest state. It retries for up to arrivalTimeout while compute reports
// that an object has not arrived yet.
func retryUntilArrived(t *task, r *replica, compute func(m *state.Machine) (awaited bool, err error)) error {
	deadline := t.w.now + arrivalTimeout
	for {
		waits, err := compute(r.machine.(*state.Machine))
		if err != nil || !waits || t.w.now >= deadline {
			return err
		}
		r.awaitArrival(t, min(deadline-t.w.now, 2*millisecond))
	}
}
