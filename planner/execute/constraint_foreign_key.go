package execute

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/optimize"
	"github.com/ssmr/ssmr/planner/plan"
)

// parentKeyResolver maps the values of a foreign key to the id of the parent row or of its unique index entry.
type parentKeyResolver struct {
	key         *catalog.ForeignKey
	table       *catalog.Table
	index       *catalog.Index // the parent's unique index; nil if the key is its storage key
	lookupTable *catalog.Table // the parent table, or the entry table of its unique index
	columns     []int          // parent columns that form the key of lookupTable
	casts       []expr.Expr    // one per foreign key column; nil if plan.ConvertExact is sufficient
	env         *expr.Env
}

// newParentKeyResolver returns the resolver for foreign key k of table t, or nil if the parent table was dropped
// after the statement obtained t.
func (ce *constraintEnforcer) newParentKeyResolver(t *catalog.Table, k *catalog.ForeignKey) (*parentKeyResolver, error) {
	parent := t
	if k.Parent != t.OID {
		if parent = ce.e.catalog().TableByOID(k.Parent); parent == nil {
			return nil, nil
		}
	}
	x, ok := parent.UniqueKey(k.ParentColumns)
	if !ok {
		return nil, internalError("foreign key %q references columns that are not unique", k.Name)
	}
	p := &parentKeyResolver{key: k, table: parent, index: x, lookupTable: parent, columns: parent.PrimaryKey, casts: make([]expr.Expr, len(k.Columns)), env: &ce.e.env}
	if x != nil {
		p.lookupTable, p.columns = parent.EntryTable(x), parent.EntryKeys(x)
		for i, at := range p.columns {
			p.columns[i] = x.Keys[at].Column
		}
	}
	for i, c := range k.Columns {
		if from, to := &t.Columns[c], parent.Columns[k.ParentColumns[i]].Type; !plan.Comparable(to, from.Type) {
			var err error
			if p.casts[i], err = plan.ReferredKey(expr.NewColumn(i, from.Type, from.Name), to); err != nil {
				return nil, err
			}
		}
	}
	return p, nil
}

// id returns the id of the object whose existence proves that key has a parent row. It is empty if no parent row
// can have this key.
func (p *parentKeyResolver) id(key foreignKeyValue) (object.ID, error) {
	defer func(outer []datum.Datum) { p.env.Row = outer }(p.env.Row)
	p.env.Row = key.values
	ordered := make([]datum.Datum, len(p.columns))
	for n, column := range p.columns {
		at := slices.Index(p.key.ParentColumns, column)
		v := key.values[at]
		if p.casts[at] != nil && !key.fromParent {
			var err error
			if v, err = p.casts[at].Eval(p.env); outOfRange(err) {
				return "", nil
			} else if err != nil {
				return "", err
			}
		}
		var exact bool
		if ordered[n], exact = plan.ConvertExact(v, p.table.Columns[column].Type); !exact {
			return "", nil
		}
	}
	return plan.KeyOf(p.lookupTable, ordered)
}

func outOfRange(err error) bool {
	failed := pgerror.As(err)
	return failed != nil && (failed.Code == pgerror.NumericValueOutOfRange || failed.Code == pgerror.DatetimeFieldOverflow)
}

// foreignKeyValue is one value of a foreign key, in the order of the key's columns.
type foreignKeyValue struct {
	values     []datum.Datum // nil if there is nothing to check; a NULL element matches no parent
	fromParent bool          // the values come from a parent row and have the parent's column types
}

// referenceOf returns the foreign key value that must be checked after a row change. An unchanged key needs no
// check. Neither does a key with NULLs, unless MATCH FULL forbids mixing them with other values.
func referenceOf(c rowChange, k *catalog.ForeignKey) foreignKeyValue {
	if values, whole := valuesOf(c.new, k.Columns); whole && !c.hadValues(k.Columns, values) {
		return foreignKeyValue{values: values}
	} else if whole || c.new == nil || !k.MatchFull || !slices.ContainsFunc(k.Columns, func(i int) bool { return !c.new[i].IsNull() }) {
		return foreignKeyValue{}
	}
	values := make([]datum.Datum, len(k.Columns))
	for i, column := range k.Columns {
		values[i] = c.new[column]
	}
	return foreignKeyValue{values: values}
}

func hasNull(values []datum.Datum) bool {
	return slices.ContainsFunc(values, func(v datum.Datum) bool { return v.IsNull() })
}

// findParents checks that the changed rows have parent rows, and locks the parents.
func (ce *constraintEnforcer) findParents(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, changes []rowChange) error {
	orphan, err := ce.lockParents(ctx, t, k, len(changes), func(i int) foreignKeyValue { return referenceOf(changes[i], k) })
	if orphan < 0 || err != nil {
		return err
	}
	return ce.errNoParent(t, k, referenceOf(changes[orphan], k).values)
}

// hasParent calls lockParents for a single key.
func (ce *constraintEnforcer) hasParent(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, key foreignKeyValue) (bool, error) {
	orphan, err := ce.lockParents(ctx, t, k, 1, func(int) foreignKeyValue { return key })
	return orphan < 0, err
}

// lockParents locks the parent rows of n keys, and returns the index of the first key without a parent, or -1. Until
// this transaction ends, others can update the parents but cannot delete them, change their keys or give them another
// placement group.
func (ce *constraintEnforcer) lockParents(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, n int, key func(int) foreignKeyValue) (orphan int, err error) {
	e := ce.e
	defer e.stats.Recording().ForForeignKey(k)()
	p, err := ce.newParentKeyResolver(t, k)
	if p == nil || err != nil {
		return -1, err
	}
	if err := e.tx.useRelatedTable(ctx, p.table); err != nil {
		return -1, err
	}
	ids, wanted := make([]object.ID, n), make([]object.ID, 0, n)
	for i := range n {
		if err := interrupt.Poll(ctx, i); err != nil {
			return -1, err
		}
		r := key(i)
		if r.values == nil {
			continue
		}
		if ids[i], err = p.id(r); ids[i] == "" || err != nil {
			return i, err
		}
		wanted = append(wanted, ids[i])
	}
	e.tx.locks.foreignKeyRelies = e.tx.locks.foreignKeyRelies || len(wanted) > 0
	existing, err := ce.lockParentObjects(ctx, p, wanted)
	if err != nil {
		return -1, err
	}
	return slices.IndexFunc(ids, func(id object.ID) bool { return id != "" && existing[id] == nil }), nil
}

// lockParentObjects locks the objects of p.lookupTable with the given ids, and returns those that exist. If the parent
// table has placement groups, the values of each object end with the storage key of the parent row.
func (ce *constraintEnforcer) lockParentObjects(ctx context.Context, p *parentKeyResolver, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	if plan.UsesGroupHints(p.table, p.index) {
		return idLookup{ce.e, p.table, p.index}.lockParents(ctx, ids)
	}
	if len(ids) > 0 && ce.e.scanner.hasCurrentCopies(p.lookupTable) {
		return ce.e.scanner.lockParentCopies(ctx, p.lookupTable, ids)
	}
	var rowColumns []int
	if p.table.Grouped() {
		rowColumns = p.storageKeyColumns()
	}
	return ce.e.scanner.readByIDs(ctx, p.lookupTable, rowColumns, ids, command.ForKeyShare)
}

// valuesOf returns the values of the given columns. It returns false if row is nil or one of the values is NULL.
func valuesOf(row []datum.Datum, columns []int) ([]datum.Datum, bool) {
	if row == nil {
		return nil, false
	}
	values := make([]datum.Datum, len(columns))
	for i, c := range columns {
		if values[i] = row[c]; values[i].IsNull() {
			return nil, false
		}
	}
	return values, true
}

func (ce *constraintEnforcer) errNoParent(t *catalog.Table, k *catalog.ForeignKey, values []datum.Datum) error {
	failed := ce.errForeignKey(t, k, "insert or update on table %q violates foreign key constraint %q", t.Name, k.Name)
	if hasNull(values) {
		return failed.WithDetail("MATCH FULL does not allow mixing of null and nonnull key values.")
	}
	parent := cmp.Or(ce.e.catalog().TableByOID(k.Parent), t)
	failed.Detail = ce.keyDetail(t, k.Columns, values) + " is not present in table \"" + parent.Name + "\"."
	return failed
}

// errForeignKey returns a foreign key violation error without a detail.
func (ce *constraintEnforcer) errForeignKey(t *catalog.Table, k *catalog.ForeignKey, format string, args ...any) *pgerror.Error {
	failed := command.ConstraintError(pgerror.ForeignKeyViolation, t, k.Name, format, args...)
	failed.Schema = ce.e.catalog().SchemaName(t.Schema)
	if parent := ce.e.catalog().TableByOID(k.Parent); k.OID == t.Placement.Follow && (ce.e.settings.NoTriggers || t.TriggersDisabled || parent != nil && parent.TriggersDisabled) {
		failed.Hint = "The key is checked even if triggers are disabled, because option \"" + catalog.FollowOption + "\" names it."
	}
	return failed
}

// keyDetail formats a key for an error detail. The values are omitted if the role may not read them.
func (ce *constraintEnforcer) keyDetail(t *catalog.Table, columns []int, values []datum.Datum) string {
	if !mayRead(ce.e.settings.Actor, t, columns) {
		return "Key"
	}
	names, texts := make([]string, len(columns)), make([]string, len(columns))
	for i, c := range columns {
		names[i], texts[i] = t.Columns[c].Name, string(datum.AppendTextMetered(nil, &values[i], t.Columns[c].Type, ce.e.env.Format, &ce.e.env))
	}
	return command.KeyText(names, texts)
}

// removedParentKey is a referenced key that a parent row lost through a delete or an update.
type removedParentKey struct {
	old, new     []datum.Datum // new is nil if the row was deleted
	deleted      []datum.Datum // the deleted row, with at least its storage key; nil for an update
	neverExisted bool          // no parent is known to have had the key; old has the child's column types
}

// applyReferentialActions handles the child rows of parents that were deleted or got a new key. If restricting is
// true, it runs the NO ACTION and RESTRICT checks. Otherwise it runs the actions that modify rows, and adds their
// changes to ce.unchecked.
func (ce *constraintEnforcer) applyReferentialActions(ctx context.Context, rows pendingForeignKeyCheck, restricting bool) error {
	for _, r := range rows.of.referrers {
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
				err = ce.deferKey(ctx, r.Table, r.Key, foreignKeyValue{lost.old, true})
			default:
				err = ce.applyReferentialAction(ctx, rows.of.table, r, action, lost)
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
func (ce *constraintEnforcer) orderCascades(ctx context.Context, r catalog.ReferencingKey, list []removedParentKey) ([]removedParentKey, error) {
	if !slices.ContainsFunc(list, func(k removedParentKey) bool { return k.new != nil }) {
		return list, nil
	}
	p, err := ce.newParentKeyResolver(r.Table, r.Key)
	if p == nil || err != nil {
		return list, err
	}
	from, to := make(map[object.ID]int, len(list)), make([]object.ID, len(list))
	for i, lost := range list {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		old, err := p.id(foreignKeyValue{lost.old, true})
		if err == nil && lost.new != nil {
			to[i], err = p.id(foreignKeyValue{lost.new, true})
		}
		if err == nil {
			err = ce.e.held.Add(ctx, insertRowOverhead+int64(len(old)+len(to[i])))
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

func (ce *constraintEnforcer) errSwapped(p *parentKeyResolver, values []datum.Datum) error {
	name := p.table.KeyName
	if p.index != nil {
		name = p.index.Name
	}
	failed := command.ConstraintError(pgerror.UniqueViolation, p.table, name, "duplicate key value violates unique constraint %q", name)
	failed.Schema, failed.Detail = ce.e.catalog().SchemaName(p.table.Schema), ce.keyDetail(p.table, p.key.ParentColumns, values)+" already exists."
	return failed
}

// identical reports whether two values are equal and have the same representation. For example, 1.0 and 1.00 are
// not identical.
func identical(a, b datum.Datum) bool {
	var x, y [32]byte
	return datum.Equal(a, b) && bytes.Equal(datum.AppendDatum(x[:0], a), datum.AppendDatum(y[:0], b))
}

func removedParentKeys(changes []rowChange, k *catalog.ForeignKey) (list []removedParentKey) {
	for _, c := range changes {
		old, ok := valuesOf(c.old, k.ParentColumns)
		if !ok {
			continue
		}
		lost := removedParentKey{old: old}
		if c.new == nil {
			lost.deleted = c.old
		} else {
			lost.new = make([]datum.Datum, len(k.ParentColumns))
			for i, column := range k.ParentColumns {
				lost.new[i] = c.new[column]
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

// applyReferentialAction applies a foreign key's action to the child rows that reference one removed key.
func (ce *constraintEnforcer) applyReferentialAction(ctx context.Context, parent *catalog.Table, r catalog.ReferencingKey, action catalog.ReferentialAction, lost removedParentKey) error {
	e := ce.e
	defer e.stats.Recording().ForForeignKey(r.Key)()
	e.tx.locks.foreignKeyRelies = true
	sub := e.subExecution(ctx, e.tx)
	defer sub.Close()
	sub.env.Params = slices.Concat(lost.old, lost.new)
	sub.constraints.inReferentialAction = true
	child := r.Table
	if err := e.tx.useRelatedTable(ctx, child); err != nil {
		return err
	}
	where, err := lost.referredBy(parent, r)
	if err == nil && r.Followed() && lost.deleted != nil && ce.onlyDeletes() {
		where, err = inGroupOf(where, child, groupValues(parent, lost.deleted))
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
		return sub.constraints.rejectReferencingRows(ctx, parent, r, action, lost, &plan.Scan{Table: child, Access: access, Program: program})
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
		set, err := sub.constraints.actionAssignments(r, action, parent, columns)
		if err == nil {
			m.Program.Set, err = plan.WithGenerated(child, set)
		}
		if err != nil {
			return err
		}
	}
	beforeRow := child.HasRowTriggers(catalog.BeforeTrigger, plan.TriggerEventOf(m.Kind))
	write := func() error {
		defer sub.callAsOwner(child.OID, child)()
		if beforeRow || len(serial) > 0 || m.Kind == command.Update && child.RowRoutines() != nil ||
			slices.ContainsFunc(m.Program.Set, func(s command.Assignment) bool { return slices.Contains(child.PrimaryKey, s.Column) }) {
			return sub.writer.updateOnNode(ctx, m, serial)
		}
		m.Program.Encoded = command.EncodePushdownExpr(&m.Program.PushdownExpr)
		return sub.writer.modify(ctx, m)
	}
	if child.HasTriggers(plan.TriggerEventOf(m.Kind)) {
		err = ce.actWithTriggers(sub, m, write)
	} else {
		err = write()
	}
	if err != nil {
		return e.writer.noteError(child, err)
	}
	// The default, or the new key after rounding, may equal the removed key. A trigger may have skipped a row.
	stays := action == catalog.SetDefault || beforeRow
	for _, rows := range sub.constraints.unchecked {
		for _, c := range rows.changes {
			values, whole := valuesOf(c.new, r.Key.Columns)
			stays = stays || whole && c.hadValues(r.Key.Columns, values)
			if err := e.held.Add(ctx, operator.RowBytes(c.old)+operator.RowBytes(c.new)); err != nil {
				return err
			}
		}
	}
	if ce.unchecked = append(ce.unchecked, sub.constraints.unchecked...); !stays {
		return nil
	}
	return ce.applyReferentialAction(ctx, parent, r, catalog.NoAction, lost)
}

// actionAssignments returns the assignments that CASCADE, SET NULL or SET DEFAULT makes to the given columns of
// child rows.
func (ce *constraintEnforcer) actionAssignments(r catalog.ReferencingKey, action catalog.ReferentialAction, parent *catalog.Table, columns []int) ([]command.Assignment, error) {
	set := make([]command.Assignment, len(columns))
	for i, c := range columns {
		column := &r.Table.Columns[c]
		set[i].Column = c
		var err error
		switch {
		case action == catalog.Cascade:
			value := expr.NewParam(len(r.Key.ParentColumns)+i, parent.Columns[r.Key.ParentColumns[i]].Type)
			set[i].Value, err = expr.Coerce(value, column.Type, expr.Assignment)
		case action == catalog.SetDefault && ce.e.catalog().DefaultOf(column) != nil && !column.Serial:
			set[i].Value, err = ce.defaultOf(r.Table, column)
		default:
			set[i].Value = expr.NewConst(datum.Null, column.Type)
		}
		if err != nil {
			return nil, err
		}
	}
	return set, nil
}

// defaultOf returns a column's default in a form that partitions can evaluate. A default that depends on the session
// is evaluated here, with the table's owner as the current role. The owner is responsible for that expression,
// whereas the role that changed the parent row may not even know that the table exists.
func (ce *constraintEnforcer) defaultOf(t *catalog.Table, c *catalog.Column) (expr.Expr, error) {
	x, err := expr.Decode(ce.e.catalog().DefaultOf(c).Expr)
	if err != nil || !expr.NeedsSession(x) && !expr.HasRoutine(x) {
		return x, err
	}
	if expr.VolatilityOf(x) == expr.Volatile {
		return nil, pgerror.NotSupported("foreign key action SET DEFAULT with a volatile default that depends on the session")
	}
	var v datum.Datum
	err = ce.asOwnerOf(t, func() (err error) {
		v, err = x.Eval(&ce.e.env)
		return err
	})
	return expr.NewConst(v, c.Type), err
}

// asOwnerOf calls fn with the owner of a table as the current role.
func (ce *constraintEnforcer) asOwnerOf(t *catalog.Table, fn func() error) error {
	if ce.e.settings.RunAs == nil {
		return fn()
	}
	return ce.e.settings.RunAs(ce.e.catalog().Entry(t.OID, catalog.TableClass).Owner, fn)
}

// rejectReferencingRows fails if any row references a removed key. With NO ACTION it does not fail if another parent
// row has that key now.
func (ce *constraintEnforcer) rejectReferencingRows(ctx context.Context, parent *catalog.Table, r catalog.ReferencingKey, action catalog.ReferentialAction, lost removedParentKey, s *plan.Scan) error {
	s.Program.Project, s.Columns = withKey(nil, r.Table), len(r.Table.PrimaryKey)
	s.Program.Encoded = command.EncodePushdownExpr(&s.Program.PushdownExpr)
	rows, err := ce.e.scanner.openScan(s)
	if err != nil {
		return err
	}
	defer rows.Close()
	_, found, err := rows.Next(ctx)
	if err != nil || !found {
		return err
	}
	if action == catalog.NoAction {
		if has, err := ce.hasParent(ctx, r.Table, r.Key, foreignKeyValue{lost.old, !lost.neverExisted}); has || err != nil {
			return err
		}
	}
	if lost.neverExisted {
		return ce.errNoParent(r.Table, r.Key, lost.old)
	}
	failed := ce.errForeignKey(r.Table, r.Key,
		"update or delete on table %q violates foreign key constraint %q on table %q", parent.Name, r.Key.Name, r.Table.Name)
	failed.Detail = ce.keyDetail(parent, r.Key.ParentColumns, lost.old) + " is still referenced from table \"" + r.Table.Name + "\"."
	return failed
}
