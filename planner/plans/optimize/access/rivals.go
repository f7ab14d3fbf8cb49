package access

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// A plan has variants for frequent and rare values of its parameters, but not for values of the session, such as the tenant of a row
// security policy. If the best index depends on such a value, the partitions get the alternatives and choose.

// maxRivals limits the work that each execution spends on the alternatives.
const maxRivals = 2

// AddRivals sets plan.IndexLookup.Rivals in a finished access path.
func AddRivals(p *core.Planner, a *plan.Access) {
	l := a.Lookup
	if l == nil || l.Index == nil || l.Terms != nil || l.Index.Unique && l.Keys.FixedColumns() >= len(l.Index.Keys) ||
		!slices.ContainsFunc(a.Conditions, dependsOnSession) || !p.Rules.Enabled(rule.RivalIndexes) {
		return
	}
	// A scan for a batch of outer rows keeps the conditions for one of them, which its filter does not imply.
	terms := slices.DeleteFunc(slices.Clone(a.Conditions), normalize.HasOuterParam)
	var rivals []*plan.IndexLookup
	for i := range a.Table.Indexes {
		x := &a.Table.Indexes[i]
		if x.OID == l.Index.OID || x.Inverted || x.ValueColumns() != nil || !servesLookups(a.Table, x, terms) {
			continue
		}
		other := LookupIn(p, a.Table, x, terms)
		if other != nil && !other.Keys.All && (hasSessionKey(l) || hasSessionKey(other)) && !appliesSameConditions(p, l, &plan.Access{Table: a.Table, All: true}, other) {
			rivals = append(rivals, other)
		}
	}
	if rivals == nil {
		return
	}
	rule.RivalIndexes.Record()
	rows := estimate.TableRows(p, a.Table)
	slices.SortStableFunc(rivals, func(a, b *plan.IndexLookup) int { return cmp.Compare(a.EstimateRows(rows), b.EstimateRows(rows)) })
	l.Rivals = rivals[:min(len(rivals), maxRivals)]
	slices.SortFunc(l.Rivals, func(a, b *plan.IndexLookup) int { return cmp.Compare(a.Index.OID, b.Index.OID) })
}

func dependsOnSession(x expr.Expr) bool { return expr.NeedsSession(x) || expr.HasSubquery(x) }

// hasSessionKey reports whether a lookup equates a key with a value of the session or of a subquery.
func hasSessionKey(l *plan.IndexLookup) bool {
	return slices.ContainsFunc(l.Keys.Alternatives, func(alt plan.KeyCondition) bool {
		return slices.ContainsFunc(alt.Prefix, func(v plan.KeyValues) bool {
			return v.Array != nil && dependsOnSession(v.Array) || slices.ContainsFunc(v.Exprs, dependsOnSession)
		})
	})
}
