package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/optimize"
	"github.com/ssmr/ssmr/planner/plan"
)

// parents is where the rows are that a foreign key refers to.
type parents struct {
	key     *catalog.ForeignKey
	table   *catalog.Table
	in      *catalog.Table // that they are found in: table, or the entries of a unique index of it
	columns []int          // of table, which name them there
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
	switch {
	case !ok:
		return nil, internalError("foreign key %q refers to what is not unique", k.Name)
	case x != nil:
		return &parents{k, parent, parent.EntryTable(x), x.Columns()}, nil
	}
	return &parents{k, parent, parent, parent.PrimaryKey}, nil
}

// id is the object that says that there is a parent with some values, in the order of the foreign key; false where there can
// be none.
func (p *parents) id(values []datum.Datum) (object.ID, bool, error) {
	ordered := make([]datum.Datum, len(p.columns))
	for n, column := range p.columns {
		v, exact := plan.Exact(values[slices.Index(p.key.To, column)], p.table.Columns[column].Type)
		if !exact {
			return "", false, nil
		}
		ordered[n] = v
	}
	id, err := plan.KeyOf(p.in, ordered)
	return id, true, err
}

// findParents sees to it that the rows that a foreign key refers to exist, and stay: others can change
// them, but neither delete them nor give them other keys before this transaction ends.
func (e *Execution) findParents(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, changes []rowChange) error {
	p, err := e.parentsOf(t, k)
	if p == nil || err != nil {
		return err
	}
	if err := e.tx.reach(ctx, p.table); err != nil {
		return err
	}
	ids := make([]object.ID, len(changes))
	wanted := make([]object.ID, 0, len(changes))
	for i, c := range changes {
		if err := look(ctx, i); err != nil {
			return err
		}
		values, ok := valuesOf(c.new, k.Columns)
		if !ok {
			if err := e.matchFull(t, k, c.new); err != nil {
				return err
			}
		}
		if before, had := valuesOf(c.old, k.Columns); !ok || had && slices.EqualFunc(before, values, datum.Equal) {
			continue
		}
		if ids[i], ok, err = p.id(values); err != nil {
			return err
		} else if !ok {
			return e.errNoParent(t, k, p.table, values)
		}
		wanted = append(wanted, ids[i])
	}
	there, err := e.find(ctx, p.in, nil, wanted, command.ForKeyShare)
	if err != nil {
		return err
	}
	for i, c := range changes {
		if ids[i] != "" && there[ids[i]] == nil {
			values, _ := valuesOf(c.new, k.Columns)
			return e.errNoParent(t, k, p.table, values)
		}
	}
	return nil
}

// matchFull refuses a row of which a foreign key with MATCH FULL has some values and not all. It does so at once, also
// where the foreign key is deferred.
func (e *Execution) matchFull(t *catalog.Table, k *catalog.ForeignKey, row []datum.Datum) error {
	if !k.MatchFull || row == nil || !slices.ContainsFunc(k.Columns, func(c int) bool { return !row[c].IsNull() }) {
		return nil
	}
	return e.errForeignKey(t, k, "insert or update on table %q violates foreign key constraint %q", t.Name, k.Name).
		WithDetail("MATCH FULL does not allow mixing of null and nonnull key values.")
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

func (e *Execution) errNoParent(t *catalog.Table, k *catalog.ForeignKey, parent *catalog.Table, values []datum.Datum) *pgerror.Error {
	failed := e.errForeignKey(t, k, "insert or update on table %q violates foreign key constraint %q", t.Name, k.Name)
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
}

// followParents does what foreign keys of other tables say of rows whose parents are gone, or have other
// keys now. First come the changes, then the refusals: rows that go as well are in nobody's way.
func (e *Execution) followParents(ctx context.Context, c *constraints, changes []rowChange) error {
	for _, refuses := range []bool{false, true} {
		for _, r := range c.referrers {
			for i, lost := range lostKeys(changes, r.Key) {
				if err := look(ctx, i); err != nil {
					return err
				}
				action := r.Key.OnDelete
				if lost.new != nil {
					action = r.Key.OnUpdate
				}
				if refuses != (action <= catalog.Restrict) {
					continue
				}
				if action == catalog.NoAction && e.tx.defers(r.Key.OID, r.Key.Deferrable, r.Key.Deferred) {
					if err := e.deferKey(ctx, r.Table, r.Key, lost.old, true); err != nil {
						return err
					}
					continue
				}
				if err := e.followParent(ctx, c.table, r, action, lost); err != nil {
					return err
				}
			}
		}
	}
	return nil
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
			if slices.EqualFunc(old, lost.new, datum.Equal) {
				continue
			}
		}
		list = append(list, lost)
	}
	return list
}

// maxCascade bounds how deep changes of rows lead to changes of others.
const maxCascade = 500

// followParent does what a foreign key says of the rows that refer to one key.
func (e *Execution) followParent(ctx context.Context, parent *catalog.Table, r catalog.Referrer, action catalog.ReferentialAction, lost lostKey) error {
	if e.depth >= maxCascade {
		return pgerror.New("54001", "foreign keys lead to more than %d changes of rows, each of which leads to the next", maxCascade)
	}
	sub := e.step(ctx, e.tx)
	defer sub.Close()
	sub.env.Params = slices.Concat(lost.old, lost.new)
	sub.depth++
	child, columns := r.Table, r.Key.Columns
	if err := e.tx.reach(ctx, child); err != nil {
		return err
	}
	terms := make([]expr.Expr, len(columns))
	for i, c := range columns {
		var err error
		value := expr.NewParam(i, parent.Columns[r.Key.To[i]].Type)
		if terms[i], err = expr.NewOperator("=", expr.NewColumn(c, child.Columns[c].Type, child.Columns[c].Name), value); err != nil {
			return err
		}
	}
	where, err := expr.NewAnd(terms...)
	if err != nil {
		return err
	}
	planner := optimize.Planner{Folder: &expr.Folder{Interrupt: ctx}}
	program := plan.Program{Params: true}
	access, err := planner.Restrict(&program, child, nil, where)
	if err != nil {
		return err
	}
	if action <= catalog.Restrict {
		return sub.refuseReferrers(ctx, parent, r, action, lost, &plan.Scan{Table: child, Access: access, Program: program})
	}
	m := &plan.Modify{Kind: command.Update, Table: child, Access: access, Program: program}
	if action == catalog.Cascade && lost.new == nil {
		m.Kind = command.Delete
	} else {
		columns := r.Key.Columns
		if lost.new == nil && r.Key.Sets != nil {
			columns = r.Key.Sets
		}
		set, err := followed(r, action, parent, columns)
		if err == nil {
			m.Program.Set, err = plan.WithGenerated(child, set)
		}
		if err != nil {
			return err
		}
	}
	if slices.ContainsFunc(m.Program.Set, func(s command.Assignment) bool { return slices.Contains(child.PrimaryKey, s.Column) }) {
		err = sub.updateKeys(ctx, m)
	} else {
		m.Program.Encoded = command.EncodeProgram(&m.Program.Program)
		err = sub.modify(ctx, m)
	}
	if err != nil || action != catalog.SetDefault {
		return err
	}
	return e.followParent(ctx, parent, r, catalog.NoAction, lost) // the default may be the key that is gone
}

// followed are the values that rows get in some columns of a foreign key whose parent is gone, or has another key.
func followed(r catalog.Referrer, action catalog.ReferentialAction, parent *catalog.Table, columns []int) ([]command.Assignment, error) {
	set := make([]command.Assignment, len(columns))
	for i, c := range columns {
		column := &r.Table.Columns[c]
		set[i].Column = c
		var err error
		switch {
		case action == catalog.Cascade:
			value := expr.NewParam(len(r.Key.To)+i, parent.Columns[r.Key.To[i]].Type)
			set[i].Value, err = expr.Coerce(value, column.Type, expr.Assignment)
		case action == catalog.SetDefault && column.Default != nil:
			set[i].Value, err = expr.Decode(column.Default.Expr)
			if err == nil && expr.NeedsSession(set[i].Value) {
				err = pgerror.NotSupported("ON DELETE SET DEFAULT of a default that depends on the session")
			}
		default:
			set[i].Value = expr.NewConst(datum.Null, column.Type)
		}
		if err != nil {
			return nil, err
		}
	}
	return set, nil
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
		row := make([]datum.Datum, len(r.Table.Columns))
		for i, c := range r.Key.Columns {
			row[c] = lost.old[i]
		}
		err := e.findParents(ctx, r.Table, r.Key, []rowChange{{new: row}})
		if !withoutParent(err) {
			return err
		}
	}
	failed := e.errForeignKey(r.Table, r.Key,
		"update or delete on table %q violates foreign key constraint %q on table %q", parent.Name, r.Key.Name, r.Table.Name)
	failed.Detail = e.keyDetail(parent, r.Key.To, lost.old) + " is still referenced from table \"" + r.Table.Name + "\"."
	return failed
}
