package ddl

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/projection"
)

// fillValueColumns reads the current version of the rows, and computes the value columns of the indexes that are being
// built. It buffers the new rows directly, because this is not an UPDATE: no trigger fires, no row is relocated, and a
// row may violate a NOT VALID constraint.
func (b *constraintBuilder) fillValueColumns(ctx context.Context, dx *executor, rows []scannedRow) error {
	if len(b.values) == 0 {
		return nil
	}
	t, ids := b.Table, make([]object.ID, len(rows))
	for i := range rows {
		ids[i] = rows[i].id
	}
	slices.Sort(ids)
	var lock command.RowLockMode
	if b.concurrent || len(ids) == 1 { // conflicts may have shrunk the batch
		lock = command.ForNoKeyUpdate
	}
	dx.scanner.ReadOriginals()
	found, err := dx.scanner.ReadByIDs(ctx, t, b.columns, ids, lock)
	if err != nil {
		return err
	}
	var changed []object.ID
	var encoded [][]byte
	for _, id := range ids {
		if found[id] == nil {
			continue
		}
		values := projection.Expand(t, b.columns, found[id])
		if differs, err := b.values.Compute(&dx.Env, t, values); err != nil {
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
	if dx.Tx.BelowSerializable() && len(changed) > 0 { // the reads were not tracked, so claim the rows by deleting them
		if err := dx.writer.DeleteByIDs(ctx, t, changed); err != nil {
			return err
		}
	}
	for i, id := range changed {
		dx.Tx.ReadWriteSet().Write(id, command.EffectPut, encoded[i])
	}
	return dx.Tx.Memory.Charge(ctx)
}
