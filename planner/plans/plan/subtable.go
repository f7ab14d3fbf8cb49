package plan

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// SessionValues supplies the results of stable functions.
type SessionValues struct {
	Format    *datum.Format
	Functions *sqlfn.Session
}

// Pruning selects the subtables that one reference to a table must read.
type Pruning struct {
	Tree *subtable.Node
	Test subtable.Test
}

// Tables returns the tables to read for the given parameter values and session. There is at least one.
func (p Pruning) Tables(params []datum.Datum, session SessionValues) []*catalog.Table {
	env := assumptionEnv(params)
	env.Format, env.Session = session.Format, session.Functions
	if list := p.Tree.Prune(env, p.Test); list != nil {
		return list
	}
	return []*catalog.Table{p.Tree.Table}
}

// SubtableRows describes the Source rows of an UPDATE or DELETE that reaches subtables.
type SubtableRows struct {
	// TableOID is the position of the OID of the row's table. Returning expects tableoid at ReturnedOID, if that is not 0.
	TableOID, ReturnedOID int
	// Tables holds the tables that the statement reads.
	Tables map[object.OID]StoredIn
	// Set lists the assigned columns.
	Set []int
	// Tree is set if a row may have to move to another subtable.
	Tree *subtable.Node
	// ChainedCascade makes such a move fail. It is set for a referential action whose new key is the old key of another parent
	// row. The action on the destination could take the moved row for a child of that parent.
	ChainedCascade bool
	// Tenants confines the new rows.
	Tenants SubtableTenants
}

// StoredIn is a table that holds some rows of a wider relation.
type StoredIn struct {
	Table *catalog.Table
	// Positions has the position in the wider row of each column of Table.
	Positions []int
}

// WritesSubtables reports whether a write finds the table of each row while it runs.
func WritesSubtables(root Root) bool {
	switch r := root.(type) {
	case *Insert:
		return r.Tree != nil
	case *ModifyRows:
		return r.Subtables != nil
	}
	return false
}

// TableOIDColumn returns the number by which the expressions of an INSERT into the divided table t refer to tableoid. It
// follows the two rows of an upsert, which have system columns.
func TableOIDColumn(t *catalog.Table) int { return 2 * (len(t.Columns) + len(catalog.SystemColumns)) }

// translator converts the parts of a write from the named table to a subtable. It keeps the first error.
type translator struct {
	snap       *catalog.Snapshot
	named, sub *catalog.Table
	columns    []int // see subtable.Columns
	err        error
}

func newTranslator(snap *catalog.Snapshot, named, sub *catalog.Table) *translator {
	return &translator{snap: snap, named: named, sub: sub, columns: subtable.Columns(named, sub)}
}

// rewrite replaces the columns of x, which may be nil.
func (tr *translator) rewrite(x expr.Expr, replace func(*expr.Column) expr.Expr) expr.Expr {
	if x != nil && tr.err == nil {
		x, tr.err = expr.Rewrite(x, func(e expr.Expr) (expr.Expr, error) {
			if c, ok := e.(*expr.Column); ok {
				return replace(c), nil
			}
			return e, nil
		})
	}
	return x
}

// column translates a column of one or two rows that have system columns.
func (tr *translator) column(c *expr.Column) expr.Expr {
	system := len(catalog.SystemColumns)
	row, i := c.Index/(len(tr.columns)+system), c.Index%(len(tr.columns)+system)
	start := row * (len(tr.sub.Columns) + system)
	switch {
	case c.Index == TableOIDColumn(tr.named):
		return expr.NewConst(datum.NewInt(int64(tr.sub.OID)), datum.OID)
	case i >= len(tr.columns):
		return c.At(start + len(tr.sub.Columns) + i - len(tr.columns))
	case tr.columns[i] < 0:
		return expr.NewConst(datum.Null, c.Typ)
	}
	return c.At(start + tr.columns[i])
}

func (tr *translator) expr(x expr.Expr) expr.Expr { return tr.rewrite(x, tr.column) }

func (tr *translator) checks(list []command.RowCheck) []command.RowCheck {
	list = slices.Clone(list)
	for i := range list {
		list[i].Cond = tr.expr(list[i].Cond)
	}
	return list
}

// program translates and encodes the projection and the checks of p. It adds the given assignments.
func (tr *translator) program(p *PushdownExpr, set []command.Assignment) PushdownExpr {
	out := PushdownExpr{UsesParams: p.UsesParams, LazyParams: p.LazyParams, Volatile: p.Volatile}
	out.Set, out.Checks = set, tr.checks(p.Checks)
	for _, x := range p.Project {
		out.Project = append(out.Project, tr.expr(x))
	}
	if encoded := command.EncodePushdownExpr(&out.PushdownExpr); len(encoded) > 0 {
		out.Encoded = encoded
	}
	return out
}

// domains translates the domains of a new row. The columns that only the subtable has keep their values.
func (tr *translator) domains(named checked.Row) (row checked.Row) {
	for i := range tr.sub.Columns {
		if at := slices.Index(tr.columns, i); at >= 0 {
			row.Set(i, named.At(at))
		} else {
			row.Set(i, checked.OfColumn(tr.sub.Columns[i].Domain))
		}
	}
	return row
}

// modifyRows translates the parts of m that do not depend on its Source. assigned lists the columns in the SET clause.
func (tr *translator) modifyRows(m *ModifyRows, assigned []int) (out ModifyRows, err error) {
	t := tr.sub
	out = ModifyRows{Kind: m.Kind, Table: t, Named: tr.named, Once: m.Once, Checks: tr.checks(m.Checks),
		Serial: subtable.Renumber(m.Serial, tr.columns), Assigned: subtable.Renumber(assigned, tr.columns), Domains: tr.domains(m.Domains)}
	fromNewRow := func(columns []int) (set []command.Assignment) {
		for _, i := range columns {
			c := &t.Columns[i]
			set = append(set, command.Assignment{Column: i, Value: expr.NewColumn(len(t.Columns)+len(catalog.SystemColumns)+i, c.Type, c.Name)})
		}
		return set
	}
	set := fromNewRow(out.Assigned)
	generated, err := AffectedGeneratedColumns(t, set)
	if err != nil {
		return out, err
	}
	out.Assigned = append(out.Assigned, generated...)
	out.Program = tr.program(&m.Program, fromNewRow(out.Assigned))
	err = out.DecodeRules(tr.snap, set)
	return out, err
}

// SerialColumn returns the column whose sequence supplies the values of a column in m.Serial.
func (m *ModifyRows) SerialColumn(column int) *catalog.Column {
	if m.Named == nil {
		return &m.Table.Columns[column]
	}
	return &m.Named.Columns[subtable.Columns(m.Table, m.Named)[column]]
}

// ForSubtable returns the write of the rows that are stored in t. It has no Source. Each of its rows consists of the new and
// the old values of t's columns, followed by the row of m.Source.
func (m *ModifyRows) ForSubtable(snap *catalog.Snapshot, t *catalog.Table) (*ModifyRows, error) {
	tr := newTranslator(snap, m.Table, t)
	out, err := tr.modifyRows(m, m.Subtables.Set)
	out.OldRow = len(t.Columns)
	out.Checks = append(m.Subtables.Tenants.checks(t, false), out.Checks...)
	if m.NewRevision != 0 {
		out.NewRevision = 2*len(t.Columns) + m.NewRevision
	}
	for _, x := range m.Returning {
		out.Returning = append(out.Returning, tr.rewrite(x, func(c *expr.Column) expr.Expr {
			if c.Index < len(m.Table.Columns) {
				return tr.column(c)
			}
			return c.At(2*len(t.Columns) + c.Index)
		}))
	}
	return &out, cmp.Or(err, tr.err)
}

// ForSubtable returns the INSERT of the rows that belong in t. Its input rows are results of n.Values.
func (n *Insert) ForSubtable(snap *catalog.Snapshot, t *catalog.Table) (_ *Insert, err error) {
	tr := newTranslator(snap, n.Table, t)
	row := make([]expr.Expr, len(t.Columns))
	for i := range t.Columns {
		switch c := &t.Columns[i]; {
		case c.Dropped || c.Generated != nil:
		case !c.Hidden:
			row[i] = expr.NewColumn(slices.Index(tr.columns, i), c.Type, c.Name)
		case c.Default != nil: // the hidden key
			if row[i], err = expr.Decode(c.Default.Expr); err != nil {
				return nil, err
			}
		}
	}
	out := &Insert{Table: t, Named: n.Table, Rows: [][]expr.Expr{row}, Security: tr.checks(n.Security), Conflict: n.Conflict, AnyKey: n.AnyKey,
		CheckOptions: tr.checks(n.CheckOptions), Program: tr.program(&n.Program, nil), Returning: n.Returning, AfterRow: n.AfterRow, Domains: tr.domains(n.Domains)}
	out.Security = append(n.Tenants.checks(t, false), out.Security...)
	if n.Conflict != command.ConflictFails && !n.AnyKey {
		if out.Arbiters, err = n.arbitersIn(t); err != nil {
			return nil, err
		}
	}
	if u := n.Updates; u != nil {
		out.Updates = &Upsert{Where: tr.expr(u.Where)}
		var assigned []int
		for _, s := range u.Assign {
			out.Updates.Assign = append(out.Updates.Assign, command.Assignment{Column: tr.columns[s.Column], Value: tr.expr(s.Value)})
			assigned = append(assigned, s.Column)
		}
		if out.Updates.ModifyRows, err = tr.modifyRows(&u.ModifyRows, assigned); err != nil {
			return nil, err
		}
		out.Updates.Checks = slices.Concat(n.Tenants.checks(t, true), n.Tenants.checks(t, false), out.Updates.Checks)
		out.Updates.OldRow = len(t.Columns) + len(catalog.SystemColumns)
	}
	return out, cmp.Or(tr.err, out.DecodeRules(snap))
}

// arbitersIn returns the indexes of a subtable that implement the conflict target, or nil if its storage key does.
func (n *Insert) arbitersIn(t *catalog.Table) (list []*catalog.Index, _ error) {
	names := []string{n.Table.KeyName}
	if n.Arbiters != nil {
		names = nil
		for _, x := range n.Arbiters {
			names = append(names, x.Name)
		}
	}
	for _, name := range names {
		match := n.Tree.IndexBelow(name, t)
		if match == "" {
			return nil, pgerror.New(pgerror.InvalidColumnReference, "there is no unique or exclusion constraint matching the ON CONFLICT specification")
		}
		i := slices.IndexFunc(t.Indexes, func(x catalog.Index) bool { return x.Name == match && !x.IsCompanion() })
		if i < 0 {
			return nil, nil
		}
		list = append(list, &t.Indexes[i])
	}
	return list, nil
}
