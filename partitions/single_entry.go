package partitions

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/partitions/state"
)

// singleEntryAttempts is how many times a transaction within one Raft group tries a single-entry commit. An attempt
// can conflict only with the locks of two-phase commits, which are held for a round or two. If all attempts fail,
// the transaction waits in the lock queues instead, so that later transactions cannot starve it.
const singleEntryAttempts = 3

// sameRaftGroup reports whether there are several participants and all are in one Raft group.
func (c *Client) sameRaftGroup(participants []object.PartitionID) bool {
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

// singleEntryCall is the client side of a single-entry commit: commands for several partitions that execute
// atomically in one log entry.
type singleEntryCall struct {
	c       *Client
	assign  []byte        // command for the oracle; nil if the oracle is not involved
	calls   []commandCall // one per participant, in participant order
	request []byte        // encoded methodSingleEntry request
}

// ErrNotSingleEntry is returned by AssignAndCreate if the transaction cannot be executed in one entry of the
// oracle's log. Nothing was changed.
var ErrNotSingleEntry = errors.New("the partitions do not share the oracle's log, or the parts are too large")

// AssignAndCreate executes a transaction that creates objects whose IDs have no location yet. assign is an oracle
// command that assigns the locations in the same log entry. It makes one attempt and does not wait for locks.
//
// The transaction is committed if all votes are yes. Otherwise it has no effect, and the caller should look up the
// IDs, because they may already have locations. version is the version of the new locations, or 0 if it is unknown.
// The error is ErrNotSingleEntry or one of the errors of Transact.
func (c *Client) AssignAndCreate(ctx context.Context, t *command.Transaction, assign []byte) (version object.LocationVersion, votes []*command.Vote, err error) {
	participants, err := participantsOf(t)
	if err != nil {
		return 0, nil, err
	}
	if len(participants) == 0 || c.cfg.RaftGroup == nil || !fitsOneEntry(t.Parts) {
		return 0, nil, ErrNotSingleEntry
	}
	for _, p := range participants {
		if g, known := c.cfg.RaftGroup(p); !known || g != object.OracleRaftGroup {
			return 0, nil, ErrNotSingleEntry
		}
	}
	if err := c.cfg.CheckSpace.admitParts(t.Parts); err != nil {
		return 0, nil, err
	}
	x := c.newCoordinator(ctx, participants, t.Parts)
	assigned, votes, err := x.commitSingleEntry(ctx, assign)
	if err != nil {
		return 0, nil, err
	}
	if len(participants) == 1 {
		c.counters.onePartition.Add(1)
	} else {
		c.counters.severalPartitions.Add(1)
	}
	return assigned.Version, votes, nil
}

// commitSingleEntry makes one single-entry attempt, which includes the oracle if assign is not nil. It returns the
// votes in the order of the parts. The transaction is committed if all are yes. A command.Cancelled rejection means
// that the transaction does not fit in one log entry, or that a split has separated its participants.
func (x *txnCoordinator) commitSingleEntry(ctx context.Context, assign []byte) (*command.AssignResult, []*command.Vote, error) {
	j := singleEntryCall{c: x.c, assign: assign, calls: make([]commandCall, 0, len(x.states))}
	defer j.end()
	for i := range x.states {
		s := &x.states[i]
		if err := j.add(ctx, s.partition, &command.Prepare{
			Transaction: x.id, Participants: x.participants, Owner: x.owner, Revision: x.revision, Grant: s.grant, Placed: assign != nil, Part: *s.part,
		}); err != nil {
			return nil, nil, err
		}
	}
	outcomes, err := j.send(ctx)
	if err != nil {
		return nil, nil, err
	}
	assigned := new(command.AssignResult)
	if assign != nil {
		var ok bool
		if assigned, ok = outcomes[0].(*command.AssignResult); !ok {
			return nil, nil, pgerror.New(pgerror.InternalError, "the oracle answered an assignment with %T", outcomes[0])
		}
		outcomes = outcomes[1:]
	}
	votes, committed := make([]*command.Vote, len(x.states)), true
	for i := range x.states {
		s := &x.states[i]
		vote, err := asVote(s.partition, outcomes[i])
		if err != nil {
			return nil, nil, err
		}
		if vote.Rejection != nil && vote.Rejection.Reason == command.Expired {
			return nil, nil, &NoResponseError{Partition: s.partition, Unknown: true, Cause: errOutcomeExpired}
		}
		votes[s.index], committed = vote, committed && vote.Yes()
	}
	if x.committedInOneEntry = committed; committed {
		x.c.counters.oneEntry.Add(1)
	}
	return assigned, votes, nil
}

// add appends a participant's command to the call.
func (j *singleEntryCall) add(ctx context.Context, p object.PartitionID, body command.Body) error {
	sequence, acknowledged, err := j.c.session(p).begin(ctx)
	if err != nil {
		return &NoResponseError{Partition: p, Cause: err}
	}
	k := commandCall{p: p, body: body, id: object.CommandID{Node: j.c.node, Incarnation: j.c.cfg.Incarnation, Sequence: sequence}}
	k.request = command.AppendBody(command.AppendHeader(make([]byte, 0, 256), k.id, acknowledged), body)
	j.calls = append(j.calls, k)
	return nil
}

// end releases the commands' sequence numbers. The commands must not be resent afterwards.
func (j *singleEntryCall) end() {
	for i := range j.calls {
		j.c.session(j.calls[i].p).end(j.calls[i].id.Sequence)
	}
}

// send executes the commands at most once. If ctx ends while the outcome is unknown, send keeps trying to fetch the
// outcome for up to ClientConfig.GracePeriod.
func (j *singleEntryCall) send(ctx context.Context) ([]any, error) {
	r := leaderRouter{c: j.c, p: j.calls[0].p, l: j.c.session(j.calls[0].p)}
	j.c.cfg.CrashPoints.Before(ctx, j.calls[0].body)
	outcomes, err := j.sendToLeader(ctx, &r)
	j.c.cfg.CrashPoints.After(ctx, j.calls[0].body)
	if err == nil || !r.outcomeUnknown || ctx.Err() == nil {
		return outcomes, err
	}
	return resolveAmbiguous(ctx, j.c, &j.calls[0], err, func(ctx context.Context) ([]any, error) { return j.sendToLeader(ctx, &r) })
}

func (j *singleEntryCall) sendToLeader(ctx context.Context, r *leaderRouter) ([]any, error) {
	defer waits.Begin(ctx, waits.Replication).End()
	outcomes, err := callLeader(ctx, r, func(node object.NodeID) ([]any, error) {
		if j.separated() {
			return nil, errSeparated
		}
		outcomes, err := j.sendToNode(ctx, node, r.outcomeUnknown)
		if err == nil {
			for i := range j.calls[1:] {
				j.c.session(j.calls[i+1].p).setLeader(node)
			}
		}
		return outcomes, err
	})
	if errors.Is(err, errSeparated) {
		return j.resolveSeparated(ctx, r.outcomeUnknown)
	}
	return outcomes, err
}

// commands returns the participants' commands.
func (j *singleEntryCall) commands() []partitionCommand {
	commands := make([]partitionCommand, len(j.calls))
	for i := range j.calls {
		commands[i] = partitionCommand{j.calls[i].p, j.calls[i].request, j.calls[i].body}
	}
	return commands
}

// sendToNode sends the commands to one node. See Client.sendToNode.
func (j *singleEntryCall) sendToNode(ctx context.Context, node object.NodeID, conclusive bool) ([]any, error) {
	if node == j.c.node && j.c.service != nil {
		return j.c.service.executeSingleEntry(ctx, node, j.assign, j.commands(), conclusive)
	}
	if j.request == nil {
		j.request = []byte{0}
		if j.assign != nil {
			j.request = wire.AppendBytes([]byte{assignFlag}, j.assign)
		}
		for i := range j.calls {
			j.request = binary.AppendUvarint(j.request, uint64(j.calls[i].p))
			j.request = wire.AppendBytes(j.request, j.calls[i].request)
		}
	}
	request := j.request
	if conclusive {
		request = append([]byte{request[0] | resentFlag}, request[1:]...)
	}
	answer, err := j.c.call(ctx, node, methodSingleEntry, request)
	if err != nil {
		return nil, err
	}
	if len(answer) == 0 {
		return nil, errSeparated
	}
	count := len(j.calls)
	if j.assign != nil {
		count++
	}
	outcomes := make([]any, count)
	in := newWireDecoder(answer)
	for i := range outcomes {
		piece := in.Bytes()
		if err := in.Err(); err != nil {
			return nil, err
		}
		if outcomes[i], err = command.DecodeOutcome(piece); err != nil {
			return nil, err
		}
	}
	return outcomes, nil
}

// assignFlag is set in the first byte of a methodSingleEntry request if an oracle command precedes the partitions'
// commands. It is part of the wire format.
const assignFlag byte = 2

// partitionCommand is a command for one partition, in both encoded and decoded form.
type partitionCommand struct {
	partition object.PartitionID
	encoded   []byte
	body      command.Body
}

func (s *Service) handleSingleEntry(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
	if len(req) == 0 || req[0] > resentFlag|assignFlag {
		return nil, errMalformed
	}
	var assign []byte
	in := newWireDecoder(req[1:])
	if req[0]&assignFlag != 0 {
		assign = in.Bytes()
		if in.Err() != nil || s.cfg.CheckAssign == nil {
			return nil, errMalformed
		}
		if err := s.cfg.CheckAssign(assign); err != nil {
			return nil, err
		}
	}
	var commands []partitionCommand
	for in.Len() > 0 {
		p, piece := in.partition(), in.Bytes()
		if err := in.Err(); err != nil {
			return nil, err
		}
		c, err := command.DecodeCommand(piece)
		if err != nil {
			return nil, err
		}
		commands = append(commands, partitionCommand{p, piece, c.Body})
	}
	outcomes, err := s.executeSingleEntry(ctx, from, assign, commands, req[0]&resentFlag != 0)
	if errors.Is(err, errSeparated) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var answer, piece []byte
	for _, o := range outcomes {
		piece = command.AppendOutcome(piece[:0], o)
		answer = wire.AppendBytes(answer, piece)
	}
	return answer, nil
}

// executeSingleEntry executes commands on the local replicas of their partitions, in one log entry of the Raft
// group that they share. If assign is not nil, it is a command for the oracle, and its outcome comes first in the
// result. See also replica.execute.
func (s *Service) executeSingleEntry(ctx context.Context, from object.NodeID, assign []byte, commands []partitionCommand, conclusive bool) ([]any, error) {
	if len(commands) == 0 {
		return nil, errMalformed
	}
	replicas, addressed := make([]*replica, len(commands)), make([]replication.AddressedCommand, 0, len(commands)+1)
	if assign != nil {
		addressed = append(addressed, replication.AddressedCommand{To: object.OracleMachine, Command: assign})
	}
	for i, c := range commands {
		r, err := s.replica(c.partition)
		if err != nil {
			return nil, err
		}
		if !state.CanUseSingleEntry(c.body) {
			return nil, errMalformed
		}
		if i > 0 && r.group.ID() != replicas[0].group.ID() {
			return nil, errSeparated
		}
		replicas[i] = r
		addressed = append(addressed, replication.AddressedCommand{To: c.partition.Machine(), Command: c.encoded})
	}
	if assign != nil && replicas[0].group.ID() != object.OracleRaftGroup {
		return nil, errSeparated
	}
	if !replicas[0].group.IsLeader() {
		return nil, replicas[0].notLeader()
	}
	replicas[0].origins.Record(from)
	for i, r := range replicas {
		if ready, err := r.awaitMovingObjects(ctx, commands[i].body); err != nil {
			return nil, err
		} else if !ready && !conclusive {
			r.rejected.Add(1)
			return singleEntryRejection(assign, commands, i, command.NotArrived), nil
		}
	}
	bodies := make([]command.Body, len(commands))
	for i := range commands {
		bodies[i] = commands[i].body
	}
	pass, err := replicas[0].acquireCommandLocks(ctx, conclusive, bodies...)
	var why rejectionError
	switch {
	case errors.As(err, &why) && !conclusive:
		replicas[0].rejected.Add(1)
		return singleEntryRejection(assign, commands, 0, command.RejectionReason(why)), nil
	case err != nil && why == 0:
		return nil, err
	}
	committed := false
	defer func() { replicas[0].releaseCommandLocks(pass, committed) }()
	if err := replicas[0].locks.awaitCheckpoint(ctx); err != nil {
		return nil, err
	}
	for i, c := range commands {
		if with := withCurrentGrant(c.body, pass); with != nil {
			commands = slices.Clone(commands) // a local client may send the slice again
			commands[i].encoded, commands[i].body = command.WithBody(c.encoded, with), with
			addressed[len(addressed)-len(commands)+i].Command = commands[i].encoded
		}
	}
	result, err := evaluateAndPropose(ctx, replicas, commands, addressed, conclusive, why != 0)
	if errors.Is(err, replication.ErrTooLarge) {
		return singleEntryRejection(assign, commands, 0, command.Cancelled), nil
	}
	if err != nil {
		return nil, err
	}
	outcomes, several := result.([]any)
	if !several {
		outcomes = []any{result}
	}
	first := len(outcomes) - len(replicas)
	committed = !slices.ContainsFunc(outcomes[first:], func(o any) bool {
		vote, ok := o.(*command.Vote)
		return !ok || !vote.Yes()
	})
	for i, r := range replicas {
		r.recordExecuted(commands[i].body, outcomes[first+i])
	}
	return outcomes, nil
}

// evaluateAndPropose evaluates the commands of unbounded cost, then proposes all commands in one log entry. The
// caller sets late if it has to reject the commands but an earlier attempt may be in the log. evaluateAndPropose
// then executes nothing, and only fetches the outcome of that attempt (see toOutcomeProbes).
func evaluateAndPropose(ctx context.Context, replicas []*replica, commands []partitionCommand, addressed []replication.AddressedCommand, conclusive, late bool) (any, error) {
	bounded := !late
	for i, r := range replicas {
		bounded = bounded && !r.needsEvaluation(commands[i].body, len(commands))
	}
	first := len(addressed) - len(commands)
	switch {
	case bounded:
	case conclusive:
		commands = toOutcomeProbes(commands)
		for i, c := range commands {
			addressed[first+i].Command = c.encoded
		}
	case first > 0: // evaluation needs the locations, which the oracle has not assigned yet
		return nil, replication.ErrTooLarge
	default:
		return executeEvaluated(ctx, replicas, commands)
	}
	cost := costOf(replicas, commands)
	if b, ok := commands[0].body.(*command.Prepare); ok && cost > state.EntryCost && !conclusive && len(b.Participants) == len(commands) {
		return nil, replication.ErrTooLarge
	}
	e, err := replicas[0].admission.proposeSingleEntry(ctx, replicas[0].group, commands, addressed, cost)
	if err != nil {
		return nil, err
	}
	return e.result(ctx)
}

// costOf returns the total estimated execution time of the commands.
func costOf(replicas []*replica, commands []partitionCommand) (all time.Duration) {
	for i, r := range replicas {
		all += r.machine.Cost(commands[i].body)
	}
	return all
}

// singleEntryRejection builds the outcomes of a log entry that is not proposed because commands[at] was rejected.
func singleEntryRejection(assign []byte, commands []partitionCommand, at int, reason command.RejectionReason) []any {
	outcomes := make([]any, 0, len(commands)+1)
	if assign != nil {
		outcomes = append(outcomes, new(command.AssignResult))
	}
	for i, c := range commands {
		why := command.Aborted
		if i == at {
			why = reason
		}
		outcomes = append(outcomes, rejectedOutcome(c.body, &command.Rejection{Reason: why}))
	}
	return outcomes
}
