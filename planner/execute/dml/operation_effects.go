package dml

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
)

// bufferEffects validates the transaction's earlier reads and then adds the write's effects to the read/write set.
// The reads of a failed write are also recorded, because its error reveals data to the client.
func (w *writeOperation) bufferEffects(ctx context.Context, batches []routing.Batch, answers []partitionEvaluation) error {
	items := make(map[object.ID]*routing.Item, min(len(w.Items), interrupt.MaxPresized))
	for i := range w.Items {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		items[w.Items[i].ID] = &w.Items[i]
	}
	for i := range answers {
		if err := w.noteAnswer(ctx, &answers[i], items); err != nil {
			return err
		}
	}
	if err := w.tx.Reads.FinishPointRead(ctx, &w.Tracker, batches, w.evaluation.locks); err != nil {
		return err
	}
	for i := range answers {
		if failure := answers[i].got.Err; failure != nil {
			return failure
		}
	}
	began := w.tx.ReadWriteSet().WriteSeq() // the order of these changes must not depend on their partitions
	for i := range answers {
		a := &answers[i]
		for n := range a.got.Effects {
			if err := interrupt.Poll(ctx, n); err != nil {
				return err
			}
			e := &a.got.Effects[n]
			if e.Kind == command.EffectNone {
				continue
			}
			if w.updates.enabled && e.Kind == command.EffectPut {
				if old := w.tx.ReadWriteSet().Object(e.ID); old.Revision != 0 || old.Kind == command.EffectPut { // an update, not an insert
					w.tx.ReadWriteSet().MarkForRelocation(e.ID)
				}
			}
			if w.cmd.Conflict == command.ConflictUpdates && !w.isUpdate {
				if old := w.tx.ReadWriteSet().Object(e.ID); old != nil && (old.Kind == command.EffectPut || old.Revision != 0 && old.Kind != command.EffectDelete) {
					w.replaced++
				}
			}
			if e.Kind == command.EffectDelete {
				w.tx.Keys.NoteDeleted(w.Table, e.ID)
			}
			w.tx.ReadWriteSet().WriteInBatch(e.ID, e.Kind, e.Row, began)
		}
		if w.evaluation.blocksCreates {
			for _, n := range a.got.Result.Absent {
				w.tx.ReadWriteSet().Write(w.Items[a.batch.Items[n]].ID, command.EffectDelete, nil)
			}
		}
		w.Stats.RecordWrite(a.batch, a.got.Result)
		_ = w.evaluation.held.Add(ctx, -projection.Bytes(a.got.Result.Rows)) // w.output accounts for these rows from now on
		if err := w.collectOutput(ctx, a.batch, a.got.Result); err != nil {
			return err
		}
	}
	for i := range w.Items {
		w.Items[i].Done = true
	}
	return w.tx.Memory.TakeOver(ctx, &w.evaluation.held)
}

// noteAnswer adds the objects and ranges that a partition read to the transaction's read set.
func (w *writeOperation) noteAnswer(ctx context.Context, a *partitionEvaluation, items map[object.ID]*routing.Item) error {
	if !a.batch.More {
		w.tx.Reads.RecordChanges(a.batch.Partition, &a.got.Changes)
	}
	for n := range a.got.Effects {
		if err := interrupt.Poll(ctx, n); err != nil {
			return err
		}
		e := &a.got.Effects[n]
		it := items[e.ID]
		if it == nil { // found by a range search
			it = &routing.Item{Target: command.Target{ID: e.ID}}
			if _, own := w.tx.ReadWriteSet().OwnWrite(e.ID); own {
				continue
			}
			it.SetLocation(object.Location{Partition: a.batch.Partition, Version: e.Version}, 0, false)
		}
		if err := w.tx.Reads.NoteRead(w.Table, it, e.Revision, command.UsedColumns{}); err != nil {
			return err
		}
	}
	if w.ranges.spans == nil {
		for k, n := range a.got.Result.Absent {
			if err := interrupt.Poll(ctx, k); err != nil {
				return err
			}
			if it := &w.Items[a.batch.Items[n]]; !it.NoLocation {
				if err := w.tx.Reads.NoteRead(w.Table, it, 0, command.UsedColumns{}); err != nil {
					return err
				}
			}
		}
		return nil
	}
	r := &rwset.TrackedRange{Partition: a.batch.Partition, ReadRange: command.ReadRange{
		Table: w.Table.ID, Spans: a.spans, PushdownExpr: w.cmd.PushdownExpr, Context: w.cmd.Context, Fingerprint: a.got.Fingerprint,
		Home: w.cmd.Home, Lookup: w.cmd.Lookup,
	}}
	r.Context.Reseed(uint64(a.batch.Partition))
	if !w.tx.Reads.NoteRange(w.Table, r, true) {
		return w.tx.Buffer.FailWithConflict(&command.Conflict{Table: w.Table.ID})
	}
	return nil
}
