package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
)

// writeInPasses writes the rows of INSERT ... ON CONFLICT, usually in a single pass. PostgreSQL processes rows one
// by one. A row that conflicts with the same row as an earlier one therefore waits for the next pass, because the
// earlier write may free the key.
func (in *insertion) inTurns(ctx context.Context, c *constraints) error {
	e, rest := in.e, in.made
	done, err := in.nextTurn(ctx, c)
	if err != nil {
		return err
	}
	if done == len(rest) {
		return in.writeTurn(ctx, c)
	}
	if !e.plan.Changes() {
		defer e.tx.print.Begin()()
		e.tx.print.Present()
	}
	var returned []operator.Rows
	for n, affected := in.n, int64(0); ; {
		if err := in.writeTurn(ctx, c); err != nil {
			return err
		}
		if affected += e.affected; n.Returning {
			returned = append(returned, e.rows)
			e.rows = operator.Concat(returned...)
		}
		if e.affected, rest = affected, rest[done:]; len(rest) == 0 {
			return nil
		}
		// Limit the pass, so that at most twice as many rows are examined in vain as are written.
		*in = insertion{e: e, n: n, made: rest[:min(2*done, len(rest))], arbitrated: in.arbitrated, notice: in.notice}
		if done, err = in.nextTurn(ctx, c); err != nil {
			return err
		}
	}
}

// nextPass reduces newRows to the rows that can be written together, and returns the number of input rows that this
// pass consumes.
func (in *insertion) nextTurn(ctx context.Context, c *constraints) (int, error) {
	if in.arbitrated {
		return in.arbitrate(ctx, c)
	}
	all := in.made
	for in.made = all[:0]; len(in.made) < len(all) && !in.repeated(all[len(in.made)].ID); {
		in.made = all[:len(in.made)+1]
	}
	return len(in.made), nil
}

// rewritten reports whether a row conflicts with one that another pass or another part of the same statement has
// created or updated.
func (e *Execution) rewritten(row plan.Created) bool {
	o := e.tx.print.Object(row.ID)
	return e.tx.print.Rewritten(o) && o.Kind == command.EffectPut
}

// upsert executes an INSERT ... ON CONFLICT DO UPDATE that may change primary keys, and so move rows to other
// placement groups. It looks up the existing rows, updates them as UPDATE does, and creates the others.
func (in *insertion) upsert(ctx context.Context) error {
	e, n, t := in.e, in.n, in.n.Table
	ids := make([]object.ID, len(in.made))
	for i := range in.made {
		ids[i] = in.made[i].ID
	}
	var columns []int
	for i := range len(t.Columns) + len(catalog.SystemColumns) {
		if i >= len(t.Columns) || !t.Columns[i].Dropped {
			columns = append(columns, i)
		}
	}
	there, err := e.find(ctx, t, columns, ids, command.ForUpdate)
	if err != nil {
		return err
	}
	m := n.Updates.ModifyRows
	if n.Returning {
		m.Returning = n.Program.Project
	}
	found := &foundRows{e: e, m: &m, seen: map[object.ID]struct{}{}}
	var missing []plan.Created
	var order []bool // for each returned row, whether it was inserted
	for _, row := range in.made {
		have := there[row.ID]
		if have == nil {
			if err := found.refuseInView(row.Values); err != nil {
				return err
			}
			missing, order = append(missing, row), append(order, true)
			continue
		}
		was := make([]datum.Datum, m.OldRow)
		for n, i := range columns {
			was[i] = have[len(t.PrimaryKey)+n]
		}
		end := e.tx.print.Past() // subqueries in SET do not see the statement's own writes
		updated, err := n.Updated(&e.env, was, row.Values)
		end()
		if err != nil {
			return err
		}
		if updated == nil {
			continue
		}
		before := len(found.returned)
		if err := found.add(ctx, updated); err != nil {
			return err
		}
		if len(found.returned) > before {
			order = append(order, false)
		}
	}
	if err := found.write(ctx); err != nil {
		return err
	}
	updated := e.affected
	create := &plan.Insert{Table: t, Returning: n.Returning}
	create.Program.Project, create.Program.Params, create.Program.Volatile = n.Program.Project, n.Program.Params, n.Program.Volatile
	create.Program.Checks = n.Program.Checks
	create.Program.Encoded = command.EncodeProgram(&create.Program.Program)
	in.n, in.made, e.rows = create, missing, nil
	if err := in.write(ctx, e.constraintsOf(t, command.Create, nil)); err != nil {
		return err
	}
	e.affected += updated
	if !n.Returning {
		return nil
	}
	e.rows = &upserted{order: order, updated: found.returned, created: e.rows}
	return nil
}

// upsertReturningRows interleaves the RETURNING rows of inserted and updated rows in statement order.
type upserted struct {
	order   []bool // for each remaining row, whether it was inserted
	updated [][]datum.Datum
	created operator.Rows
}

func (r *upserted) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if len(r.order) == 0 {
		return nil, false, nil
	}
	created := r.order[0]
	r.order = r.order[1:]
	if created {
		return r.created.Next(ctx)
	}
	row := r.updated[0]
	r.updated = r.updated[1:]
	return row, true, nil
}

func (r *upserted) Close() { r.created.Close() }
