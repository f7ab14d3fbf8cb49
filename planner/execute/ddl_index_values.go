package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plan"
)

// fillValueColumns reads the current version of the rows, and computes the value columns of the indexes that are being
// built. It buffers the new rows directly, because this is not an UPDATE: no trigger fires, no row is relocated, and a
// row may violate a NOT VALID constraint.
func (b *constraintBuilder) fillValueColumns(ctx context.Context, e *Execution, rows []scannedRow) error {
	if len(b.values) == 0 {
		return nil
	}
	t, ids := b.table, make([]object.ID, len(rows))
	for i := range rows {
		ids[i] = rows[i].id
	}
	slices.Sort(ids)
	var lock command.RowLockMode
	if len(ids) == 1 { // conflicts have shrunk the batch
		lock = command.ForNoKeyUpdate
	}
	e.scanner.readsOriginals = true
	found, err := e.scanner.readByIDs(ctx, t, b.columns, ids, lock)
	if err != nil {
		return err
	}
	var changed []object.ID
	var encoded [][]byte
	for _, id := range ids {
		if found[id] == nil {
			continue
		}
		values := expandRow(t, b.columns, found[id])
		if differs, err := b.values.Compute(&e.env, values); err != nil {
			return err
		} else if !differs {
			continue
		}
		row, err := command.AppendRow(ctx, nil, values)
		if err != nil {
			return err
		}
		if len(row) > command.MaxRowBytes {
			return command.RowTooBig(len(row))
		}
		changed, encoded = append(changed, id), append(encoded, row)
	}
	if e.tx.opts.ReadCommitted && len(changed) > 0 { // the reads were not tracked, so claim the rows by deleting them
		w := &writeOperation{}
		if err := w.prepare(ctx, e, t, command.Delete, &plan.PushdownExpr{}, changed); err != nil {
			return err
		}
		if err := w.run(ctx); err != nil {
			return err
		}
	}
	for i, id := range changed {
		e.tx.readWriteSet.Write(id, command.EffectPut, encoded[i])
	}
	return e.tx.chargeMemory(ctx)
}

// resolveLookup returns the index lookup of an access, or nil if the partitions must scan.
//
// If a transaction fills value columns, the stored rows lack the values until it commits. An index on those rows misses
// some that pass the filter, so the fingerprint of a read would change when the partition finishes building the index.
func (e *Execution) resolveLookup(a *plan.Access) *command.IndexLookup {
	if tx := e.tx; a.Lookup != nil && tx.ownedTable(a.Table.ID.Original()) != nil && !tx.opts.ReadCommitted &&
		tx.readWriteSet.Wrote(a.Table.ID.Original()) && readsValueColumns(a.Lookup) {
		return nil
	}
	return a.Lookup.Resolve(&e.env)
}

func readsValueColumns(l *plan.IndexLookup) bool {
	return l.Index != nil && l.Index.ValueColumns() != nil || slices.ContainsFunc(l.Or, readsValueColumns)
}
