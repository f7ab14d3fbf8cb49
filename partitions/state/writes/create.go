package writes

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// create inserts target i. If the object exists, it applies the ON CONFLICT action.
func (o *Executor) create(i int, c *BufferedObject) error {
	w := o.Evaluator
	w.Env.Row = w.Row
	row := o.Write.Targets[i].Row
	if err := o.decode(objects.Record{Row: row}); err != nil {
		return err
	}
	checks := o.Prog.Checks
	if c.Present {
		checks = nil // the proposed row will not be written
	}
	if err := o.checkConstraints(objects.Record{Row: row}, checks); err != nil {
		return err
	}
	if !c.Present {
		// The new object's location version now shows that this partition owns the id, so the vacant marker is no
		// longer needed.
		if vacant, err := o.Table.IsVacant(o.buffer, c.ID); err != nil {
			return StorageError(err)
		} else if vacant {
			if err := o.buffer.Unmark(c.ID); err != nil {
				return StorageError(err)
			}
		}
		if o.returnsOld() {
			w.Env.Row = w.WithOld(w.Row, nil)
		}
		return o.putRow(c, objects.Record{Version: o.Versions[i], Revision: o.Revision, Row: row})
	}
	switch o.Write.Conflict {
	case command.ConflictSkips:
		return nil
	case command.ConflictUpdates:
		return o.updateOnConflict(c)
	}
	return command.DuplicateKey(o.Table.Desc, w.Env.Row, w.Env.Format)
}

// updateOnConflict executes ON CONFLICT DO UPDATE. The proposed row is in the evaluator's Row.
func (o *Executor) updateOnConflict(c *BufferedObject) error {
	if c.Command == o.Command {
		return command.UpdatedTwice()
	}
	w := o.Evaluator
	w.ConflictRow = compute.Resize(w.ConflictRow, 2*o.Table.Width)
	copy(w.ConflictRow[o.Table.Width:], w.Row[:o.Table.Columns])
	if err := o.buffer.Load(c); err != nil {
		return StorageError(err)
	}
	if err := o.Table.Decode(w, c.Record, w.ConflictRow[:o.Table.Width], nil, o.Schema.Partition); err != nil {
		return err
	}
	w.Env.Row = w.ConflictRow
	if err := command.CheckRowSecurity(o.Prog.Checks, true, &w.Env, o.Table.Desc.Name); err != nil {
		return err
	}
	if ok, err := w.Holds(o.Prog.ConflictFilter); err != nil || !ok {
		return err
	}
	return o.update(c)
}
