package snapshots

import (
	"context"
	"crypto/rand"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

const (
	// leaseTime is how long a node keeps an exported snapshot after another node's last request for it.
	leaseTime     = 30 * time.Second
	renewInterval = leaseTime / 6
	// nodeSeparator follows the random part of an identifier that names its node.
	nodeSeparator = "@"
)

// export is a snapshot that other transactions may import.
type export struct {
	snapshot *Snapshot
	database object.OID
	until    time.Time // the end of the latest lease; zero if there was none
}

// Export takes over a reference to a snapshot of a database, and returns its identifier. If self is not empty, it names this
// node, and other nodes can import the snapshot too. After a call of end, only earlier importers are certain to keep it.
func (mgr *Manager) Export(s *Snapshot, database object.OID, self object.NodeID) (id string, end func()) {
	id = rand.Text()
	if self != "" {
		id += nodeSeparator + string(self)
	}
	e := &export{snapshot: s, database: database}
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	mgr.exports[id] = e
	end = func() {
		// An importer on another node has a lease instead of a reference, so its crash cannot keep the snapshot pinned.
		mgr.mu.Lock()
		if left := time.Until(e.until); left > 0 {
			time.AfterFunc(left, end)
		} else {
			delete(mgr.exports, id)
			defer s.Release()
		}
		mgr.mu.Unlock()
	}
	return id, end
}

// acquire returns an export with a new reference to its snapshot, or nil. If lease is true, it also extends the lease.
func (mgr *Manager) acquire(id string, lease bool) *export {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	e := mgr.exports[id]
	if e == nil {
		return nil
	}
	if lease {
		e.until = time.Now().Add(leaseTime)
	}
	// The export's own reference may be the last one, and only the mutex keeps it from being released.
	e.snapshot.Retain()
	return e
}

// Lease begins or renews another node's use of an exported snapshot. It returns nil if there is none.
func (mgr *Manager) Lease(id string) *Handle {
	e := mgr.acquire(id, true)
	if e == nil {
		return nil
	}
	defer e.snapshot.Release()
	return e.snapshot.handle(e.database)
}

// LeaseFunc calls Manager.Lease on the given node.
type LeaseFunc func(ctx context.Context, node object.NodeID, id string) (*Handle, error)

// Import returns an exported snapshot for a transaction of a database. If lease is nil, it finds only this node's exports.
func (mgr *Manager) Import(ctx context.Context, id string, database object.OID, lease LeaseFunc) (_ *Snapshot, err error) {
	if e := mgr.acquire(id, false); e != nil {
		return e.snapshot, nil
	}
	var h *Handle
	_, name, _ := strings.Cut(id, nodeSeparator)
	node := object.NodeID(name)
	if lease != nil && mgr.catalog.Catalog().Cluster.Node(node) != nil {
		if h, err = lease(ctx, node, id); err != nil {
			return nil, pgerror.New(pgerror.SerializationFailure, "could not get the snapshot from node %s", node).WithHint("Try again.")
		}
	}
	if h == nil {
		return nil, pgerror.New(pgerror.InvalidParameterValue, "invalid snapshot identifier: \"%s\"", id)
	}
	renewing, stop := context.WithCancel(context.Background())
	s, err := mgr.open(ctx, h, database, stop)
	if err != nil {
		stop()
		return nil, err
	}
	go func() { // ends with the snapshot's last reference
		for backoff.Sleep(renewing, renewInterval) {
			ctx, cancel := context.WithTimeout(renewing, renewInterval)
			_, _ = lease(ctx, node, id) // reads report the loss of the snapshot
			cancel()
		}
	}()
	return s, nil
}
