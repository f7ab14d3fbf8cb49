package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

// Trial plans and join orders scan a table with the same conditions hundreds of times, and each scan estimates these for
// every index. The planner therefore remembers its estimates and choices. It remembers no part of a plan, so a wrong
// match could cost time but not change a result.

// These limits bound the memory of a memo.
const maxMemoEntries, maxMemoTerms, maxMemoKeyBytes = 1024, 64, 2048

// memo holds the results that outlast trials. The assumptions that they depend on outlast trials too.
type memo struct {
	selectivities map[selectivityKey]float64
	indexes       map[indexChoiceKey]indexChoice
	sampled       []*sampledTerm // see sampledTerm
	now           int64          // the first result of Planner.Now
}

type selectivityKey struct {
	stats *statistics.Table
	base  logical.ColumnID
	terms string
}

type indexChoiceKey struct {
	table *catalog.Table
	terms string
}

// indexChoice is the outcome of chooseIndex.
type indexChoice struct {
	index        *catalog.Index // nil if no index is used
	dependencies choiceDependencies
}

// remember adds an entry to a map of a memo, unless the map is full.
func remember[K comparable, V any](entries *map[K]V, key K, value V) {
	if *entries == nil {
		*entries = map[K]V{}
	}
	if len(*entries) < maxMemoEntries {
		(*entries)[key] = value
	}
}

// memoKey encodes terms. It renumbers their outer parameters, because each trial creates new ones. ok is false if the terms
// are too large.
func memoKey(terms []expr.Expr) (key string, ok bool) {
	if len(terms) > maxMemoTerms {
		return "", false
	}
	var outer []int
	renumber := func(x expr.Expr) (expr.Expr, error) {
		param, ok := x.(*expr.Param)
		if !ok || !param.Outer {
			return x, nil
		}
		if !slices.Contains(outer, param.Index) {
			outer = append(outer, param.Index)
		}
		return expr.NewParam(outerParamBase+slices.Index(outer, param.Index), param.Typ), nil
	}
	encoded := make([]byte, 0, 512)
	for _, x := range terms {
		if expr.Size(x) > maxAssumptionSize || hasLargeConstant(x) {
			return "", false
		}
		if hasOuterParam(x) {
			var err error
			if x, err = expr.Rewrite(x, renumber); err != nil {
				return "", false
			}
		}
		if encoded = expr.Append(encoded, x); len(encoded) > maxMemoKeyBytes {
			return "", false
		}
	}
	return string(encoded), true
}

func hasLargeConstant(x expr.Expr) (found bool) {
	expr.Walk(x, func(x expr.Expr) bool {
		c, ok := x.(*expr.Const)
		found = found || ok && c.Value.MemoryBytes() > maxMemoKeyBytes
		return !found
	})
	return found
}

// rememberedLookup is findLookup for the primary key access that ChooseAccess has derived from terms.
func (p *Planner) rememberedLookup(a *plan.Access, terms []expr.Expr) *plan.IndexLookup {
	if len(a.Table.Indexes) < 2 || a.Entries != nil || a.IsPointLookup() {
		return p.findLookup(a, terms)
	}
	encoded, ok := memoKey(terms)
	if !ok {
		return p.findLookup(a, terms)
	}
	key := indexChoiceKey{a.Table, encoded}
	if choice, known := p.memo.indexes[key]; known && p.Rules.Apply(rule.RememberIndexChoice) {
		p.dependOn(choice.dependencies)
		if choice.index == nil {
			return nil
		}
		return p.lookupIn(a.Table, choice.index, terms)
	}
	found, dependencies := p.chooseIndex(a, terms)
	p.dependOn(dependencies)
	switch {
	case found == nil:
		remember(&p.memo.indexes, key, indexChoice{nil, dependencies})
	case found.Index != nil && len(found.Preconditions) == 0: // lookupIn alone can build it again
		remember(&p.memo.indexes, key, indexChoice{found.Index, dependencies})
	}
	return found
}
