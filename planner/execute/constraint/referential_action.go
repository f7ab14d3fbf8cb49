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
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// applyReferentialActions handles the child rows of parents that were deleted or got a new key. If restricting is
// true, it runs the NO ACTION and RESTRICT checks. Otherwise it runs the actions that modify rows, and adds their
// changes to ce.unchecked.
func (ce *Enforcer) applyReferentialActions(ctx context.Context, rows pending, restricting bool) error {
	for _, r := range rows.of.Referrers {
		if rows.of.Waives(r.Key) {
			continue
		}
		list := removedParentKeys(rows.of.Table, rows.changes, r.Key)
		chained := false
		if !restricting && r.Key.OnUpdate == catalog.Cascade && len(list) > 1 {
			var err error
			if list, chained, err = ce.orderCascades(ctx, r, list); err != nil {
				return err
			}
		}
		for b := range ce.keyBatches(rows.of.Table, r, list) {
			action := r.Key.OnDelete
			if b.keys[0].new != nil {
				action = r.Key.OnUpdate
			}
			err := context.Cause(ctx)
			switch {
			case err != nil, restricting != (action <= catalog.Restrict):
			case action == catalog.NoAction && ce.defersKey(r.Key):
				for i := 0; i < len(b.keys) && err == nil; i++ {
					err = ce.deferKey(ctx, r.Table, r.Key, b.keys[i].value())
				}
			case restricting:
				err = ce.rejectReferencingRows(ctx, b, action)
			default:
				err = ce.applyReferentialAction(ctx, b, action, chained)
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
// in PostgreSQL. chained is true if a parent takes over a key.
func (ce *Enforcer) orderCascades(ctx context.Context, r catalog.ReferencingKey, list []removedParentKey) (_ []removedParentKey, chained bool, _ error) {
	if !slices.ContainsFunc(list, func(k removedParentKey) bool { return k.new != nil }) {
		return list, false, nil
	}
	p, err := ce.scanner.NewParentKeyResolver(r.Table, r.Key)
	if p == nil || err != nil {
		return list, false, err
	}
	from, to := make(map[object.ID]int, len(list)), make([]object.ID, len(list))
	for i, lost := range list {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, false, err
		}
		old, err := p.ID(lost.value())
		if err == nil && lost.new != nil {
			to[i], err = p.ID(scans.ForeignKeyValue{Values: lost.new, FromParent: true})
		}
		if err == nil {
			err = ce.Held.Add(ctx, stmt.RowOverhead+int64(len(old)+len(to[i])))
		}
		if err != nil {
			return nil, false, err
		}
		from[old] = i
	}
	ordered, taken := make([]removedParentKey, 0, len(list)), make([]bool, len(list))
	for first := range list {
		start := len(ordered)
		for i, more := first, true; more && !taken[i]; {
			if err := interrupt.Poll(ctx, len(ordered)); err != nil {
				return nil, false, err
			}
			ordered, taken[i] = append(ordered, list[i]), true
			i, more = from[to[i]]
			chained = chained || more
			if more && i == first && len(ordered)-start > 1 {
				return nil, false, ce.errSwapped(p, list[first].new)
			}
		}
		slices.Reverse(ordered[start:])
	}
	return ordered, chained, nil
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

func removedParentKeys(parent *catalog.Table, changes []RowChange, k *catalog.ForeignKey) (list []removedParentKey) {
	for _, c := range changes {
		old, ok := valuesOf(c.Old, k.ParentColumns)
		if !ok {
			continue
		}
		lost := removedParentKey{old: old, group: watchedGroup(parent, k, c.Old)}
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

// Action is the write by which a foreign key changes the child rows of a batch of removed keys.
type Action struct {
	Modify *plan.Modify
	Params []datum.Datum // the parameters of Modify's expressions
	Serial []int         // the columns that take their values from sequences
	// Chained means that a new key is the old key of another parent row.
	Chained bool
	// RowsNeedNode and CallsRoutines are catalog.Snapshot.RowsNeedNode and WritesCallRoutines for an update, and false for a delete.
	RowsNeedNode, CallsRoutines bool
}

// planSearch returns the scan that finds the child rows of a batch of keys. It locks their table in the given mode.
func (ce *Enforcer) planSearch(ctx context.Context, b keyBatch, mode lockmode.Mode) (*plan.Scan, error) {
	if err := ce.Tx.Tables().UseRelatedTable(ctx, b.Table, mode); err != nil {
		return nil, err
	}
	if ce.staysInGroup(b) {
		s, err := b.searchInGroup(ctx)
		if err == nil {
			s.Access.ColocatedKey = b.Key.OID
		}
		return s, err
	}
	first, id := &b.keys[0], searchID{b.parent, b.Table, b.Key.OID}
	inParentGroups := b.Followed() && first.deleted != nil && (ce.keepsGroups || ce.onlyDeletes())
	reusable := len(b.keys) == 1 && !inParentGroups && !first.neverExisted && !hasNull(first.old) // the key is only in parameters
	if s := ce.searches[id]; s != nil && reusable {
		return &plan.Scan{Table: s.Table, Access: s.Access, Program: s.Program}, nil
	}
	where, err := b.condition(ctx, inParentGroups)
	if err != nil {
		return nil, err
	}
	s, err := searchFor(ctx, b.Table, where)
	if err != nil || !reusable {
		return s, err
	}
	if ce.searches == nil {
		ce.searches = make(map[searchID]*plan.Scan)
	}
	ce.searches[id] = s
	return &plan.Scan{Table: s.Table, Access: s.Access, Program: s.Program}, nil // the caller completes the copy
}

// searchID identifies a foreign key together with the descriptors of its tables.
type searchID struct {
	parent, child *catalog.Table
	key           object.OID
}

// searchFor returns a scan of the rows that match a condition. It does not assume that rows are with their parents.
func searchFor(ctx context.Context, t *catalog.Table, where expr.Expr) (_ *plan.Scan, err error) {
	planner := core.Planner{Folder: &expr.ConstantFolder{Interrupt: ctx}, SearchesByKey: true}
	s := &plan.Scan{Table: t, Program: plan.PushdownExpr{UsesParams: true}}
	s.Access, err = access.Choose(&planner, &s.Program, t, nil, where)
	return s, err
}

// applyReferentialAction applies CASCADE, SET NULL or SET DEFAULT to the child rows of a batch of keys. See Action for
// chained.
func (ce *Enforcer) applyReferentialAction(ctx context.Context, b keyBatch, action catalog.ReferentialAction, chained bool) error {
	defer ce.Stats.Recording().ForForeignKey(b.Key)()
	search, err := ce.planSearch(ctx, b, lockmode.RowExclusive)
	if err != nil {
		return err
	}
	child, deleted := b.Table, b.keys[0].new == nil
	m := &plan.Modify{Kind: command.Update, Table: child, Access: search.Access, Program: search.Program}
	m.Program.Volatile = action == catalog.SetDefault
	a := &Action{Modify: m, Params: b.params(), Chained: chained}
	if action == catalog.Cascade && deleted {
		m.Kind = command.Delete
	} else {
		ce.reassigned = ce.reassigned || action != catalog.SetNull
		columns := b.Key.Columns
		if deleted && b.Key.SetColumns != nil {
			columns = b.Key.SetColumns
		}
		if action == catalog.SetDefault {
			a.Serial = slices.DeleteFunc(slices.Clone(columns), func(c int) bool { return !child.Columns[c].Serial })
		}
		set, err := ce.actionAssignments(ctx, b, action, columns)
		if err == nil {
			m.Program.Set, err = plan.WithGenerated(child, set)
		}
		snap := ce.Catalog()
		a.RowsNeedNode = snap.RowsNeedNode(child)
		a.CallsRoutines = snap.WritesCallRoutines(child)
		if err == nil && !a.RowsNeedNode {
			err = m.Program.AddDomainChecks(snap, child)
		}
		if err != nil {
			return err
		}
	}
	event := plan.TriggerEventOf(m.Kind)
	ce.reassigned = ce.reassigned || child.HasTriggers(event) && child.HasRowTriggers(catalog.BeforeTrigger, catalog.UpdateEvent)
	// The default, or the new key after rounding, may equal the removed key. A trigger may have skipped a row.
	stays := action == catalog.SetDefault || child.HasRowTriggers(catalog.BeforeTrigger, event)
	step := &Step{parent: ce, cascades: action == catalog.Cascade, written: func(ctx context.Context, rows pending) error {
		stays = stays || rows.of.Table.OID == child.OID && slices.ContainsFunc(rows.changes, func(c RowChange) bool {
			values, whole := valuesOf(c.New, b.Key.Columns)
			return whole && c.hadValues(b.Key.Columns, values)
		})
		return ce.queueKeyChecks(ctx, rows)
	}}
	step.Declarer, _ = declaringTable(ce.Catalog(), child, b.Key.Name)
	if err := ce.writer.ApplyAction(ctx, step, a); err != nil {
		return ce.NoteError(child, err)
	}
	if err := ce.Tx.Buffer.SpillIfLarge(ctx); err != nil || !stays {
		return err
	}
	return ce.rejectReferencingRows(ctx, b, catalog.NoAction)
}

// onlyDeletes reports whether the statement has so far only deleted rows and set foreign keys to NULL. The children of a
// deleted row are then still in its placement group. After other changes, they may be waiting to be regrouped.
func (ce *Enforcer) onlyDeletes() bool {
	m, ok := ce.Plan.ExecutedPlan().Root.(*plan.Modify)
	return ok && m.Kind == command.Delete && !ce.Plan.HasModifyingCTE() && !ce.reassigned && !ce.Tx.HasOrphans()
}

// actionAssignments returns the assignments that CASCADE, SET NULL or SET DEFAULT makes to the given columns of
// child rows.
func (ce *Enforcer) actionAssignments(ctx context.Context, b keyBatch, action catalog.ReferentialAction, columns []int) ([]command.Assignment, error) {
	set := make([]command.Assignment, len(columns))
	for i, c := range columns {
		column := &b.Table.Columns[c]
		set[i].Column = c
		var err error
		switch {
		case action == catalog.Cascade:
			if set[i].Value, err = b.newValue(ctx, i); err == nil {
				set[i].Value, err = expr.Coerce(set[i].Value, column.Type, expr.Assignment)
			}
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

// rejectReferencingRows fails if any row references a key of the batch. With NO ACTION it ignores the keys that another
// parent row has now. The error names the first such key, which is found by bisection.
func (ce *Enforcer) rejectReferencingRows(ctx context.Context, b keyBatch, action catalog.ReferentialAction) error {
	if len(b.keys) == 0 {
		return nil
	}
	found, err := ce.isReferenced(ctx, b)
	if err != nil || !found {
		return err
	}
	missing := b.keys
	if action == catalog.NoAction {
		step := New(ce.scanner.Step(ctx, stmt.ReferentialAction), ce.writer)
		defer step.Close()
		if missing, err = step.withoutParents(ctx, b.ReferencingKey, b.keys); err != nil || len(missing) == 0 {
			return err
		}
	}
	if len(b.keys) == 1 {
		return ce.errStillReferenced(b)
	}
	half := len(missing) / 2
	if err := ce.rejectReferencingRows(ctx, b.with(missing[:half]), action); err != nil {
		return err
	}
	return ce.rejectReferencingRows(ctx, b.with(missing[half:]), action)
}

// isReferenced reports whether any row references a key of the batch.
func (ce *Enforcer) isReferenced(ctx context.Context, b keyBatch) (bool, error) {
	defer ce.Stats.Recording().ForForeignKey(b.Key)()
	s, err := ce.planSearch(ctx, b, lockmode.RowShare)
	if err != nil {
		return false, err
	}
	return ce.findsRow(ctx, s, b.params())
}

// findsRow reports whether a result of searchFor matches any row in the latest state.
func (ce *Enforcer) findsRow(ctx context.Context, s *plan.Scan, params []datum.Datum) (bool, error) {
	s.Program.Project, s.Columns = projection.WithKey(nil, s.Table), len(s.Table.PrimaryKey)
	s.Program.Encoded = command.EncodePushdownExpr(&s.Program.PushdownExpr)
	step := ce.scanner.Step(ctx, stmt.ReferentialAction)
	defer step.Close()
	step.Env.Params = params
	rows, err := step.OpenScan(s)
	if err != nil {
		return false, err
	}
	defer rows.Close()
	_, found, err := rows.Next(ctx)
	return found, err
}

// errStillReferenced returns the error for a batch of one key that has a child row but no parent.
func (ce *Enforcer) errStillReferenced(b keyBatch) error {
	lost := &b.keys[0]
	if lost.neverExisted {
		return ce.ErrNoParent(b.Table, b.Key, lost.old)
	}
	child, name := declaringTable(ce.Catalog(), b.Table, b.Key.Name)
	failed := ce.errForeignKey(child, b.Key,
		"update or delete on table %q violates foreign key constraint %q on table %q", b.parent.Name, name, child.Name)
	failed.Detail = ce.keyDetail(b.parent, b.Key.ParentColumns, lost.old) + " is still referenced from table \"" + child.Name + "\"."
	return failed
}
