package optimize

import (
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// part is a part of a query whose stages are made.
type part struct {
	planner *Planner
	stage   plan.Stage
	columns []*expr.Column // of its rows, by position; their indexes are the columns' ids
	at      map[logical.ColumnID]int
	of      leaves
	rows    float64 // about how many there are
	// sources are the scans whose columns come out as they are, or as NULLs, and that may leave out rows for a join above.
	sources []source
	// waiting are the parameters that its stages know rows of other parts by.
	waiting []waiting
}

// waiting is a parameter, and what it stands for.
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

// over gives an expression the positions of the part's columns.
func (p *part) over(x expr.Expr) (expr.Expr, error) {
	if err := p.planner.alive(); err != nil {
		return nil, err
	}
	return expr.MapColumnsWithin(p.planner.Folder.Interrupt, x, p.position)
}

// filter drops rows for which conditions do not hold.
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

// bound takes those of a part's waiting parameters that this part has the values of.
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

// bindConstants gives the waiting parameters that stand for no other relation's columns their values.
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
