package access

import (
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// rememberedLookup is FindLookup for the primary key access that Choose has derived from terms.
func rememberedLookup(p *core.Planner, a *plan.Access, terms []expr.Expr) *plan.IndexLookup {
	if len(a.Table.Indexes) < 2 || a.Entries != nil || a.IsPointLookup() {
		return FindLookup(p, a, terms)
	}
	encoded, ok := estimate.MemoKey(terms)
	if !ok {
		return FindLookup(p, a, terms)
	}
	key := core.IndexChoiceKey{Table: a.Table, Terms: encoded}
	if choice, known := p.Memo.Indexes[key]; known && p.Rules.Apply(rule.RememberIndexChoice) {
		dependOn(p, choice.Dependencies)
		if choice.Index == nil {
			return nil
		}
		return LookupIn(p, a.Table, choice.Index, terms)
	}
	found, dependencies := chooseIndex(p, a, terms)
	dependOn(p, dependencies)
	switch {
	case found == nil:
		core.Remember(&p.Memo.Indexes, key, core.IndexChoice{Index: nil, Dependencies: dependencies})
	case found.Index != nil && len(found.Preconditions) == 0: // LookupIn alone can build it again
		core.Remember(&p.Memo.Indexes, key, core.IndexChoice{Index: found.Index, Dependencies: dependencies})
	}
	return found
}
