package planner

import (
	"context"
	"crypto/rand"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// The snapshot of a new replication slot can be imported on any node, because its consumer may open each connection through a load
// balancer. The identifier names the exporting node, which keeps the snapshot for as long as other nodes renew their loans.

const (
	// loanTime is how long a node keeps a snapshot after another node's last request.
	loanTime = 30 * time.Second
	// nodeSeparator follows the random part of an identifier that names its node.
	nodeSeparator = "@"
)

// snapshotLoan is a snapshot that other nodes may import.
type snapshotLoan struct {
	snapshot *txn.Snapshot
	database object.OID
	until    time.Time // of the last renewal; zero if there was none
}

// exportToCluster takes over a reference to a snapshot and returns its identifier. After a call of end, only earlier importers are
// certain to keep the snapshot.
func (all *exportedSnapshots) exportToCluster(node object.NodeID, database object.OID, s *txn.Snapshot) (id string, end func()) {
	id, loan := rand.Text()+nodeSeparator+string(node), &snapshotLoan{snapshot: s, database: database}
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.loans == nil {
		all.loans = make(map[string]*snapshotLoan)
	}
	all.loans[id] = loan
	end = func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		if left := time.Until(loan.until); left > 0 {
			time.AfterFunc(left, end)
			return
		}
		delete(all.loans, id)
		s.Release()
	}
	return id, end
}

// LendSnapshot begins or renews another node's use of a snapshot that this node has exported. It returns nil if there is none.
func (b *Backend) LendSnapshot(id string) *txn.SharedSnapshot {
	b.snapshots.mu.Lock()
	loan := b.snapshots.loans[id]
	if loan != nil {
		loan.until = time.Now().Add(loanTime)
	}
	b.snapshots.mu.Unlock()
	if loan == nil {
		return nil
	}
	return loan.snapshot.Share(loan.database)
}

// borrowSnapshot makes the transaction read a snapshot that another node has exported.
func (s *Session) borrowSnapshot(ctx context.Context, id string) (err error) {
	deps := s.backend.deps.Replication
	var shared *txn.SharedSnapshot
	_, name, _ := strings.Cut(id, nodeSeparator)
	node, cluster := object.NodeID(name), &s.backend.deps.Catalog.Catalog().Cluster
	if deps != nil && node != deps.Node && cluster.Node(node) != nil {
		if shared, err = deps.BorrowSnapshot(ctx, node, id); err != nil {
			return pgerror.New(pgerror.SerializationFailure, "could not get the snapshot from node %s", node).WithHint("Try again.")
		}
	}
	if shared == nil {
		return pgerror.New(pgerror.InvalidParameterValue, "invalid snapshot identifier: \"%s\"", id)
	}
	renewing, stop := context.WithCancel(context.Background())
	if err := s.tx.ensure().ImportShared(ctx, shared, stop); err != nil {
		stop()
		return err
	}
	go func() { // ends with the transaction
		for backoff.Sleep(renewing, loanTime/6) {
			ctx, cancel := context.WithTimeout(renewing, loanTime/6)
			_, _ = deps.BorrowSnapshot(ctx, node, id) // reads report the loss of the snapshot
			cancel()
		}
	}()
	return nil
}
