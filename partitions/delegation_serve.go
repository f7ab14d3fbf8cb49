package partitions

import (
	"context"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
)

// receivedDelegation is a statement of another node that is running on this one.
type receivedDelegation struct {
	delegationRequest
	from   object.NodeID
	cancel context.CancelFunc
	done   chan struct{}

	committed, outcomeUnknown bool // only the statement's goroutine uses these
}

func (d *receivedDelegation) owner() object.TransactionID {
	return object.TransactionID{Node: d.from, Incarnation: d.ID.Incarnation, Sequence: d.Owner}
}

type delegationKey struct{}

// originOf returns the node whose client has caused a request from the given node.
func originOf(ctx context.Context, from object.NodeID) object.NodeID {
	if d, ok := ctx.Value(delegationKey{}).(*receivedDelegation); ok {
		return d.from
	}
	return from
}

// receivedDelegations is the receiver's state.
type receivedDelegations struct {
	mu      sync.Mutex                           // guards the fields below
	run     func(context.Context, []byte) []byte // nil unless the node accepts statements
	running map[*receivedDelegation]struct{}
	owners  map[object.TransactionID]struct{} // the transactions whose locks those may take
	revoked map[object.NodeID]delegationID    // the latest delegation that each sender has revoked
}

func (ds *Delegations) init(c *Client) {
	ds.c, ds.unrevoked = c, make(map[object.NodeID][]delegationID)
	ds.received = receivedDelegations{
		running: make(map[*receivedDelegation]struct{}),
		owners:  make(map[object.TransactionID]struct{}),
		revoked: make(map[object.NodeID]delegationID),
	}
	c.network.Handle(methodDelegate, ds.handleDelegate)
	c.network.Handle(methodRevoke, ds.handleRevoke)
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
	if rd.run == nil || d.Owner != 0 && !d.ID.after(rd.revoked[d.from]) {
		return nil
	}
	if rd.running[d] = struct{}{}; d.Owner != 0 {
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
	if ds.c.service == nil {
		return &transport.NotLeader{}
	}
	r, err := ds.c.service.replica(p)
	switch {
	case err != nil:
		return err
	case r.group.IsLeader():
		ds.c.session(p).setLeader(ds.c.node)
	case needsLeader || r.group.Leader() == "":
		return r.notLeader()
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

func (ds *Delegations) handleDelegate(ctx context.Context, from object.NodeID, req []byte) (_ []byte, err error) {
	d := &receivedDelegation{from: from, done: make(chan struct{})}
	if d.delegationRequest, err = decodeDelegation(req); err != nil {
		return nil, err
	}
	if err := ds.checkReplica(d.Partition, d.NeedsLeader); err != nil {
		return nil, err
	}
	ctx, d.cancel = context.WithCancel(context.WithValue(ctx, delegationKey{}, d))
	defer d.cancel()
	run := ds.received.admit(d)
	if run == nil {
		return nil, transport.ErrOverloaded
	}
	defer ds.received.finish(d)
	reply := run(ctx, d.Statement)
	if d.outcomeUnknown {
		return nil, transport.ErrInterrupted
	}
	return wire.AppendBool(reply, d.committed), nil
}

func (ds *Delegations) handleRevoke(_ context.Context, from object.NodeID, req []byte) ([]byte, error) {
	in, rd := newWireDecoder(req), &ds.received
	id := delegationID{in.Uvarint(), in.Uvarint()}
	if err := in.Done(); err != nil {
		return nil, err
	}
	rd.mu.Lock()
	if id.after(rd.revoked[from]) {
		rd.revoked[from] = id
	}
	rd.mu.Unlock()
	rd.cancelAndWait(func(d *receivedDelegation) bool { return d.from == from && d.ID == id })
	return nil, nil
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
		len(t.Parts[0].Part.Writes) > 0 || !validPart(&t.Parts[0].Part) || !fitsOneEntry(t.Parts) || len(receipt) > maxReceiptBytes {
		return pgerror.NotSupported("this commit of a delegated statement")
	}
	if err := c.cfg.CheckSpace.admitParts(t.Parts); err != nil {
		return err
	}
	body := &command.Prepare{
		Transaction: c.nextTransaction(), Participants: []object.PartitionID{d.Partition},
		Owner: t.Owner, Grant: t.Parts[0].Grant, Part: t.Parts[0].Part, Receipt: receipt,
	}
	k := newCommandCall(d.Partition, object.CommandID{Node: d.from, Incarnation: d.ID.Incarnation, Sequence: d.Command}, d.Acknowledged, body)
	d.Command = 0
	// An unknown outcome leaves the locks to the leader's recovery, so the command follows a change of leader.
	outcome, err := c.deliver(ctx, &leaderRouter{c: c, p: d.Partition, l: c.session(d.Partition)}, &k)
	if d.outcomeUnknown = mayStillCommit(err); d.outcomeUnknown && d.Owner == 0 && isLockDependent(t.Parts[0]) {
		c.lockOwners.take(t.Owner) // as in Transact
	}
	if err != nil {
		return err
	}
	if d.committed = commits(body, outcome); !d.committed {
		return errNotCommitted
	}
	return nil
}
