package optimize

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

const (
	// manyFiltered is from how many rows on it pays to send partitions a filter.
	manyFiltered = 2000
	// filteredShare is the share of the left rows that may have a match for it to pay.
	filteredShare = 0.5
)

// source is a scan of a table that is joined.
type source struct {
	scan  *plan.Scan
	table *logical.Table
	of    leaves
	rows  float64
}

// filterKeys gives a hash join a semi-join filter, where that should spare many rows the way from their partitions. keys are the left
// ones, by the ids of their columns; rows is how many pairs should have equal keys.
func (j *joining) filterKeys(s *plan.Join, keys []expr.Expr, left, right *part, rows float64) error {
	if s.Kind != plan.InnerJoin && s.Kind != plan.SemiJoin || rows >= left.rows*filteredShare || right.rows > expr.MaxBloomValues {
		return nil
	}
	for i, key := range keys {
		if keptColumn(key) == nil { // it could fail, or be something for the NULLs of an outer join
			continue
		}
		of := j.condition(key).of
		for _, from := range left.sources {
			if from.rows >= manyFiltered && of.within(from.of) {
				s.Filter = &plan.KeyFilter{Key: i, Param: j.planner.Outer(datum.Bytea)}
				j.planner.filters = append(j.planner.filters, s.Filter.Param)
				return from.filter(key, s.Filter.Param)
			}
		}
	}
	return nil
}

// filter has partitions leave out the rows whose key is not in a Bloom filter.
func (s source) filter(key expr.Expr, bloom *expr.Param) error {
	key, err := expr.MapColumns(key, func(id logical.ColumnID) int { return id - s.table.Base })
	if err != nil {
		return err
	}
	cond, err := expr.NewInBloom(key, bloom)
	if p := &s.scan.Program; err == nil && p.Filter != nil {
		cond, err = expr.NewAnd(p.Filter, cond)
	}
	s.scan.Program.Filter, s.scan.Filters = cond, append(s.scan.Filters, bloom)
	return err
}
