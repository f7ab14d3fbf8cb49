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
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/optimize"
	"github.com/ssmr/ssmr/planner/plan"
)

// parents is where the rows are that a foreign key refers to.
type parents struct {
	key     *catalog.ForeignKey
	table   *catalog.Table
	in      *catalog.Table // that they are found in: table, or the entries of a unique index of it
	columns []int          // of table, which name them there
	casts   []expr.Expr    // by column of the foreign key, over its values; nil: plan.Exact is enough
	env     *expr.Env
}

// parentsOf finds them; nil: the constraint has ended with the table.
func (e *Execution) parentsOf(t *catalog.Table, k *catalog.ForeignKey) (*parents, error) {
	parent := t
	if k.Parent != t.OID {
		if parent = e.catalog().TableByOID(k.Parent); parent == nil {
			return nil, nil
		}
	}
	x, ok := parent.UniqueKey(k.To)
	if !ok {
		return nil, internalError("foreign key %q refers to what is not unique", k.Name)
	}
	p := &parents{key: k, table: parent, in: parent, columns: parent.PrimaryKey, casts: make([]expr.Expr, len(k.Columns)), env: &e.env}
	if x != nil {
		p.in, p.columns = parent.EntryTable(x), parent.EntryKeys(x)
		for i, at := range p.columns {
			p.columns[i] = x.Keys[at].Column
		}
	}
	for i, c := range k.Columns {
		if from, to := &t.Columns[c], parent.Columns[k.To[i]].Type; !plan.Comparable(to, from.Type) {
			var err error
			if p.casts[i], err = plan.ReferredKey(expr.NewColumn(i, from.Type, from.Name), to); err != nil {
				return nil, err
			}
		}
	}
	return p, nil
}

// id is the object that says that a key has a parent; empty where it can have none.
func (p *parents) id(key reference) (object.ID, error) {
	defer func(outer []datum.Datum) { p.env.Row = outer }(p.env.Row)
	p.env.Row = key.values
	ordered := make([]datum.Datum, len(p.columns))
	for n, column := range p.columns {
		at := slices.Index(p.key.To, column)
		v := key.values[at]
		if p.casts[at] != nil && !key.lost {
			var err error
			if v, err = p.casts[at].Eval(p.env); outOfRange(err) {
				return "", nil
			} else if err != nil {
				return "", err
			}
		}
		var exact bool
		if ordered[n], exact = plan.Exact(v, p.table.Columns[column].Type); !exact {
			return "", nil
		}
	}
	return plan.KeyOf(p.in, ordered)
}

func outOfRange(err error) bool {
	failed := pgerror.As(err)
	return failed != nil && (failed.Code == pgerror.NumericValueOutOfRange || failed.Code == pgerror.DatetimeFieldOverflow)
}

// reference is a key that rows may refer to, in the order of the foreign key.
type reference struct {
	values []datum.Datum // nil: there is nothing to check. Where one is NULL there is no parent.
	lost   bool          // a parent has had it: the values have the types of the parent's columns, not of the referring ones
}

// referenceOf is what a change makes a row refer to. A key with NULLs refers to nothing, unless MATCH FULL forbids to mix them with values.
func referenceOf(c rowChange, k *catalog.ForeignKey) reference {
	if values, whole := valuesOf(c.new, k.Columns); whole && !c.keeps(k.Columns, values) {
		return reference{values: values}
	} else if whole || c.new == nil || !k.MatchFull || !slices.ContainsFunc(k.Columns, func(i int) bool { return !c.new[i].IsNull() }) {
		return reference{}
	}
	values := make([]datum.Datum, len(k.Columns))
	for i, column := range k.Columns {
		values[i] = c.new[column]
	}
	return reference{values: values}
}

func hasNull(values []datum.Datum) bool {
	return slices.ContainsFunc(values, func(v datum.Datum) bool { return v.IsNull() })
}

// findParents sees to it that the rows that a foreign key refers to exist, and stay.
func (e *Execution) findParents(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, changes []rowChange) error {
	orphan, err := e.lockParents(ctx, t, k, len(changes), func(i int) reference { return referenceOf(changes[i], k) })
	if orphan < 0 || err != nil {
		return err
	}
	return e.errNoParent(t, k, referenceOf(changes[orphan], k).values)
}

// hasParent is lockParents of one key.
func (e *Execution) hasParent(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, key reference) (bool, error) {
	orphan, err := e.lockParents(ctx, t, k, 1, func(int) reference { return key })
	return orphan < 0, err
}

// lockParents looks for the parents of n keys, and returns the first key that has none, or -1. Others can change the parents, but
// neither delete them nor give them other keys before this transaction ends.
func (e *Execution) lockParents(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, n int, key func(int) reference) (orphan int, err error) {
	p, err := e.parentsOf(t, k)
	if p == nil || err != nil {
		return -1, err
	}
	if err := e.tx.reach(ctx, p.table); err != nil {
		return -1, err
	}
	ids, wanted := make([]object.ID, n), make([]object.ID, 0, n)
	for i := range n {
		if err := look(ctx, i); err != nil {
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
	e.tx.locks.upholds = e.tx.locks.upholds || len(wanted) > 0
	there, err := e.find(ctx, p.in, nil, wanted, command.ForKeyShare)
	if err != nil {
		return -1, err
	}
	return slices.IndexFunc(ids, func(id object.ID) bool { return id != "" && there[id] == nil }), nil
}

// valuesOf are the values of some columns of a row; false where there is no row, or one of them is NULL.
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

func (e *Execution) errNoParent(t *catalog.Table, k *catalog.ForeignKey, values []datum.Datum) error {
	failed := e.errForeignKey(t, k, "insert or update on table %q violates foreign key constraint %q", t.Name, k.Name)
	if hasNull(values) {
		return failed.WithDetail("MATCH FULL does not allow mixing of null and nonnull key values.")
	}
	parent := cmp.Or(e.catalog().TableByOID(k.Parent), t)
	failed.Detail = e.keyDetail(t, k.Columns, values) + " is not present in table \"" + parent.Name + "\"."
	return failed
}

// errForeignKey is the error about a broken foreign key of a table, without a detail.
func (e *Execution) errForeignKey(t *catalog.Table, k *catalog.ForeignKey, format string, args ...any) *pgerror.Error {
	failed := command.ConstraintError(pgerror.ForeignKeyViolation, t, k.Name, format, args...)
	failed.Schema = e.catalog().SchemaName(t.Schema)
	return failed
}

// keyDetail is a key as errors show it: with its values to those who may read them.
func (e *Execution) keyDetail(t *catalog.Table, columns []int, values []datum.Datum) string {
	if !mayRead(e.settings.Actor, t, columns) {
		return "Key"
	}
	names, texts := make([]string, len(columns)), make([]string, len(columns))
	for i, c := range columns {
		names[i], texts[i] = t.Columns[c].Name, string(datum.AppendTextLong(nil, &values[i], t.Columns[c].Type, e.env.Format, &e.env))
	}
	return command.KeyText(names, texts)
}

// lostKey is a key that foreign keys may refer to and that a row has no more.
type lostKey struct {
	old, new []datum.Datum // new is nil where the row is gone
	never    bool          // no parent is known to have had it: old has the types of the referring columns
}

// followParents does what foreign keys say of rows whose parents are gone, or have other keys now: the actions that
// refuse, or those that change rows. These changes are added to e.unchecked.
func (e *Execution) followParents(ctx context.Context, rows uncheckedRows, refuses bool) error {
	for _, r := range rows.of.referrers {
		list := lostKeys(rows.changes, r.Key)
		if !refuses && r.Key.OnUpdate == catalog.Cascade && len(list) > 1 {
			var err error
			if list, err = e.vacantFirst(ctx, r, list); err != nil {
				return err
			}
		}
		for i, lost := range list {
			if err := look(ctx, i); err != nil {
				return err
			}
			action := r.Key.OnDelete
			if lost.new != nil {
				action = r.Key.OnUpdate
			}
			var err error
			switch {
			case refuses != (action <= catalog.Restrict):
			case action == catalog.NoAction && e.defersKey(r.Key):
				err = e.deferKey(ctx, r.Table, r.Key, reference{lost.old, true})
			default:
				err = e.followParent(ctx, rows.of.table, r, action, lost)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// vacantFirst orders lost keys so that rows follow their parent to a key only when those of its former owner have left it
// (SET id = id - 1): else both would go on together. Keys that are swapped have no such order. They are refused as
// duplicates, as PostgreSQL does.
func (e *Execution) vacantFirst(ctx context.Context, r catalog.Referrer, list []lostKey) ([]lostKey, error) {
	if !slices.ContainsFunc(list, func(k lostKey) bool { return k.new != nil }) {
		return list, nil
	}
	p, err := e.parentsOf(r.Table, r.Key)
	if p == nil || err != nil {
		return list, err
	}
	from, to := make(map[object.ID]int, len(list)), make([]object.ID, len(list))
	for i, lost := range list {
		if err := look(ctx, i); err != nil {
			return nil, err
		}
		old, err := p.id(reference{lost.old, true})
		if err == nil && lost.new != nil {
			to[i], err = p.id(reference{lost.new, true})
		}
		if err == nil {
			err = e.held.Add(ctx, createdBytes+int64(len(old)+len(to[i])))
		}
		if err != nil {
			return nil, err
		}
		from[old] = i
	}
	ordered, taken := make([]lostKey, 0, len(list)), make([]bool, len(list))
	for first := range list {
		start := len(ordered)
		for i, more := first, true; more && !taken[i]; {
			if err := look(ctx, len(ordered)); err != nil {
				return nil, err
			}
			ordered, taken[i] = append(ordered, list[i]), true
			if i, more = from[to[i]]; more && i == first && len(ordered)-start > 1 {
				return nil, e.errSwapped(p, list[first].new)
			}
		}
		slices.Reverse(ordered[start:])
	}
	return ordered, nil
}

func (e *Execution) errSwapped(p *parents, values []datum.Datum) error {
	name := p.table.KeyName
	if x, _ := p.table.UniqueKey(p.key.To); x != nil {
		name = x.Name
	}
	failed := command.ConstraintError(pgerror.UniqueViolation, p.table, name, "duplicate key value violates unique constraint %q", name)
	failed.Schema, failed.Detail = e.catalog().SchemaName(p.table.Schema), e.keyDetail(p.table, p.key.To, values)+" already exists."
	return failed
}

// identical reports whether two values are equal and look the same, as 1.0 and 1.00 do not.
func identical(a, b datum.Datum) bool {
	var x, y [32]byte
	return datum.Equal(a, b) && bytes.Equal(datum.AppendDatum(x[:0], a), datum.AppendDatum(y[:0], b))
}

func lostKeys(changes []rowChange, k *catalog.ForeignKey) (list []lostKey) {
	for _, c := range changes {
		old, ok := valuesOf(c.old, k.To)
		if !ok {
			continue
		}
		lost := lostKey{old: old}
		if c.new != nil {
			lost.new = make([]datum.Datum, len(k.To))
			for i, column := range k.To {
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

// referredBy is the condition that a row refers to the key, whose values are the first parameters.
func (k *lostKey) referredBy(parent *catalog.Table, r catalog.Referrer) (expr.Expr, error) {
	terms := make([]expr.Expr, len(r.Key.Columns))
	for i, c := range r.Key.Columns {
		var err error
		switch column := expr.NewColumn(c, r.Table.Columns[c].Type, r.Table.Columns[c].Name); {
		case k.old[i].IsNull():
			terms[i], err = expr.NewIsNull(column, false)
		case k.never:
			terms[i], err = expr.NewOperator("=", column, expr.NewParam(i, column.Type()))
		default:
			terms[i], err = plan.RefersTo(column, expr.NewParam(i, parent.Columns[r.Key.To[i]].Type))
		}
		if err != nil {
			return nil, err
		}
	}
	return expr.NewAnd(terms...)
}

// followParent does what a foreign key says of the rows that refer to one key.
func (e *Execution) followParent(ctx context.Context, parent *catalog.Table, r catalog.Referrer, action catalog.ReferentialAction, lost lostKey) error {
	e.tx.locks.upholds = e.tx.locks.upholds || e.tx.opts.ReadCommitted
	sub := e.step(ctx, e.tx)
	defer sub.Close()
	sub.env.Params = slices.Concat(lost.old, lost.new)
	sub.cascades = true
	child := r.Table
	if err := e.tx.reach(ctx, child); err != nil {
		return err
	}
	where, err := lost.referredBy(parent, r)
	if err != nil {
		return err
	}
	planner := optimize.Planner{Folder: &expr.Folder{Interrupt: ctx}}
	program := plan.Program{Params: true, Volatile: action == catalog.SetDefault}
	access, err := planner.Restrict(&program, child, nil, where)
	if err != nil {
		return err
	}
	if action <= catalog.Restrict {
		return sub.refuseReferrers(ctx, parent, r, action, lost, &plan.Scan{Table: child, Access: access, Program: program})
	}
	m := &plan.Modify{Kind: command.Update, Table: child, Access: access, Program: program}
	var serial []int
	if action == catalog.Cascade && lost.new == nil {
		m.Kind = command.Delete
	} else {
		columns := r.Key.Columns
		if lost.new == nil && r.Key.Sets != nil {
			columns = r.Key.Sets
		}
		if action == catalog.SetDefault {
			serial = slices.DeleteFunc(slices.Clone(columns), func(c int) bool { return !child.Columns[c].Serial })
		}
		set, err := sub.followed(r, action, parent, columns)
		if err == nil {
			m.Program.Set, err = plan.WithGenerated(child, set)
		}
		if err != nil {
			return err
		}
	}
	if len(serial) > 0 || slices.ContainsFunc(m.Program.Set, func(s command.Assignment) bool { return slices.Contains(child.PrimaryKey, s.Column) }) {
		err = sub.updateOnNode(ctx, m, serial)
	} else {
		m.Program.Encoded = command.EncodeProgram(&m.Program.Program)
		err = sub.modify(ctx, m)
	}
	if err != nil {
		return e.wrote(child, err)
	}
	stays := action == catalog.SetDefault // the default may be the key that is gone, and so may the new key when it is rounded
	for _, rows := range sub.unchecked {
		for _, c := range rows.changes {
			values, whole := valuesOf(c.new, r.Key.Columns)
			stays = stays || whole && c.keeps(r.Key.Columns, values)
			if err := e.held.Add(ctx, operator.RowBytes(c.old)+operator.RowBytes(c.new)); err != nil {
				return err
			}
		}
	}
	if e.unchecked = append(e.unchecked, sub.unchecked...); !stays {
		return nil
	}
	return e.followParent(ctx, parent, r, catalog.NoAction, lost)
}

// followed are the values that rows get in some columns of a foreign key whose parent is gone, or has another key.
func (e *Execution) followed(r catalog.Referrer, action catalog.ReferentialAction, parent *catalog.Table, columns []int) ([]command.Assignment, error) {
	set := make([]command.Assignment, len(columns))
	for i, c := range columns {
		column := &r.Table.Columns[c]
		set[i].Column = c
		var err error
		switch {
		case action == catalog.Cascade:
			value := expr.NewParam(len(r.Key.To)+i, parent.Columns[r.Key.To[i]].Type)
			set[i].Value, err = expr.Coerce(value, column.Type, expr.Assignment)
		case action == catalog.SetDefault && e.catalog().DefaultOf(column) != nil && !column.Serial:
			set[i].Value, err = e.defaultOf(r.Table, column)
		default:
			set[i].Value = expr.NewConst(datum.Null, column.Type)
		}
		if err != nil {
			return nil, err
		}
	}
	return set, nil
}

// defaultOf is the default of a column as partitions can compute it. The default is the code of the table's owner, and the
// role that changed the parent row may not even know the table, so session functions are evaluated as the owner.
func (e *Execution) defaultOf(t *catalog.Table, c *catalog.Column) (expr.Expr, error) {
	x, err := expr.Decode(e.catalog().DefaultOf(c).Expr)
	if err != nil || !expr.NeedsSession(x) {
		return x, err
	}
	if expr.VolatilityOf(x) == expr.Volatile {
		return nil, pgerror.NotSupported("SET DEFAULT by a foreign key of a default that the session computes for each row")
	}
	var v datum.Datum
	err = e.asOwnerOf(t, func() (err error) {
		v, err = x.Eval(&e.env)
		return err
	})
	return expr.NewConst(v, c.Type), err
}

// asOwnerOf calls fn with the owner of a table as the current role.
func (e *Execution) asOwnerOf(t *catalog.Table, fn func() error) error {
	if e.settings.RunAs == nil {
		return fn()
	}
	return e.settings.RunAs(e.catalog().Entry(t.OID, catalog.TableClass).Owner, fn)
}

// refuseReferrers fails if there are rows that refer to a key which is no more. With NO ACTION another
// row may have the key now.
func (e *Execution) refuseReferrers(ctx context.Context, parent *catalog.Table, r catalog.Referrer, action catalog.ReferentialAction, lost lostKey, s *plan.Scan) error {
	s.Program.Project, s.Columns = withKey(nil, r.Table), len(r.Table.PrimaryKey)
	s.Program.Encoded = command.EncodeProgram(&s.Program.Program)
	rows, err := e.openScan(s)
	if err != nil {
		return err
	}
	defer rows.Close()
	_, found, err := rows.Next(ctx)
	if err != nil || !found {
		return err
	}
	if action == catalog.NoAction {
		if has, err := e.hasParent(ctx, r.Table, r.Key, reference{lost.old, !lost.never}); has || err != nil {
			return err
		}
	}
	if lost.never {
		return e.errNoParent(r.Table, r.Key, lost.old)
	}
	failed := e.errForeignKey(r.Table, r.Key,
		"update or delete on table %q violates foreign key constraint %q on table %q", parent.Name, r.Key.Name, r.Table.Name)
	failed.Detail = e.keyDetail(parent, r.Key.To, lost.old) + " is still referenced from table \"" + r.Table.Name + "\"."
	return failed
}
