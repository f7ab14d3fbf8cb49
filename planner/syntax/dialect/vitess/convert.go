package vitess

import (
	"strconv"

	"github.com/ssmr/ssmr/planner/syntax/ast"
	"vitess.io/vitess/go/vt/sqlparser"
)

// treeConverter converts the tree that Vitess built from a skeleton into an ast tree. It keeps the structure and
// replaces each placeholder with its parsed part. It records the first unexpected node in err; such an error
// indicates a bug in the parser.
type treeConverter struct {
	s   *Skeleton
	err error
}

func (l *treeConverter) fail(format string, args ...any) {
	if l.err == nil {
		l.err = internalError(format, args...)
	}
}

// placeholderIndex returns the index in a placeholder name, such as 12 for "e12". If the kind does not match or the
// index is out of range, it records an error and returns -1.
func (l *treeConverter) placeholderIndex(name string, kind byte, length int) int {
	if len(name) > 1 && name[0] == kind {
		if n, err := strconv.Atoi(name[1:]); err == nil && n >= 0 && n < length {
			return n
		}
	}
	l.fail("placeholder %q in place of %q", name, kind)
	return -1
}

// placeholder is like placeholderIndex, for a Vitess expression that must be a placeholder.
func (l *treeConverter) placeholder(e sqlparser.Expr, kind byte, length int) int {
	arg, ok := e.(*sqlparser.Argument)
	if !ok {
		l.fail("%T in place of a placeholder", e)
		return -1
	}
	return l.placeholderIndex(arg.Name, kind, length)
}

func (l *treeConverter) expr(e sqlparser.Expr) ast.Expr {
	if n := l.placeholder(e, 'e', len(l.s.Exprs)); n >= 0 {
		return l.s.Exprs[n]
	}
	return nil
}

func (l *treeConverter) where(w *sqlparser.Where) ast.Expr {
	if w == nil {
		return nil
	}
	return l.expr(w.Expr)
}

// BuildSelect parses the skeleton with Vitess and converts the result to a query.
func (s *Skeleton) BuildSelect() (*ast.Select, error) {
	stmt, err := s.parse()
	if err != nil {
		return nil, err
	}
	l := treeConverter{s: s}
	q, ok := stmt.(sqlparser.TableStatement)
	if !ok {
		return nil, internalError("%T in place of a query", stmt)
	}
	out := l.query(q)
	return out, l.err
}

// query converts a query, including the QueryParts that its LIMIT placeholder refers to.
func (l *treeConverter) query(stmt sqlparser.TableStatement) *ast.Select {
	out := &ast.Select{}
	var limit *sqlparser.Limit
	var order sqlparser.OrderBy
	switch stmt := stmt.(type) {
	case *sqlparser.Select:
		limit, order = stmt.Limit, stmt.OrderBy
		l.selectBody(out, stmt)
	case *sqlparser.ValuesStatement:
		limit, order = stmt.Limit, stmt.Order
		if len(stmt.Rows) != 1 || len(stmt.Rows[0]) != 1 {
			l.fail("%d rows in place of a placeholder", len(stmt.Rows))
		} else if n := l.placeholder(stmt.Rows[0][0], 'v', len(l.s.Values)); n >= 0 {
			out.Values = l.s.Values[n]
		}
	case *sqlparser.Union:
		limit, order = stmt.Limit, stmt.OrderBy
		l.union(out, stmt)
	default:
		l.fail("%T in place of a query", stmt)
	}
	for _, o := range order {
		if n := l.placeholder(o.Expr, 's', len(l.s.Sorts)); n >= 0 {
			out.OrderBy = append(out.OrderBy, l.s.Sorts[n]...)
		}
	}
	if limit != nil {
		l.addQueryParts(out, limit)
	} else if out.Op == ast.NoSetOp {
		l.fail("a query without its parts")
	}
	return out
}

// addQueryParts copies the QueryParts that the LIMIT placeholder refers to into out.
func (l *treeConverter) addQueryParts(out *ast.Select, limit *sqlparser.Limit) {
	n := l.placeholder(limit.Rowcount, 'q', len(l.s.Queries))
	if n < 0 {
		return
	}
	q := &l.s.Queries[n]
	out.Pos = q.Position
	out.With = q.With
	out.Limit, out.Offset = q.Limit, q.Offset
	out.WithTies = q.WithTies
	out.Locking = q.Locking
	if out.Op != ast.NoSetOp {
		return
	}
	out.DistinctOn = q.DistinctOn
	out.GroupDistinct = q.GroupDistinct
	out.Windows = q.Windows
	if q.NoItems {
		out.Items = nil
	}
}

// union converts a set operation. The real operator is stored in the QueryParts of the right operand.
func (l *treeConverter) union(out *ast.Select, stmt *sqlparser.Union) {
	out.Left = l.query(stmt.Left)
	out.Right = l.query(stmt.Right)
	out.Op = ast.Union
	out.Pos = out.Left.Pos
	limit := stmt.Right.GetLimit()
	if limit == nil {
		l.fail("an operand without its parts")
		return
	}
	if n := l.placeholder(limit.Rowcount, 'q', len(l.s.Queries)); n >= 0 {
		q := &l.s.Queries[n]
		if q.Op == ast.NoSetOp {
			l.fail("an operand without its set operation")
		}
		out.Op, out.All = q.Op, q.All
	}
}

// selectBody converts a plain SELECT.
func (l *treeConverter) selectBody(out *ast.Select, stmt *sqlparser.Select) {
	if stmt.SelectExprs == nil {
		l.fail("a SELECT without items")
		return
	}
	for _, e := range stmt.SelectExprs.Exprs {
		item, ok := e.(*sqlparser.AliasedExpr)
		if !ok {
			l.fail("%T in a select list", e)
			return
		}
		if _, null := item.Expr.(*sqlparser.NullVal); null {
			continue // NULL stands for an empty select list
		}
		if n := l.placeholder(item.Expr, 'i', len(l.s.Items)); n >= 0 {
			out.Items = append(out.Items, l.s.Items[n]...)
		}
	}
	out.From = l.tables(stmt.From)
	out.Where = l.where(stmt.Where)
	if stmt.GroupBy != nil {
		for _, e := range stmt.GroupBy.Exprs {
			out.GroupBy = append(out.GroupBy, l.expr(e))
		}
	}
	out.Having = l.where(stmt.Having)
	out.Distinct = stmt.Distinct
}

// tables converts a FROM list.
func (l *treeConverter) tables(list []sqlparser.TableExpr) []ast.TableExpr {
	if len(list) == 1 {
		if a, ok := list[0].(*sqlparser.AliasedTableExpr); ok {
			if name, ok := a.Expr.(sqlparser.TableName); ok && name.Name.String() == "dual" {
				return nil // Vitess represents a missing FROM as "dual"
			}
		}
	}
	out := make([]ast.TableExpr, 0, len(list))
	for _, t := range list {
		out = append(out, l.table(t))
	}
	return out
}

// table converts one item of a FROM list.
func (l *treeConverter) table(t sqlparser.TableExpr) ast.TableExpr {
	switch t := t.(type) {
	case *sqlparser.AliasedTableExpr:
		return l.namedTable(t)
	case *sqlparser.ParenTableExpr:
		if len(t.Exprs) == 1 {
			return l.table(t.Exprs[0])
		}
		l.fail("%d tables in parentheses", len(t.Exprs))
	case *sqlparser.JoinTableExpr:
		return l.join(t)
	default:
		l.fail("%T in place of a table", t)
	}
	return nil
}

// join converts a join.
func (l *treeConverter) join(t *sqlparser.JoinTableExpr) ast.TableExpr {
	if t.Condition == nil || t.Condition.On == nil {
		l.fail("a join without its parts")
		return nil
	}
	n := l.placeholder(t.Condition.On, 'j', len(l.s.Joins))
	if n < 0 {
		return nil
	}
	j := l.s.Joins[n]
	j.Left = l.table(t.LeftExpr)
	j.Right = l.table(t.RightExpr)
	return &j
}

// namedTable converts a table, function or subquery in FROM.
func (l *treeConverter) namedTable(t *sqlparser.AliasedTableExpr) ast.TableExpr {
	switch e := t.Expr.(type) {
	case sqlparser.TableName:
		if n := l.placeholderIndex(e.Name.String(), 't', len(l.s.Tables)); n >= 0 {
			return l.s.Tables[n]
		}
	case *sqlparser.DerivedTable:
		n := l.placeholderIndex(t.As.String(), 't', len(l.s.Tables))
		if n < 0 {
			return nil
		}
		d, ok := l.s.Tables[n].(*ast.DerivedTable)
		if !ok {
			l.fail("%T in place of a derived table", l.s.Tables[n])
			return nil
		}
		d.Query = l.query(e.Select)
		return d
	default:
		l.fail("%T in FROM", e)
	}
	return nil
}
