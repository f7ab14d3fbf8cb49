package backups

import (
	"context"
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

// origin returns the origin that the placement history shows for restored rows.
func (r *restoreRun) origin() catalog.PlacementOrigin {
	return catalog.PlacementOrigin{User: r.session.User, Reason: "restored from backup " + r.reader.Manifest.ID}
}

// loadTable loads the rows of a staged table.
func (r *restoreRun) loadTable(ctx context.Context, t *restoredTable) error {
	origin := r.origin()
	origin.Policy = t.Placement.Policy
	loader, err := r.deps.Executor.DML().NewTableLoader(t.Table, r.session.Settings, origin)
	if err != nil {
		return err
	}
	defer loader.Close()
	count := 0
	err = r.readRows(ctx, t, t.Table, t.oids[0], func(row []datum.Datum, to object.PartitionID) error {
		if count++; count%progressRows == 0 {
			r.progress.add(progressRows)
		}
		return loader.Add(ctx, row, to)
	})
	for i, x := range dml.CopiedIndexes(t.Table) {
		if err == nil {
			err = r.readRows(ctx, t, t.EntryTable(x), t.oids[1+i], func(entry []datum.Datum, to object.PartitionID) error {
				return loader.AddEntry(ctx, x, entry, to)
			})
		}
	}
	if err != nil {
		return err
	}
	r.progress.add(count % progressRows)
	return loader.Commit(ctx)
}

// readRows reads the file of the object with the given OID in the backup, and passes each row to add with its
// destination. stored is t or one of its entry tables.
func (r *restoreRun) readRows(ctx context.Context, t *restoredTable, stored *catalog.Table, of object.OID, add func([]datum.Datum, object.PartitionID) error) error {
	decoder, file, count := newRowDecoder(stored, r.numbers.oids), rowsFile(of), 0
	return readRecords(ctx, r.reader, file, r.img.Rows[of], r.session.Settings.Memory, func(p object.PartitionID, payload []byte) (err error) {
		row, ok := decoder.decode(payload)
		to := p
		if count++; ok && (!stored.IndexEntries || !stored.Placement.Static) { // the loader hashes other entries
			region := t.RegionOf("")
			if c := stored.RegionColumn(); c >= 0 && row[c].Kind() == datum.KindText {
				region = row[c].Text()
			}
			if to, err = t.destination(region, p); err != nil {
				return err
			}
		}
		if !ok || to == 0 {
			return errDamaged(r.reader, file, "record %d is not a row of table \"%s\"", count, t.Name)
		}
		return add(row, to)
	})
}

// rowDecoder decodes the rows of one table and renumbers the OIDs in their values.
type rowDecoder struct {
	table    *catalog.Table
	oids     expr.OIDMap
	kinds    []datum.Kind
	withOIDs []int // the columns whose values hold OIDs
	row      []datum.Datum
}

func newRowDecoder(t *catalog.Table, oids expr.OIDMap) *rowDecoder {
	d := &rowDecoder{table: t, oids: oids}
	for i := range t.Columns {
		d.kinds = append(d.kinds, t.Columns[i].Type.Kind())
		if expr.ValuesHoldOIDs(t.Columns[i].Type) {
			d.withOIDs = append(d.withOIDs, i)
		}
	}
	return d
}

// decode returns a row that is valid as long as payload, and until the next call. ok is false if payload is not a row
// of the table.
func (d *rowDecoder) decode(payload []byte) (_ []datum.Datum, ok bool) {
	var err error
	if d.row, err = datum.DecodeTupleInPlace(nil, payload, d.row[:0]); err != nil || len(d.row) != len(d.kinds) {
		return nil, false
	}
	for i := range d.row {
		if kind := d.row[i].Kind(); kind != d.kinds[i] && kind != datum.KindNull {
			return nil, false
		}
	}
	for _, i := range d.withOIDs {
		d.row[i] = d.oids.Value(d.row[i], d.table.Columns[i].Type)
	}
	return d.row, true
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
	err := readRecords(ctx, r.reader, placementsFile, r.img.Placements, r.session.Settings.Memory, func(p object.PartitionID, payload []byte) error {
		if len(payload) == 0 {
			return errDamaged(r.reader, placementsFile, "a record is empty")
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
			return errDamaged(r.reader, placementsFile, "a record for table \"%s\" is invalid", t.Name)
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
		crashpoint.Restore.Before("PlaceRows")
		results, err := r.deps.Oracle.Move(ctx, request)
		crashpoint.Restore.After("PlaceRows")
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
