package oracle

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// This file supports running a Machine without a Service, as the cluster simulation does with its own log, clock
// and network. The functions encode commands for Machine.Apply and interpret its results.

// InitialiseEntry encodes a command that registers the partitions of a new cluster.
func InitialiseEntry(partitions []catalog.Partition) []byte {
	return (&initialiseCluster{Partitions: partitions}).append(nil)
}

// CreateTableEntry encodes a command that creates a table. The table is published immediately, and its job remains
// until it is advanced. Pass the result to CreatedTable.
func CreateTableEntry(request RequestID, spec catalog.TableSpec) []byte {
	return (&createTable{Request: request, Spec: spec}).append(nil)
}

// CreatedTable returns the table id from the result of a CreateTableEntry command, or 0 if the command failed.
func CreatedTable(outcome any) object.TableID {
	if a, ok := outcome.(schemaChangeResult); ok && a.request.Err == nil {
		return a.request.Table
	}
	return 0
}

// AssignEntry encodes a command that assigns locations to ids that have none.
func AssignEntry(items []catalog.LocationAssignment) []byte {
	return (&assignLocations{items: items}).append(nil)
}

// AssignedLocation returns the current location of the nth item from the result of an AssignEntry command. busy
// means that the item cannot be assigned now.
func AssignedLocation(outcome any, n int) (location object.Location, busy bool) {
	list, ok := outcome.([]assignResult)
	if !ok || n >= len(list) {
		return object.Location{}, true
	}
	return list[n].location, list[n].busy
}

// MovesEntry encodes a command that starts moving all of ids, or none of them if any is busy.
func MovesEntry(to object.PartitionID, ids []object.ID, pin catalog.PinMode) []byte {
	return (&beginMoves{to: to, ids: ids, allOrNothing: true, pin: pin}).append(nil)
}

// CancelMovesEntry encodes a command that cancels the moves of placement groups that are only partly copied to the
// given partition.
func CancelMovesEntry(to object.PartitionID, ids []object.ID) []byte {
	return (&cancelMoves{to: to, ids: ids}).append(nil)
}

// ReleasesEntry encodes a command that starts removing the directory entries of ids without an object.
func ReleasesEntry(ids []object.ID) []byte { return (&beginReleases{ids: ids}).append(nil) }

// FinishEntry encodes a command that records the outcome of a batch.
func FinishEntry(move object.LocationVersion, departed *command.DepartResult) []byte {
	return newFinish(move, departed, "", 0).append(nil)
}

// DiscardedEntry encodes a command that finishes a discard batch with the given number of placement groups.
func DiscardedEntry(move object.LocationVersion, groups int) []byte {
	return newDiscardFinish(move, groups).append(nil)
}

// CleanedUpEntry encodes a command that removes finished moves after their source has cleaned up.
func CleanedUpEntry(moves []object.LocationVersion) []byte {
	return (&removeCleanedUpMoves{moves: moves}).append(nil)
}

// RaiseFloorEntry encodes a command that raises the version floor as far as possible.
func RaiseFloorEntry() []byte { return (&raiseFloor{}).append(nil) }

// MoveBatch is an unfinished batch of moves, or of releases if To is 0.
type MoveBatch struct {
	Move  object.LocationVersion
	Table object.TableID
	From  object.PartitionID
	To    object.PartitionID
	IDs   []object.ID
	// CopyOnly and Discard apply to large placement groups. CopyOnly is passed on in the command.Depart. Discard
	// means that both partitions receive a command.Discard instead of a Depart.
	CopyOnly, Discard bool
}

// SourceCleanup lists finished moves that their source partition still has to clean up.
type SourceCleanup struct {
	From  object.PartitionID
	Moves []object.LocationVersion
}

// PendingWork is the work that the oracle's leader has to execute.
type PendingWork struct {
	Batches  []MoveBatch     // oldest first
	Cleanups []SourceCleanup // sorted by source partition
	Floor    object.LocationVersion
}

// Work returns the work that is pending in this replica's state.
func (m *Machine) Work() PendingWork {
	w := m.work()
	out := PendingWork{Floor: w.floor}
	for _, b := range w.batches {
		out.Batches = append(out.Batches, MoveBatch{Move: b.move, Table: b.table, From: b.from, To: b.to, IDs: b.ids, CopyOnly: b.step == copyStep, Discard: b.step == discardStep})
	}
	for _, from := range slices.Sorted(maps.Keys(w.cleanups)) {
		slices.Sort(w.cleanups[from])
		out.Cleanups = append(out.Cleanups, SourceCleanup{From: from, Moves: w.cleanups[from]})
	}
	return out
}

// Locate reads locations from the directory of this replica.
func (m *Machine) Locate(ids []object.ID) ([]object.Location, error) {
	locations, _, err := m.locate(ids)
	return locations, err
}

// Home returns the partition that static placement computes for an object, or 0 if the table is not static.
func (m *Machine) Home(id object.ID) object.PartitionID {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.home(id)
}
