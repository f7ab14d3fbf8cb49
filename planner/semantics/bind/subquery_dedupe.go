package bind

import (
	"fmt"
	"reflect"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// dedupe returns the same expression for syntactically identical correlated subqueries in a query with
// GROUP BY or DISTINCT. This lets a subquery in the select list match its copy in GROUP BY or ORDER BY. x and err
// are the results of binding e.
func (b *SubqueryBinder) dedupe(e ast.Expr, p *ClauseContext, x expr.Expr, err error) (expr.Expr, error) {
	q, ok := x.(*expr.Subquery)
	if err != nil || !ok || p.Scope == nil || p.Scope.subqueries == nil || p.Name == "WHERE" || !readsOnlyInputColumns(q) {
		return x, err
	}
	key := string(appendTree(nil, reflect.ValueOf(e)))
	if first := p.Scope.subqueries[key]; first != nil {
		b.MarkRepeated(first)
		return first, nil
	}
	p.Scope.subqueries[key] = q
	return q, nil
}

// readsOnlyInputColumns reports whether x reads at least one column of FROM, and no aggregate or other placeholder
// column.
func readsOnlyInputColumns(x expr.Expr) bool {
	used := map[int]bool{}
	expr.Columns(x, used)
	for c := range used {
		if c >= aggregateBase {
			return false
		}
	}
	return len(used) > 0
}

// MarkRepeated informs the optimizer that the subqueries in x may occur in several places in the statement.
func (b *SubqueryBinder) MarkRepeated(x expr.Expr) {
	expr.Walk(x, func(x expr.Expr) bool {
		if q, ok := x.(*expr.Subquery); ok {
			b.Optimizer.MarkSubqueryRepeated(q.Number)
		}
		return true
	})
}

// appendTree appends an encoding of a syntax tree that omits text positions.
func appendTree(dst []byte, v reflect.Value) []byte {
	switch v.Kind() {
	case reflect.Invalid:
	case reflect.Interface, reflect.Pointer:
		return appendTree(dst, v.Elem())
	case reflect.Struct:
		dst = append(append(dst, v.Type().Name()...), '{')
		for i := range v.NumField() {
			dst = appendTree(dst, v.Field(i))
		}
	case reflect.Slice:
		dst = append(dst, '{')
		for i := range v.Len() {
			dst = appendTree(dst, v.Index(i))
		}
	case reflect.String:
		dst = fmt.Appendf(dst, "%q", v)
	default:
		if v.Type() != reflect.TypeFor[ast.Pos]() {
			dst = fmt.Append(dst, v)
		}
	}
	return append(dst, ';')
}
