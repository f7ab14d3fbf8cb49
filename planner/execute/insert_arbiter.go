package execute

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/optimize"
	"github.com/ssmr/ssmr/planner/plan"
)

// conflictArbiter is a unique index that ON CONFLICT uses to detect conflicts.
type conflictArbiter struct {
	*globalIndex
	ids      []object.ID                 // index entry of each new row; empty if the row has none
	existing map[object.ID][]datum.Datum // entries that exist, or that earlier rows of the statement will create
}

// arbitrate resolves ON CONFLICT for each row against the arbiter indexes. A row is either skipped, used as the
// EXCLUDED row of an existing row, or inserted. If a row to be inserted has a primary key that is already taken,
// arbitrate fails, unless the primary key is also an arbiter. It returns the number of rows resolved (see
// writeInPasses).
func (in *insertExecution) arbitrate(ctx context.Context, c *multiRowConstraints) (int, error) {
	arbiters, err := in.arbiters(ctx, c)
	if err != nil || len(in.newRows) == 0 {
		return 0, err
	}
	ids := make([]object.ID, len(in.newRows))
	for i := range in.newRows {
		ids[i] = in.newRows[i].ID
	}
	keys, err := in.e.scanner.readByIDs(ctx, in.n.Table, nil, ids, 0)
	if err != nil {
		return 0, err
	}
	kept, changed := in.newRows[:0], make(map[object.ID]bool)
	for i, row := range in.newRows {
		if err := interrupt.Poll(ctx, i); err != nil {
			return 0, err
		}
		taken := keys[row.ID] != nil || changed[row.ID]
		if taken && in.n.AnyKey {
			continue
		}
		conflict, err := conflictingRow(arbiters, i)
		if err != nil {
			return 0, err
		}
		switch {
		case conflict != "" && in.n.Conflict == command.ConflictSkips:
			continue
		case in.n.Conflict == command.ConflictUpdates && changed[cmp.Or(conflict, row.ID)]:
			in.newRows = kept
			return i, nil
		case conflict != "":
			row.ID = conflict
		case taken:
			return 0, command.DuplicateKey(in.n.Table, row.Values, in.e.env.Format)
		}
		for _, a := range arbiters {
			if id := a.ids[i]; id != "" && conflict == "" {
				_, values, err := a.chargedEntry(ctx, in.e, row.Values)
				if err != nil {
					return 0, err
				}
				a.existing[id] = values
			}
		}
		kept, changed[row.ID] = append(kept, row), true
	}
	in.newRows = kept
	return len(ids), nil
}

// arbiters looks up and locks the entries that the new rows would have in the arbiter indexes of ON CONFLICT.
func (in *insertExecution) arbiters(ctx context.Context, c *multiRowConstraints) (list []*conflictArbiter, err error) {
	for _, x := range c.indexes {
		if !in.n.IsArbiter(x) {
			continue
		}
		a := &conflictArbiter{ids: make([]object.ID, len(in.newRows))}
		if a.globalIndex, err = newGlobalIndex(c.table, x); err != nil {
			return nil, err
		}
		if x.Deferrable { // conflictingRow rejects every row that reaches this index
			return append(list, a), nil
		}
		if x.InGroup {
			if err := in.placeGroups(ctx); err != nil {
				return nil, err
			}
		}
		var ids []object.ID
		for i := range in.newRows {
			if err := interrupt.Poll(ctx, i); err != nil {
				return nil, err
			}
			if a.ids[i], _, err = a.chargedEntry(ctx, in.e, in.newRows[i].Values); err != nil {
				return nil, err
			}
			if a.ids[i] != "" {
				ids = append(ids, a.ids[i])
			}
		}
		if a.existing, err = in.e.scanner.readByIDs(ctx, a.entryTable, a.rowColumns(), ids, command.ForUpdate); err != nil {
			return nil, err
		}
		if x.Building {
			if err := a.searchRows(ctx, in.e, in.newRows); err != nil {
				return nil, err
			}
		}
		list = append(list, a)
	}
	return list, nil
}

// placeGroups assigns locations to the new placement groups of the rows, because an index entry without a location
// cannot be locked.
func (in *insertExecution) placeGroups(ctx context.Context) error {
	known := func(row plan.InsertedRow) bool {
		l, ok := in.e.x.deps.Directory.Lookup(row.ID)
		return ok && l.Partition != 0
	}
	if in.n.Table.Placement.Static || !slices.ContainsFunc(in.newRows, func(row plan.InsertedRow) bool { return !known(row) }) {
		return nil
	}
	defer func() { in.Items, in.chosen, in.groupFirstRow = nil, nil, nil }() // some rows will be skipped
	if err := in.prepareCreate(ctx); err != nil {
		return err
	}
	return in.place(ctx)
}

// conflictingRow returns the id of the row that conflicts with row i in an arbiter index, or an empty id if there
// is none. As in PostgreSQL, a deferrable arbiter causes an error only if it has to be consulted.
func conflictingRow(arbiters []*conflictArbiter, i int) (object.ID, error) {
	for _, a := range arbiters {
		if a.index.Deferrable {
			return "", command.ConstraintError(pgerror.ObjectNotInPrerequisiteState, a.table, a.index.Name,
				"ON CONFLICT does not support deferrable unique constraints/exclusion constraints as arbiters")
		}
		if id := a.ids[i]; id != "" && a.existing[id] != nil {
			return a.rowOf(a.existing[id])
		}
	}
	return "", nil
}

// searchRows scans the table for rows with the new rows' keys, if those keys have no entry in the arbiter index.
// This is needed while the index is being built, because an existing row may not have its entry yet. The missing
// entries are locked, so no row can gain or lose one of these keys during the scan.
func (a *conflictArbiter) searchRows(ctx context.Context, e *Execution, made []plan.InsertedRow) error {
	wanted := make(map[object.ID][]datum.Datum)
	for i, id := range a.ids {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		if id != "" && a.existing[id] == nil {
			var err error
			if _, wanted[id], err = a.chargedEntry(ctx, e, made[i].Values); err != nil {
				return err
			}
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	where, err := a.candidateFilter(ctx, wanted)
	if err != nil {
		return err
	}
	scan := &plan.Scan{Table: a.table, Program: plan.PushdownExpr{PushdownExpr: projectKeyAndColumns(a.table, a.index.Reads)}}
	planner := optimize.Planner{Folder: &expr.ConstantFolder{Interrupt: ctx}}
	if scan.Access, err = planner.ChooseAccess(&scan.Program, a.table, nil, where); err != nil {
		return err
	}
	scan.Columns, scan.Program.Encoded = len(scan.Program.Project), command.EncodePushdownExpr(&scan.Program.PushdownExpr)
	sub := e.subExecution(ctx, e.tx)
	defer sub.Close()
	rows, err := sub.scanner.openScan(scan)
	if err != nil {
		return err
	}
	defer rows.Close()
	for {
		row, ok, err := rows.Next(ctx)
		if err != nil || !ok {
			return err
		}
		id, values, err := a.entry(&e.env, expandRow(a.table, a.index.Reads, row))
		if err != nil {
			return err
		}
		if wanted[id] != nil {
			a.existing[id] = values
		}
	}
}

// candidateFilter returns a condition that matches the rows of the wanted index entries, and few other rows.
func (n *globalIndex) candidateFilter(ctx context.Context, wanted map[object.ID][]datum.Datum) (expr.Expr, error) {
	terms := make([]expr.Expr, len(n.keys))
	for i, key := range n.keys {
		var err error
		if terms[i], err = oneOf(ctx, key, wanted, i); err != nil {
			return nil, err
		}
	}
	all, err := expr.NewAnd(terms...)
	if err != nil || n.where == nil {
		return all, err
	}
	return expr.NewCase(nil, []expr.When{{Cond: n.where, Then: all}}, expr.NewBool(false)) // key expressions may fail on rows outside the partial index
}

// oneOf returns a condition that is true if key equals values[i] for any slice of values in the map wanted. NULL
// matches NULL.
func oneOf(ctx context.Context, key expr.Expr, wanted map[object.ID][]datum.Datum, i int) (expr.Expr, error) {
	list, null := make([]expr.Expr, 0, len(wanted)), false
	for _, values := range wanted {
		if err := interrupt.Poll(ctx, len(list)); err != nil {
			return nil, err
		}
		list, null = append(list, expr.NewConst(values[i], key.Type().WithMod(-1))), null || values[i].IsNull()
	}
	in, err := expr.NewIn(ctx, key, list, false)
	if err != nil || !null {
		return in, err
	}
	isNull, err := expr.NewIsNull(key, false)
	if err != nil {
		return nil, err
	}
	return expr.NewOr(in, isNull)
}
