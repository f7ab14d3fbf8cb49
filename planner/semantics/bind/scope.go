package bind

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Scope holds the relations whose columns are visible in one query.
type Scope struct {
	Relations []*ScopeRelation
	level     *QueryLevel // link to the enclosing queries, or nil at the top level
	// skipped temporarily hides this scope's relations from nested queries (see rebindCTE).
	skipped bool
	// subqueries holds the correlated subqueries that read this scope's columns, keyed by their encoded syntax
	// trees. It is nil unless the query needs to detect identical subqueries (see dedupe).
	subqueries map[string]*expr.Subquery
}

// ScopeRelation is a table, view, subquery, function or join, under the name that the statement uses for it.
type ScopeRelation struct {
	Name         string // the alias or table name; empty if it cannot be referenced
	Schema       string // empty if the relation has an alias
	OriginalName string // the table's own name, if an alias hides it
	Columns      []ScopeColumn
	Read         bool              // the statement reads at least one of its columns
	readInText   bool              // the statement's text reads one, and not just a rewrite of it
	ReadsCTID    bool              // the statement reads its ctid
	scalar       bool              // a single-column function result; the relation name denotes that column
	Rows         logical.Relation  // the row source; nil for a join
	table        *catalog.Table    // set for a table or view
	nullable     bool              // an outer join may find no row of it
	matchMarker  *expr.Column      // see isNullExtended
	inJoin       *logical.Relation // the input of a join that holds rows, or nil
	isJoin       bool              // the relation is the alias of a join or of its USING columns
	WholeRow     *ScopeColumn      // for OLD and NEW in a trigger's condition; see dml.triggerRow
	resultType   datum.Type        // the composite type of a function's rows, if it has one
	// currentColumns is set for a relation in stored text, whose columns are those that existed when the text was stored.
	// It lists the present columns, which make up the table's whole row.
	currentColumns []ScopeColumn
	item           *FromItem // set while Bindings are recorded
}

// namedType returns the composite type of the relation's rows, or the zero Type if they have none.
func (r *ScopeRelation) namedType() datum.Type {
	if r.table != nil {
		return r.table.RowType()
	}
	return r.resultType
}

// ScopeColumn is a column of a ScopeRelation.
type ScopeColumn struct {
	Name      string
	ownName   string // the name in the relation, if an alias or stored text uses another
	Label     string // display name, if it differs from name
	qualifier string // relation name to display, if the query has several relations
	Typ       datum.Type
	Collation *derivation
	Known     checked.Domain
	Index     logical.ColumnID
	X         expr.Expr // the expression of a computed column; nil to use index
	hidden    bool      // omitted from the expansion of *
	merged    bool      // merged by JOIN ... USING; needs a table qualifier
	table     object.OID
	Attr      uint16         // index into the table's columns plus one; 0 for a system column
	Relation  *ScopeRelation // the owning relation, for a table or view column
	// Requirements lists the privileges needed to read the column, if it belongs to a view that the statement
	// writes through.
	Requirements []catalog.RequiredPrivilege
	// ComputedFrom is set only for PostgreSQL's system columns (ctid, xmin and so on), which are not stored. It
	// identifies the table row from which the column is computed. The index field of these columns is -1.
	ComputedFrom *tableRowRef
	// derived is true for an output column of a subquery. Reading the column requires no privileges, even if the
	// table field is set.
	derived  bool
	fromXmin bool                // the column of a subquery or view is computed from xmin
	field    *resolve.NamedField // set in stored text for a column of a function that returns a named type
	drift    columnDrift
	origin   *FromColumn // set while Bindings are recorded
}

// ColumnBinder resolves references to columns and relations in a Scope and in the scopes that enclose it.
type ColumnBinder struct {
	ctx        context.Context
	budget     *resolve.Budget
	names      *Resolver
	privileges *resolve.Privileges
	optimizer  *core.Planner

	// Positions maps column references to their positions in the statement text, for errors that are detected later.
	Positions map[*expr.Column]int
	Domains   knownDomains
	system    systemColumnUse
}

// TableRelation returns the scope entry for a table or view whose columns are numbered from base.
func (b *ColumnBinder) TableRelation(t *catalog.Table, ref *ast.Table, base logical.ColumnID) (*ScopeRelation, error) {
	r := &ScopeRelation{Name: t.Name, Schema: b.names.SchemaName(t.Schema), table: t}
	if ref.Alias != "" {
		r.Name, r.Schema, r.OriginalName = ref.Alias, "", t.Name
	}
	if r.Columns = tableColumns(t, base); t.IsView() {
		r.Columns = ColumnsOfView(t, base)
	}
	for i := range r.Columns {
		c := &r.Columns[i]
		c.Relation = r
		if c.Attr > 0 && !c.hidden {
			c.Known = checked.OfColumn(t.Columns[c.Attr-1].Domain)
		}
	}
	return r, NameColumns(b.names.Stored, r, t, ref)
}

func tableColumns(t *catalog.Table, base logical.ColumnID) []ScopeColumn {
	columns := ownColumns(t, base)
	for i, c := range catalog.SystemColumns {
		columns = append(columns, ScopeColumn{Name: c.Name, Typ: c.Type, Index: base + len(t.Columns) + i, hidden: true,
			table: t.OID})
	}
	row := &tableRowRef{t, base}
	for _, c := range postgresSystemColumns {
		columns = append(columns, ScopeColumn{Name: c.Name, Typ: c.Type, Index: -1, hidden: true, table: t.OID, ComputedFrom: row})
	}
	return columns
}

func ownColumns(t *catalog.Table, base logical.ColumnID) []ScopeColumn {
	columns := make([]ScopeColumn, 0, len(t.Columns)+len(catalog.SystemColumns)+len(postgresSystemColumns))
	for i, c := range t.Columns {
		if c.Dropped || c.GroupCopy || c.IndexValue {
			continue
		}
		columns = append(columns, ScopeColumn{Name: c.Name, Typ: c.Type, Index: base + i, hidden: c.Hidden,
			table: t.OID, Attr: uint16(i + 1), Collation: ColumnCollation(&c)})
	}
	return columns
}

// rename applies the column aliases of t AS a (x, y). The last argument is "table" or "join", and selects the error
// message for too many aliases.
func (r *ScopeRelation) rename(names []ast.Ident, what string) error {
	i := 0
	for c := range r.Columns {
		if r.Columns[c].hidden || i >= len(names) {
			continue
		}
		r.Columns[c].ownName = cmp.Or(r.Columns[c].ownName, r.Columns[c].Name)
		r.Columns[c].Name = names[i].Name
		i++
	}
	if i < len(names) {
		if what == "join" {
			return pgerror.New(pgerror.SyntaxError, "column alias list for \"%s\" has too many entries", r.Name)
		}
		return pgerror.New(pgerror.InvalidColumnReference, "table %q has %d columns available but %d columns specified",
			r.Name, i, len(names))
	}
	return nil
}

// columnSet selects the columns that a name may refer to.
type columnSet bool

const (
	// postgresColumns omits the hidden columns that only ssmr has, such as _revision. Applications use their names for other things.
	postgresColumns columnSet = false
	allColumns      columnSet = true
)

func (set columnSet) hasNamed(c *ScopeColumn, name string) bool {
	return c.Name == name && (set == allColumns || !c.hidden || !strings.HasPrefix(name, "_"))
}

// column resolves a column reference in s only, without searching enclosing scopes.
func (b *ColumnBinder) column(s *Scope, ref *ast.ColumnRef, set columnSet) (ScopeColumn, *ScopeRelation, error) {
	name := ref.Parts[len(ref.Parts)-1]
	if len(ref.Parts) == 1 {
		return b.bareColumn(s, name, ref, set)
	}
	r, err := b.qualifier(s, ref.Parts[:len(ref.Parts)-1], ref)
	if err != nil {
		return ScopeColumn{}, nil, err
	}
	var found *ScopeColumn
	for i := range r.Columns {
		if !set.hasNamed(&r.Columns[i], name) {
			continue
		}
		if found != nil {
			return *found, nil, pgerror.New(pgerror.AmbiguousColumn, "column reference %q is ambiguous", name).At(ref.Position())
		}
		found = &r.Columns[i]
	}
	if found == nil {
		return ScopeColumn{}, r, pgerror.New(pgerror.UndefinedColumn, "column %s.%s does not exist", r.Name, name).At(ref.Position())
	}
	return *found, r, nil
}

func (b *ColumnBinder) bareColumn(s *Scope, name string, ref *ast.ColumnRef, set columnSet) (found ScopeColumn, in *ScopeRelation, err error) {
	for _, r := range s.Relations {
		if err := b.budget.Interrupted(); err != nil {
			return found, nil, err
		}
		for i := range r.Columns {
			c := &r.Columns[i]
			if !set.hasNamed(c, name) || c.merged {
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

// qualifier returns the relation in s that [catalog.][schema.]table names.
func (b *ColumnBinder) qualifier(s *Scope, parts []string, at ast.Node) (*ScopeRelation, error) {
	schema, name := "", parts[len(parts)-1]
	switch {
	case len(parts) == 3:
		if err := b.names.CheckQualifier(at, parts[0], parts[1], name); err != nil {
			return nil, err
		}
		schema = parts[1]
	case len(parts) == 2:
		schema = parts[0]
	case len(parts) > 3:
		return nil, pgerror.New(pgerror.SyntaxError, "improper qualified name (too many dotted names): %s", strings.Join(parts, ".")).At(at.Position())
	}
	for _, r := range s.Relations {
		if r.Name == name && (schema == "" || schema == r.Schema) {
			return r, nil
		}
	}
	return nil, missingRelation(s, name, at)
}

// missingRelation returns the error for a table qualifier that does not name a visible relation.
func missingRelation(s *Scope, name string, at ast.Node) error {
	reachable := s.Relations
	for ; s != nil; s = s.outer() {
		for _, r := range s.Relations {
			if r.OriginalName == name {
				return pgerror.New(pgerror.UndefinedTable, "invalid reference to FROM-clause entry for table %q", name).
					WithHint("Perhaps you meant to reference the table alias %q.", r.Name).At(at.Position())
			}
		}
		isSibling := reachable
		if s.level != nil {
			if slices.ContainsFunc(s.level.barred, func(r *ScopeRelation) bool { return r.Name == name }) {
				return pgerror.New(pgerror.InvalidColumnReference, "invalid reference to FROM-clause entry for table %q", name).
					WithDetail("The combining JOIN type must be INNER or LEFT for a LATERAL reference.").At(at.Position())
			}
			isSibling = append(isSibling[:len(isSibling):len(isSibling)], s.level.Siblings...)
		}
		for _, r := range isSibling {
			if r.Name == name {
				return pgerror.New(pgerror.UndefinedTable, "invalid reference to FROM-clause entry for table %q", name).
					WithHint("There is an entry for table %q, but it cannot be referenced from this part of the query.", name).At(at.Position())
			}
		}
		reachable = nil
	}
	return pgerror.New(pgerror.UndefinedTable, "missing FROM-clause entry for table %q", name).At(at.Position())
}

// reference returns the expression that reads c. It records the required privileges and the position of the
// reference.
func (b *ColumnBinder) reference(c ScopeColumn, at ast.Node) expr.Expr {
	if ref, ok := at.(*ast.ColumnRef); ok && !ref.Star {
		b.names.Bindings().noteColumn(ref, c.origin)
	}
	name := c.Name
	if c.Label != "" {
		name = c.Label
	}
	if c.table != 0 && !c.derived {
		b.privileges.RequireTable(c.table, privilege.Select, c.privilegeColumns()...)
	}
	if c.field != nil {
		b.names.NoteField(*c.field)
	}
	for _, n := range c.Requirements {
		resolve.AddRequiredColumns(b.privileges.Record(n), n.Columns)
	}
	if c.Relation != nil {
		c.Relation.Read = true
		c.Relation.readInText = c.Relation.readInText || at != nil && at.Position() > 0
		c.Relation.ReadsCTID = c.Relation.ReadsCTID || c.ComputedFrom != nil && c.Name == "ctid"
	}
	b.system.noteReference(&c)
	if c.ComputedFrom != nil && c.X == nil {
		return c.ComputedFrom.column(&c)
	}
	index := c.Index
	if c.X != nil {
		plain, ok := c.X.(*expr.Column)
		if !ok {
			b.budget.CountMemory(expr.Size(c.X) * resolve.NodeBytes)
			if field, ok := c.X.(*expr.Field); ok && !c.Known.IsZero() { // another reference may be cast to the base type
				c.X = new(*field)
			}
			b.NoteDomain(c.X, c.Known)
			return c.X
		}
		index, name = plain.Index, plain.Name
	}
	e := expr.NewColumn(index, c.Typ, name)
	e.Relation = c.qualifier
	b.Positions[e] = at.Position()
	if c.fromXmin {
		b.system.noteXminValue(e)
	}
	b.NoteDomain(e, c.Known)
	return e
}

// RowScope returns a scope that contains only t's own columns, for binding an expression that is stored with the
// table.
func RowScope(t *catalog.Table) *Scope {
	r := &ScopeRelation{Name: t.Name, Columns: ownColumns(t, 0)}
	for i := range r.Columns {
		r.Columns[i].table = 0 // defining the expression requires no SELECT privilege
	}
	return &Scope{Relations: []*ScopeRelation{r}}
}

// star expands * and t.*.
func (b *ColumnBinder) star(ref *ast.ColumnRef, s *Scope) ([]OutputColumn, error) {
	relations, in := s.Relations, s
	if len(ref.Parts) > 0 {
		r, at, err := b.findRelation(s, ref.Parts, ref)
		if err != nil {
			return nil, err
		}
		relations, in = []*ScopeRelation{r}, at
	} else if len(relations) == 0 {
		return nil, pgerror.New(pgerror.SyntaxError, "SELECT * with no tables specified is not valid").At(ref.Position())
	}
	var out []OutputColumn
	for _, r := range relations {
		for _, c := range r.Columns {
			if c.hidden || c.merged && len(ref.Parts) == 0 {
				continue
			}
			b.budget.CountMemory(resolve.ColumnBytes)
			if err := b.budget.CountNode(); err != nil {
				return nil, err
			}
			x, err := b.correlate(b.reference(c, ref), in, s)
			if err != nil {
				return nil, err
			}
			out = append(out, OutputColumn{X: x, Name: c.Name, table: c.table, attr: c.Attr, at: ref, collation: c.Collation, Known: c.Known, origin: c.origin})
		}
	}
	return out, nil
}

// relationNamed returns the relation if ref is a whole-row reference. It returns nil if ref names a column or is
// undefined.
func (b *ColumnBinder) relationNamed(ref *ast.ColumnRef, p *ClauseContext) *ScopeRelation {
	if p.Scope == nil || len(ref.Parts) != 1 {
		return nil
	}
	if _, _, err := b.findColumn(p.Scope, ref); !isUndefinedColumn(err) {
		return nil
	}
	r, _, err := b.findRelation(p.Scope, ref.Parts, ref)
	if err != nil || r.scalar {
		return nil
	}
	return r
}

// isNullExtended returns an expression that is true if an outer join found no matching row in r.
func (b *ColumnBinder) isNullExtended(r *ScopeRelation, fields []expr.Expr, n ast.Node) (expr.Expr, error) {
	switch r.Rows.(type) {
	case *logical.ComputedRows, *logical.CTEReference:
		if !r.nullable {
			return expr.NewBool(false), nil
		}
	case nil:
		if r.isJoin { // as in PostgreSQL 15, the row is built from the columns above all joins
			return expr.NewBool(false), nil
		}
	}
	if marker := b.markerOf(r, n); marker != nil {
		return expr.NewIsNull(marker, false)
	}
	all := make([]expr.Expr, len(fields))
	for i, x := range fields {
		var err error
		if all[i], err = expr.NewIsNull(x, false); err != nil {
			return nil, err
		}
	}
	return expr.NewAnd(all...)
}

// markerOf returns a column that is not NULL in any row of r, which it adds if necessary. It returns nil if it cannot.
func (b *ColumnBinder) markerOf(r *ScopeRelation, n ast.Node) expr.Expr {
	if r.matchMarker != nil {
		return r.matchMarker
	}
	switch rows := r.Rows.(type) {
	case *logical.Table:
		if at := slices.IndexFunc(r.Columns, func(c ScopeColumn) bool { return c.hidden && c.Attr == 0 }); at >= 0 {
			system := r.Columns[at]
			system.derived = true // its value is not revealed, so it needs no privilege
			return b.reference(system, n)
		}
	case *logical.Subquery:
		return r.addMarker(rows)
	case *logical.CTEReference:
		if r.inJoin != nil && !rows.Working { // other references share the query, so a subquery around this one gets the marker
			inner := &logical.CTEReference{Base: b.optimizer.NewColumnIDs(len(r.Columns)), With: rows.With}
			around := &logical.Subquery{Base: rows.Base, Query: &logical.Select{From: inner}}
			for i, c := range r.Columns {
				around.Query.Output = append(around.Query.Output, logical.Column{Expr: expr.NewColumn(inner.Base+i, c.Typ, c.Name), Name: c.Name})
			}
			*r.inJoin = around
			return r.addMarker(around)
		}
	case *logical.ComputedRows:
		if counted := withOrdinality(rows.Stage); counted != nil {
			rows.Stage = counted
			return expr.NewColumn(rows.Base+len(counted.Series), datum.Int8, "ordinality")
		}
		if call, ok := rows.Stage.(*plan.Values); ok && call.Columns == 1 && len(call.Rows) == 1 { // see rowsFromStage
			rows.Stage = &plan.Values{Rows: [][]expr.Expr{{call.Rows[0][0], expr.NewBool(true)}}, Columns: 2}
			r.matchMarker = expr.NewColumn(rows.Base+1, datum.Bool, "found")
			return r.matchMarker
		}
	}
	return nil
}

func (r *ScopeRelation) addMarker(rows *logical.Subquery) expr.Expr {
	q := rows.Query
	r.matchMarker = expr.NewColumn(rows.Base+len(q.Output), datum.Bool, "found")
	q.Output = append(q.Output, logical.Column{Expr: expr.NewBool(true), Name: "found"})
	return r.matchMarker
}

// ColumnByName returns the index of the named column of t, for use as an assignment target. It rejects system
// columns.
func ColumnByName(t *catalog.Table, name ast.Ident) (int, error) {
	for i, c := range t.Columns {
		if c.HasName(name.Name) {
			return i, nil
		}
	}
	if IsSystemColumn(name.Name) {
		return 0, pgerror.New(pgerror.FeatureNotSupported, "cannot assign to system column %q", name.Name).At(name.Position())
	}
	return 0, pgerror.New(pgerror.UndefinedColumn, "column %q of relation %q does not exist", name.Name, t.Name).At(name.Position())
}
