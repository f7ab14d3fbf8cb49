package writes

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// create inserts target i. If the object exists, it applies the ON CONFLICT action.
func (o *Writing) create(i int, c *Cell) error {
	w := o.Worker
	w.Env.Row = w.Row
	row := o.Write.Targets[i].Row
	if err := o.decode(objects.Record{Row: row}); err != nil {
		return err
	}
	checks := o.Prog.Checks
	if c.Present {
		checks = nil // the proposed row will not be written
	}
	if err := o.test(objects.Record{Row: row}, checks); err != nil {
		return err
	}
	if !c.Present {
		// The new object's version takes over the role of the vacant marker.
		if vacant, err := o.Table.Vacant(o.on, c.ID); err != nil {
			return StorageError(err)
		} else if vacant {
			if err := o.on.Unmark(c.ID); err != nil {
				return StorageError(err)
			}
		}
		if o.returnsOld() {
			w.Env.Row = w.WithOld(w.Row, nil)
		}
		return o.keep(c, objects.Record{Version: o.Versions[i], Revision: o.Revision, Row: row})
	}
	switch o.Write.Conflict {
	case command.ConflictSkips:
		return nil
	case command.ConflictUpdates:
		return o.conflict(c)
	}
	return command.DuplicateKey(o.Table.Desc, w.Env.Row, w.Env.Format)
}

// updateOnConflict executes ON CONFLICT DO UPDATE. The proposed row is in the evaluator's Row.
func (o *Writing) conflict(c *Cell) error {
	if c.Command == o.Command {
		return command.UpdatedTwice()
	}
	w := o.Worker
	w.Double = compute.Resize(w.Double, 2*o.Table.Width)
	copy(w.Double[o.Table.Width:], w.Row[:o.Table.Columns])
	if err := o.on.Load(c); err != nil {
		return StorageError(err)
	}
	if err := o.Table.Decode(w, c.Record, w.Double[:o.Table.Width], nil, o.Schema.Partition); err != nil {
		return err
	}
	w.Env.Row = w.Double
	if err := command.RefuseRow(o.Prog.Checks, true, &w.Env, o.Table.Desc.Name); err != nil {
		return err
	}
	if ok, err := w.Holds(o.Prog.ConflictFilter); err != nil || !ok {
		return err
	}
	return o.update(c)
}
