package constraint

import (
	"bytes"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/optimize"
	"github.com/ssmr/ssmr/planner/plan"
)

// removedParentKey is a referenced key that a parent row lost through a delete or an update.
type removedParentKey struct {
	old, new     []datum.Datum // new is nil if the row was deleted
	deleted      []datum.Datum // the deleted row, with at least its storage key; nil for an update
	neverExisted bool          // no parent is known to have had the key; old has the child's column types
}

// applyReferentialActions handles the child rows of parents that were deleted or got a new key. If restricting is
// true, it runs the NO ACTION and RESTRICT checks. Otherwise it runs the actions that modify rows, and adds their
// changes to ce.unchecked.
func (ce *Enforcer) applyReferentialActions(ctx context.Context, rows Pending, restricting bool) error {
	for _, r := range rows.of.Referrers {
		list := removedParentKeys(rows.changes, r.Key)
		if !restricting && r.Key.OnUpdate == catalog.Cascade && len(list) > 1 {
			var err error
			if list, err = ce.orderCascades(ctx, r, list); err != nil {
				return err
			}
		}
		for i, lost := range list {
			if err := interrupt.Poll(ctx, i); err != nil {
				return err
			}
			action := r.Key.OnDelete
			if lost.new != nil {
				action = r.Key.OnUpdate
			}
			var err error
			switch {
			case restricting != (action <= catalog.Restrict):
			case action == catalog.NoAction && ce.defersKey(r.Key):
				err = ce.deferKey(ctx, r.Table, r.Key, scans.ForeignKeyValue{Values: lost.old, FromParent: true})
			default:
				err = ce.applyReferentialAction(ctx, rows.of.Table, r, action, lost)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// orderCascades orders the key changes for ON UPDATE CASCADE. If one parent takes over another's key, as in SET id =
// id - 1, the children of the previous owner must leave that key first. Otherwise the two sets of children would be
// merged and then cascaded together. No such order exists for swapped keys, so they are rejected as duplicates, as
// in PostgreSQL.
func (ce *Enforcer) orderCascades(ctx context.Context, r catalog.ReferencingKey, list []removedParentKey) ([]removedParentKey, error) {
	if !slices.ContainsFunc(list, func(k removedParentKey) bool { return k.new != nil }) {
		return list, nil
	}
	p, err := ce.scanner.NewParentKeyResolver(r.Table, r.Key)
	if p == nil || err != nil {
		return list, err
	}
	from, to := make(map[object.ID]int, len(list)), make([]object.ID, len(list))
	for i, lost := range list {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		old, err := p.ID(scans.ForeignKeyValue{Values: lost.old, FromParent: true})
		if err == nil && lost.new != nil {
			to[i], err = p.ID(scans.ForeignKeyValue{Values: lost.new, FromParent: true})
		}
		if err == nil {
			err = ce.Held.Add(ctx, stmt.RowOverhead+int64(len(old)+len(to[i])))
		}
		if err != nil {
			return nil, err
		}
		from[old] = i
	}
	ordered, taken := make([]removedParentKey, 0, len(list)), make([]bool, len(list))
	for first := range list {
		start := len(ordered)
		for i, more := first, true; more && !taken[i]; {
			if err := interrupt.Poll(ctx, len(ordered)); err != nil {
				return nil, err
			}
			ordered, taken[i] = append(ordered, list[i]), true
			if i, more = from[to[i]]; more && i == first && len(ordered)-start > 1 {
				return nil, ce.errSwapped(p, list[first].new)
			}
		}
		slices.Reverse(ordered[start:])
	}
	return ordered, nil
}

func (ce *Enforcer) errSwapped(p *scans.ParentKeyResolver, values []datum.Datum) error {
	name := p.Table.KeyName
	if p.Index != nil {
		name = p.Index.Name
	}
	failed := command.ConstraintError(pgerror.UniqueViolation, p.Table, name, "duplicate key value violates unique constraint %q", name)
	failed.Schema, failed.Detail = ce.Catalog().SchemaName(p.Table.Schema), ce.keyDetail(p.Table, p.Key.ParentColumns, values)+" already exists."
	return failed
}

// identical reports whether two values are equal and have the same representation. For example, 1.0 and 1.00 are
// not identical.
func identical(a, b datum.Datum) bool {
	var x, y [32]byte
	return datum.Equal(a, b) && bytes.Equal(datum.AppendDatum(x[:0], a), datum.AppendDatum(y[:0], b))
}

func removedParentKeys(changes []RowChange, k *catalog.ForeignKey) (list []removedParentKey) {
	for _, c := range changes {
		old, ok := valuesOf(c.Old, k.ParentColumns)
		if !ok {
			continue
		}
		lost := removedParentKey{old: old}
		if c.New == nil {
			lost.deleted = c.Old
		} else {
			lost.new = make([]datum.Datum, len(k.ParentColumns))
			for i, column := range k.ParentColumns {
				lost.new[i] = c.New[column]
			}
			if slices.EqualFunc(old, lost.new, identical) {
				continue
			}
		}
		list = append(list, lost)
	}
	return list
}

// referredBy returns the condition that a child row references the key. The key's values are the first parameters.
func (k *removedParentKey) referredBy(parent *catalog.Table, r catalog.ReferencingKey) (expr.Expr, error) {
	terms := make([]expr.Expr, len(r.Key.Columns))
	for i, c := range r.Key.Columns {
		var err error
		switch column := expr.NewColumn(c, r.Table.Columns[c].Type, r.Table.Columns[c].Name); {
		case k.old[i].IsNull():
			terms[i], err = expr.NewIsNull(column, false)
		case k.neverExisted:
			terms[i], err = expr.NewOperator("=", column, expr.NewParam(i, column.Type()))
		default:
			terms[i], err = plan.RefersTo(column, expr.NewParam(i, parent.Columns[r.Key.ParentColumns[i]].Type))
		}
		if err != nil {
			return nil, err
		}
	}
	return expr.NewAnd(terms...)
}

// Action is the write by which a foreign key changes the child rows that reference one removed key.
type Action struct {
	Modify *plan.Modify
	Params []datum.Datum // the removed key, followed by the new one
	Serial []int         // the columns that take their values from sequences
}

// applyReferentialAction applies a foreign key's action to the child rows that reference one removed key.
func (ce *Enforcer) applyReferentialAction(ctx context.Context, parent *catalog.Table, r catalog.ReferencingKey, action catalog.ReferentialAction, lost removedParentKey) error {
	defer ce.Stats.Recording().ForForeignKey(r.Key)()
	ce.Tx.Locks.RelyForForeignKey()
	child, params := r.Table, slices.Concat(lost.old, lost.new)
	if err := ce.Tx.UseRelatedTable(ctx, child); err != nil {
		return err
	}
	where, err := lost.referredBy(parent, r)
	if err == nil && r.Followed() && lost.deleted != nil && ce.onlyDeletes() {
		where, err = inGroupOf(where, child, GroupValues(parent, lost.deleted))
	}
	if err != nil {
		return err
	}
	planner := optimize.Planner{Folder: &expr.ConstantFolder{Interrupt: ctx}}
	program := plan.PushdownExpr{UsesParams: true, Volatile: action == catalog.SetDefault}
	access, err := planner.ChooseAccess(&program, child, nil, where)
	if err != nil {
		return err
	}
	if action <= catalog.Restrict {
		step := New(ce.scanner.Step(ctx, stmt.ReferentialAction), nil)
		defer step.Close()
		step.Env.Params = params
		return step.rejectReferencingRows(ctx, parent, r, action, lost, &plan.Scan{Table: child, Access: access, Program: program})
	}
	m := &plan.Modify{Kind: command.Update, Table: child, Access: access, Program: program}
	var serial []int
	if action == catalog.Cascade && lost.new == nil {
		m.Kind = command.Delete
	} else {
		ce.reassigned = ce.reassigned || action != catalog.SetNull
		columns := r.Key.Columns
		if lost.new == nil && r.Key.SetColumns != nil {
			columns = r.Key.SetColumns
		}
		if action == catalog.SetDefault {
			serial = slices.DeleteFunc(slices.Clone(columns), func(c int) bool { return !child.Columns[c].Serial })
		}
		set, err := ce.actionAssignments(r, action, parent, columns)
		if err == nil {
			m.Program.Set, err = plan.WithGenerated(child, set)
		}
		if err != nil {
			return err
		}
	}
	event := plan.TriggerEventOf(m.Kind)
	ce.reassigned = ce.reassigned || child.HasTriggers(event) && child.HasRowTriggers(catalog.BeforeTrigger, catalog.UpdateEvent)
	written, err := ce.writer.ApplyAction(ctx, &Action{Modify: m, Params: params, Serial: serial})
	if err != nil {
		return ce.NoteError(child, err)
	}
	// The default, or the new key after rounding, may equal the removed key. A trigger may have skipped a row.
	stays := action == catalog.SetDefault || child.HasRowTriggers(catalog.BeforeTrigger, event)
	for _, rows := range written {
		for _, c := range rows.changes {
			values, whole := valuesOf(c.New, r.Key.Columns)
			stays = stays || whole && c.hadValues(r.Key.Columns, values)
			if err := ce.Held.Add(ctx, operator.RowBytes(c.Old)+operator.RowBytes(c.New)); err != nil {
				return err
			}
		}
	}
	if ce.unchecked = append(ce.unchecked, written...); !stays {
		return nil
	}
	return ce.applyReferentialAction(ctx, parent, r, catalog.NoAction, lost)
}

// onlyDeletes reports whether the statement has so far only deleted rows and set foreign keys to NULL. The children of a
// deleted row are then still in its placement group. After other changes, they may be waiting to be regrouped.
func (ce *Enforcer) onlyDeletes() bool {
	m, ok := ce.Plan.ExecutedPlan().Root.(*plan.Modify)
	return ok && m.Kind == command.Delete && !ce.Plan.HasModifyingCTE() && !ce.reassigned
}

// actionAssignments returns the assignments that CASCADE, SET NULL or SET DEFAULT makes to the given columns of
// child rows.
func (ce *Enforcer) actionAssignments(r catalog.ReferencingKey, action catalog.ReferentialAction, parent *catalog.Table, columns []int) ([]command.Assignment, error) {
	set := make([]command.Assignment, len(columns))
	for i, c := range columns {
		column := &r.Table.Columns[c]
		set[i].Column = c
		var err error
		switch {
		case action == catalog.Cascade:
			value := expr.NewParam(len(r.Key.ParentColumns)+i, parent.Columns[r.Key.ParentColumns[i]].Type)
			set[i].Value, err = expr.Coerce(value, column.Type, expr.Assignment)
		case action == catalog.SetDefault && ce.Catalog().DefaultOf(column) != nil && !column.Serial:
			set[i].Value, err = expr.Decode(ce.Catalog().DefaultOf(column).Expr)
		default:
			set[i].Value = expr.NewConst(datum.Null, column.Type)
		}
		if err != nil {
			return nil, err
		}
	}
	return set, nil
}

// rejectReferencingRows fails if any row references a removed key. With NO ACTION it does not fail if another parent
// row has that key now.
func (ce *Enforcer) rejectReferencingRows(ctx context.Context, parent *catalog.Table, r catalog.ReferencingKey, action catalog.ReferentialAction, lost removedParentKey, s *plan.Scan) error {
	s.Program.Project, s.Columns = projection.WithKey(nil, r.Table), len(r.Table.PrimaryKey)
	s.Program.Encoded = command.EncodePushdownExpr(&s.Program.PushdownExpr)
	rows, err := ce.scanner.OpenScan(s)
	if err != nil {
		return err
	}
	defer rows.Close()
	_, found, err := rows.Next(ctx)
	if err != nil || !found {
		return err
	}
	if action == catalog.NoAction {
		if has, err := ce.hasParent(ctx, r.Table, r.Key, scans.ForeignKeyValue{Values: lost.old, FromParent: !lost.neverExisted}); has || err != nil {
			return err
		}
	}
	if lost.neverExisted {
		return ce.ErrNoParent(r.Table, r.Key, lost.old)
	}
	failed := ce.errForeignKey(r.Table, r.Key,
		"update or delete on table %q violates foreign key constraint %q on table %q", parent.Name, r.Key.Name, r.Table.Name)
	failed.Detail = ce.keyDetail(parent, r.Key.ParentColumns, lost.old) + " is still referenced from table \"" + r.Table.Name + "\"."
	return failed
}
