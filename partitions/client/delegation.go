package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// A session's node may delegate a statement to a node that has its rows. This file has the sender's side, and
// delegation_serve.go the receiver's. The statement and its reply are opaque here. planner/execute/delegation/DESIGN.md
// lists the races.

// Delegations sends statements to other nodes and receives theirs. It is safe for concurrent use.
type Delegations struct {
	c         *Client
	number    atomic.Uint64
	committed atomic.Int64
	received  receivedDelegations

	anyUnrevoked atomic.Bool
	mu           sync.Mutex
	// unrevoked holds the delegations of a transaction's locks that ended without a response. It is guarded by mu. A
	// session adds at most one for each node, because no further delegation reaches that node.
	unrevoked map[object.NodeID][]rpc.DelegationID
}

// Delegations returns the part of the client that delegates statements.
func (c *Client) Delegations() *Delegations { return &c.delegations }

// Self returns the name of this node.
func (ds *Delegations) Self() object.NodeID { return ds.c.node }

// Committed returns the number of statements that other nodes have committed for this one.
func (ds *Delegations) Committed() int64 { return ds.committed.Load() }

// NodeFor returns the node that should run a statement on partition p, which is its presumed leader if the statement needs
// that. The result is "" if no replica is known.
func (ds *Delegations) NodeFor(p object.PartitionID, needsLeader bool) object.NodeID {
	if !needsLeader {
		return ds.c.ReadNode(p)
	}
	r := Router{c: ds.c, p: p, l: ds.c.session(p)}
	return r.Node()
}

// Query delegates a statement that neither locks nor writes to a node with a replica of p. It makes one attempt.
func (ds *Delegations) Query(ctx context.Context, node object.NodeID, p object.PartitionID, statement []byte) ([]byte, error) {
	reply, _, err := ds.send(ctx, node, rpc.Delegation{Partition: p, Statement: statement})
	return reply, err
}

// Run delegates a statement to the presumed leader of p. It makes one attempt. If owner is not zero, the statement takes
// row locks for that transaction. If commits is true, the receiver may call Commit.
//
// If the response to a commit is lost, Run returns the receipt instead. An error with SQLSTATE 40003 means that the outcome
// is unknown. After any other error, nothing was or will be committed, but owner may hold additional locks.
func (ds *Delegations) Run(ctx context.Context, node object.NodeID, p object.PartitionID, owner object.TransactionID, commits bool, statement []byte) (reply []byte, err error) {
	c, d := ds.c, rpc.Delegation{Partition: p, NeedsLeader: true, Owner: owner.Sequence, Statement: statement}
	if !owner.IsZero() {
		if err := c.TrackLocks(owner, p); err != nil {
			return nil, err
		}
	}
	if commits {
		// The receiver commits under a command ID of this node. If the receiver crashes, this node can therefore look up
		// the outcome in the partition's log.
		l := c.session(p)
		if d.Command, d.Acknowledged, err = l.begin(ctx); err != nil {
			return nil, err
		}
		defer l.end(d.Command)
	}
	reply, committed, err := ds.send(ctx, node, d)
	switch {
	case committed:
		ds.committed.Add(1)
		c.UntrackLocks(owner, []object.PartitionID{p})
	case commits && mayHaveRun(err):
		if reply, err = ds.fetchReceipt(ctx, d); MayStillCommit(err) {
			c.Active.TakeLocks(owner) // as in Transact
		}
	}
	return reply, err
}

// NoteLocks records that a delegated statement has taken locks for owner in partition p, so that Client.Unlock releases them.
func (ds *Delegations) NoteLocks(owner object.TransactionID, p object.PartitionID) error {
	return ds.c.TrackLocks(owner, p)
}

func (ds *Delegations) send(ctx context.Context, node object.NodeID, d rpc.Delegation) (reply []byte, committed bool, err error) {
	c := ds.c
	d.ID = rpc.DelegationID{Incarnation: c.cfg.Incarnation, Number: ds.number.Add(1)}
	reply, committed, err = c.remote(node).Delegate(ctx, c.node, d)
	if err == nil && inject.Now(inject.ReplyLost) {
		err = transport.ErrInterrupted
	}
	if err == nil {
		return reply, committed, nil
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
// continues for Config.GracePeriod after ctx has ended.
func (ds *Delegations) fetchReceipt(ctx context.Context, d rpc.Delegation) ([]byte, error) {
	c := ds.c
	probe := &command.Prepare{ // see OutcomeProbes
		Transaction: c.Active.NextID(), Participants: []object.PartitionID{d.Partition}, Evaluated: &command.LeaderEvaluation{},
	}
	k := rpc.NewCommand(d.Partition, object.CommandID{Node: c.node, Incarnation: c.cfg.Incarnation, Sequence: d.Command}, d.Acknowledged, probe)
	r := Router{c: c, p: d.Partition, l: c.session(d.Partition), outcomeUnknown: true}
	outcome, err := c.sendToLeader(ctx, &r, &k)
	if err != nil && ctx.Err() != nil {
		grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.cfg.GracePeriod)
		defer cancel()
		outcome, err = c.sendToLeader(grace, &r, &k)
	}
	var vote *command.Vote
	if err == nil {
		vote, err = rpc.AsVote(d.Partition, outcome)
	}
	switch {
	case MayStillCommit(err):
		return nil, err
	case err != nil:
		return nil, &NoResponseError{Partition: d.Partition, Unknown: true, Cause: err}
	case vote.Yes() && len(vote.Results) == 1 && len(vote.Results[0].Rows) == 1:
		return vote.Results[0].Rows[0], nil
	case vote.Yes(): // without the receipt
		return nil, &NoResponseError{Partition: d.Partition, Unknown: true, Cause: ErrOutcomeExpired}
	}
	return nil, errNotCommitted
}

// revokeBefore ends the unanswered delegations to a node, before a call to it that may take locks. They could otherwise
// release a lock that their transaction has taken again.
func (ds *Delegations) revokeBefore(ctx context.Context, node object.NodeID, method uint16) error {
	if !ds.anyUnrevoked.Load() || !rpc.MayWaitForLocks(method) {
		return nil
	}
	ds.mu.Lock()
	unrevoked := slices.Clone(ds.unrevoked[node])
	ds.mu.Unlock()
	for _, id := range unrevoked {
		if err := ds.c.remote(node).Revoke(ctx, ds.c.node, id); err != nil {
			return fmt.Errorf("could not revoke a delegation: %w: %v", transport.ErrUnreachable, err)
		}
		ds.mu.Lock()
		ds.unrevoked[node] = slices.DeleteFunc(ds.unrevoked[node], func(other rpc.DelegationID) bool { return other == id })
		if len(ds.unrevoked[node]) == 0 {
			delete(ds.unrevoked, node)
		}
		ds.anyUnrevoked.Store(len(ds.unrevoked) > 0)
		ds.mu.Unlock()
	}
	return nil
}
