package ddl

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/extsort"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/spilled"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

const (
	// sortedBuildBytes limits the sort buffer of a build.
	sortedBuildBytes = 16 << 20
	// sortedEntryOverhead is the memory of a buffered index entry, in addition to its id and values.
	sortedEntryOverhead = 96
	// entryLockTimeout is how long a bulk load of index entries waits for the transactions that have locked some. New
	// writers wait behind it.
	entryLockTimeout = 100 * time.Millisecond
	// recentKeyBytes limits the hash table that removes repeated foreign key values before they are sorted.
	recentKeyBytes    = 4 << 20
	recentKeyOverhead = 48
	// pacedRows is the number of scanned rows between two progress reports and pauses.
	pacedRows = 4096
)

// buildSorted processes a table that has more than one batch of rows. It removes the indexes and foreign keys that it
// has completed from b. The caller must process the others in small transactions.
func (b *constraintBuilder) buildSorted(ctx context.Context, dx *executor) error {
	root, _ := dx.Plan.Root.(*plan.AlterTable)
	mayBlockWriters := dx.Tx != nil || root != nil && !root.Concurrently && !root.NoOp
	for len(b.Indexes) > 0 {
		if !mayBlockWriters || b.Table.Placement.Replicated {
			return nil
		}
		if done, err := b.bulkLoadIndex(ctx, dx, b.Indexes[0]); err != nil || !done {
			return err
		}
		b.Indexes = b.Indexes[1:]
	}
	for ; len(b.Keys) > 0; b.Keys = b.Keys[1:] {
		if parent := dx.Catalog().TableByOID(b.Keys[0].Parent); parent != nil && parent.Division != nil { // its ids have no common order
			return nil
		}
		if err := b.joinParents(ctx, dx, b.Keys[0]); err != nil {
			return err
		}
	}
	return nil
}

// scanAll passes each row of the table to use, with the partition and location version. The row is valid during the call.
func (b *constraintBuilder) scanAll(ctx context.Context, dx *executor, pauses bool, use func([]datum.Datum, object.Location) error) error {
	rows, err := b.openScan(dx)
	if err != nil {
		return err
	}
	defer rows.Close()
	b.progress.restart()
	values, resumed := make([]datum.Datum, len(b.Table.Columns)), time.Now()
	for n := int64(1); ; n++ {
		row, ok, err := rows.Next(ctx)
		if !ok {
			b.progress.addRows((n - 1) % pacedRows)
			return err
		}
		dx.Settings.Values.Release()
		at, _ := b.expand(values, row)
		if err := use(values, at); err != nil {
			return err
		}
		if n%pacedRows == 0 {
			if b.progress.addRows(pacedRows); pauses {
				dx.svc.pauseAfterBackfill(ctx, resumed)
			}
			if resumed = time.Now(); ctx.Err() != nil {
				return context.Cause(ctx)
			}
		}
	}
}

// bulkLoadIndex creates all entries of a global index as one bulk load. If it returns false without an error, the entries
// are still missing.
//
// Outside a transaction, the bulk load is a serializable transaction that has read the whole table. It therefore fails if
// a row is written during the scan, and it blocks writers while it commits.
func (b *constraintBuilder) bulkLoadIndex(ctx context.Context, dx *executor, x *catalog.Index) (done bool, err error) {
	sub := b.begin(ctx, dx, entryLockTimeout+4*dx.svc.deps.Txns.RoundTrip())
	defer sub.Close()
	if dx.Tx != nil {
		return b.sortEntries(ctx, sub, x, false)
	}
	defer sub.Tx.Rollback()

	done, err = b.sortEntries(ctx, sub, x, true)
	if constraint.IsUniqueViolation(err) || errors.Is(err, routing.ErrReplan) {
		return false, err
	}
	done = done && err == nil && sub.Tx.Commit(ctx) == nil // small transactions report any error that persists
	if done {
		return true, nil
	}
	return false, context.Cause(ctx)
}

// sortEntries adds the entries of all rows to the transaction of dx, as a bulk load. It does nothing and returns false if the
// index has entries already.
func (b *constraintBuilder) sortEntries(ctx context.Context, dx *executor, x *catalog.Index, pauses bool) (done bool, err error) {
	n, err := globalindex.New(b.Table, x)
	if err != nil || !dx.Tx.Memory.CanSpill() || dx.Tx.Wrote(n.EntryTable) {
		return false, err
	}
	if empty, err := dx.scanner.IsEmpty(ctx, n.EntryTable); err != nil || !empty {
		return false, err
	}
	held := memory.Reservation{Account: dx.Settings.Memory}
	defer held.Release()
	load := dx.Tx.Buffer.BeginBulkLoad(b.Table, n)
	defer load.Rows.Release()
	var buffer []spilled.Row
	buffered := int64(0)
	spill := func() error {
		if err := load.Add(ctx, buffer); err != nil {
			return err
		}
		clear(buffer)
		buffer, buffered = buffer[:0], 0
		return held.Set(ctx, load.Rows.Memory()+txn.MinSpillBytes)
	}
	snap := dx.svc.deps.Catalog.Catalog()
	err = b.scanAll(ctx, dx, pauses, func(row []datum.Datum, at object.Location) error {
		id, values, err := n.Entry(&dx.Env, row)
		if id == "" || err != nil {
			return err
		}
		if !x.InGroup {
			at = object.Location{Partition: snap.Home(n.EntryTable, id).Partition}
		}
		entry := spilled.Row{ID: id, At: at, Row: datum.AppendRow(nil, values)}
		size := int64(len(id)+len(entry.Row)) + sortedEntryOverhead
		buffer, buffered = append(buffer, entry), buffered+size
		if buffered < txn.MinSpillBytes || buffered < sortedBuildBytes && held.TrySpillable(size) {
			return nil
		}
		return spill()
	})
	if err == nil {
		err = spill()
	}
	if err == nil {
		err = load.Finish(ctx, dx.Env.Format)
		if constraint.IsUniqueViolation(err) {
			err = errDuplicated(pgerror.As(err))
		}
	}
	if err != nil {
		return false, err
	}
	if err := dx.Tx.Buffer.TrackTable(b.Table); err != nil {
		return false, err
	}
	return true, dx.Tx.Buffer.Adopt(load)
}

// joinParents validates a foreign key by an anti-join. It sorts the distinct values of the key by their parents' ids, and
// reads the parents in that order.
//
// The reads need neither locks nor the snapshot of the scan, because writers already enforce the key: a parent that is
// found cannot lose its key while it has children. Only the values without a parent are checked again in transactions.
func (b *constraintBuilder) joinParents(ctx context.Context, dx *executor, k *catalog.ForeignKey) error {
	p, err := dx.scanner.NewParentKeyResolver(b.Table, k)
	if p == nil || err != nil {
		return err
	}
	held := memory.Reservation{Account: dx.Settings.Memory}
	defer held.Release()
	if err := held.Add(ctx, recentKeyBytes+scans.BatchBytes); err != nil {
		return err
	}
	sorter := extsort.New(dx.Settings.Memory, dx.Settings.Disk, sortedBuildBytes)
	defer sorter.Close()
	recent, recentBytes := make(map[string]struct{}), 0
	var id, encoded []byte
	err = b.scanAll(ctx, dx, dx.Tx == nil, func(row []datum.Datum, _ object.Location) error {
		key := constraint.ReferenceOf(constraint.RowChange{New: row}, k)
		if key.Values == nil {
			return nil
		}
		encoded = datum.AppendRow(encoded[:0], key.Values)
		if _, repeated := recent[string(encoded)]; repeated {
			return nil
		}
		if recentBytes += len(encoded) + recentKeyOverhead; recentBytes <= recentKeyBytes {
			recent[string(encoded)] = struct{}{}
		}
		parent, err := p.ID(key)
		if err != nil {
			return err
		}
		if id = append(id[:0], parent...); sorter.Add(id, encoded) || sorter.Spill(ctx) == nil {
			return nil
		}
		return b.probeParents(ctx, dx, p, sorter) // temporary files are not available
	})
	if err != nil {
		return err
	}
	return b.probeParents(ctx, dx, p, sorter)
}

// probeParents drains a sorter of parent ids and foreign key values, and fails if a value is used without a parent.
func (b *constraintBuilder) probeParents(ctx context.Context, dx *executor, p *scans.ParentKeyResolver, sorter *extsort.Sorter) error {
	var ids []object.ID
	var keys [][]byte
	size, resumed := 0, time.Now()
	err := sorter.Drain(ctx, func(id, key []byte) error {
		if last := len(keys) - 1; last >= 0 && bytes.Equal(keys[last], key) {
			return nil
		}
		if len(ids) == scans.RowsPerBatch(b.Table) || size >= scans.BatchBytes {
			if err := b.checkParents(ctx, dx, p, ids, keys); err != nil {
				return err
			}
			if dx.Tx == nil {
				dx.svc.pauseAfterBackfill(ctx, resumed)
			}
			ids, keys, size, resumed = ids[:0], keys[:0], 0, time.Now()
		}
		ids, keys, size = append(ids, object.ID(id)), append(keys, bytes.Clone(key)), size+len(id)+len(key)
		return nil
	})
	if err != nil {
		return err
	}
	return b.checkParents(ctx, dx, p, ids, keys)
}

// checkParents validates some encoded values of a foreign key. ids holds their parents' ids in ascending order. An id is
// empty if the value cannot have a parent.
func (b *constraintBuilder) checkParents(ctx context.Context, dx *executor, p *scans.ParentKeyResolver, ids []object.ID, keys [][]byte) error {
	var found map[object.ID]bool
	wanted := slices.Compact(slices.DeleteFunc(slices.Clone(ids), func(id object.ID) bool { return id == "" }))
	// Other transactions do not enforce an uncommitted key, so a transaction must lock the parents or their table.
	if len(wanted) > 0 && !p.PlacedByParent() && (dx.Tx == nil || dx.Tx.OwnedTable(p.Table.ID) != nil) {
		var err error
		if found, err = dx.scanner.ExistingParents(ctx, p, wanted); err != nil && dx.Tx != nil {
			return err
		} // outside a transaction, the next check waits for a schema change of the parent
	}
	var rows []scannedRow
	for i, id := range ids {
		if found[id] {
			continue
		}
		key, row := make([]datum.Datum, len(p.Key.Columns)), make([]datum.Datum, len(b.Table.Columns))
		if err := datum.DecodeRow(keys[i], key, nil, nil); err != nil {
			return err
		}
		for n, column := range p.Key.Columns {
			row[column] = key[n]
		}
		rows = append(rows, scannedRow{values: row})
	}
	one := &constraintBuilder{Set: &constraint.Set{Table: b.Table, Keys: []*catalog.ForeignKey{p.Key}}}
	return one.buildByRereading(ctx, dx, rows)
}

// pauseAfterBackfill sleeps for half as long as a step of a backfill took, if there is foreground work. Other sessions
// compete with the backfill for the log and for CPU, and this lets them keep about half of their throughput.
func (svc *Service) pauseAfterBackfill(ctx context.Context, began time.Time) {
	if pause := svc.deps.Throttle.Pause(time.Since(began) / 2); pause > 0 {
		_ = interrupt.Sleep(ctx, pause)
	}
}
