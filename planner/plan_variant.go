package planner

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/dialect"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/plancache"
)

// maxVariantDepth limits the cache lookups for one execution.
const maxVariantDepth = 4

// variantFor returns the variant of st's generic plan that suits the parameter values (see plan.Assumption). If there is
// none in the plan cache, it plans one, and caches it if keep is true.
func (pl *statementPlanner) variantFor(ctx context.Context, st *statement, params []datum.Datum, keep bool) (*plan.Plan, error) {
	generic := st.plan
	var key plancache.Key
	// A variant may have assumptions that the generic plan lacks. If they fail, their outcomes select another variant.
	for p, depth := generic, 0; depth < maxVariantDepth; depth++ {
		key = plancache.Key{VariantOf: p, Variant: p.VariantKey(params)}
		if p = pl.backend.plans.Get(key, st.snap); p == nil || !pl.canReusePlan(p) {
			break
		}
		if p.Suits(params) {
			return p, nil
		}
	}
	p, err := pl.planVariant(ctx, st, params)
	sameVariable := func(a, b plan.Variable) bool { return a.Slot == b.Slot && slices.Equal(a.Path, b.Path) }
	if err != nil || p == generic || !slices.Equal(p.Params, generic.Params) || !slices.EqualFunc(p.Variables, generic.Variables, sameVariable) ||
		!sameResult(p.Columns, generic.Columns) {
		return generic, context.Cause(ctx) // the generic plan is correct too
	}
	if p.Normalized = generic.Normalized; keep {
		pl.backend.plans.PutVariant(key, st.text, p)
	}
	return p, nil
}

func (pl *statementPlanner) planVariant(ctx context.Context, st *statement, params []datum.Datum) (_ *plan.Plan, err error) {
	variant := new(*st)
	switch {
	case st.literals != nil:
		if variant.fingerprinted == nil { // a prepared statement does not keep its fingerprint
			pl.sharedPlan(variant, st.snap)
		}
		if !variant.sharesPlan() {
			return st.plan, nil
		}
		variant, err = variant.fingerprinted.parseTemplate(ctx, st.text)
	case st.tree == nil:
		variant.tree, err = dialect.Parse(ctx, st.text)
	}
	if err != nil {
		return nil, err
	}
	variant.values = params
	variant.peek = func(p *expr.Param) (datum.Datum, bool) {
		if p.Index >= len(params) {
			return datum.Null, false
		}
		return params[p.Index], true
	}
	return pl.bindTo(ctx, variant, st.snap)
}
