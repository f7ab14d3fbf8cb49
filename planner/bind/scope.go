package bind

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/privilege"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/logical"
)

// scope is what column names can refer to in one query.
type Scope struct {
	relations []*relation
	level     *level // the queries around it; nil: none
	// skipped says that queries within it do not see its relations for now (see bindAgain).
	skipped bool
	// queries are the subqueries over its rows, by their trees; nil where nobody compares them (see sameQuery).
	queries map[string]*expr.Subquery
}

// relation is a table that a statement names, under the name that it gives it.
type relation struct {
	name     string // alias, or the table's name; "": it cannot be named
	schema   string // "" where the relation has an alias
	hiddenBy string // the table's name where an alias hides it
	columns  []scopeColumn
	read     bool             // the statement reads columns of it
	scalar   bool             // a function's values: its name means them, too
	rows     logical.Relation // nil: those of a join
	found    *expr.Column     // of a query in FROM: see missingRow
}

// scopeColumn is a column as a scope knows it.
type scopeColumn struct {
	name   string
	label  string // for people, where it is not the name
	of     string // the relation's name, for people, where it is not the only one
	typ    datum.Type
	index  logical.ColumnID
	x      expr.Expr // what it is where it is no column of a relation; nil: the column index
	hidden bool      // from *
	merged bool      // by JOIN ... USING: found behind the relation's name alone
	table  object.OID
	attr   uint16    // from 1; 0: a system column
	in     *relation // of a table
	// needs are what it takes to read the column, where it is one of a view that is written.
	needs []catalog.Need
	// computed is what a column is computed from that no row has: PostgreSQL's system columns, whose index is -1.
	computed *tableRow
	// derived says that the column is one of a query: who reads it needs no rights on table.
	derived bool
}

// tableRelation makes the relation of a table whose row begins at base.
func (b *Binder) tableRelation(t *catalog.Table, ref *ast.Table, base logical.ColumnID) (*relation, error) {
	r := &relation{name: t.Name, schema: b.SchemaName(t.Schema)}
	if ref.Alias != "" {
		r.name, r.schema, r.hiddenBy = ref.Alias, "", t.Name
	}
	if r.columns = tableColumns(t, base); t.IsView() {
		r.columns = viewColumns(t, base)
	}
	if b.naming != nil {
		b.naming.restore(r, t, ref.Name)
	}
	for i := range r.columns {
		r.columns[i].in = r
	}
	if err := r.rename(ref.Columns, "table"); err != nil {
		return nil, err
	}
	return r, nil
}

func tableColumns(t *catalog.Table, base logical.ColumnID) []scopeColumn {
	columns := ownColumns(t, base)
	for i, c := range catalog.SystemColumns {
		columns = append(columns, scopeColumn{name: c.Name, typ: c.Type, index: base + len(t.Columns) + i, hidden: true,
			table: t.OID})
	}
	row := &tableRow{t, base}
	for _, c := range postgresColumns {
		columns = append(columns, scopeColumn{name: c.Name, typ: c.Type, index: -1, hidden: true, table: t.OID, computed: row})
	}
	return columns
}

func ownColumns(t *catalog.Table, base logical.ColumnID) []scopeColumn {
	columns := make([]scopeColumn, 0, len(t.Columns)+len(catalog.SystemColumns)+len(postgresColumns))
	for i, c := range t.Columns {
		if c.Dropped {
			continue
		}
		columns = append(columns, scopeColumn{name: c.Name, typ: c.Type, index: base + i, hidden: c.Hidden,
			table: t.OID, attr: uint16(i + 1)})
	}
	return columns
}

// rename gives columns the names of an alias's list: t AS a (x, y). what is "table" or "join".
func (r *relation) rename(names []ast.Ident, what string) error {
	i := 0
	for c := range r.columns {
		if r.columns[c].hidden || i >= len(names) {
			continue
		}
		r.columns[c].name = names[i].Name
		i++
	}
	if i < len(names) {
		if what == "join" {
			return pgerror.New(pgerror.SyntaxError, "column alias list for \"%s\" has too many entries", r.name)
		}
		return pgerror.New(pgerror.InvalidColumnReference, "table %q has %d columns available but %d columns specified",
			r.name, i, len(names))
	}
	return nil
}

// column resolves a name to a column of the scope itself.
func (b *Binder) column(s *Scope, ref *ast.ColumnRef) (scopeColumn, *relation, error) {
	name := ref.Parts[len(ref.Parts)-1]
	if len(ref.Parts) == 1 {
		return b.bareColumn(s, name, ref)
	}
	r, err := b.qualifier(s, ref.Parts[:len(ref.Parts)-1], ref)
	if err != nil {
		return scopeColumn{}, nil, err
	}
	var found *scopeColumn
	for i := range r.columns {
		if r.columns[i].name != name {
			continue
		}
		if found != nil {
			return *found, nil, pgerror.New(pgerror.AmbiguousColumn, "column reference %q is ambiguous", name).At(ref.Position())
		}
		found = &r.columns[i]
	}
	if found == nil {
		return scopeColumn{}, r, pgerror.New(pgerror.UndefinedColumn, "column %s.%s does not exist", r.name, name).At(ref.Position())
	}
	return *found, r, nil
}

func (b *Binder) bareColumn(s *Scope, name string, ref *ast.ColumnRef) (found scopeColumn, in *relation, err error) {
	for _, r := range s.relations {
		if err := b.Interrupted(); err != nil {
			return found, nil, err
		}
		for i := range r.columns {
			c := &r.columns[i]
			if c.name != name || c.merged {
				continue
			}
			if in != nil {
				return found, in, pgerror.New(pgerror.AmbiguousColumn, "column reference %q is ambiguous", name).At(ref.Position())
			}
			found, in = *c, r
		}
	}
	if in != nil {
		return found, in, nil
	}
	return found, nil, pgerror.New(pgerror.UndefinedColumn, "column %q does not exist", name).At(ref.Position())
}

// qualifier finds the relation of the scope that [catalog.][schema.]table names.
func (b *Binder) qualifier(s *Scope, parts []string, at ast.Node) (*relation, error) {
	schema, name := "", parts[len(parts)-1]
	switch {
	case len(parts) == 3:
		if err := b.CheckDatabase(parts[0], strings.Join(parts, "."), at); err != nil {
			return nil, err
		}
		schema = parts[1]
	case len(parts) == 2:
		schema = parts[0]
	case len(parts) > 3:
		return nil, pgerror.New(pgerror.SyntaxError, "improper qualified name (too many dotted names): %s", strings.Join(parts, ".")).At(at.Position())
	}
	for _, r := range s.relations {
		if r.name == name && (schema == "" || schema == r.schema) {
			return r, nil
		}
	}
	return nil, missingRelation(s, name, at)
}

// missingRelation is the error that a name is not that of a relation in reach.
func missingRelation(s *Scope, name string, at ast.Node) error {
	reachable := s.relations
	for ; s != nil; s = s.outer() {
		for _, r := range s.relations {
			if r.hiddenBy == name {
				return pgerror.New(pgerror.UndefinedTable, "invalid reference to FROM-clause entry for table %q", name).
					WithHint("Perhaps you meant to reference the table alias %q.", r.name).At(at.Position())
			}
		}
		beside := reachable
		if s.level != nil {
			if slices.ContainsFunc(s.level.barred, func(r *relation) bool { return r.name == name }) {
				return pgerror.New(pgerror.InvalidColumnReference, "invalid reference to FROM-clause entry for table %q", name).
					WithDetail("The combining JOIN type must be INNER or LEFT for a LATERAL reference.").At(at.Position())
			}
			beside = append(beside[:len(beside):len(beside)], s.level.beside...)
		}
		for _, r := range beside {
			if r.name == name {
				return pgerror.New(pgerror.UndefinedTable, "invalid reference to FROM-clause entry for table %q", name).
					WithHint("There is an entry for table %q, but it cannot be referenced from this part of the query.", name).At(at.Position())
			}
		}
		reachable = nil
	}
	return pgerror.New(pgerror.UndefinedTable, "missing FROM-clause entry for table %q", name).At(at.Position())
}

// CheckDatabase checks the first part of a three-part name.
func (b *Binder) CheckDatabase(name, whole string, at ast.Node) error {
	if b.Config.Database == "" || name == b.Config.Database {
		return nil
	}
	return pgerror.New(pgerror.FeatureNotSupported, "cross-database references are not implemented: %s", whole).At(at.Position())
}

// reference makes the expression for a column and remembers where it stood.
func (b *Binder) reference(c scopeColumn, at ast.Node) expr.Expr {
	name := c.name
	if c.label != "" {
		name = c.label
	}
	if c.table != 0 && !c.derived {
		b.Need(c.table, privilege.Select, c.privilegeColumns()...)
	}
	for _, n := range c.needs {
		needColumns(b.note(n), n.Columns)
	}
	if c.in != nil {
		c.in.read = true
	}
	if c.computed != nil && c.x == nil {
		return c.computed.column(&c)
	}
	index := c.index
	if c.x != nil {
		plain, ok := c.x.(*expr.Column)
		if !ok {
			b.grow(expr.Size(c.x) * nodeBytes)
			return c.x
		}
		index, name = plain.Index, plain.Name
	}
	e := expr.NewColumn(index, c.typ, name)
	e.Of = c.of
	b.where[e] = at.Position()
	return e
}

// RowScope is what a condition on the rows of a table can refer to: its own columns.
func RowScope(t *catalog.Table) *Scope {
	r := &relation{name: t.Name, columns: ownColumns(t, 0)}
	for i := range r.columns {
		r.columns[i].table = 0 // who makes the condition need not be allowed to read
	}
	return &Scope{relations: []*relation{r}}
}
