package bind

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// checkVersion rejects an expression that has a built-in function or type that is newer than the cluster's version. It
// does no work unless an upgrade is waiting to be finalized.
func (b *ExprBinder) checkVersion(x expr.Expr, at ast.Expr) (err error) {
	if b.config.Catalog.Cluster.Has(expr.NewestBuiltins()) {
		return nil
	}
	if b.versionChecked == nil {
		b.versionChecked = make(map[expr.Expr]bool)
	}
	expr.Walk(x, func(x expr.Expr) bool {
		if err != nil || b.versionChecked[x] {
			return false
		}
		if expr.Size(x) > 1 { // a leaf is cheaper to check again than to remember
			b.versionChecked[x] = true
		}
		err = cmp.Or(b.budget.Interrupted(), b.names.checkTypeVersion(x.Type()))
		for _, fn := range expr.OverloadsOf(x) {
			if err == nil && fn != nil {
				err = b.names.checkFunctionVersion(fn.ID, fn.Name)
			}
		}
		return err == nil
	})
	return At(err, at)
}

// checkFunctionVersion rejects a built-in function or aggregate that is newer than the cluster's version.
func (r *Resolver) checkFunctionVersion(oid uint32, name string) error {
	if err := r.config.Catalog.Cluster.Require(expr.FunctionFeature(oid), "function %s", name); err != nil {
		return err
	}
	return nil
}

// checkTypeVersion rejects a built-in type that is newer than the cluster's version.
func (r *Resolver) checkTypeVersion(t datum.Type) error {
	if err := r.config.Catalog.Cluster.Require(expr.TypeFeature(t), "type %s", t); err != nil {
		return err
	}
	return nil
}
