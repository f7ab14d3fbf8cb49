package rewrite

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
)

// maxBatchAttempts limits how often a transaction on the shadow tables is repeated.
const maxBatchAttempts = 10

// batchRows returns the greatest number of rows that one transaction writes.
func batchRows() int { return inject.Shrink(inject.BuildSteps, 2000, 16) }

// batch collects rows, and passes them to a function whenever they fill a transaction.
type batch struct {
	process func(rows [][]datum.Datum) error
	rows    [][]datum.Datum
	held    memory.Reservation
}

// newBatch returns an empty batch. The caller must call finish.
func (c *copier) newBatch(process func(rows [][]datum.Datum) error) *batch {
	return &batch{process: process, held: memory.Reservation{Account: c.session.Settings.Memory}}
}

func (b *batch) add(ctx context.Context, row []datum.Datum) error {
	b.rows = append(b.rows, row)
	if err := b.held.Add(ctx, operator.RowBytes(row)); err != nil || len(b.rows) < batchRows() && b.held.Bytes() < scans.BatchBytes {
		return err
	}
	return b.flush()
}

func (b *batch) flush() error {
	defer b.held.Release()
	rows := b.rows
	if b.rows = nil; rows == nil {
		return nil
	}
	return b.process(rows)
}

// finish processes the remaining rows, unless their producer has failed with err.
func (b *batch) finish(err error) error {
	if err != nil {
		b.rows = nil
	}
	return cmp.Or(err, b.flush())
}

// transact runs work in a transaction. It repeats the transaction after a failure that is known to have had no effect.
func (c *copier) transact(ctx context.Context, work func(*dml.Writer) error) error {
	if time.Since(c.collected) > collectInterval {
		if err := c.collect(ctx, c.Changes.Clock().Now()); err != nil {
			return err
		}
	}
	var delay backoff.Exponential
	for n := 1; ; n++ {
		err := c.transactOnce(ctx, work)
		if changed := c.checkDescriptors(); changed != nil { // which would explain any error
			return changed
		}
		if !isTransient(err) || pgerror.HasCode(err, pgerror.StatementCompletionUnknown) || n == maxBatchAttempts ||
			!backoff.Sleep(ctx, delay.Next(10*time.Millisecond, time.Second)) {
			return err
		}
	}
}

func (c *copier) transactOnce(ctx context.Context, work func(*dml.Writer) error) error {
	settings := c.session.Settings
	defer settings.Values.Release()
	tx := c.Executor.Begin(txn.Options{
		Isolation: txn.ReadCommitted, Memory: settings.Memory, Disk: settings.Disk, Actor: settings.Actor, LosesDeadlocks: true,
	})
	defer tx.Rollback()
	wr := c.openWriter(ctx, tx)
	defer wr.Close()
	if err := work(wr); err != nil {
		return err
	}
	return tx.Commit(ctx)
}

func (c *copier) openWriter(ctx context.Context, tx *txn.Transaction) *dml.Writer {
	return c.Executor.DML().Open(ctx, stmt.Spec{Settings: c.session.Settings, Tx: tx, Role: stmt.NoUserCode, Purpose: stmt.TableRewrite})
}

// insert adds rows of the source to the shadow table. They must be those of the snapshot.
func (c *copier) insert(ctx context.Context, t *table, at *snapshots.Snapshot, rows [][]datum.Datum) error {
	if err := t.noteArrived(ctx, rows); err != nil || t.shadow == nil {
		return err
	}
	defer c.advance(len(rows))
	return c.transact(ctx, func(wr *dml.Writer) error {
		converted, err := t.convert(ctx, wr, at, rows)
		if err != nil {
			return err
		}
		return wr.ReplaceRows(ctx, t.shadow, nil, converted)
	})
}

// delete is the reverse of insert.
func (c *copier) delete(ctx context.Context, t *table, at *snapshots.Snapshot, rows [][]datum.Datum) error {
	if t.shadow == nil {
		return t.noteDeparted(ctx, rows)
	}
	var converted [][]datum.Datum
	err := c.transact(ctx, func(wr *dml.Writer) (err error) {
		if converted, err = t.convert(ctx, wr, at, rows); err != nil {
			return err
		}
		return wr.ReplaceRows(ctx, t.shadow, converted, nil)
	})
	if err != nil {
		return err
	}
	return t.noteDeparted(ctx, converted)
}

// convert returns the rows of the shadow table for rows of the source, or for its own rows. It does not modify its argument.
func (t *table) convert(ctx context.Context, wr *dml.Writer, at *snapshots.Snapshot, rows [][]datum.Datum) ([][]datum.Datum, error) {
	converted := make([][]datum.Datum, len(rows))
	for n, row := range rows {
		converted[n] = make([]datum.Datum, len(t.shadow.Columns))
		for i, v := range row {
			if c := &t.shadow.Columns[i]; !c.Dropped && !c.GroupCopy {
				converted[n][i] = v
			}
		}
	}
	if t.parent == nil {
		return converted, nil
	}
	k, keys := t.shadow.FollowedKey(), make([]scans.ForeignKeyValue, len(rows))
	for n, row := range converted {
		keys[n] = constraint.ReferenceOf(constraint.RowChange{New: row}, k)
	}
	groups, err := t.parentGroups(ctx, wr, at, keys)
	for n, group := range groups {
		if group == nil && keys[n].Values != nil { // the row was written while the key's triggers were disabled
			if t.orphans = true; !t.shadow.AllowsOrphans() {
				return nil, wr.Constraints.ErrNoParent(t.shadow, k, keys[n].Values)
			}
		}
		for i, v := range group {
			converted[n][t.shadow.PrimaryKey[i]] = v
		}
	}
	return converted, err
}

// parentGroups returns the placement group of each key's parent, or nil if there is no parent. It reads the parent's shadow table if
// there is one, and otherwise the snapshot.
func (t *table) parentGroups(ctx context.Context, wr *dml.Writer, at *snapshots.Snapshot, keys []scans.ForeignKeyValue) ([][]datum.Datum, error) {
	if t.parent.shadow != nil {
		at = nil
	}
	return wr.Scanner.ReadParentGroups(ctx, t.shadow, at, keys)
}

// noteDeparted records that rows may have left their placement groups or lost their keys, so that their children are regrouped.
func (t *table) noteDeparted(ctx context.Context, rows [][]datum.Datum) error {
	for _, child := range t.children {
		for _, row := range rows {
			if err := child.noteStrays(ctx, constraint.GroupValues(cmp.Or(t.shadow, t.source), row), row); err != nil {
				return err
			}
		}
	}
	return nil
}

// noteArrived records that rows may be the missing parents of orphans.
func (t *table) noteArrived(ctx context.Context, rows [][]datum.Datum) error {
	for _, child := range t.children {
		for i := 0; child.orphans && i < len(rows); i++ {
			if err := child.noteStrays(ctx, child.shadow.DefaultGroup(), rows[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// noteStrays records that a placement group may have children of a parent row, which is elsewhere.
func (t *table) noteStrays(ctx context.Context, group, parent []datum.Datum) error {
	pair := slices.Clone(group)
	for _, c := range t.shadow.FollowedKey().ParentColumns {
		if pair = append(pair, parent[c]); parent[c].IsNull() {
			return nil
		}
	}
	return addSorted(ctx, t.strays, datum.AppendTuple(nil, pair), nil)
}

// regroup moves the rows of a following table whose parents are now in another placement group. The parents must be in place.
func (c *copier) regroup(ctx context.Context, t *table, at *snapshots.Snapshot) error {
	b := c.newBatch(func(pairs [][]datum.Datum) error {
		width := t.shadow.Placement.Group.Columns
		var keys []scans.ForeignKeyValue
		var before, now [][]datum.Datum
		for _, pair := range pairs {
			before, keys = append(before, pair[:width]), append(keys, scans.ForeignKeyValue{Values: pair[width:], FromParent: true})
		}
		err := c.transact(ctx, func(wr *dml.Writer) (err error) {
			now, err = t.parentGroups(ctx, wr, at, keys)
			return err
		})
		if err != nil {
			return err
		}
		// The children of a missing parent are orphans, which convert must see even if they are in the default placement group.
		affected := func(i int) bool { return now[i] == nil || !constraint.SameGroup(before[i], now[i]) }
		return constraint.FindStrays(ctx, t.shadow, t.parent.source, keys, before, affected, func(where expr.Expr) error {
			return c.regroupWhere(ctx, t, at, where)
		})
	})
	return b.finish(t.strays.Drain(ctx, func(key, _ []byte) error {
		pair, err := datum.DecodeTuple(key, nil)
		if err != nil {
			return err
		}
		return b.add(ctx, pair)
	}))
}

func (c *copier) regroupWhere(ctx context.Context, t *table, at *snapshots.Snapshot, where expr.Expr) error {
	reader := c.openWriter(ctx, nil)
	defer reader.Close()
	found, err := reader.RowsWhere(ctx, t.shadow, where, nil)
	if err != nil {
		return err
	}
	defer found.Close()
	b := c.newBatch(func(rows [][]datum.Datum) error {
		err := c.transact(ctx, func(wr *dml.Writer) error {
			moved, err := t.convert(ctx, wr, at, rows)
			if err != nil {
				return err
			}
			return wr.ReplaceRows(ctx, t.shadow, rows, moved)
		})
		if err != nil {
			return err
		}
		return t.noteDeparted(ctx, rows)
	})
	for {
		row, ok, err := found.Next(ctx)
		if ok {
			err = b.add(ctx, operator.Clone(row))
		}
		if err != nil || !ok {
			return b.finish(err)
		}
	}
}
