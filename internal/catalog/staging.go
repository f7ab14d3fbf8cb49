package catalog

import "github.com/ssmr/ssmr/internal/object"

// StagingStep is a change that a staging transaction makes to the catalog. Its objects already have their final OIDs.
type StagingStep struct {
	// Tables, Definitions and Entries are added to the catalog. They may also replace existing ones, but a table only if it
	// is staged or held.
	Tables         []*Table
	Definitions    []*Definition
	Entries        []*Entry
	RemovedEntries []object.OID
	RemovedTables  []object.TableID // must be held
	// Positions holds the positions of the sequences in Definitions, keyed by the OID of the sequence.
	Positions map[object.OID]SequencePosition
	// Schemas are added to the catalog, or replace those with the same IDs.
	Schemas        []Schema
	RemovedSchemas []object.OID
	// Each of these lists replaces the catalog's list, unless it is nil. A role is stored only if its Version differs
	// from the catalog's.
	Roles    []Role
	Settings []Setting
	// Policies lists placement policies to add. Partitions lists partitions whose limits are replaced.
	Policies   []PlacementPolicy
	Partitions []Partition
}

// ExplicitPlacement is a directory entry that cannot be derived from the location of the rows: a pin, or an exception
// to static placement.
type ExplicitPlacement struct {
	ID        object.ID // of an object or a placement group
	Partition object.PartitionID
	Pinned    bool
}
