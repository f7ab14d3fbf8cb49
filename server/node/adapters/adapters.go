// Package adapters presents the oracle's cache and the partitions' client as dependencies of the executor. Those
// components may not import each other.
package adapters

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/commit"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// Partitions adapts partitions.Client to the executor's interface.
type Partitions struct{ *partitions.Client }

// Snapshot calls partitions.Client.Snapshot and converts the result to the executor's interface.
func (c Partitions) Snapshot(ctx context.Context, parts []object.PartitionID, tables ...object.TableID) (routing.Snapshot, error) {
	s, err := c.Client.Snapshot(ctx, parts, tables...)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// LeaderSnapshot is like Snapshot, for partitions.Client.LeaderSnapshot.
func (c Partitions) LeaderSnapshot(ctx context.Context, parts []object.PartitionID) (routing.Snapshot, error) {
	s, err := c.Client.LeaderSnapshot(ctx, parts)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// AtomicCreator assigns locations to new objects and creates the objects in one log entry. It requires the oracle
// and the partitions to share a Raft group.
type AtomicCreator struct {
	Cache  *oracle.Cache
	Client *partitions.Client
}

// AssignAndCreate implements dml.AtomicCreator.
func (f AtomicCreator) AssignAndCreate(ctx context.Context, assignments []catalog.LocationAssignment, t *command.Transaction) (object.LocationVersion, []*command.Vote, error) {
	assignments = f.Cache.Entries(assignments)
	version, votes, err := f.Client.AssignAndCreate(ctx, t, oraclestate.SingleEntryAssignment(assignments, time.Now()))
	if err == commit.ErrNotSingleEntry {
		return 0, nil, dml.ErrNoSharedLog
	}
	if err == nil && version != 0 {
		f.Cache.Assigned(assignments, version)
	}
	return version, votes, err
}
