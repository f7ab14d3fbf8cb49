package client

import (
	"context"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// receivedDelegation is a statement of another node that is running on this one.
type receivedDelegation struct {
	rpc.Delegation
	from   object.NodeID
	cancel context.CancelFunc
	done   chan struct{}

	committed, outcomeUnknown bool // only the statement's goroutine uses these
}

func (d *receivedDelegation) owner() object.TransactionID {
	return object.TransactionID{Node: d.from, Incarnation: d.ID.Incarnation, Sequence: d.Owner}
}

type delegationKey struct{}

// originOf returns the node whose SQL client has caused a call of this node.
func (c *Client) originOf(ctx context.Context) object.NodeID {
	if d, ok := ctx.Value(delegationKey{}).(*receivedDelegation); ok {
		return d.from
	}
	return c.node
}

// receivedDelegations is the receiver's state.
type receivedDelegations struct {
	mu      sync.Mutex                           // guards the fields below
	run     func(context.Context, []byte) []byte // nil unless the node accepts statements
	running map[*receivedDelegation]struct{}
	owners  map[object.TransactionID]struct{}  // the transactions whose locks those may take
	revoked map[object.NodeID]rpc.DelegationID // the latest delegation that each sender has revoked
}

func (ds *Delegations) init(c *Client) {
	ds.c, ds.unrevoked = c, make(map[object.NodeID][]rpc.DelegationID)
	ds.received = receivedDelegations{
		running: make(map[*receivedDelegation]struct{}),
		owners:  make(map[object.TransactionID]struct{}),
		revoked: make(map[object.NodeID]rpc.DelegationID),
	}
}

// Serve passes the statements of other nodes to run, which returns their replies. stop cancels them and waits for them.
func (ds *Delegations) Serve(run func(ctx context.Context, statement []byte) []byte) (stop func()) {
	rd := &ds.received
	rd.mu.Lock()
	defer rd.mu.Unlock()
	rd.run = run
	return func() {
		rd.mu.Lock()
		rd.run = nil
		rd.mu.Unlock()
		rd.cancelAndWait(func(*receivedDelegation) bool { return true })
	}
}

// admit registers a delegation and returns the function that runs it, or nil if it must not run.
func (rd *receivedDelegations) admit(d *receivedDelegation) func(context.Context, []byte) []byte {
	rd.mu.Lock()
	defer rd.mu.Unlock()
	if rd.run == nil || d.Owner != 0 && !d.ID.After(rd.revoked[d.from]) {
		return nil
	}
	rd.running[d] = struct{}{}
	if d.Owner != 0 {
		rd.owners[d.owner()] = struct{}{}
	}
	return rd.run
}

func (rd *receivedDelegations) finish(d *receivedDelegation) {
	rd.mu.Lock()
	defer rd.mu.Unlock()
	delete(rd.running, d)
	delete(rd.owners, d.owner())
	close(d.done)
}

func (rd *receivedDelegations) cancelAndWait(matches func(*receivedDelegation) bool) {
	var canceled []*receivedDelegation
	rd.mu.Lock()
	for d := range rd.running {
		if matches(d) {
			d.cancel()
			canceled = append(canceled, d)
		}
	}
	rd.mu.Unlock()
	for _, d := range canceled {
		<-d.done
	}
}

// isBorrowed reports whether owner is another node's transaction that has delegated a running statement to this node.
func (ds *Delegations) isBorrowed(owner object.TransactionID) bool {
	if owner.Node == ds.c.node {
		return false
	}
	ds.received.mu.Lock()
	defer ds.received.mu.Unlock()
	_, running := ds.received.owners[owner]
	return running
}

// checkReplica fails with transport.NotLeader unless this node has a replica of p, and leads it if that is needed.
func (ds *Delegations) checkReplica(p object.PartitionID, needsLeader bool) error {
	if ds.c.local == nil {
		return &transport.NotLeader{}
	}
	if ds.c.local.Leads(p) {
		ds.c.session(p).setLeader(ds.c.node)
	} else if leader := ds.c.local.Leader(p); needsLeader || leader == "" {
		return &transport.NotLeader{Leader: leader}
	}
	return nil
}

// checkBorrowedLock confines a borrowed transaction's locks to the partitions that this node leads. A revocation could not
// stop a release that is on its way to a third node.
func (ds *Delegations) checkBorrowedLock(p object.PartitionID) error {
	if ds.checkReplica(p, true) != nil {
		return pgerror.NotSupported("a delegated statement that locks rows on another node")
	}
	return nil
}

// Delegate implements rpc.Client.
func (ds *Delegations) Delegate(ctx context.Context, from object.NodeID, request rpc.Delegation) ([]byte, bool, error) {
	d := &receivedDelegation{Delegation: request, from: from, done: make(chan struct{})}
	if err := ds.checkReplica(d.Partition, d.NeedsLeader); err != nil {
		return nil, false, err
	}
	ctx, d.cancel = context.WithCancel(context.WithValue(ctx, delegationKey{}, d))
	defer d.cancel()
	run := ds.received.admit(d)
	if run == nil {
		return nil, false, transport.ErrOverloaded
	}
	defer ds.received.finish(d)
	reply := run(ctx, d.Statement)
	if d.outcomeUnknown {
		return nil, false, transport.ErrInterrupted
	}
	return reply, d.committed, nil
}

// Revoke implements rpc.Client.
func (ds *Delegations) Revoke(_ context.Context, from object.NodeID, id rpc.DelegationID) error {
	rd := &ds.received
	rd.mu.Lock()
	if id.After(rd.revoked[from]) {
		rd.revoked[from] = id
	}
	rd.mu.Unlock()
	rd.cancelAndWait(func(d *receivedDelegation) bool { return d.from == from && d.ID == id })
	return nil
}

// maxReceiptBytes keeps a vote with a receipt below the size of the outcomes that partitions save.
const maxReceiptBytes = 32 << 10

// Commit commits the delegated statement whose context is ctx, and can be called only once. The receipt must not be empty. The
// error has SQLSTATE 0A000 if t is not one log entry of the delegation's partition, and 40003 if the outcome is unknown. After
// any other error, t has had no effect.
func (ds *Delegations) Commit(ctx context.Context, t *command.Transaction, receipt []byte) error {
	c := ds.c
	d, ok := ctx.Value(delegationKey{}).(*receivedDelegation)
	if !ok || d.Command == 0 || len(t.Parts) != 1 || t.Parts[0].Partition != d.Partition || t.BulkLoad != nil ||
		len(t.Parts[0].Part.Writes) > 0 || !rpc.IsValidPart(&t.Parts[0].Part) || !rpc.FitsOneEntry(t.Parts) || len(receipt) > maxReceiptBytes {
		return pgerror.NotSupported("this commit of a delegated statement")
	}
	if err := c.cfg.CheckSpace.AdmitParts(t.Parts); err != nil {
		return err
	}
	body := &command.Prepare{
		Transaction: c.Active.NextID(), Participants: []object.PartitionID{d.Partition}, Revision: t.Revision,
		Owner: t.Owner, Grant: t.Parts[0].Grant, Part: t.Parts[0].Part, Receipt: receipt,
	}
	k := rpc.NewCommand(d.Partition, object.CommandID{Node: d.from, Incarnation: d.ID.Incarnation, Sequence: d.Command}, d.Acknowledged, body)
	d.Command = 0
	// An unknown outcome leaves the locks to the leader's recovery, so the command follows a change of leader.
	outcome, err := c.deliver(ctx, &Router{c: c, p: d.Partition, l: c.session(d.Partition)}, &k)
	d.outcomeUnknown = MayStillCommit(err)
	if d.outcomeUnknown && d.Owner == 0 && rpc.IsLockDependent(t.Parts[0]) {
		c.Active.TakeLocks(t.Owner) // as in Transact
	}
	if err != nil {
		return err
	}
	d.committed = rpc.Commits(body, outcome)
	if !d.committed {
		return errNotCommitted
	}
	return nil
}
