// Package snapshots takes the snapshots of statements and transactions, and shares them between transactions and nodes.
//
// A Snapshot combines the pinned states of some partitions with the catalog of that time. Every function that returns one
// gives the caller a reference, which the caller must release.
//
//	s, err := manager.ForStatement(ctx, table)
//	defer s.Release()
//	chunk, err := s.ForTable(table).Read(ctx, partition, read)
//
// Export gives a snapshot an identifier, from which Import returns it. Between nodes, a snapshot travels as a Handle. A delegated
// statement needs only one partition, so it carries only that entry of the handle (Snapshot.PartFor, Manager.OpenPart). The node
// that took a snapshot always keeps it alive, and releases it.
package snapshots

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// Catalog is the node's copy of the oracle's catalog.
type Catalog interface {
	routing.Catalog
	// Refresh is a linearizable read of the oracle's catalog.
	Refresh(ctx context.Context) error
}

// Partitions reads pinned states.
type Partitions interface {
	// Next continues a read. It fails with SQLSTATE 40001 if the cursor was lost because its node failed or it was
	// idle for too long. The statement must then be restarted.
	Next(ctx context.Context, p object.PartitionID, c command.Cursor) (*command.ReadChunk, error)
	// CloseCursor ends a read early, without waiting for an answer. Cursors that are not closed expire after an
	// idle timeout.
	CloseCursor(p object.PartitionID, c command.Cursor)
	// ReadPinned and EvaluatePinned serve requests whose View names a pinned state of another node's snapshot.
	ReadPinned(ctx context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error)
	EvaluatePinned(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error)
	// RoundTrip returns the network's round trip to the most distant node.
	RoundTrip() time.Duration
}

// Manager takes the snapshots of a node, and holds those that the node has exported. It is safe for concurrent use.
type Manager struct {
	maxAge     time.Duration
	router     *routing.Router
	catalog    Catalog
	partitions Partitions
	databases  databasePartitions

	mu      sync.Mutex // guards exports and their deadlines
	exports map[string]*export
}

// NewManager returns a manager whose snapshots expire after maxAge.
func NewManager(maxAge time.Duration, router *routing.Router, c Catalog, p Partitions) *Manager {
	return &Manager{maxAge: maxAge, router: router, catalog: c, partitions: p, exports: make(map[string]*export)}
}
