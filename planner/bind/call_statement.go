package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/plan"
)

// callStatement binds CALL as a query that calls the procedure once. The query returns the output arguments, if there
// are any.
func (b *Binder) callStatement(s *ast.CallStatement) (*plan.Plan, error) {
	bound, err := b.Exprs.ProcedureCall(s.Call)
	if err != nil {
		return nil, err
	}
	call := &plan.Values{Rows: [][]expr.Expr{{bound.Call}}, Columns: 1}
	p := &plan.Plan{Tag: plan.CallTag, ReadOnly: true, Cacheable: true, Root: &plan.Query{Stage: call}}
	row := bound.Call.Columns
	if row == nil {
		return p, nil
	}
	project := &plan.Project{Input: call}
	for i, name := range row.Names {
		field, err := expr.NewField(expr.NewColumn(0, bound.Call.Typ, bound.Call.Name), i, name, row.Types[i])
		if err != nil {
			return nil, err
		}
		project.Exprs = append(project.Exprs, field)
		p.Columns = append(p.Columns, session.Column{Name: name, Type: row.Types[i]})
		p.OutputArgs = append(p.OutputArgs, slices.Index(s.Call.Args, bound.Outputs[i]))
	}
	p.Root = &plan.Query{Stage: project}
	return p, nil
}
