package optimize

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/statistics"
)

// Planner plans the queries of one statement. Who binds the statement asks it for column ids,
// outer parameters and the numbers of subqueries; when all types are known it plans each query,
// and then Finish.
type Planner struct {
	Folder *expr.Folder
	// Rows is how many rows a table has, if that is known. nil: of none.
	Rows func(*catalog.Table) (rows int64, ok bool)
	// Statistics are what is known of the values in a table, nil: nothing. nil: of none.
	Statistics func(*catalog.Table) *statistics.Table
	// Peek is a value that a parameter has now: one to plan for, which does not have to stay. nil: none is known.
	Peek func(*expr.Param) (datum.Datum, bool)
	// Disabled are ways to join that are taken only where there is no other.
	Disabled Disabled
	// Estimates, if not nil, gets how many rows are expected of the stages.
	Estimates map[plan.Stage]float64
	// Grow is told of the nodes of expressions that are planned, before they are copied; its error ends planning. A
	// query can be planned many times, and a condition for many queries. nil: nobody counts.
	Grow func(nodes int) error
	// Joins says that there are joins, which were planned by all this.
	Joins bool
	// Programs are those of the stages that were made. Who has the plan encodes them.
	Programs []*plan.Program

	nextColumn  logical.ColumnID
	expressions []*logical.Expression
	outer       int // parameters that were made
	applied     []applied
	lookUps     []lookUp
	filters     []*expr.Param // of semi-join filters
	shared      []plan.Stage
	sharedNames []string
	with        map[*logical.With]int // places in shared
	working     map[*logical.With]int // numbers of the recursive queries
	recursions  int

	named      map[*logical.Select]float64 // see namedRows
	correlated map[*logical.Select]bool    // the queries that groupsOf has made

	steps      int  // see step
	locksRows  bool // a plan.LockRows was made
	attempting bool // a query is planned twice, and those within it are not
}

// outerBase is where the indexes of outer parameters begin until all others are known.
const outerBase = 1 << 24

// Columns returns the first of some column ids that nobody has.
func (p *Planner) Columns(count int) logical.ColumnID {
	first := p.nextColumn
	p.nextColumn += count
	return first
}

// Outer makes a parameter that stands for something of an outer row.
func (p *Planner) Outer(t datum.Type) *expr.Param {
	x := expr.NewParam(outerBase+p.outer, t)
	x.Outer = true
	p.outer++
	return x
}

// Expression makes a query known that an expr.Subquery stands for, and returns its number.
func (p *Planner) Expression(e *logical.Expression) int {
	if e.Kind == plan.ExistsSubquery {
		e.Query = p.anyRow(e.Query)
	}
	p.expressions = append(p.expressions, e)
	return len(p.expressions) - 1
}

// Repeats says that the query of an expression may stand in several places.
func (p *Planner) Repeats(number int) { p.expressions[number].Repeated = true }

// Expressions is how many queries of expressions are known.
func (p *Planner) Expressions() int { return len(p.expressions) }

// Forget takes back all queries of expressions but the first ones: nobody refers to the others.
func (p *Planner) Forget(but int) { p.expressions = p.expressions[:but] }

// Finish plans the queries within expressions. The parameters of the plan are complete, but for the
// outer ones.
func (p *Planner) Finish(out *plan.Plan) error {
	out.Subqueries = make([]plan.Subquery, len(p.expressions))
	for i := len(p.expressions) - 1; i >= 0; i-- { // a query may make joins of those within it, which came before
		e := p.expressions[i]
		if e.Joined {
			continue
		}
		stage, err := p.Query(e.Query)
		if err != nil {
			return err
		}
		out.Subqueries[i] = plan.Subquery{Kind: e.Kind, Stage: stage, Test: e.Test, KeepsLast: e.KeepsLast, Repeatable: len(e.Params) > 0 && p.Repeatable(e.Query)}
	}
	out.Shared, out.SharedNames, out.LocksRows = p.shared, p.sharedNames, p.locksRows
	return nil
}

// Number gives the outer parameters that are left their places, behind the others, and returns them.
func (p *Planner) Number(out *plan.Plan, others int) []plan.Hidden {
	var hidden []plan.Hidden
	number := func(x *expr.Param) int {
		if x.Index >= outerBase {
			x.Index = others + len(hidden)
			hidden = append(hidden, plan.Hidden{Type: x.Typ})
		}
		return x.Index
	}
	for i, e := range p.expressions {
		if e.Joined {
			continue
		}
		s := &out.Subqueries[i]
		s.Outer = len(e.Params)
		for _, x := range append(e.Params[:len(e.Params):len(e.Params)], e.Operands...) {
			s.Params = append(s.Params, number(x))
		}
	}
	for _, a := range p.applied {
		for i, x := range a.params {
			a.stage.Bind[i].Param = number(x)
		}
	}
	for _, l := range p.lookUps {
		for _, x := range l.arrays {
			l.stage.Arrays = append(l.stage.Arrays, number(x))
		}
	}
	for _, x := range p.filters {
		number(x)
	}
	return hidden
}

// maxSteps bounds what is planned for a statement: a query of WITH that is planned where it is named
// can double with each that names it twice.
const maxSteps = 1 << 16

// step counts a part of the plan. It fails when there are too many, or nobody waits for the plan any more.
func (p *Planner) step() error {
	if p.steps++; p.steps > maxSteps {
		return pgerror.New("54001", "statement is too complex").
			WithHint("Queries of WITH that are named more than once are planned once where they are MATERIALIZED.")
	}
	return p.alive()
}

// grow counts nodes that are planned.
func (p *Planner) grow(nodes int) error {
	if p.Grow == nil {
		return nil
	}
	return p.Grow(nodes)
}

// alive fails when nobody waits for the plan any more.
func (p *Planner) alive() error {
	if p.Folder.Interrupt == nil {
		return nil
	}
	return p.Folder.Interrupt.Err()
}

func errRelation(r logical.Relation) error {
	return pgerror.New(pgerror.InternalError, "cannot plan a relation of type %T", r)
}
