package partitions

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/transport"
)

// A session's node may delegate a statement to a node that has its rows. This file has the sender's side, and
// delegation_serve.go the receiver's. The statement and its reply are opaque here. planner/execute/delegation/DESIGN.md
// lists the races.

// The methods of delegation.
const (
	methodDelegate uint16 = 0x0130
	methodRevoke   uint16 = 0x0131
)

// delegationID identifies a delegation among those of its sender.
type delegationID struct{ Incarnation, Number uint64 }

func (id delegationID) after(other delegationID) bool {
	return cmp.Or(cmp.Compare(id.Incarnation, other.Incarnation), cmp.Compare(id.Number, other.Number)) > 0
}

func appendDelegationID(dst []byte, id delegationID) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, id.Incarnation), id.Number)
}

// delegationRequest is the request of methodDelegate. The response is the statement's reply, followed by a boolean that is
// true if the receiver has committed.
type delegationRequest struct {
	ID          delegationID
	Partition   object.PartitionID
	NeedsLeader bool
	// Owner is the sequence number of the sender's transaction whose locks the receiver may take and release, or 0.
	Owner uint64
	// Command is the sequence number of the sender's command with which the receiver may commit, or 0.
	Command, Acknowledged uint64
	Statement             []byte
}

func appendDelegation(dst []byte, d delegationRequest) []byte {
	dst = wire.AppendBool(appendDelegationID(dst, d.ID), d.NeedsLeader)
	for _, n := range [...]uint64{uint64(d.Partition), d.Owner, d.Command, d.Acknowledged} {
		dst = binary.AppendUvarint(dst, n)
	}
	return wire.AppendBytes(dst, d.Statement)
}

func decodeDelegation(b []byte) (delegationRequest, error) {
	in := newWireDecoder(b)
	d := delegationRequest{
		ID: delegationID{in.Uvarint(), in.Uvarint()}, NeedsLeader: in.Bool(), Partition: in.partition(),
		Owner: in.Uvarint(), Command: in.Uvarint(), Acknowledged: in.Uvarint(), Statement: in.Bytes(),
	}
	return d, in.Done()
}

// Delegations sends statements to other nodes and receives theirs. It is safe for concurrent use.
type Delegations struct {
	c        *Client
	number   atomic.Uint64
	received receivedDelegations

	anyUnrevoked atomic.Bool
	mu           sync.Mutex
	// unrevoked holds the delegations of a transaction's locks that ended without a response. It is guarded by mu. A
	// session adds at most one for each node, because no further delegation reaches that node.
	unrevoked map[object.NodeID][]delegationID
}

// Delegations returns the part of the client that delegates statements.
func (c *Client) Delegations() *Delegations { return &c.delegations }

// Self returns the name of this node.
func (ds *Delegations) Self() object.NodeID { return ds.c.node }

// NodeFor returns the node that should run a statement on partition p, which is its presumed leader if the statement needs
// that. The result is "" if no replica is known.
func (ds *Delegations) NodeFor(p object.PartitionID, needsLeader bool) object.NodeID {
	if !needsLeader {
		return ds.c.ReadNode(p)
	}
	r := leaderRouter{c: ds.c, p: p, l: ds.c.session(p)}
	return r.node()
}

// Query delegates a statement that neither locks nor writes to a node with a replica of p. It makes one attempt.
func (ds *Delegations) Query(ctx context.Context, node object.NodeID, p object.PartitionID, statement []byte) ([]byte, error) {
	reply, _, err := ds.send(ctx, node, delegationRequest{Partition: p, Statement: statement})
	return reply, err
}

// Run delegates a statement to the presumed leader of p. It makes one attempt. If owner is not zero, the statement takes
// row locks for that transaction. If commits is true, the receiver may call Commit.
//
// If the response to a commit is lost, Run returns the receipt instead. An error with SQLSTATE 40003 means that the outcome
// is unknown. After any other error, nothing was or will be committed, but owner may hold additional locks.
func (ds *Delegations) Run(ctx context.Context, node object.NodeID, p object.PartitionID, owner object.TransactionID, commits bool, statement []byte) (reply []byte, err error) {
	c, d := ds.c, delegationRequest{Partition: p, NeedsLeader: true, Owner: owner.Sequence, Statement: statement}
	if !owner.IsZero() {
		if err := c.trackLocks(owner, p); err != nil {
			return nil, err
		}
	}
	if commits {
		l := c.session(p)
		if d.Command, d.Acknowledged, err = l.begin(ctx); err != nil {
			return nil, err
		}
		defer l.end(d.Command)
	}
	reply, committed, err := ds.send(ctx, node, d)
	switch {
	case committed:
		c.counters.onePartition.Add(1)
		c.untrackLocks(owner, []object.PartitionID{p})
	case commits && mayHaveRun(err):
		if reply, err = ds.fetchReceipt(ctx, d); mayStillCommit(err) {
			c.lockOwners.take(owner) // as in Transact
		}
	}
	return reply, err
}

// NoteLocks records that a delegated statement has taken locks for owner in partition p, so that Client.Unlock releases them.
func (ds *Delegations) NoteLocks(owner object.TransactionID, p object.PartitionID) error {
	return ds.c.trackLocks(owner, p)
}

func (ds *Delegations) send(ctx context.Context, node object.NodeID, d delegationRequest) (reply []byte, committed bool, err error) {
	c := ds.c
	d.ID = delegationID{c.cfg.Incarnation, ds.number.Add(1)}
	answer, err := c.call(ctx, node, methodDelegate, appendDelegation(make([]byte, 0, len(d.Statement)+64), d))
	if err == nil && (len(answer) == 0 || inject.Now(inject.ReplyLost)) {
		err = transport.ErrInterrupted
	}
	if end := len(answer) - 1; err == nil {
		return answer[:end], answer[end] == 1, nil
	}
	if notLeader, ok := errors.AsType[*transport.NotLeader](err); ok {
		c.session(d.Partition).setLeader(notLeader.Leader)
	}
	if d.Owner != 0 && mayHaveRun(err) {
		ds.mu.Lock()
		defer ds.mu.Unlock()
		ds.unrevoked[node] = append(ds.unrevoked[node], d.ID)
		ds.anyUnrevoked.Store(true)
	}
	return nil, false, err
}

// mayHaveRun reports whether a call has failed although the receiver may have started the statement.
func mayHaveRun(err error) bool {
	_, notLeader := errors.AsType[*transport.NotLeader](err)
	return err != nil && !notLeader && !errors.Is(err, transport.ErrUnreachable) && !errors.Is(err, transport.ErrOverloaded)
}

var errNotCommitted = errors.New("the delegated statement did not commit")

// fetchReceipt asks the partition's log whether the receiver of d has committed, and ensures that it cannot do so later. It
// continues for ClientConfig.GracePeriod after ctx has ended.
func (ds *Delegations) fetchReceipt(ctx context.Context, d delegationRequest) ([]byte, error) {
	c := ds.c
	probe := &command.Prepare{ // see toOutcomeProbes
		Transaction: c.nextTransaction(), Participants: []object.PartitionID{d.Partition}, Evaluated: &command.LeaderEvaluation{},
	}
	k := newCommandCall(d.Partition, object.CommandID{Node: c.node, Incarnation: c.cfg.Incarnation, Sequence: d.Command}, d.Acknowledged, probe)
	r := leaderRouter{c: c, p: d.Partition, l: c.session(d.Partition), outcomeUnknown: true}
	outcome, err := c.sendToLeader(ctx, &r, &k)
	if err != nil && ctx.Err() != nil {
		grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.cfg.GracePeriod)
		defer cancel()
		outcome, err = c.sendToLeader(grace, &r, &k)
	}
	var vote *command.Vote
	if err == nil {
		vote, err = asVote(d.Partition, outcome)
	}
	switch {
	case mayStillCommit(err):
		return nil, err
	case err != nil:
		return nil, &NoResponseError{Partition: d.Partition, Unknown: true, Cause: err}
	case vote.Yes() && len(vote.Results) == 1 && len(vote.Results[0].Rows) == 1:
		return vote.Results[0].Rows[0], nil
	case vote.Yes(): // without the receipt
		return nil, &NoResponseError{Partition: d.Partition, Unknown: true, Cause: errOutcomeExpired}
	}
	return nil, errNotCommitted
}

// revokeBefore ends the unanswered delegations to a node, before a call to it that may take locks. They could otherwise
// release a lock that their transaction has taken again.
func (ds *Delegations) revokeBefore(ctx context.Context, node object.NodeID, method uint16) error {
	if !ds.anyUnrevoked.Load() || !reportsWaits(method) {
		return nil
	}
	ds.mu.Lock()
	unrevoked := slices.Clone(ds.unrevoked[node])
	ds.mu.Unlock()
	for _, id := range unrevoked {
		if _, err := ds.c.call(ctx, node, methodRevoke, appendDelegationID(nil, id)); err != nil {
			return fmt.Errorf("could not revoke a delegation: %w: %v", transport.ErrUnreachable, err)
		}
		ds.mu.Lock()
		ds.unrevoked[node] = slices.DeleteFunc(ds.unrevoked[node], func(other delegationID) bool { return other == id })
		if len(ds.unrevoked[node]) == 0 {
			delete(ds.unrevoked, node)
		}
		ds.anyUnrevoked.Store(len(ds.unrevoked) > 0)
		ds.mu.Unlock()
	}
	return nil
}
