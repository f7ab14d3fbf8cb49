package search

import (
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

const (
	// requestCost is the cost of starting a scan and waiting for its first rows, in scanned rows.
	requestCost = 512
	// indexFetchCost is the cost of reading one row through an index, in scanned rows.
	indexFetchCost = 2
	// maxTrialSteps is the number of planning steps after which a trial starts no more nested trials.
	maxTrialSteps = 300
)

// stageCost is the estimated cost of running a stage once, in scanned rows.
type stageCost struct {
	// keyed is the cost that the values of outer parameters cause, and fixed is the rest. An array parameter is assumed
	// to have normalize.DefaultArrayKeys values. If keyed is 0, the parameters do not narrow any scan.
	keyed, fixed float64
	rows         float64
	largest      *catalog.Table // the largest table that the stage reads; nil if it reads none
}

func (c stageCost) total() float64 { return c.keyed + c.fixed }

// trial is the outcome of building stages only in order to estimate their cost.
type trial struct {
	stageCost
	rowsRead float64
	joined   map[*logical.SubqueryExpr]bool // as in draft
}

// tryPlan calls build, estimates the cost of its stages, and discards them. The parameters that count for
// stageCost.keyed are those that build creates.
func tryPlan(p *core.Planner, build func() (*subplan, error)) (t trial, err error) {
	kept, firstParam := p.Draft, core.OuterParamBase+p.OuterParamCount
	p.Draft = kept.ForTrial()
	defer func() { p.Draft = kept }()
	if p.TrialEnd == 0 {
		p.TrialEnd = p.Steps + maxTrialSteps
	}
	rows, err := build()
	if err == nil {
		t.stageCost = costModel{planner: p, firstParam: firstParam}.of(rows.stage)
		t.rowsRead = costModel{planner: p, countsRows: true}.of(rows.stage).total()
	}
	t.joined = p.Joined
	return t, err
}

// costModel estimates the cost of stages that have been built.
type costModel struct {
	planner    *core.Planner
	firstParam int  // index of the first outer parameter that counts for stageCost.keyed
	countsRows bool // the cost is the number of rows read, regardless of the requests and lookups that find them
}

func (m costModel) of(s plan.Stage) (c stageCost) {
	switch s := s.(type) {
	case *plan.Scan:
		if m.countsRows {
			return m.rowsOfScan(s)
		}
		return m.scan(s)
	case *plan.VirtualScan:
		c = m.catalogScan(s)
	case *plan.Materialize:
		c = m.materialize(s)
	case *plan.Apply:
		c = m.repeated(s.Left, s.Right, 1)
	case *plan.Join:
		switch {
		case s.LookupParams == nil:
			c = m.ofInputs(s)
		case s.OneByOne:
			c = m.repeated(s.Left, s.Right, 1)
		default:
			c = m.repeated(s.Left, s.Right, lookUpBatchRows)
		}
	case *plan.Values, *plan.Series, *plan.RowsFrom:
		c.rows = estimate.ComputedRows(m.planner, s)
		c.fixed = c.rows
	default:
		c = m.ofInputs(s)
	}
	if rows, ok := m.planner.Estimates[s]; ok {
		c.rows = rows
	}
	return c
}

// ofInputs returns the cost of a stage that reads each of its inputs once.
func (m costModel) ofInputs(s plan.Stage) (c stageCost) {
	inputs := plan.Inputs(s)
	if inputs == nil {
		return stageCost{fixed: estimate.DefaultRelationRows, rows: estimate.DefaultRelationRows}
	}
	for _, input := range inputs {
		in := m.of(input)
		c = stageCost{c.keyed + in.keyed, c.fixed + in.fixed, c.rows + in.rows, m.larger(c.largest, in.largest)}
	}
	return c
}

// repeated returns the cost of a join that runs its right side once for each batch of left rows.
func (m costModel) repeated(left, right plan.Stage, batch float64) stageCost {
	c, each := m.of(left), m.of(right)
	if batch > 1 {
		each.keyed /= normalize.DefaultArrayKeys
	}
	c.fixed += each.fixed
	more := c.rows*each.keyed + (math.Ceil(max(c.rows, 1)/batch)-1)*each.fixed
	if c.keyed > 0 {
		c.keyed += more
	} else {
		c.fixed += more
	}
	c.largest = m.larger(c.largest, each.largest)
	return c
}

func (m costModel) larger(a, b *catalog.Table) *catalog.Table {
	if a == nil || b != nil && estimate.TableRows(m.planner, b) > estimate.TableRows(m.planner, a) {
		return b
	}
	return a
}

func (m costModel) scan(s *plan.Scan) stageCost {
	a := s.Access
	examined := access.NewEstimator(m.planner, s.Table).Access(a)
	c := stageCost{fixed: requestCost, rows: max(examined, 1), largest: s.Table}
	if rows, ok := m.planner.Estimates[s]; ok {
		c.rows = max(min(c.rows, rows), 1)
	}
	if s.Limit != nil && s.Limit.Count != nil && (s.Order == nil || s.Program.KeyOrder || a.Lookup != nil && a.Lookup.Order > 0) {
		limit := estimate.LimitRows(m.planner, s.Limit)
		examined, c.rows = examined*min(estimate.TypicalPartitions*limit/c.rows, 1), min(c.rows, limit)
	}
	work := examined * float64(1+len(s.Joined))
	if a.Lookup != nil || a.Entries != nil {
		work *= indexFetchCost
	}
	keys := m.keyCost(a)
	switch {
	case keys > 0:
		c.keyed = keys + work
	case s.Lock != nil:
		c.fixed += estimate.LockedReadCost(examined)
	default:
		c.fixed += work
	}
	return c
}

// keyCost returns the cost of looking up the keys that outer parameters supply to an access path, which may be nil.
func (m costModel) keyCost(a *plan.Access) (cost float64) {
	if a == nil {
		return 0
	}
	each := float64(estimate.IndexLookUpCost)
	if a.IsPointLookup() {
		each = estimate.LookUpCost
	}
	for i := range a.Alternatives {
		alt := &a.Alternatives[i]
		if m.boundsUseParams(&alt.Range) || slices.ContainsFunc(alt.Prefix, func(v plan.KeyValues) bool {
			return m.usesParams(v.Array) || slices.ContainsFunc(v.Exprs, m.usesParams)
		}) {
			cost += access.KeyCount(alt) * each
		}
	}
	for _, one := range a.Or {
		cost += m.keyCost(one)
	}
	return cost + m.keyCost(a.Entries) + max(m.keyCost(a.ParentKeys), m.indexKeyCost(a.Lookup)) // both use the same keys
}

// indexKeyCost is keyCost for an index lookup, which may be nil.
func (m costModel) indexKeyCost(l *plan.IndexLookup) (cost float64) {
	if l == nil {
		return 0
	}
	for _, one := range l.Or {
		cost += m.indexKeyCost(one)
	}
	for _, c := range l.Terms {
		switch {
		case !m.usesParams(c.Operand):
		case c.Any: // each element is a search of its own
			cost += normalize.DefaultArrayKeys * 2 * requestCost
		default:
			cost += estimate.IndexLookUpCost
		}
	}
	return cost + m.keyCost(l.Keys)
}

func (m costModel) usesParams(x expr.Expr) bool { return normalize.HasOuterParamFrom(x, m.firstParam) }

func (m costModel) boundsUseParams(r *plan.Range) bool {
	return slices.ContainsFunc(slices.Concat(r.Lower, r.Upper), func(b plan.Bound) bool { return m.usesParams(b.Expr) })
}
