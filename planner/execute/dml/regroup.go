package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Regroup implements constraint.Writer. The rows keep their values, so no constraint is checked again.
func (cw constraintWrites) Regroup(ctx context.Context, s *constraint.Step, t *catalog.Table, where expr.Expr) error {
	sub := cw.open(ctx, s)
	defer sub.Close()
	source, err := sub.RowsWhere(ctx, t, where, &plan.Lock{Mode: command.ForUpdate, Implied: true})
	if err != nil {
		return err
	}
	defer source.Close()
	return sub.Constraints.RunStep(ctx, s, func() error {
		for {
			rows, err := nextRegroupBatch(ctx, source, scans.RowsPerBatch(t))
			if len(rows) == 0 || err != nil {
				return err
			}
			if err := sub.Constraints.InBatch(ctx, func() error { return sub.regroupRows(ctx, s, t, rows) }); err != nil {
				return err
			}
		}
	})
}

func nextRegroupBatch(ctx context.Context, source operator.Rows, maxRows int) (rows [][]datum.Datum, _ error) {
	for bytes := int64(0); len(rows) < maxRows && bytes < scans.BatchBytes; {
		row, ok, err := source.Next(ctx)
		if !ok {
			return rows, err
		}
		rows, bytes = append(rows, operator.Clone(row)), bytes+operator.RowBytes(row)
	}
	return rows, nil
}

// regroupRows moves locked rows into the placement groups of their parents.
func (wr *Writer) regroupRows(ctx context.Context, s *constraint.Step, t *catalog.Table, rows [][]datum.Datum) error {
	k := t.FollowedKey()
	groups, err := wr.Constraints.ParentGroups(ctx, t, len(rows), func(i int) scans.ForeignKeyValue {
		return constraint.ReferenceOf(constraint.RowChange{New: rows[i]}, k)
	})
	if err != nil {
		return err
	}
	if s.GathersOrphans {
		constraint.UseDefaultGroup(t, groups)
	}
	unbuilt, err := plan.UnbuiltIndexValues(t, t.Indexes)
	if err != nil {
		return err
	}
	var moved rekeyedRows
	for i, old := range rows {
		if groups[i] == nil || constraint.SameGroup(constraint.GroupValues(t, old), groups[i]) {
			continue
		}
		from, err := plan.IDOf(t, old)
		if err != nil {
			return err
		}
		values := slices.Clone(old)
		if _, err := unbuilt.Compute(&wr.Env, t, values); err != nil { // the index build will not find the row under its new id
			return err
		}
		row, err := rowInGroup(ctx, t, values, groups[i])
		if err != nil {
			return err
		}
		if err := wr.Held.Add(ctx, stmt.RowOverhead+int64(len(from)+len(row.ID)+len(row.Row))+operator.RowBytes(old)); err != nil {
			return err
		}
		moved.gone, moved.made = append(moved.gone, from), append(moved.made, row)
		moved.changes = append(moved.changes, constraint.RowChange{Old: old, New: row.Values})
	}
	if err := wr.rekeyUnchanged(ctx, t, &moved); err != nil {
		return err
	}
	wr.svc.regroupedRows.Add(int64(len(moved.made)))
	c := wr.Constraints.AffectedBy(t, command.Update, []command.Assignment{{Column: t.PrimaryKey[0]}})
	if c == nil {
		return nil
	}
	return wr.Constraints.AfterWrite(ctx, c, moved.changes)
}

// rekeyUnchanged is like rekey, for rows whose values do not change. Such a row may violate a NOT VALID constraint, and
// a partition would reject its creation. The new ids are then only claimed, and the rows are buffered directly.
func (wr *Writer) rekeyUnchanged(ctx context.Context, t *catalog.Table, r *rekeyedRows) error {
	constraints, err := command.NewPartitionConstraints(t)
	if err != nil {
		return err
	}
	violates := func(row plan.InsertedRow) bool { wr.Env.Row = row.Values; return constraints.Test(&wr.Env) != nil }
	if !slices.ContainsFunc(r.made, violates) {
		return wr.rekey(ctx, t, r)
	}
	defer wr.Tx.Keys.NoteRekeyed(t, r.gone, r.made)()
	ids := slices.Clone(r.gone)
	for i := range r.made {
		ids = append(ids, r.made[i].ID)
	}
	w := &writeOperation{}
	if err := w.prepare(ctx, wr, t, command.Delete, &plan.PushdownExpr{}, ids); err != nil {
		return err
	}
	w.evaluation.blocksCreates = true
	if err := w.run(ctx); err != nil {
		return err
	}
	for i := range r.made {
		row := &r.made[i]
		if _, claimed := wr.Tx.ReadWriteSet().OwnWrite(row.ID); !claimed { // the placement group has lost its location
			return scans.ErrRegrouped(t)
		}
		wr.Tx.ReadWriteSet().Write(row.ID, command.EffectPut, row.Row)
	}
	return wr.Tx.Memory.Charge(ctx)
}

// RowsWhere returns the rows that match a condition, and locks them unless lock is nil. The scan has ended when it returns.
func (wr *Writer) RowsWhere(ctx context.Context, t *catalog.Table, where expr.Expr, lock *plan.Lock) (_ operator.Rows, err error) {
	scan := &plan.Scan{Table: t, Columns: len(t.Columns), Lock: lock}
	planner := core.Planner{Folder: &expr.ConstantFolder{Interrupt: ctx}, SearchesByKey: true}
	if scan.Access, err = access.Choose(&planner, &scan.Program, t, nil, where); err != nil {
		return nil, err
	}
	scan.Program.Project = projection.AllColumns(t)
	scan.Program.Encoded = command.EncodePushdownExpr(&scan.Program.PushdownExpr)
	source, err := wr.Scanner.OpenScan(scan)
	if err != nil {
		return nil, err
	}
	return wr.Run.Materialize(ctx, source)
}
