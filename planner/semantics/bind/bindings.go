package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Bindings records what the nodes of a definition's syntax tree were bound to. Package deparse prints the definition from it. The
// views and policies that the definition reads are not recorded.
type Bindings struct {
	Catalog *catalog.Snapshot
	// Root is a statement, or the expression of a row security condition. Returns means that the statement is the SELECT that
	// stands for a RETURN.
	Root    ast.Node
	Returns bool
	// Row is the row that a condition applies to. It is nil for a statement.
	Row *FromItem
	// Unconvertible names a construct of a text from before format.BoundDefinitions that has another meaning in canonical text.
	Unconvertible string

	// Bound has the bound form of each expression, before its context has converted it.
	Bound map[ast.Expr]expr.Expr
	// Literals has the value of each string literal whose context has given it a type.
	Literals map[*ast.Literal]*expr.Const
	// Columns and Arguments hold what the names in expressions denote.
	Columns   map[*ast.ColumnRef]*FromColumn
	Arguments map[*ast.ColumnRef]plan.Variable
	// Outputs has the index of the output column for each name in ORDER BY, GROUP BY or DISTINCT ON that denotes one.
	Outputs map[ast.Expr]int
	// Fields has the current name of each selected field that was renamed.
	Fields map[*ast.Field]string
	// Stars has the expansion of each *, t.* and (x).*.
	Stars map[ast.Expr][]ast.SelectItem
	// Equivalents maps an alternative notation to the usual one, such as t.f to f(t).
	Equivalents map[ast.Expr]ast.Expr
	// Routines and Operators hold the user-defined overloads that were chosen.
	Routines  map[*ast.Call]Overload
	Operators map[ast.Operator]Overload

	binder     *ExprBinder
	names      *resolve.StoredNames
	selections map[*ast.Select]*SelectBuilder
	items      map[itemKey]*FromItem
	replace    func(ast.Expr) (expr.Expr, error) // set while Rebind is running
}

// Overload is a user-defined routine or operator, with the declared type for each argument of one call.
type Overload struct {
	*catalog.Definition
	Args []catalog.TypeRef
}

// Record makes b record the bindings of root. n must be the names of root.
func (b *Binder) Record(root ast.Node, n *resolve.StoredNames) *Bindings {
	m := &Bindings{
		Catalog: b.Config.Catalog, Root: root,
		Bound: map[ast.Expr]expr.Expr{}, Literals: map[*ast.Literal]*expr.Const{}, Columns: map[*ast.ColumnRef]*FromColumn{},
		Arguments: map[*ast.ColumnRef]plan.Variable{}, Outputs: map[ast.Expr]int{}, Fields: map[*ast.Field]string{},
		Stars: map[ast.Expr][]ast.SelectItem{}, Equivalents: map[ast.Expr]ast.Expr{},
		Routines: map[*ast.Call]Overload{}, Operators: map[ast.Operator]Overload{},
		binder: &b.Exprs, names: n, selections: map[*ast.Select]*SelectBuilder{}, items: map[itemKey]*FromItem{},
	}
	if b.Names.Recorded == nil {
		b.Names.Recorded = make(map[*resolve.StoredNames]*Bindings)
	}
	b.Names.Recorded[n] = m
	return m
}

// Bindings returns the Bindings of the text that is being bound, or nil if they are not recorded. The methods whose names begin
// with "note" do nothing on nil.
func (r *Resolver) Bindings() *Bindings {
	return r.Recorded[r.Stored]
}

// Tables returns the tables that the definition uses. The first element is the definition's own view, table or routine.
func (m *Bindings) Tables() []catalog.ReferencedTable { return m.names.Tables }

// Format returns the settings with which the literals were read.
func (m *Bindings) Format() *datum.Format { return m.binder.Config.Format }

// enter restores the names of the definition, until the returned function is called.
func (m *Bindings) enter() (leave func()) {
	r := m.binder.Names
	around := r.Stored
	r.Stored = m.names
	return func() { r.Stored = around }
}

// Type returns the type that a name in the definition denotes.
func (m *Bindings) Type(n ast.TypeName) (catalog.TypeRef, error) {
	defer m.enter()()
	t, domain, err := m.binder.Names.TypeOrDomain(n)
	if domain == nil {
		return catalog.TypeRef{Type: t}, err
	}
	return catalog.TypeRef{Type: t, Domain: domain.OID, DomainArray: domain.Array}, err
}

// Collation returns the collation that a name in the definition denotes.
func (m *Bindings) Collation(n ast.TableName) (resolve.CollationRef, error) {
	defer m.enter()()
	return m.binder.Names.Collation(n)
}

// ColumnName returns the current name of the column of t that the definition assigns under the given name.
func (m *Bindings) ColumnName(t *catalog.Table, name string) string {
	return m.names.CurrentColumnName(t, name)
}

// OutputTypes returns the types of the output columns of a query in the definition. It returns nil for a query that was
// rewritten, such as a recursive one.
func (m *Bindings) OutputTypes(s *ast.Select) (types []datum.Type) {
	if sel := m.selections[s]; sel != nil {
		for i := range sel.Items {
			types = append(types, sel.Items[i].X.Type())
		}
	}
	return types
}

// Rebind binds e again, without any columns in scope. It first passes each subexpression to the replace callback. A
// non-nil result is used as the subexpression's bound form. After a nil result, the subexpression is bound normally.
func (m *Bindings) Rebind(e ast.Expr, replace func(ast.Expr) (expr.Expr, error)) (expr.Expr, error) {
	defer m.enter()()
	around := m.replace
	defer func() { m.replace = around }()
	m.replace = replace
	return m.binder.Expr(e, &ClauseContext{})
}

// isRebinding reports whether Rebind is running. m may be nil.
func (m *Bindings) isRebinding() bool { return m != nil && m.replace != nil }

// expr wraps ExprBinder.expr and records the result.
func (m *Bindings) expr(e ast.Expr, p *ClauseContext) (x expr.Expr, err error) {
	if err := m.binder.Budget.ReserveMemory(resolve.NodeBytes); err != nil {
		return nil, err
	}
	if m.replace != nil {
		if x, err = m.replace(e); x != nil || err != nil {
			return x, err
		}
		return m.binder.expr(e, p)
	}
	if x, err = m.binder.expr(e, p); err != nil {
		return nil, err
	}
	m.Bound[e] = x
	return x, nil
}

// stringLiteral binds a string literal. When its context gives it a type, the value is recorded.
func (m *Bindings) stringLiteral(l *ast.Literal) *expr.Const {
	note := func(v datum.Datum, t datum.Type) {
		// The field of a row constructor is first read as text, and again when the row gets a composite type.
		if m.Literals[l] == nil || !t.Is(datum.Text) {
			m.Literals[l] = expr.NewConst(v, t)
			m.binder.Names.NoteAllFields(t)
		}
	}
	return m.binder.Literals.WithObserver(note).String(l.Text)
}

func (m *Bindings) noteSelection(s *ast.Select, sel *SelectBuilder) {
	if m != nil {
		m.selections[s] = sel
	}
}

func (m *Bindings) noteOutput(e ast.Expr, index int) {
	if m != nil {
		m.Outputs[e] = index
	}
}

func (m *Bindings) noteField(e *ast.Field, name string) {
	if m != nil {
		m.Fields[e] = name
	}
}

func (m *Bindings) noteArgument(e *ast.ColumnRef, v *variableMatch) {
	if m != nil && v != nil {
		m.Arguments[e] = v.Variable
	}
}

// noteStar records the columns that e has expanded to.
func (m *Bindings) noteStar(e ast.Expr, columns []OutputColumn) {
	if m == nil {
		return
	}
	items := make([]ast.SelectItem, len(columns))
	for i, c := range columns {
		items[i] = ast.SelectItem{Expr: SelectField(e, c.Name), Alias: c.Name}
		ref, isName := items[i].Expr.(*ast.ColumnRef)
		switch {
		case c.origin != nil:
			ref = &ast.ColumnRef{Parts: []string{c.Name}}
			items[i].Expr = ref
			m.noteColumn(ref, c.origin)
		case isName:
			m.noteArgument(ref, m.binder.FindVariable(ref.Parts))
		}
		m.Bound[items[i].Expr] = c.X
	}
	m.Stars[e] = items
}

func (m *Bindings) noteRoutine(e *ast.Call, match *routineMatch) {
	if m == nil {
		return
	}
	args := make([]catalog.TypeRef, len(match.positions))
	for i, at := range match.positions {
		args[i] = match.params[at].Type
		if match.isCollected(at) {
			args[i].Type, args[i].DomainArray = expr.VariadicElement(args[i].Type), false
		}
	}
	m.Routines[e] = Overload{match.def, args}
}

func (m *Bindings) noteOperator(op ast.Operator, d *catalog.Definition) {
	if m != nil {
		operands := []catalog.TypeRef{d.Operator.Left, d.Operator.Right}
		m.Operators[op] = Overload{d, slices.DeleteFunc(operands, func(t catalog.TypeRef) bool { return t.Type.OID == 0 })}
	}
}

// equivalent binds e as same, which is the usual notation for it.
func (b *ExprBinder) equivalent(e, same ast.Expr, p *ClauseContext) (expr.Expr, error) {
	if m := b.Names.Bindings(); m != nil && !m.isRebinding() {
		m.Equivalents[e] = same
	}
	return b.Expr(same, p)
}

// SelectField returns x.name for x.*, or (x).name for (x).*.
func SelectField(star ast.Expr, name string) ast.Expr {
	if ref, ok := star.(*ast.ColumnRef); ok {
		return &ast.ColumnRef{Pos: ref.Pos, Parts: append(slices.Clone(ref.Parts), name)}
	}
	field := *star.(*ast.Field)
	field.Name = name
	return &field
}
