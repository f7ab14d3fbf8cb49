package client

import (
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// SameRaftGroup reports whether there are several participants and all are in one Raft group.
func (c *Client) SameRaftGroup(participants []object.PartitionID) bool {
	if c.cfg.RaftGroup == nil || len(participants) < 2 {
		return false
	}
	first, ok := c.cfg.RaftGroup(participants[0])
	for _, p := range participants[1:] {
		g, known := c.cfg.RaftGroup(p)
		ok = ok && known && g == first
	}
	return ok
}

// SingleEntry is the client side of a single-entry commit: commands for several partitions that execute
// atomically in one log entry.
type SingleEntry struct {
	c      *Client
	assign []byte        // command for the oracle; nil if the oracle is not involved
	calls  []rpc.Command // one per participant, in participant order
}

// NewSingleEntry begins a single-entry commit with the given number of participants. If assign is not nil, it is a command for
// the oracle, and its outcome comes first. The caller must call End.
func (c *Client) NewSingleEntry(assign []byte, participants int) SingleEntry {
	return SingleEntry{c: c, assign: assign, calls: make([]rpc.Command, 0, participants)}
}

// Add appends a participant's command to the call.
func (j *SingleEntry) Add(ctx context.Context, p object.PartitionID, body command.Body) error {
	sequence, acknowledged, err := j.c.session(p).begin(ctx)
	if err != nil {
		return &NoResponseError{Partition: p, Cause: err}
	}
	id := object.CommandID{Node: j.c.node, Incarnation: j.c.cfg.Incarnation, Sequence: sequence}
	j.calls = append(j.calls, rpc.NewCommand(p, id, acknowledged, body))
	return nil
}

// End releases the commands' sequence numbers. The commands must not be resent afterwards.
func (j *SingleEntry) End() {
	for i := range j.calls {
		j.c.session(j.calls[i].Partition).end(j.calls[i].ID.Sequence)
	}
}

// Send executes the commands at most once. If ctx ends while the outcome is unknown, send keeps trying to fetch the
// outcome for up to Config.GracePeriod.
func (j *SingleEntry) Send(ctx context.Context) ([]any, error) {
	r := Router{c: j.c, p: j.calls[0].Partition, l: j.c.session(j.calls[0].Partition)}
	j.c.cfg.CrashPoints.Before(ctx, j.calls[0].Body)
	outcomes, err := j.sendToLeader(ctx, &r)
	j.c.cfg.CrashPoints.After(ctx, j.calls[0].Body)
	if err == nil || !r.outcomeUnknown || ctx.Err() == nil {
		return outcomes, err
	}
	return resolveAmbiguous(ctx, j.c, &j.calls[0], err, func(ctx context.Context) ([]any, error) { return j.sendToLeader(ctx, &r) })
}

func (j *SingleEntry) sendToLeader(ctx context.Context, r *Router) ([]any, error) {
	defer waits.Begin(ctx, waits.Replication).End()
	outcomes, err := callLeader(ctx, r, func(node object.NodeID) ([]any, error) {
		if j.separated() {
			return nil, rpc.ErrSeparated
		}
		outcomes, err := j.c.At(node).ExecuteSingleEntry(ctx, j.c.node, j.assign, j.calls, r.outcomeUnknown)
		if err == nil {
			for i := range j.calls[1:] {
				j.c.session(j.calls[i+1].Partition).setLeader(node)
			}
		}
		return outcomes, err
	})
	if errors.Is(err, rpc.ErrSeparated) {
		return j.resolveSeparated(ctx, r.outcomeUnknown)
	}
	return outcomes, err
}

// separated reports whether this node's catalog has the participants in different Raft groups. They may then have no
// node in common that could answer with ErrSeparated.
func (j *SingleEntry) separated() bool {
	first, _ := j.c.cfg.RaftGroup(j.calls[0].Partition)
	return j.assign != nil && first != object.OracleRaftGroup || slices.ContainsFunc(j.calls[1:], func(k rpc.Command) bool {
		g, _ := j.c.cfg.RaftGroup(k.Partition)
		return g != first
	})
}

// resolveSeparated returns the outcomes of a call whose participants a split has separated. If the call had no effect,
// they are rejections, and the caller may fall back to two-phase commit.
//
// An attempt whose reply was lost (outcomeUnknown) may have been executed before the split. Every participant has then
// recorded its outcome, and the record has moved with the partition. A probe with the original command ID fetches the
// record, or makes sure that the attempt is never executed.
func (j *SingleEntry) resolveSeparated(ctx context.Context, outcomeUnknown bool) ([]any, error) {
	if !outcomeUnknown || planted.Is(planted.SplitRetry) {
		return rpc.SingleEntryRejection(j.assign, j.calls, 0, command.Cancelled), nil
	}
	var outcomes []any
	if j.assign != nil {
		outcomes = append(outcomes, new(command.AssignResult)) // the version is unknown
	}
	for _, probe := range rpc.OutcomeProbes(j.calls) {
		outcome, err := j.c.sendToLeader(ctx, &Router{c: j.c, p: probe.Partition, l: j.c.session(probe.Partition), outcomeUnknown: true}, &probe)
		if err != nil {
			return nil, err
		}
		outcomes = append(outcomes, outcome)
	}
	return outcomes, nil
}

// MoveInOneEntry moves placement groups to another partition of the same Raft group in a single log entry. Their
// rows are not sent over the network and are never in transit. It returns the outcome of depart, without rows.
//
// The result is nil if the partitions are in different Raft groups, if the move hits a lock, or if its outcome is
// no longer known. In all those cases the caller can safely fall back to a command.Depart followed by a
// command.Arrive.
func (c *Client) MoveInOneEntry(ctx context.Context, from object.PartitionID, depart *command.Depart) (*command.DepartResult, error) {
	both := []object.PartitionID{from, depart.To}
	if len(depart.Spans) == 0 || depart.To == 0 || !c.SameRaftGroup(both) {
		return nil, nil
	}
	j := SingleEntry{c: c}
	defer j.End()
	for _, p := range both {
		if err := j.Add(ctx, p, depart); err != nil {
			return nil, err
		}
	}
	outcomes, err := j.Send(ctx)
	if err != nil {
		return nil, err
	}
	for _, o := range outcomes {
		if rpc.RejectionOf(o) != nil {
			return nil, nil
		}
	}
	departed, _ := outcomes[0].(*command.DepartResult)
	return departed, nil
}
