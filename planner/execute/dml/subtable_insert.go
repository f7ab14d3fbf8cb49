package dml

import (
	"cmp"
	"context"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// executeRouted executes an INSERT into a divided table.
func (in *insertExecution) executeRouted(ctx context.Context) error {
	wr, n := in.wr, in.n
	defer wr.hideOwnWrites()()
	var result writeBatches
	r := &rowRouter{wr: wr, n: n, named: in.triggers, result: &result, rowByRow: n.RowByRow || wr.writesRowByRow(ctx)}
	serial := in.serialValues(ctx)
	err := wr.eachInputRow(ctx, n, func(input inputRow) error {
		in.row = input.index
		values, err := n.Values(&wr.Env, input.index, input.values, nil, serial)
		if err != nil {
			return err
		}
		return r.add(ctx, values)
	})
	if err == nil {
		err = r.flush(ctx)
	}
	if wr.Rows = nil; n.Returning {
		wr.Rows = operator.EmptyRows{}
	}
	result.finish(wr)
	return err
}

// rowRouter inserts rows of a divided table into its subtables. It collects the rows of each subtable into batches, unless
// RETURNING or a trigger could reveal the changed order.
type rowRouter struct {
	wr       *Writer
	n        *plan.Insert
	named    insertTriggers // those of n.Table
	result   *writeBatches
	rowByRow bool
	// finishRows, if not nil, may replace the result of each batch.
	finishRows func(context.Context) error

	targets map[*catalog.Table]*routedRows
	pending []*routedRows // the targets that have rows
	order   []object.OID  // the subtable of each of those rows
	size    int64         // of those rows
}

// routedRows holds the rows that are waiting to be inserted into one subtable.
type routedRows struct {
	n        *plan.Insert
	triggers insertTriggers
	rows     [][]datum.Datum
	// positions holds the position of each row in the input of COPY FROM. It is nil for other statements.
	positions []int64
}

// culprit returns the position of the row that has caused an error, if the given number of rows had been computed.
func (to *routedRows) culprit(computed int) int64 {
	switch {
	case len(to.positions) == 1:
		return to.positions[0]
	case computed < len(to.positions):
		return to.positions[computed]
	}
	return stmt.UnknownRow
}

// add inserts a row of n.Table, at the latest in flush.
func (r *rowRouter) add(ctx context.Context, row []datum.Datum) error {
	t, err := r.wr.route(ctx, r.n.Tree, row)
	if err != nil {
		return err
	}
	to, err := r.target(ctx, t)
	if err != nil {
		return r.wr.NoteError(t, err)
	}
	if len(to.rows) == 0 {
		if keepsOrder := r.n.Returning || r.wr.Plan.Routines.MayWrite(); keepsOrder {
			if err := r.flush(ctx); err != nil {
				return err
			}
		}
		r.pending = append(r.pending, to)
	}
	size := stmt.RowOverhead + operator.RowBytes(row)
	to.rows, r.size = append(to.rows, row), r.size+size
	r.order = append(r.order, t.OID)
	if input := r.wr.Settings.Input; input != nil {
		to.positions = append(to.positions, input.Position())
	}
	if err := r.wr.Held.Add(ctx, size); err != nil {
		return err
	}
	if r.rowByRow || to.triggers.insert.HasBeforeRow() || to.triggers.update.HasBeforeRow() || r.size >= r.wr.svc.deps.Txns.BatchBytes() {
		return r.flush(ctx)
	}
	return nil
}

// target returns the state of a subtable, which it locks at the first call.
func (r *rowRouter) target(ctx context.Context, t *catalog.Table) (_ *routedRows, err error) {
	if known := r.targets[t]; known != nil {
		return known, nil
	}
	wr, to := r.wr, &routedRows{}
	if err := wr.Tx.Tables().UseRelatedTable(ctx, t, lockmode.RowExclusive); err != nil {
		return nil, err
	}
	if err := wr.Tx.Schema.InstallDescriptors(ctx, []*catalog.Table{t}); err != nil {
		return nil, err
	}
	if to.n, err = r.n.ForSubtable(r.wr.Catalog(), t); err != nil {
		return nil, err
	}
	to.triggers.insert, err = wr.beginSubtableTriggers(t, catalog.InsertEvent, nil, r.named.insert)
	if u := to.n.Updates; u != nil && err == nil {
		to.triggers.update, err = wr.beginSubtableTriggers(t, catalog.UpdateEvent, u.Assigned, r.named.update)
	}
	if r.targets == nil {
		r.targets = make(map[*catalog.Table]*routedRows)
	}
	r.targets[t] = to
	return to, err
}

// flush inserts the pending rows.
func (r *rowRouter) flush(ctx context.Context) error {
	write := func() error {
		for _, to := range r.pending {
			if err := r.result.write(ctx, r.wr, func() error { return r.write(ctx, to) }); err != nil {
				return r.wr.NoteError(to.n.Table, err)
			}
			to.rows, to.positions = nil, nil
		}
		return nil
	}
	var err error
	if len(r.pending) > 1 { // then no trigger writes in between
		err = publishInOrder(ctx, r.wr, r.order, func(c txn.RowChange) object.OID { return c.Table.OID }, write)
	} else {
		err = write()
	}
	if err != nil {
		return err
	}
	r.wr.release(r.size)
	r.pending, r.order, r.size = r.pending[:0], r.order[:0], 0
	return nil
}

func (r *rowRouter) write(ctx context.Context, to *routedRows) error {
	wr, t := r.wr, to.n.Table
	defer func(outer []datum.Datum) { wr.Env.Row = outer }(wr.Env.Row)
	in := &insertExecution{wr: wr, n: to.n, triggers: to.triggers, routed: to.rows}
	if to.n.Updates != nil {
		columns := subtable.Columns(r.n.Table, t)
		in.rejectMove = func(_ context.Context, row []datum.Datum) (bool, error) {
			stays, err := wr.belongsIn(r.n.Tree, t, namedRow(row, columns))
			if !stays && err == nil {
				err = pgerror.New(pgerror.FeatureNotSupported, "invalid ON UPDATE specification").
					WithDetail("The result tuple would appear in a different partition than the original tuple.")
			}
			return false, err
		}
	}
	if err := in.execute(ctx); err != nil {
		return wr.Settings.BlameInput(to.culprit(in.routedAdded), err)
	}
	if r.finishRows != nil {
		return r.finishRows(ctx)
	}
	return wr.completeReturning(ctx, to.n)
}

// namedRow converts a row of a subtable to the table that the statement names. columns is the result of subtable.Columns.
func namedRow(row []datum.Datum, columns []int) []datum.Datum {
	converted := make([]datum.Datum, len(columns))
	for i, c := range columns {
		if c >= 0 {
			converted[i] = row[c]
		}
	}
	return converted
}

func (wr *Writer) routeRow(tree *subtable.Node, row []datum.Datum) (*catalog.Table, []datum.Datum, error) {
	defer func(outer []datum.Datum) { wr.Env.Row = outer }(wr.Env.Row)
	wr.Env.Row = row
	return tree.Route(&wr.Env)
}

// belongsIn reports whether a row of the top table of tree belongs in the subtable t.
func (wr *Writer) belongsIn(tree *subtable.Node, t *catalog.Table, row []datum.Datum) (bool, error) {
	to, _, err := wr.routeRow(tree, row)
	return to == t, err
}

// route returns the subtable for a row of the top table of tree, and fails if there is none.
func (wr *Writer) route(ctx context.Context, tree *subtable.Node, row []datum.Datum) (*catalog.Table, error) {
	t, key, err := wr.routeRow(tree, row)
	if err != nil || t.Division == nil {
		return t, err
	}
	// No partition has seen the plan, so only the oracle can tell whether the subtable is newer.
	if err := wr.Tx.Tables().UseRelatedTable(ctx, t, lockmode.RowExclusive); err != nil {
		return nil, err
	}
	if err := wr.svc.deps.Txns.RefreshCatalog(ctx); err != nil {
		return nil, err
	}
	if now := wr.Catalog().Tables.Get(t.ID); now == nil || now.Version != t.Version {
		return nil, routing.ErrReplan
	}
	names, texts := make([]string, len(key)), make([]string, len(key))
	keys, err := subtable.Keys(t, t)
	for i, k := range keys {
		if names[i], texts[i] = expr.Format(k), "null"; !key[i].IsNull() {
			texts[i] = datum.TextOf(key[i], k.Type(), wr.Env.Format)
		}
	}
	failed := command.ConstraintError(pgerror.CheckViolation, t, "", "no partition of relation %q found for row", t.Name).
		WithDetail("Partition key of the failing row contains (%s) = (%s).", strings.Join(names, ", "), strings.Join(texts, ", "))
	return nil, wr.NoteError(t, cmp.Or(err, error(failed)))
}

// beginSubtableTriggers is beginTriggers for the part of a write that concerns a subtable. named is the result for the whole
// write, whose End method suffices.
func (wr *Writer) beginSubtableTriggers(t *catalog.Table, operation catalog.TriggerEvents, assigned []int, named *trigger.Write) (*trigger.Write, error) {
	if !t.HasTriggers(operation) && !named.HasTransitionTables() || wr.Settings.Internal {
		return nil, nil
	}
	s, err := wr.statementTriggers()
	if err == nil {
		err = wr.Tx.CheckWritable(t, operation.String())
	}
	if err != nil {
		return nil, err
	}
	return s.BeginSubtable(t, operation, assigned, named)
}
