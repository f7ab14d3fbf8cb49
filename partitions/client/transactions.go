package client

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// TransactionTable tracks the transactions of this node: the open ones of its sessions, with the partitions in which each may
// hold row locks, and the commit attempts that it is deciding. Leaders consult it before they recover a transaction. It is only
// in memory, so a restarted node denies all its earlier transactions.
type TransactionTable struct {
	node        object.NodeID
	incarnation uint64
	sequence    atomic.Uint64 // of the most recent transaction
	undecided   sync.Map      // sequence numbers of the commit attempts

	mu         sync.Mutex // guards the fields below
	locked     map[uint64]map[object.PartitionID]struct{}
	reclaimers map[uint64]rowlocks.Reclaimer
}

// NextID returns an ID that no transaction in the cluster has had.
func (t *TransactionTable) NextID() object.TransactionID {
	return object.TransactionID{Node: t.node, Incarnation: t.incarnation, Sequence: t.sequence.Add(1)}
}

// BeginDeciding makes the leaders leave a commit attempt to this node, for as long as it answers them.
func (t *TransactionTable) BeginDeciding(id object.TransactionID) {
	t.undecided.Store(id.Sequence, struct{}{})
}

// EndDeciding undoes BeginDeciding.
func (t *TransactionTable) EndDeciding(id object.TransactionID) { t.undecided.Delete(id.Sequence) }

// TakeLocks returns the partitions in which owner may hold locks, and clears that set. Client.Unlock then leaves those locks
// to the caller or to the leaders' recovery.
func (t *TransactionTable) TakeLocks(owner object.TransactionID) map[object.PartitionID]struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	locked, known := t.locked[owner.Sequence]
	if known {
		t.locked[owner.Sequence] = nil
	}
	return locked
}

// CoordinatorStatus implements rpc.Client.
func (t *TransactionTable) CoordinatorStatus(_ context.Context, list []object.TransactionID) ([]byte, error) {
	answers := make([]byte, len(list))
	for i, id := range list {
		answers[i] = t.status(id)
	}
	return answers, nil
}

func (t *TransactionTable) status(id object.TransactionID) byte {
	if id.Node != t.node || id.Incarnation != t.incarnation {
		return rpc.CoordinatorUnaware
	}
	if _, found := t.undecided.Load(id.Sequence); found {
		return rpc.CoordinatorDeciding
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if holder, ok := t.reclaimers[id.Sequence].(rowlocks.LeaseHolder); ok && !holder.HasLeases() {
		return rpc.CoordinatorLeaseLapsed
	}
	if _, found := t.locked[id.Sequence]; found {
		return rpc.CoordinatorSessionOpen
	}
	return rpc.CoordinatorUnaware
}

// maxReclaimBytes limits the locks that one node reclaims from one leader. The transactions that do not fit fail.
const maxReclaimBytes = 8 << 20

// ReclaimLocks implements rpc.Client.
func (t *TransactionTable) ReclaimLocks(_ context.Context, grant command.LockGrant, encoded []byte) ([]*rowlocks.Request, error) {
	checkpoint, err := rpc.DecodeCheckpoint(encoded)
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	var all []*rowlocks.Request
	remaining := maxReclaimBytes
	for _, r := range t.reclaimers {
		locks := r.Reclaim(checkpoint, grant)
		if size := len(rpc.AppendLocks(nil, locks)); size <= remaining {
			all = append(all, locks...)
			remaining -= size
		}
	}
	return all, nil
}
