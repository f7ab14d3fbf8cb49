package dml

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// admit charges a prepared write to its placement groups, and enforces their limits. Only a partition knows whether an update
// enlarges a row, so it gets the last word. For rowBytes, see traffic.Meter.AdmitWrite.
func (w *writeOperation) admit(ctx context.Context, wr *Writer, objects *plan.ResolvedKeys, rowBytes func(int) int) (err error) {
	if err := wr.Meter.Admit(ctx, w.Table, objects); err != nil {
		return err
	}
	if w.cmd.Kind != command.Delete && wr.Purpose == stmt.Ordinary { // ON DELETE SET DEFAULT must not make a delete fail
		if w.cmd.NoGrowth, err = wr.Meter.AdmitWrite(ctx, w.Table, objects, rowBytes); err != nil {
			return err
		}
	}
	wr.Meter.NoteWrite(w.Table, objects)
	return nil
}

// admitRows is admit for the rows in newRows, which have the given keys.
func (in *insertExecution) admitRows(ctx context.Context, keys *plan.ResolvedKeys) error {
	if !in.limited {
		in.wr.Meter.NoteWrite(in.Table, keys)
		return nil
	}
	addsAll := in.n.Conflict == command.ConflictFails
	var rowBytes func(int) int
	if addsAll && !in.counted {
		in.counted = true
		rowBytes = func(i int) int { return len(in.newRows[i].Row) }
	}
	if err := in.admit(ctx, in.wr, keys, rowBytes); err != nil {
		return err
	}
	if addsAll && in.cmd.NoGrowth { // a bulk load does not send the command
		return command.GroupFull(in.Table.Name)
	}
	return nil
}
