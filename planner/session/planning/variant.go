package planning

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/plancache"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// maxVariantDepth limits the cache lookups for one execution.
const maxVariantDepth = 4

// VariantFor returns the variant of st's generic plan that suits the parameter values (see plan.Assumption). If there is
// none in the plan cache, it plans one, and caches it if keep is true.
func (pl *Planner) VariantFor(ctx context.Context, st *prepared.Statement, params []datum.Datum, keep bool) (*plan.Plan, error) {
	generic := st.Plan
	var key plancache.Key
	session := plan.SessionValues{Format: pl.Settings.Derived.Format, Functions: pl.Functions}
	// A variant may have assumptions that the generic plan lacks. If they fail, their outcomes select another variant.
	for p, depth := generic, 0; depth < maxVariantDepth; depth++ {
		key = plancache.Key{VariantOf: p, Variant: p.VariantKey(params, session)}
		p = pl.Plans.Get(key, st.Snap)
		if p == nil || !pl.canReusePlan(p) {
			break
		}
		if p.Suits(params) {
			return p, nil
		}
	}
	p, err := pl.planVariant(ctx, st, params)
	if generic.OnlySelectsVariant() {
		if err == nil {
			err = pl.checkPrunedVariant(ctx, st, p)
		}
		if err != nil {
			return nil, prepared.ShiftErrorPosition(err, st.Offset)
		}
	}
	if err != nil || p == generic || !sameSignature(p, generic) {
		return generic, context.Cause(ctx) // the generic plan is correct too
	}
	p.Normalized = generic.Normalized
	// Some stable functions report state that other sessions change. The variant must not be cached for other subtables than its own.
	if keep && (!p.PrunedBySession || key.VariantOf.VariantKey(params, session) == key.Variant) {
		pl.Plans.PutVariant(key, st.Text, p)
	}
	return p, nil
}

// checkPrunedVariant is called for the variant of a plan that cannot be executed itself. It returns routing.ErrReplan if the
// statement must start again, which it must after it has waited for a subtable.
func (pl *Planner) checkPrunedVariant(ctx context.Context, st *prepared.Statement, p *plan.Plan) error {
	switch {
	case p == st.Plan: // the cache has forgotten which literals are parameters
		st.Plan, st.Literals = nil, nil
		return routing.ErrReplan
	case p.FencedTable() != nil:
		return cmp.Or(pl.waitForSchemaChange(ctx, p, st.Snap), routing.ErrReplan)
	}
	return nil
}

func (pl *Planner) planVariant(ctx context.Context, st *prepared.Statement, params []datum.Datum) (_ *plan.Plan, err error) {
	variant := new(*st)
	switch {
	case st.Literals != nil:
		if variant.Fingerprinted == nil { // a prepared statement does not keep its fingerprint
			pl.SharedPlan(variant, st.Snap)
		}
		if !variant.SharesPlan() {
			return st.Plan, nil
		}
		variant, err = variant.Fingerprinted.ParseTemplate(ctx, st.Text)
	case st.Tree == nil:
		variant.Tree, err = dialect.Parse(ctx, st.Text)
	}
	if err != nil {
		return nil, err
	}
	if variant.Values = params; params == nil {
		variant.Values = []datum.Datum{} // nil would yield the generic plan
	}
	variant.Peek = func(p *expr.Param) (datum.Datum, bool) {
		if p.Index >= len(params) {
			return datum.Null, false
		}
		return params[p.Index], true
	}
	return pl.BindTo(ctx, variant, st.Snap)
}

// sameSignature reports whether two plans take the same parameters and variables, and return the same columns.
func sameSignature(a, b *plan.Plan) bool {
	sameVariable := func(x, y plan.Variable) bool { return x.Slot == y.Slot && slices.Equal(x.Path, y.Path) }
	return slices.Equal(a.Params, b.Params) && slices.EqualFunc(a.Variables, b.Variables, sameVariable) && prepared.SameResult(a.Columns, b.Columns)
}
