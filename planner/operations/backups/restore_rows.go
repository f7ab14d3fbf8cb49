package backups

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/move"
)

// progressRows is the number of records between two progress reports.
const progressRows = 1024

// recordSource supplies the records that a restore loads, in the format of a backup's files.
type recordSource interface {
	// rows reads the records of a table or an index, given its OID before the renumbering.
	rows(ctx context.Context, of object.OID, use useRecord) error
	placements(ctx context.Context, use useRecord) error
	// errInvalid returns the error for invalid contents of a file.
	errInvalid(file, reason string, args ...any) error
	// reason describes the source in the placement history.
	reason() string
}

// origin returns the origin that the placement history shows for restored rows.
func (r *restoreRun) origin() catalog.PlacementOrigin {
	return catalog.PlacementOrigin{User: r.session.User, Reason: r.source.reason()}
}

func (r *restoreRun) newLoader(t *restoredTable) (*dml.TableLoader, error) {
	origin := r.origin()
	origin.Policy = t.Placement.Policy
	return r.deps.Executor.DML().NewTableLoader(t.Table, r.session.Settings, origin)
}

// loadTable loads the backup's rows of a staged table. With AS OF, it leaves those that may have changed to loadChangedRows.
func (r *restoreRun) loadTable(ctx context.Context, t *restoredTable) error {
	loader, err := r.newLoader(t)
	if err != nil {
		return err
	}
	defer loader.Close()
	for part := range t.oids {
		if err := r.readRows(ctx, t, part, r.rowAdder(ctx, t, part, loader)); err != nil {
			return err
		}
	}
	r.progress.set(r.loadedRows)
	return loader.Commit(ctx)
}

// addRow loads a row that has the OIDs of the backup and was in partition p. It may change the values. It returns errInvalidRow
// if they do not fit the table.
type addRow func(row []datum.Datum, p object.PartitionID) error

var errInvalidRow = errors.New("invalid row")

// rowAdder returns the function that loads the rows of t, or the entries of one of its indexes. part is an index into t.oids.
func (r *restoreRun) rowAdder(ctx context.Context, t *restoredTable, part int, loader *dml.TableLoader) addRow {
	var index *catalog.Index
	stored := t.Table
	if part > 0 {
		index = dml.CopiedIndexes(t.Table)[part-1]
		stored = t.EntryTable(index)
	}
	adapter := newRowAdapter(stored, r.numbers.oids)
	return func(row []datum.Datum, p object.PartitionID) (err error) {
		if !adapter.adapt(row) {
			return errInvalidRow
		}
		if !stored.IndexEntries || !stored.Placement.Static { // the loader hashes other entries
			region := t.RegionOf("")
			if c := stored.RegionColumn(); c >= 0 && row[c].Kind() == datum.KindText {
				region = row[c].Text()
			}
			if p, err = t.destination(region, p); err != nil {
				return err
			}
		}
		if p == 0 {
			return errInvalidRow
		} else if index != nil {
			return loader.AddEntry(ctx, index, row, p)
		}
		if r.loadedRows++; r.loadedRows%progressRows == 0 {
			r.progress.set(r.loadedRows)
		}
		return loader.Add(ctx, row, p)
	}
}

// readRows passes the rows in the file of t.oids[part] to add, except those that it leaves to r.versions.
func (r *restoreRun) readRows(ctx context.Context, t *restoredTable, part int, add addRow) error {
	if r.versions != nil {
		return r.readBaseRows(ctx, t.versioned[part], add)
	}
	var row []datum.Datum
	file, count := rowsFile(t.oids[part]), 0
	return r.source.rows(ctx, t.oids[part], func(p object.PartitionID, payload []byte) (err error) {
		count++
		if row, err = datum.DecodeTupleInPlace(nil, payload, row[:0]); err == nil {
			if err = add(row, p); !errors.Is(err, errInvalidRow) {
				return err
			}
		}
		return r.source.errInvalid(file, "record %d is not a row of table \"%s\"", count, t.Name)
	})
}

// rowAdapter checks the rows of one table and renumbers the OIDs in their values.
type rowAdapter struct {
	table    *catalog.Table
	oids     expr.OIDMap
	kinds    []datum.Kind
	withOIDs []int // the columns whose values hold OIDs
}

// newRowAdapter returns an adapter that keeps all OIDs if oids is nil.
func newRowAdapter(t *catalog.Table, oids expr.OIDMap) *rowAdapter {
	a := &rowAdapter{table: t, oids: oids}
	for i := range t.Columns {
		a.kinds = append(a.kinds, t.Columns[i].Type.Kind())
		if oids != nil && expr.ValuesHoldOIDs(t.Columns[i].Type) {
			a.withOIDs = append(a.withOIDs, i)
		}
	}
	return a
}

// adapt changes a row in place, and reports whether it is a row of the table.
func (a *rowAdapter) adapt(row []datum.Datum) bool {
	if len(row) != len(a.kinds) {
		return false
	}
	for i := range row {
		if kind := row[i].Kind(); a.table.Columns[i].Dropped { // a base has the values of unfinished indexes and of columns that were dropped later
			row[i] = datum.Null
		} else if kind != a.kinds[i] && kind != datum.KindNull {
			return false
		}
	}
	for _, i := range a.withOIDs {
		row[i] = a.oids.Value(row[i], a.table.Columns[i].Type)
	}
	return true
}

// moveTarget is the destination and the pin mode that the objects of one move request share.
type moveTarget struct {
	to  object.PartitionID
	pin catalog.PinMode
}

// maxPendingMoveBytes limits the total size of the IDs that wait for their move request.
const maxPendingMoveBytes = 1 << 20

// restorePlacements moves and pins the rows that had an explicit placement.
func (r *restoreRun) restorePlacements(ctx context.Context) error {
	tables := make(map[object.TableID]*restoredTable)
	for i := range r.tables {
		tables[r.tables[i].directoryTable] = &r.tables[i]
	}
	pending, bytes := make(map[moveTarget][]object.ID), 0
	flush := func() error {
		for target, ids := range pending {
			if err := r.move(ctx, target, ids); err != nil {
				return err
			}
		}
		clear(pending)
		bytes = 0
		return nil
	}
	err := r.source.placements(ctx, func(p object.PartitionID, payload []byte) error {
		if len(payload) == 0 {
			return r.source.errInvalid(placementsFile, "a record is empty")
		}
		old := object.ID(payload[1:])
		t := tables[old.Table()]
		if t == nil { // it belongs to another database
			r.progress.add(1)
			return nil
		}
		id, err := r.numbers.directoryID(t.Table, old)
		target := moveTarget{to: t.partitions[t.RegionOf(id)][p]}
		if err == nil && t.partitions[t.RegionOf(id)] == nil { // the entry has no rows, or loading them would have failed
			r.progress.add(1)
			return nil
		}
		if err != nil || target.to == 0 {
			return r.source.errInvalid(placementsFile, "a record for table \"%s\" is invalid", t.Name)
		}
		if t.Placement.IsAuto() && !slices.Contains(t.Placement.MovedTo, target.to) { // the row moved after the snapshot
			r.progress.add(1)
			return nil
		}
		if payload[0] == 1 {
			target.pin = catalog.Pin
		}
		pending[target] = append(pending[target], id)
		if bytes += len(id); bytes >= maxPendingMoveBytes || len(pending[target]) == move.MaxBatch {
			return flush()
		}
		return nil
	})
	if err != nil {
		return err
	}
	return flush()
}

// maxMoveAttempts limits the requests for objects that a bulk load or a placement policy keeps busy.
const maxMoveAttempts = 100

// move moves objects and waits for them. An object may not exist, because the directory is read after the snapshot.
func (r *restoreRun) move(ctx context.Context, target moveTarget, ids []object.ID) error {
	request := catalog.MoveRequest{To: target.to, IDs: ids, Pin: target.pin, Origin: r.origin()}
	var delay backoff.Exponential
	for range maxMoveAttempts {
		r.cfg.CrashPoints.BeforeStep(crashpoint.Restore, "PlaceRows")
		results, err := r.deps.Oracle.Move(ctx, request)
		r.cfg.CrashPoints.AfterStep(crashpoint.Restore, "PlaceRows")
		if err != nil {
			return err
		}
		var again []int
		for i, result := range results {
			if result != catalog.Moved && result != catalog.AlreadyThere && result != catalog.NotFound {
				again = append(again, i)
			}
		}
		if r.progress.add(len(results) - len(again)); len(again) == 0 {
			return nil
		}
		if request = request.Subset(again); !backoff.Sleep(ctx, delay.Next(10*time.Millisecond, time.Second)) {
			return context.Cause(ctx)
		}
	}
	return pgerror.New(pgerror.SerializationFailure, "could not move %d restored rows to partition %d", len(request.IDs), target.to)
}
