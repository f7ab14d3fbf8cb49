package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

const (
	// manyFiltered is from how many rows on it pays to send partitions a filter that is expected to leave out most of them, and
	// manyTried from how many on it pays to be ready for one that is not.
	manyFiltered = 2000
	manyTried    = 50_000
	// filteredShare is the share of the left rows that may have a match for a filter to pay.
	filteredShare = 0.5
)

// source is a scan of a table that is joined.
type source struct {
	scan  *plan.Scan
	table *logical.Table
	of    leaves
	rows  float64
}

// joinKey is a pair of keys of a join.
type joinKey struct {
	cond condition
	left expr.Expr // by the ids of its columns
}

// keyFilter is a semi-join filter that a join could have.
type keyFilter struct {
	key      int
	from     source
	most     float64 // right rows up to which it pays
	expected bool    // there should be no more
}

// bestFilter finds the semi-join filter that leaves out the most rows; nil where none is worth it.
func (j *joining) bestFilter(kind plan.JoinKind, keys []joinKey, left, right *part) (best *keyFilter) {
	if kind != plan.InnerJoin && kind != plan.SemiJoin {
		return nil
	}
	for i, key := range keys {
		if keptColumn(key.left) == nil { // it could fail, or be something for the NULLs of an outer join
			continue
		}
		of := j.condition(key.left).of
		at := slices.IndexFunc(left.sources, func(s source) bool { return of.within(s.of) })
		if at < 0 {
			continue
		}
		f := &keyFilter{key: i, from: left.sources[at], most: min(filteredShare/j.matching([]condition{key.cond}), expr.MaxBloomValues)}
		f.expected = right.rows < f.most
		if (f.expected && f.from.rows >= manyFiltered || f.from.rows >= manyTried) && (best == nil || f.most > best.most) {
			best = f
		}
	}
	return best
}

// addFilter gives a hash join a semi-join filter.
func (p *Planner) addFilter(s *plan.Join, keys []joinKey, f *keyFilter) error {
	s.Filter = &plan.KeyFilter{Key: f.key, Most: int(f.most), Param: p.Outer(datum.Bytea)}
	p.filters = append(p.filters, s.Filter.Param)
	return f.from.filter(keys[f.key].left, s.Filter.Param)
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
