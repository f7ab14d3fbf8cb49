package search

import (
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// subplan is a part of a query whose stages have been built.
type subplan struct {
	planner   *core.Planner
	stage     plan.Stage
	columns   []*expr.Column // output columns by position; Index holds the column id
	positions map[logical.ColumnID]int
	relations normalize.RelationSet
	rows      float64 // estimated row count
	// filterable lists the scans whose columns reach the output unchanged or as NULLs. A later join may filter
	// their rows.
	filterable []filterableScan
	// lateralParams are the parameters through which the stages refer to rows of other subplans, and that no stage
	// binds yet.
	lateralParams []transform.LateralParam
}

func (p *subplan) position(c logical.ColumnID) int {
	if p.positions == nil {
		p.positions = make(map[logical.ColumnID]int, len(p.columns))
		for i, c := range p.columns {
			p.positions[c.Index] = i
		}
	}
	return p.positions[c]
}

// toPositions replaces the column ids in x with positions in the subplan's rows.
func (p *subplan) toPositions(x expr.Expr) (expr.Expr, error) {
	if err := p.planner.CheckCancelled(); err != nil {
		return nil, err
	}
	return expr.MapColumnsInterruptible(p.planner.Folder.Interrupt, x, p.position)
}

// filter adds a stage that discards the rows that do not satisfy conds.
func (p *subplan) filter(conds []normalize.Condition) error {
	var byRow, oneTime []normalize.Condition
	for _, c := range conds {
		if normalize.IsOneTimeFilter(p.planner, c.Expr) {
			oneTime = append(oneTime, c)
		} else {
			byRow = append(byRow, c)
		}
	}
	if err := p.addFilterStage(byRow, false); err != nil {
		return err
	}
	return p.addFilterStage(oneTime, true)
}

func (p *subplan) addFilterStage(conds []normalize.Condition, oneTime bool) error {
	cond, err := normalize.AllOf(p.planner, conds)
	if err != nil || cond == nil {
		return err
	}
	if cond, err = p.toPositions(cond); err != nil {
		return err
	}
	p.stage = &plan.Filter{Input: p.stage, Cond: cond, OneTime: oneTime}
	return nil
}

// bindLateralParams removes the lateral parameters of right that p can supply, and returns their bindings.
func (p *subplan) bindLateralParams(right *subplan) ([]plan.ParamBinding, error) {
	var bind []plan.ParamBinding
	var rest []transform.LateralParam
	for _, w := range right.lateralParams {
		if !w.Value.Relations.SubsetOf(p.relations) {
			rest = append(rest, w)
			continue
		}
		value, err := p.toPositions(w.Value.Expr)
		if err != nil {
			return nil, err
		}
		bind = append(bind, plan.ParamBinding{Param: w.Param, Value: value})
	}
	right.lateralParams = rest
	return bind, nil
}

// bindConstants binds the lateral parameters whose values use no column of another relation.
func (p *subplan) bindConstants() {
	var bind []plan.ParamBinding
	var rest []transform.LateralParam
	for _, w := range p.lateralParams {
		if w.Value.Relations.Empty() {
			bind = append(bind, plan.ParamBinding{Param: w.Param, Value: w.Value.Expr})
		} else {
			rest = append(rest, w)
		}
	}
	if p.lateralParams = rest; len(bind) > 0 {
		p.stage = withParams(p.stage, bind)
	}
}
