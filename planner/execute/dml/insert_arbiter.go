package dml

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/optimize"
	"github.com/ssmr/ssmr/planner/plan"
)

// conflictArbiter is a unique index that ON CONFLICT uses to detect conflicts.
type conflictArbiter struct {
	*globalindex.Index
	ids      []object.ID                 // index entry of each new row; empty if the row has none
	existing map[object.ID][]datum.Datum // entries that exist, or that earlier rows of the statement will create
}

// arbitrate resolves ON CONFLICT for each row against the arbiter indexes. A row is either skipped, used as the
// EXCLUDED row of an existing row, or inserted. If a row to be inserted has a primary key that is already taken,
// arbitrate fails, unless the primary key is also an arbiter. It returns the number of rows resolved (see
// writeInPasses).
func (in *insertExecution) arbitrate(ctx context.Context, c *constraint.Set) (int, error) {
	arbiters, err := in.arbiters(ctx, c)
	if err != nil || len(in.newRows) == 0 {
		return 0, err
	}
	ids := make([]object.ID, len(in.newRows))
	for i := range in.newRows {
		ids[i] = in.newRows[i].ID
	}
	keys, err := in.wr.Scanner.ReadByIDs(ctx, in.n.Table, nil, ids, 0)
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
			return 0, command.DuplicateKey(in.n.Table, row.Values, in.wr.Env.Format)
		}
		for _, a := range arbiters {
			if id := a.ids[i]; id != "" && conflict == "" {
				_, values, err := in.wr.IndexEntry(ctx, a.Index, row.Values)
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
func (in *insertExecution) arbiters(ctx context.Context, c *constraint.Set) (list []*conflictArbiter, err error) {
	for _, x := range c.Indexes {
		if !in.n.IsArbiter(x) {
			continue
		}
		a := &conflictArbiter{ids: make([]object.ID, len(in.newRows))}
		if a.Index, err = globalindex.New(c.Table, x); err != nil {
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
			if a.ids[i], _, err = in.wr.IndexEntry(ctx, a.Index, in.newRows[i].Values); err != nil {
				return nil, err
			}
			if a.ids[i] != "" {
				ids = append(ids, a.ids[i])
			}
		}
		if a.existing, err = in.wr.Scanner.ReadByIDs(ctx, a.EntryTable, a.RowColumns(), ids, command.ForUpdate); err != nil {
			return nil, err
		}
		if x.Building {
			if err := a.searchRows(ctx, in.wr, in.newRows); err != nil {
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
		l, ok := in.wr.svc.deps.Directory.Lookup(row.ID)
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
		if a.Def.Deferrable {
			return "", command.ConstraintError(pgerror.ObjectNotInPrerequisiteState, a.Table, a.Def.Name,
				"ON CONFLICT does not support deferrable unique constraints/exclusion constraints as arbiters")
		}
		if id := a.ids[i]; id != "" && a.existing[id] != nil {
			return a.RowOf(a.existing[id])
		}
	}
	return "", nil
}

// searchRows scans the table for rows with the new rows' keys, if those keys have no entry in the arbiter index.
// This is needed while the index is being built, because an existing row may not have its entry yet. The missing
// entries are locked, so no row can gain or lose one of these keys during the scan.
func (a *conflictArbiter) searchRows(ctx context.Context, wr *Writer, made []plan.InsertedRow) error {
	wanted := make(map[object.ID][]datum.Datum)
	for i, id := range a.ids {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		if id != "" && a.existing[id] == nil {
			var err error
			if _, wanted[id], err = wr.IndexEntry(ctx, a.Index, made[i].Values); err != nil {
				return err
			}
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	where, err := a.CandidateFilter(ctx, wanted)
	if err != nil {
		return err
	}
	scan := &plan.Scan{Table: a.Table, Program: plan.PushdownExpr{PushdownExpr: projection.KeyAndColumns(a.Table, a.Def.Reads)}}
	planner := optimize.Planner{Folder: &expr.ConstantFolder{Interrupt: ctx}}
	if scan.Access, err = planner.ChooseAccess(&scan.Program, a.Table, nil, where); err != nil {
		return err
	}
	scan.Columns, scan.Program.Encoded = len(scan.Program.Project), command.EncodePushdownExpr(&scan.Program.PushdownExpr)
	sub := wr.Scanner.Step(ctx, stmt.Ordinary)
	defer sub.Close()
	rows, err := sub.OpenScan(scan)
	if err != nil {
		return err
	}
	defer rows.Close()
	for {
		row, ok, err := rows.Next(ctx)
		if err != nil || !ok {
			return err
		}
		id, values, err := a.Entry(&wr.Env, projection.Expand(a.Table, a.Def.Reads, row))
		if err != nil {
			return err
		}
		if wanted[id] != nil {
			a.existing[id] = values
		}
	}
}
