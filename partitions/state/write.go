package state

import (
	"cmp"
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// write executes a Write atomically. The returned error is a storage failure. Statement errors are reported in the
// result.
func (x *applyContext) write(w *command.Write) (*command.Result, error) {
	o := &x.executor
	rejection, failure := o.Begin(w, x, x.m.live, x.m.ExprCache, &x.m.evaluator)
	if rejection != nil || failure != nil {
		return &command.Result{Rejection: rejection, Err: failure}, nil
	}
	defer x.m.evaluator.Release()
	o.Command, o.Revision = x.command, x.revision()
	if len(w.Spans) > 0 {
		x.flush()
		if rejection, err := x.checkHomePartition(w, o.Table); rejection != nil || err != nil {
			return &command.Result{Rejection: rejection}, err
		}
	}
	x.indexesUnaffected = o.LeavesIndexesUnchanged()
	err := o.Run()
	x.indexesUnaffected = false
	if err == nil {
		if w.Kind == command.Create && o.Table.Desc.Grouped() && o.Result.Rejection == nil {
			err = x.claimPlacementGroups(o)
		}
		return o.Result, cmp.Or(err, x.captureWrite())
	}
	if broken, ok := errors.AsType[writes.StorageFailure](err); ok {
		return nil, broken.Err
	}
	if len(w.Spans) > 0 {
		x.discardBuffer()
	} else {
		x.undo()
	}
	return &command.Result{Err: pgerror.From(err)}, nil
}

// checkHomePartition applies to a Write over spans whose Home flag is set. It rejects the Write with
// command.WrongPartition unless all objects of the spans are in this partition.
func (x *applyContext) checkHomePartition(w *command.Write, t *schema.Table) (*command.Rejection, error) {
	if !w.Home || len(w.Spans) == 0 {
		return nil, nil
	}
	x.flush()
	home, err := x.m.live.HoldsAllObjects(nil, x.batch, t, w.Spans)
	if err != nil || home {
		return nil, err
	}
	return &command.Rejection{Reason: command.WrongPartition}, nil
}
