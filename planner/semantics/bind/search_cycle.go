package bind

import (
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Internal aliases in the queries that SEARCH and CYCLE are rewritten to. The surrounding spaces keep them distinct
// from user names.
const (
	baseRows = " base "
	stepRows = " step "
)

// searchCycleRewriter rewrites a recursive WITH query to compute the columns that its SEARCH and CYCLE clauses add.
// Those columns record how each row was reached.
type searchCycleRewriter struct {
	*ast.CTE
}

// names returns the names of the added columns.
func (m searchCycleRewriter) names() (list []ast.Ident) {
	if m.Search != nil {
		list = append(list, m.Search.Set)
	}
	if m.Cycle != nil {
		list = append(list, m.Cycle.Set, m.Cycle.Using)
	}
	return list
}

// check rejects references to unknown columns, and added columns whose names are already in use. columns lists the
// query's own columns.
func (m searchCycleRewriter) check(columns []string) error {
	check := func(clause string, of []ast.Ident) error {
		for i, c := range of {
			if !slices.Contains(columns, c.Name) {
				return pgerror.New(pgerror.SyntaxError, "%s column \"%s\" not in WITH query column list", clause, c.Name).At(c.Position())
			}
			if slices.ContainsFunc(of[:i], func(other ast.Ident) bool { return other.Name == c.Name }) {
				return pgerror.New(pgerror.DuplicateColumn, "%s column \"%s\" specified more than once", clause, c.Name).At(c.Position())
			}
		}
		return nil
	}
	if m.Search != nil {
		if err := check("search", m.Search.By); err != nil {
			return err
		}
	}
	if m.Cycle != nil {
		if err := check("cycle", m.Cycle.Columns); err != nil {
			return err
		}
	}
	names := m.names()
	for i, n := range names {
		if slices.Contains(columns, n.Name) || slices.ContainsFunc(names[:i], func(other ast.Ident) bool { return other.Name == n.Name }) {
			return pgerror.New(pgerror.SyntaxError, "SEARCH or CYCLE column name \"%s\" is already used in the WITH query", n.Name).At(n.Position())
		}
	}
	return nil
}

// translateError adjusts an error from binding the rewritten non-recursive term. If the cause is a SEARCH or CYCLE
// column that the query lacks, it returns a message that reports this.
func (m searchCycleRewriter) translateError(err error) error {
	if pe := pgerror.As(err); pe != nil && pe.Code == pgerror.UndefinedColumn && strings.Contains(pe.Message, baseRows+".") {
		return pgerror.New(pgerror.SyntaxError, "a column of SEARCH or CYCLE is not in the WITH query column list").At(m.Position())
	}
	return err
}

// row builds ROW(before..., rows.c1, rows.c2, ...). The rows argument is the name of a relation, and c1, c2 and so
// on are the given columns.
func (m searchCycleRewriter) row(rows string, columns []ast.Ident, before ...ast.Expr) ast.Expr {
	r := &ast.Row{Pos: m.Pos, Explicit: true, Args: before}
	for _, c := range columns {
		r.Args = append(r.Args, ColumnRefNode(rows, c.Name))
	}
	return r
}

// cycleMark returns the value of the cycle mark column. The repeated argument is true for a row that closes a cycle.
func (m searchCycleRewriter) cycleMark(repeated bool) ast.Expr {
	switch {
	case m.Cycle.To == nil && repeated:
		return &ast.Literal{Pos: m.Cycle.Pos, Kind: ast.Bool, Text: "true"}
	case m.Cycle.To == nil:
		return &ast.Literal{Pos: m.Cycle.Pos, Kind: ast.Bool, Text: "false"}
	case repeated:
		return m.Cycle.To
	}
	return m.Cycle.Default
}

// selectAllFrom builds SELECT name.* FROM (q) AS name (columns).
func (m searchCycleRewriter) selectAllFrom(q *ast.Select, name string, columns []ast.Ident) *ast.Select {
	return &ast.Select{Pos: q.Pos, Items: []ast.SelectItem{{Expr: &ast.ColumnRef{Parts: []string{name}, Star: true}}},
		From: []ast.TableExpr{&ast.DerivedTable{Pos: q.Pos, Query: q, Alias: name, Columns: columns}}}
}

// base returns the non-recursive term q with the added columns.
func (m searchCycleRewriter) base(q *ast.Select) *ast.Select {
	out := m.selectAllFrom(q, baseRows, m.Columns)
	add := func(x ast.Expr, name ast.Ident) {
		out.Items = append(out.Items, ast.SelectItem{Expr: x, Alias: name.Name})
	}
	path := func(columns []ast.Ident) ast.Expr {
		return &ast.Array{Pos: m.Pos, Elems: []ast.Expr{m.row(baseRows, columns)}}
	}
	switch s := m.Search; {
	case s != nil && s.Breadth:
		add(m.row(baseRows, s.By, m.asBigint(IntegerLiteral(0))), s.Set)
	case s != nil:
		add(path(s.By), s.Set)
	}
	if c := m.Cycle; c != nil {
		add(m.cycleMark(false), c.Set)
		add(path(c.Columns), c.Using)
	}
	return out
}

func (m searchCycleRewriter) asBigint(x ast.Expr) ast.Expr {
	return &ast.Cast{Pos: m.Pos, X: x, Type: ast.TypeName{Pos: m.Pos, Name: "int8"}}
}

// step returns the recursive term q with the added columns, which are computed from those of the parent row.
// columns lists the query's own columns.
func (m searchCycleRewriter) step(q *ast.Select, columns []string) (*ast.Select, error) {
	from := ""
	for _, e := range q.From {
		if from == "" {
			from = m.selfReferenceName(e)
		}
	}
	if q.Op == ast.NoSetOp && len(q.From) == 0 {
		return nil, pgerror.New(pgerror.SyntaxError, "WITH query is not recursive").At(m.Position())
	}
	if q.Op != ast.NoSetOp || q.Values != nil || from == "" {
		return nil, pgerror.NotSupported("SEARCH or CYCLE of a query that does not refer to itself in its own FROM").At(m.Position())
	}
	inner := *q
	inner.Items = slices.Clone(q.Items)
	names := make([]ast.Ident, len(columns))
	for i, name := range columns {
		names[i].Name = name
	}
	for _, n := range m.names() {
		inner.Items = append(inner.Items, ast.SelectItem{Expr: ColumnRefNode(from, n.Name)})
		names = append(names, n)
	}
	out := m.selectAllFrom(&inner, stepRows, names)
	out.Items = nil
	for _, name := range columns {
		out.Items = append(out.Items, ast.SelectItem{Expr: ColumnRefNode(stepRows, name)})
	}
	add := func(x ast.Expr) { out.Items = append(out.Items, ast.SelectItem{Expr: x}) }
	longer := func(path ast.Ident, columns []ast.Ident) ast.Expr {
		return &ast.Binary{Pos: m.Pos, Op: BuiltinOperator("||"), L: ColumnRefNode(stepRows, path.Name), R: m.row(stepRows, columns)}
	}
	switch s := m.Search; {
	case s != nil && s.Breadth:
		depth := &ast.Field{Pos: m.Pos, X: ColumnRefNode(stepRows, s.Set.Name), Name: "f1"}
		add(m.row(stepRows, s.By, &ast.Binary{Pos: m.Pos, Op: BuiltinOperator("+"), L: m.asBigint(depth), R: IntegerLiteral(1)}))
	case s != nil:
		add(longer(s.Set, s.By))
	}
	if c := m.Cycle; c != nil {
		met := &ast.AnyAll{Pos: m.Pos, Op: BuiltinOperator("="), X: m.row(stepRows, c.Columns), Array: ColumnRefNode(stepRows, c.Using.Name)}
		add(&ast.Case{Pos: m.Pos, Whens: []ast.When{{Cond: met, Result: m.cycleMark(true)}}, Else: m.cycleMark(false)})
		add(longer(c.Using, c.Columns))
		out.Where = &ast.Binary{Pos: m.Pos, Op: BuiltinOperator("<>"), L: ColumnRefNode(stepRows, c.Set.Name), R: m.cycleMark(true)}
	}
	return out, nil
}

// selfReferenceName returns the name or alias under which the FROM item e references the recursive query, or "" if
// it does not.
func (m searchCycleRewriter) selfReferenceName(e ast.TableExpr) string {
	switch e := e.(type) {
	case *ast.Table:
		if e.Name.Schema != "" || e.Name.Name != m.Name {
			return ""
		}
		if e.Alias != "" {
			return e.Alias
		}
		return e.Name.Name
	case *ast.Join:
		if e.Alias != "" {
			return ""
		}
		if left := m.selfReferenceName(e.Left); left != "" {
			return left
		}
		return m.selfReferenceName(e.Right)
	}
	return ""
}

// ColumnRefNode returns the syntax of a column reference.
func ColumnRefNode(parts ...string) ast.Expr { return &ast.ColumnRef{Parts: parts} }

// IntegerLiteral returns the syntax of an integer.
func IntegerLiteral(n int) ast.Expr { return &ast.Literal{Kind: ast.Integer, Text: strconv.Itoa(n)} }
