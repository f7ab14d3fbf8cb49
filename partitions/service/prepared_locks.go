package service

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state"
)

// raftGroupLocks is the row lock table of a Raft group. A prepared transaction may depend on row locks, and
// raftGroupLocks keeps those locks held until the transaction is decided. A second transaction that acquired one of
// them earlier might miss the prepared transaction's writes in other partitions.
type raftGroupLocks struct {
	rowlocks.Table
	service *Service
	group   atomic.Pointer[replication.RaftGroup] // nil until a partition is opened

	beginning  sleeplock.Mutex             // makes requests wait while a new leader gets the locks of its predecessor
	parent     atomic.Pointer[parentLocks] // set for a child, from the split until this node leads it
	handedOver atomic.Uint64               // the last term whose locks a successor has copied
	localMoves atomic.Int64                // moves in flight that ignore row locks, because they stay in the Raft group
	moveWaits  moveWaits

	checkpointing       chan struct{} // semaphore of size one, held while a checkpoint is replicated
	checkpointed        atomic.Uint64 // the value of Revocations in the last replicated checkpoint
	inheritedCheckpoint atomic.Bool   // an earlier leader has left a checkpoint

	mu       sync.Mutex
	replicas []*replica // the Raft group's replicas on this node; guarded by mu
}

// add registers a replica. It must be called before the replica serves requests.
func (g *raftGroupLocks) add(r *replica) {
	g.mu.Lock()
	g.replicas = append(g.replicas, r)
	g.mu.Unlock()
	if table, err := r.rowLocks(); err == nil { // the term may have started before r was added
		table.Inherit(r.loggedLocks())
	}
}

// remove forgets a replica that is no longer served.
func (g *raftGroupLocks) remove(r *replica) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.replicas = slices.DeleteFunc(g.replicas, func(other *replica) bool { return other == r })
}

// ownersIn returns the transactions that have requested locks in a partition. The first partition also gets those that
// have only used partitions of other Raft groups, so that its recovery releases their locks.
func (g *raftGroupLocks) ownersIn(r *replica) []rowlocks.OwnerInfo {
	var all []object.PartitionID
	g.mu.Lock()
	for _, other := range g.replicas {
		all = append(all, other.id)
	}
	g.mu.Unlock()
	if len(all) > 0 && all[0] == r.id {
		return append(g.Owners(r.id), g.OwnersOutside(all)...)
	}
	return g.Owners(r.id)
}

// collect returns the locks of all replicas.
func (g *raftGroupLocks) collect(locksOf func(*replica) []*rowlocks.Request) (requests []*rowlocks.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, r := range g.replicas {
		requests = append(requests, locksOf(r)...)
	}
	return requests
}

// loggedLocks returns the locks that a new leader restores from the state machine.
func (r *replica) loggedLocks() []*rowlocks.Request {
	return append(r.preparedLocks(), r.queuedLocks(r.machine.Waiting()...)...)
}

// queuedLocks returns the locks of commands in the state machine's lock queue. Such a command outlives its sender and its
// leader, and must not write or move a row that a transaction has locked in the meantime.
func (r *replica) queuedLocks(queued ...*state.PendingCommand) (requests []*rowlocks.Request) {
	for _, p := range queued {
		q := &rowlocks.Request{Partition: r.id, Mode: command.ForNoKeyUpdate, Until: p.Done()}
		switch b := p.Body().(type) {
		case *command.Depart:
			addMoveLocks(q, b)
		case *command.Write:
			rpc.AddWriteLocks(q, b)
		case *command.Prepare:
			rpc.AddPrepareLocks(q, b)
			q.Owner = object.TransactionID{} // its session may end before it is executed
		}
		requests = append(requests, q)
	}
	return requests
}

// preparedLocks returns the locks that the partition's prepared transactions depend on.
func (r *replica) preparedLocks() (requests []*rowlocks.Request) {
	for owner, list := range r.machine.LockDependencies() {
		for _, l := range list {
			requests = append(requests, &rowlocks.Request{Owner: owner, Mode: l.Mode, IDs: l.IDs, Spans: l.Spans, Partition: r.id})
		}
	}
	return requests
}

// withDependentLocks returns a copy of body whose DependentLocks field lists the transaction's row locks, so that a
// new leader can restore them. It returns nil unless body is the final Prepare of a two-phase commit and has a lock
// grant.
func (r *replica) withDependentLocks(body command.Body) command.Body {
	b, ok := body.(*command.Prepare)
	if !ok || b.Grant == (command.LockGrant{}) || b.More || len(b.Participants) == 1 {
		return nil
	}
	with := *b
	with.DependentLocks = r.locks.HeldBy(b.Owner)
	return &with
}

// releaseOrphanedLocks releases the locks of a transaction whose session has ended it. It keeps them and
// returns false if the transaction may still commit.
func (r *replica) releaseOrphanedLocks(owner object.TransactionID) bool {
	return r.locks.Abandon(owner, func() bool { return r.locks.isUndecided(r.admission, owner) })
}

// revokeLocks is like releaseOrphanedLocks, for a transaction whose node is unreachable.
func (r *replica) revokeLocks(owner object.TransactionID) bool {
	return r.locks.Revoke(owner, func() bool { return r.locks.isUndecided(r.admission, owner) })
}

// isUndecided reports whether a commit that depends on the locks of owner is in flight or prepared.
func (g *raftGroupLocks) isUndecided(admission *logAdmission, owner object.TransactionID) bool {
	return admission.hasLockDependent(owner) || // first, because commands in flight become prepared ones
		slices.ContainsFunc(g.collect((*replica).preparedLocks), func(q *rowlocks.Request) bool { return q.Owner == owner })
}
