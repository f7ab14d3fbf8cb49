package normalize

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// Equivalent reports whether two expressions over a table have the same canonical form.
func Equivalent(a, b expr.Expr) bool {
	if x, y := expr.Size(a), expr.Size(b); x > 2*y || y > 2*x { // casts cannot account for the difference
		return false
	}
	return expr.Equal(Canonical(nil, a), Canonical(nil, b))
}

// Canonical returns the form in which e is compared with the expressions of an index. That form has no column names, and
// does not tell how a cast was written. Frameworks write both lower(name) and lower(name::text) for a varchar.
func Canonical(stop expr.Interrupter, e expr.Expr) expr.Expr {
	out, err := expr.RewriteInterruptible(stop, e, func(e expr.Expr) (expr.Expr, error) {
		switch e := e.(type) {
		case *expr.Column:
			return expr.NewColumn(e.Index, e.Typ, ""), nil
		case *expr.Call:
			if e.Fn.Name == "date" && len(e.Args) == 1 && e.Args[0].Type().Is(datum.Timestamp) {
				return expr.NewCast(e.Args[0], datum.Date)
			}
		case *expr.Cast:
			if e.Typ.Mod >= 0 || !expr.HasColumns(e) {
				break
			}
			if e.Typ.Is(datum.Text) && e.Arg.Type().Is(datum.Varchar) {
				return e.Arg, nil
			}
			explicit := *e
			explicit.Context = expr.Explicit
			return &explicit, nil
		}
		return e, nil
	})
	if err != nil {
		return e
	}
	return out
}

// DecodeIndexExpr returns a key or the predicate of an index in the form that it has in a query.
func DecodeIndexExpr(e *catalog.StoredExpr) (expr.Expr, error) {
	x, err := expr.Decode(e.Expr)
	if err != nil {
		return nil, err
	}
	return expr.WithoutCollateClauses(x)
}
