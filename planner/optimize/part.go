package optimize

import (
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// subplan is a part of a query whose stages have been built.
type part struct {
	planner *Planner
	stage   plan.Stage
	columns []*expr.Column // output columns by position; Index holds the column id
	at      map[logical.ColumnID]int
	of      leaves
	rows    float64 // estimated row count
	// filterable lists the scans whose columns reach the output unchanged or as NULLs. A later join may filter
	// their rows.
	sources []source
	// lateralParams are the still unbound parameters through which the stages refer to rows of other subplans.
	waiting []waiting
}

// lateralParam is a parameter and the expression over other relations that supplies its value.
type waiting struct {
	param *expr.Param
	value condition
}

func (p *part) position(c logical.ColumnID) int {
	if p.at == nil {
		p.at = make(map[logical.ColumnID]int, len(p.columns))
		for i, c := range p.columns {
			p.at[c.Index] = i
		}
	}
	return p.at[c]
}

// toPositions replaces the column ids in x with positions in the subplan's rows.
func (p *part) over(x expr.Expr) (expr.Expr, error) {
	if err := p.planner.alive(); err != nil {
		return nil, err
	}
	return expr.MapColumnsWithin(p.planner.Folder.Interrupt, x, p.position)
}

// filter adds a stage that discards the rows that do not satisfy conds.
func (p *part) filter(conds []condition) error {
	cond, err := p.planner.allOf(conds)
	if err != nil || cond == nil {
		return err
	}
	if cond, err = p.over(cond); err != nil {
		return err
	}
	p.stage = &plan.Filter{Input: p.stage, Cond: cond}
	return nil
}

// bindLateralParams removes the lateral parameters of right that p can supply, and returns them with their
// bindings.
func (p *part) bound(right *part) ([]*expr.Param, []plan.Binding, error) {
	var params []*expr.Param
	var bind []plan.Binding
	var rest []waiting
	for _, w := range right.waiting {
		if !w.value.of.within(p.of) {
			rest = append(rest, w)
			continue
		}
		value, err := p.over(w.value.Expr)
		if err != nil {
			return nil, nil, err
		}
		params, bind = append(params, w.param), append(bind, plan.Binding{Value: value})
	}
	right.waiting = rest
	return params, bind, nil
}

// bindConstants binds the lateral parameters whose values use no column of another relation.
func (p *part) bindConstants() {
	var params []*expr.Param
	var bind []plan.Binding
	var rest []waiting
	for _, w := range p.waiting {
		if w.value.of.empty() {
			params, bind = append(params, w.param), append(bind, plan.Binding{Value: w.value.Expr})
		} else {
			rest = append(rest, w)
		}
	}
	if p.waiting = rest; len(bind) > 0 {
		one := &plan.Values{Rows: [][]expr.Expr{nil}}
		p.stage = p.planner.apply(&plan.Apply{Kind: plan.InnerJoin, Left: one, Right: p.stage, Bind: bind}, params)
	}
}
