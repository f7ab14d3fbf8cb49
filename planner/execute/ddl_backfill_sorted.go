package execute

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/extsort"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/spilled"
	"github.com/ssmr/ssmr/planner/plan"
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
func (b *constraintBuilder) buildSorted(ctx context.Context, e *Execution) error {
	root, _ := e.plan.Root.(*plan.AlterTable)
	mayBlockWriters := e.tx != nil || root != nil && !root.Concurrently && !root.NoOp
	for len(b.indexes) > 0 {
		if !mayBlockWriters || b.table.Placement.Replicated || e.settings.Disk == nil {
			return nil
		}
		if done, err := b.bulkLoadIndex(ctx, e, b.indexes[0]); err != nil || !done {
			return err
		}
		b.indexes = b.indexes[1:]
	}
	for ; len(b.keys) > 0; b.keys = b.keys[1:] {
		if err := b.joinParents(ctx, e, b.keys[0]); err != nil {
			return err
		}
	}
	return nil
}

// scanAll passes each row of the table to use, with the partition and location version. The row is valid during the call.
func (b *constraintBuilder) scanAll(ctx context.Context, e *Execution, pauses bool, use func([]datum.Datum, object.Location) error) error {
	rows, err := b.openScan(e)
	if err != nil {
		return err
	}
	defer rows.Close()
	b.progress.restart()
	values, resumed := make([]datum.Datum, len(b.table.Columns)), time.Now()
	for n := int64(1); ; n++ {
		row, ok, err := rows.Next(ctx)
		if !ok {
			b.progress.addRows((n - 1) % pacedRows)
			return err
		}
		e.settings.Values.Release()
		at, _ := b.expand(values, row)
		if err := use(values, at); err != nil {
			return err
		}
		if n%pacedRows == 0 {
			if b.progress.addRows(pacedRows); pauses {
				e.x.pauseAfterBackfill(ctx, resumed)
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
func (b *constraintBuilder) bulkLoadIndex(ctx context.Context, e *Execution, x *catalog.Index) (done bool, err error) {
	sub := b.begin(ctx, e)
	defer sub.Close()
	if e.tx != nil {
		return b.sortEntries(ctx, sub, x, false)
	}
	defer sub.tx.Rollback()
	sub.tx.locks.timeout = entryLockTimeout
	done, err = b.sortEntries(ctx, sub, x, true)
	if isUniqueViolation(err) || errors.Is(err, routing.ErrReplan) {
		return false, err
	}
	done = done && err == nil && sub.tx.Commit(ctx) == nil // small transactions report any error that persists
	if done {
		return true, nil
	}
	return false, context.Cause(ctx)
}

// sortEntries adds the entries of all rows to e's transaction, as a bulk load. It does nothing and returns false if the
// index has entries already.
func (b *constraintBuilder) sortEntries(ctx context.Context, e *Execution, x *catalog.Index, pauses bool) (done bool, err error) {
	n, err := newGlobalIndex(b.table, x)
	if err != nil || e.tx.wrote(n.entryTable) {
		return false, err
	}
	if empty, err := e.ddl.isEmpty(ctx, n.entryTable); err != nil || !empty {
		return false, err
	}
	held := memory.Reservation{Account: e.settings.Memory}
	defer held.Release()
	load := e.tx.bulkLoads.begin(e.settings.Disk, b.table, n.entryTable)
	load.index = n
	adopted := false
	defer func() {
		if !adopted {
			load.rows.Release()
		}
	}()
	var buffer []spilled.Row
	buffered := int64(0)
	spill := func() error {
		if err := load.rows.Add(ctx, buffer); err != nil {
			return err
		}
		clear(buffer)
		buffer, buffered = buffer[:0], 0
		return held.Set(ctx, load.rows.Memory()+minBulkLoadBytes)
	}
	snap := e.x.deps.Catalog.Catalog()
	err = b.scanAll(ctx, e, pauses, func(row []datum.Datum, at object.Location) error {
		id, values, err := n.entry(&e.env, row)
		if id == "" || err != nil {
			return err
		}
		if !x.InGroup {
			at = object.Location{Partition: snap.Home(n.entryTable, id).Partition}
		}
		entry := spilled.Row{ID: id, At: at, Row: datum.AppendRow(nil, values)}
		size := int64(len(id)+len(entry.Row)) + sortedEntryOverhead
		buffer, buffered = append(buffer, entry), buffered+size
		if buffered < minBulkLoadBytes || buffered < sortedBuildBytes && held.TrySpillable(size) {
			return nil
		}
		return spill()
	})
	if err == nil {
		err = spill()
	}
	if err == nil {
		err = load.rejectDuplicates(ctx, e.env.Format)
	}
	if err != nil {
		return false, err
	}
	if !e.tx.readWriteSet.UseTable(b.table) {
		return false, e.tx.fail(errTableChanged(b.table.Name))
	}
	adopted = true
	return true, e.tx.bulkLoads.adopt(ctx, []*bulkLoad{load})
}

// rejectDuplicates fails, as an index build does, if two entries have the same id.
func (l *bulkLoad) rejectDuplicates(ctx context.Context, f *datum.Format) error {
	if l.rows.Ascending() {
		return nil
	}
	var last object.ID
	err := spilled.Each(ctx, []*spilled.Rows{l.rows}, func(rows []spilled.Row) error {
		if r := repeatedRow(rows, &last); r != nil {
			return l.duplicate(r.Row, f)
		}
		return nil
	})
	if isUniqueViolation(err) {
		return errDuplicated(pgerror.As(err))
	}
	return err
}

// joinParents validates a foreign key by an anti-join. It sorts the distinct values of the key by their parents' ids, and
// reads the parents in that order.
//
// The reads need neither locks nor the snapshot of the scan, because writers already enforce the key: a parent that is
// found cannot lose its key while it has children. Only the values without a parent are checked again in transactions.
func (b *constraintBuilder) joinParents(ctx context.Context, e *Execution, k *catalog.ForeignKey) error {
	p, err := e.constraints.newParentKeyResolver(b.table, k)
	if p == nil || err != nil {
		return err
	}
	held := memory.Reservation{Account: e.settings.Memory}
	defer held.Release()
	if err := held.Add(ctx, recentKeyBytes+buildBytes); err != nil {
		return err
	}
	sorter := extsort.New(e.settings.Memory, e.settings.Disk, sortedBuildBytes)
	defer sorter.Close()
	recent, recentBytes := make(map[string]struct{}), 0
	var id, encoded []byte
	err = b.scanAll(ctx, e, e.tx == nil, func(row []datum.Datum, _ object.Location) error {
		key := referenceOf(rowChange{new: row}, k)
		if key.values == nil {
			return nil
		}
		encoded = datum.AppendRow(encoded[:0], key.values)
		if _, repeated := recent[string(encoded)]; repeated {
			return nil
		}
		if recentBytes += len(encoded) + recentKeyOverhead; recentBytes <= recentKeyBytes {
			recent[string(encoded)] = struct{}{}
		}
		parent, err := p.id(key)
		if err != nil {
			return err
		}
		if id = append(id[:0], parent...); sorter.Add(id, encoded) || sorter.Spill(ctx) == nil {
			return nil
		}
		return b.probeParents(ctx, e, p, sorter) // temporary files are not available
	})
	if err != nil {
		return err
	}
	return b.probeParents(ctx, e, p, sorter)
}

// probeParents drains a sorter of parent ids and foreign key values, and fails if a value is used without a parent.
func (b *constraintBuilder) probeParents(ctx context.Context, e *Execution, p *parentKeyResolver, sorter *extsort.Sorter) error {
	var ids []object.ID
	var keys [][]byte
	size, resumed := 0, time.Now()
	err := sorter.Drain(ctx, func(id, key []byte) error {
		if last := len(keys) - 1; last >= 0 && bytes.Equal(keys[last], key) {
			return nil
		}
		if len(ids) == rowsPerBatch(b.table) || size >= buildBytes {
			if err := b.checkParents(ctx, e, p, ids, keys); err != nil {
				return err
			}
			if e.tx == nil {
				e.x.pauseAfterBackfill(ctx, resumed)
			}
			ids, keys, size, resumed = ids[:0], keys[:0], 0, time.Now()
		}
		ids, keys, size = append(ids, object.ID(id)), append(keys, bytes.Clone(key)), size+len(id)+len(key)
		return nil
	})
	if err != nil {
		return err
	}
	return b.checkParents(ctx, e, p, ids, keys)
}

// checkParents validates some encoded values of a foreign key. ids holds their parents' ids in ascending order. An id is
// empty if the value cannot have a parent.
func (b *constraintBuilder) checkParents(ctx context.Context, e *Execution, p *parentKeyResolver, ids []object.ID, keys [][]byte) error {
	var found map[object.ID]bool
	wanted := slices.Compact(slices.DeleteFunc(slices.Clone(ids), func(id object.ID) bool { return id == "" }))
	// Other transactions do not enforce an uncommitted key, so a transaction must lock the parents or their table.
	if len(wanted) > 0 && (e.tx == nil || e.tx.ownedTable(p.table.ID) != nil) {
		var err error
		if found, err = e.x.existing(ctx, e.stats, e.tx, p.lookupTable, wanted); err != nil && e.tx != nil {
			return err
		} // outside a transaction, the next check waits for a schema change of the parent
	}
	var rows []scannedRow
	for i, id := range ids {
		if found[id] {
			continue
		}
		key, row := make([]datum.Datum, len(p.key.Columns)), make([]datum.Datum, len(b.table.Columns))
		if err := datum.DecodeRow(keys[i], key, nil, nil); err != nil {
			return err
		}
		for n, column := range p.key.Columns {
			row[column] = key[n]
		}
		rows = append(rows, scannedRow{values: row})
	}
	one := &constraintBuilder{multiRowConstraints: &multiRowConstraints{table: b.table, keys: []*catalog.ForeignKey{p.key}}}
	return one.buildByRereading(ctx, e, rows)
}

// pauseAfterBackfill sleeps for half as long as a step of a backfill took, if there is foreground work. Other sessions
// compete with the backfill for the log and for CPU, and this lets them keep about half of their throughput.
func (x *Executor) pauseAfterBackfill(ctx context.Context, began time.Time) {
	if pause := x.deps.Throttle.Pause(time.Since(began) / 2); pause > 0 {
		_ = interrupt.Sleep(ctx, pause)
	}
}
