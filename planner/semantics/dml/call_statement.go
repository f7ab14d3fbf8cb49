package dml

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// callStatement binds CALL as a query that computes the arguments. The session calls the procedure after that query has
// ended, so that the procedure can commit.
func (b *Binder) callStatement(s *ast.CallStatement) (*plan.Plan, error) {
	bound, err := b.Exprs.ProcedureCall(s.Call)
	if err != nil {
		return nil, err
	}
	args := &plan.Values{Rows: [][]expr.Expr{slices.Clone(bound.Call.Args)}, Columns: len(bound.Call.Args)}
	p := &plan.Plan{Tag: plan.CallTag, ReadOnly: true, Cacheable: true, Procedure: bound.Call, Root: &plan.Query{Stage: args}}
	if row := bound.Call.Columns; row != nil {
		p.Domains = checked.DecodeCall(bound.Call.Domains).Result(bound.Procedure.Routine).Fields
		for i, name := range row.Names {
			p.Columns = append(p.Columns, session.Column{Name: name, Type: row.Types[i]})
			p.OutputArgs = append(p.OutputArgs, slices.Index(s.Call.Args, bound.Outputs[i]))
		}
	}
	return p, nil
}
