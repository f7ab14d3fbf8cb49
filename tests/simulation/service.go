package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// Timeouts of the simulated nodes.
const (
	callTimeout    = 12 * millisecond  // a call that takes longer is retried
	arrivalTimeout = 6 * millisecond   // how long a leader waits for a moving object to arrive
	commandTimeout = 300 * millisecond // how long a client retries one command
	recoverAfter   = 25 * millisecond  // age at which a prepared transaction is recovered
)

// replicaOf returns the node's replica of a Raft group, or nil if it has none.
func (n *node) replicaOf(g *raftGroup) *replica {
	for _, r := range g.replicas {
		if r.node == n {
			return r
		}
	}
	return nil
}

// hadNoEffect reports whether err guarantees that the call had no effect.
func hadNoEffect(err error) bool {
	var n *notLeaderError
	return errors.As(err, &n) || errors.Is(err, errUnreachable)
}

// callLeader finds and calls the leader of a Raft group, retrying until it gets a response or limit has passed.
// unknown is true if a failed attempt may have had an effect.
func callLeader[T any](t *task, n *node, g *raftGroup, what string, limit micros, serve func(s *task, r *replica, unknown bool) (T, error)) (answer T, unknown bool, err error) {
	l := n.sessionFor(object.PartitionID(g.id))
	deadline := t.w.now + limit
	tried := t.rng.IntN(len(g.replicas))
	for {
		to := l.leader
		if to == nil {
			to = g.replicas[tried%len(g.replicas)].node
			tried++
		}
		before := unknown
		answer, err = call(t, n, to, what, callTimeout, func(s *task) (T, error) {
			r := to.serving(g.id)
			if r == nil || r.down {
				var zero T
				return zero, &notLeaderError{}
			}
			return serve(s, r, before)
		})
		if err == nil {
			l.leader = to
			return answer, unknown, nil
		}
		l.leader = nil
		if other, ok := errors.AsType[*notLeaderError](err); ok {
			l.leader = other.leader
		}
		unknown = unknown || !hadNoEffect(err)
		if t.w.now >= deadline {
			return answer, unknown, err
		}
		t.sleep(between(t.rng, 200, 2000))
	}
}

// noResponseError reports that a command got no response. unknown is true if the command may have taken effect.
type noResponseError struct{ unknown bool }

func (e *noResponseError) Error() string {
	return "no answer" + map[bool]string{true: ", and it may have taken effect", false: ""}[e.unknown]
}

// send sends a command to a partition. The command is executed at most once, however often it is retried.
func (n *node) send(t *task, p object.PartitionID, body command.Body) (any, error) {
	return n.sendWithin(t, p, body, 0)
}

// commandLabel names a command in the name of a task. Task names seed the schedule, so a label must not change when its
// type is renamed: the plans in testdata would no longer reproduce their races.
func commandLabel(body command.Body) string {
	switch body.(type) {
	case *command.CleanUpMove:
		return "*command.Settle"
	case *command.RaiseVersionFloor:
		return "*command.RaiseFloor"
	case *command.Finalize:
		return "*command.Conclude"
	case *command.CancelCommand:
		return "*command.Withdraw"
	}
	return fmt.Sprintf("%T", body)
}

// sendWithin is like send, but cancels the command if it is still queued after limit. A limit of 0 means no limit.
func (n *node) sendWithin(t *task, p object.PartitionID, body command.Body, limit micros) (any, error) {
	encoded, sequence := n.command(p, body)
	session := n.sessionFor(p)
	defer session.end(sequence)
	what := fmt.Sprintf("%s/%d/%d %s", n.name, n.incarnation, sequence, commandLabel(body))
	if limit > 0 {
		id := object.CommandID{Node: n.name, Incarnation: n.incarnation, Sequence: sequence}
		done := false
		defer func() { done = true }()
		n.spawn(fmt.Sprintf("withdraws %s for %s", id, t.name), func(s *task) {
			if s.sleep(limit); !done {
				_, _ = n.send(s, p, &command.CancelCommand{Command: id})
			}
		})
	}
	t.w.tracef("%s -> p%d: %s", what, p, describe(t.w, body))
	outcome, unknown, err := callLeader(t, n, t.w.partition(p), what, commandTimeout, func(s *task, r *replica, unknown bool) (any, error) {
		return execute(s, r, encoded, body, unknown)
	})
	if err != nil {
		t.w.tracef("%s <- p%d: no answer (unknown %v)", what, p, unknown)
		return nil, &noResponseError{unknown}
	}
	t.w.tracef("%s <- p%d: %s", what, p, describeOutcome(t.w, outcome))
	return outcome, nil
}

// execute handles a command on the leader. It proposes the command and waits for the outcome.
func execute(t *task, r *replica, encoded []byte, body command.Body, conclusive bool) (any, error) {
	if r.g.leader != r {
		return nil, r.redirectError()
	}
	if w, ok := body.(*command.Write); ok && !conclusive {
		if waits, err := waitForArrivals(t, r, w); err != nil {
			return nil, err
		} else if waits {
			return &command.Result{Rejection: &command.Rejection{Reason: command.NotArrived}}, nil
		}
	}
	answer := newFuture[any](t.w)
	r.propose(encoded, func(outcome any, err error) {
		if err == nil && outcome == nil {
			err = errInterrupted
		}
		answer.resolve(outcome, err)
	})
	return answer.wait(t, 1000*millisecond)
}

// waitForArrivals waits up to arrivalTimeout for the objects of a write to finish moving to this partition. It
// reports whether any are still missing.
func waitForArrivals(t *task, r *replica, w *command.Write) (bool, error) {
	m := r.machine.(*state.Machine)
	deadline := t.w.now + arrivalTimeout
	for {
		waits, err := m.AwaitsArrival(w)
		if err != nil || !waits || t.w.now >= deadline {
			return waits, err
		}
		r.awaitArrival(t, deadline-t.w.now)
		if r.down || r.moved {
			return false, errInterrupted
		}
		m = r.machine.(*state.Machine)
	}
}

// read reads from a partition, through the node's own follower if possible and otherwise through the leader.
func (n *node) read(t *task, p object.PartitionID, q *command.Read) (*command.ReadChunk, error) {
	t.w.number++
	what := fmt.Sprintf("read %d", t.w.number)
	t.w.tracef("%s %s -> p%d: %s", n, what, p, describeRead(t.w, q))
	if chunk := n.followerRead(t, p, q); chunk != nil {
		t.w.tracef("%s %s <- own replica of p%d: %s", n, what, p, describeChunk(t.w, chunk))
		return chunk, nil
	}
	chunk, _, err := callLeader(t, n, t.w.partition(p), what, commandTimeout, func(s *task, r *replica, _ bool) (*command.ReadChunk, error) {
		return readAt(s, r, q)
	})
	if err == nil {
		t.w.tracef("%s %s <- p%d: %s", n, what, p, describeChunk(t.w, chunk))
	}
	return chunk, err
}

// followerRead sometimes serves a read from the node's own follower. The follower must have applied exactly the
// index that the leader reports. It returns nil if the read must go to the leader, including when an object has not
// arrived yet.
func (n *node) followerRead(t *task, p object.PartitionID, q *command.Read) *command.ReadChunk {
	own := n.serving(object.RaftGroupID(p))
	if own == nil || own.g.leader == own || t.rng.IntN(2) == 0 {
		return nil
	}
	index, _, err := callLeader(t, n, own.g, "index", callTimeout, func(_ *task, r *replica, _ bool) (index uint64, err error) {
		if r.g != own.g {
			return 0, nil // the node no longer leads the Raft group that was asked for
		}
		err = r.read(func() error { index = r.applied; return nil })
		return index, err
	})
	if err != nil || own.down || own.moved || own.applied != index {
		return nil
	}
	query := own.machine.(*state.Machine).Begin(q)
	if query.Pin() != nil {
		query.Close()
		return nil
	}
	chunk, err := readAllChunks(query)
	if err != nil || isNotArrived(chunk.Rejection) {
		return nil
	}
	t.w.eventCounts["reads of followers"]++
	return chunk
}

// readAt serves a read on the leader. It waits up to arrivalTimeout for objects that are still moving to the
// partition.
func readAt(t *task, r *replica, q *command.Read) (*command.ReadChunk, error) {
	deadline := t.w.now + arrivalTimeout
	for {
		m := r.machine.(*state.Machine)
		query := m.Begin(q)
		if err := r.read(query.Pin); err != nil {
			query.Close()
			return nil, err
		}
		if t.rng.IntN(4) == 0 {
			t.sleep(between(t.rng, 10, 500)) // the query must not see entries applied during this sleep
		}
		chunk, err := readAllChunks(query)
		if err != nil || !isNotArrived(chunk.Rejection) || t.w.now >= deadline {
			return chunk, err
		}
		r.awaitArrival(t, min(deadline-t.w.now, 2*millisecond))
	}
}

func isNotArrived(r *command.Rejection) bool { return r != nil && r.Reason == command.NotArrived }

// readAllChunks runs a query to completion and merges its chunks.
func readAllChunks(query *reads.Query) (*command.ReadChunk, error) {
	defer query.Close()
	all := &command.ReadChunk{}
	for {
		chunk, err := query.Next(context.Background())
		if err != nil {
			return nil, err
		}
		all.Rows = append(all.Rows, chunk.Rows...)
		all.Absent = append(all.Absent, chunk.Absent...)
		if chunk.Revisions != nil {
			all.Revisions = chunk.Revisions
		}
		all.Fingerprint, all.StoppedAt = chunk.Fingerprint, chunk.StoppedAt
		if chunk.Rejection != nil || chunk.Err != nil || chunk.Conflict != nil || query.Done() {
			all.Rejection, all.Err, all.Conflict = chunk.Rejection, chunk.Err, chunk.Conflict
			return all, nil
		}
	}
}
