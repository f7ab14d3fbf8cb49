package core

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

// Trial plans and join orders scan a table with the same conditions hundreds of times, and each scan estimates these for
// every index. The planner therefore remembers its estimates and choices. It remembers no part of a plan, so a wrong
// match could cost time but not change a result.

// These limits bound the memory of a memo.
const maxMemoEntries, MaxMemoTerms, MaxMemoKeyBytes = 1024, 64, 2048

// memo holds the results that outlast trials. The assumptions that they depend on outlast trials too.
type memo struct {
	Selectivities map[SelectivityKey]float64
	Indexes       map[IndexChoiceKey]IndexChoice
	Sampled       []*SampledTerm
	Now           int64 // the first result of Planner.Now
}

// SelectivityKey identifies conditions on a table with statistics. Terms is a result of estimate.MemoKey.
type SelectivityKey struct {
	Stats *statistics.Table
	Base  logical.ColumnID
	Terms string
}

// IndexChoiceKey is like SelectivityKey, for the choice of an index.
type IndexChoiceKey struct {
	Table *catalog.Table
	Terms string
}

// IndexChoice is the index that package access has chosen.
type IndexChoice struct {
	Index        *catalog.Index // nil if no index is used
	Dependencies ChoiceDependencies
}

// ChoiceDependencies holds the effects of a choice of index on the Planner's fields of the same names.
type ChoiceDependencies struct{ UsesStatistics, SuitsOnlyPeekedValues bool }

// SampledTerm remembers the results of a condition for the rows of a sample. Planning estimates the same condition for every
// index and every join order, and a pattern or a function may be costly to evaluate.
type SampledTerm struct {
	Stats    *statistics.Table
	Cond     expr.Expr
	Branches []*SampledTerm // if Cond is a short OR
	Results  []plan.Outcome // by row; Undecided until it has been evaluated
}

// Remember adds an entry to a map of a memo, unless the map is full.
func Remember[K comparable, V any](entries *map[K]V, key K, value V) {
	if *entries == nil {
		*entries = map[K]V{}
	}
	if len(*entries) < maxMemoEntries {
		(*entries)[key] = value
	}
}
