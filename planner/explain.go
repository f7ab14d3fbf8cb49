package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect"
)

// explainedExecute returns the EXECUTE inside an EXPLAIN EXECUTE, or nil for any other statement.
func explainedExecute(tree ast.Statement) *ast.Execute {
	e, ok := tree.(*ast.Explain)
	if !ok {
		return nil
	}
	x, _ := e.Statement.(*ast.Execute)
	return x
}

// explainPrepared executes EXPLAIN for the prepared statement that x names, with x's arguments as parameter values.
func (r *statementRun) explainPrepared(ctx context.Context, x *ast.Execute) error {
	st, params, err := r.resolvePrepared(ctx, x)
	if err != nil {
		return err
	}
	explain := *r.st.tree.(*ast.Explain)
	if explain.Statement, err = dialect.Parse(ctx, st.text); err != nil {
		return err
	}
	if _, nested := explain.Statement.(*ast.Explain); nested || explain.Statement == nil {
		return pgerror.NotSupported("EXPLAIN of this statement").At(x.Position())
	}
	in := statementRun{s: r.s, st: &statement{text: r.st.text, tree: &explain, deferred: true, declared: st.description.Params}, params: params}
	if err := in.start(ctx); err != nil {
		return err
	}
	r.s.disableReplay() // as with EXECUTE, the name may later refer to another statement
	r.result, r.columns, r.plan = &nestedResult{in}, in.columns, in.plan
	return nil
}
