package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

const (
	// minBloomRows is the smallest scan for which it pays to send the partitions a filter that is expected to
	// discard most rows. minSpeculativeBloomRows is the smallest scan for which it pays to prepare a filter that is
	// not expected to.
	manyFiltered = 2000
	manyTried    = 50_000
	// maxBloomMatchFraction is the largest fraction of left rows that may match for a filter to be worthwhile.
	filteredShare = 0.5
)

// filterableScan is a scan that supplies columns of a joined relation, and to which a join can add a Bloom filter.
type source struct {
	scan *plan.Scan
	base logical.ColumnID // column id minus the column's index in the table
	only logical.ColumnID // the only column that it supplies, or -1 for all
	of   leaves
	rows float64
}

// filterableScans returns the scans that supply the needed columns of a subquery in FROM.
func (j *joining) sourcesOf(stage plan.Stage, base logical.ColumnID, of leaves) (all []source) {
	for i := range stage.Width() {
		if j.needed[base+i] == nil {
			continue
		}
		if scan, column := origin(stage, i); scan != nil {
			all = append(all, source{scan, base + i - column, base + i, of, j.planner.tableRows(scan.Table)})
		}
	}
	return all
}

// columnOrigin returns the scan and table column that supply a column of stage s. Removing the table rows with a
// given value must remove exactly the stage's rows with that value. It returns nil if there is no such scan.
func origin(s plan.Stage, column int) (*plan.Scan, int) {
	var x expr.Expr
	var input plan.Stage
	switch s := s.(type) {
	case *plan.Scan:
		list := s.Program.Project
		if len(s.Program.GroupBy) > 0 {
			list = s.Program.GroupBy
		}
		if column >= len(list) || s.Lock != nil || s.Above != nil || s.Limit != nil || s.Joined != nil {
			return nil, 0
		}
		if c, plain := list[column].(*expr.Column); plain {
			return s, c.Index
		}
	case *plan.Filter:
		return origin(s.Input, column)
	case *plan.Project:
		x, input = s.Exprs[column], s.Input
	case *plan.Aggregate:
		switch {
		case column >= s.GroupCount || s.Sets != nil:
		case s.Partial:
			return origin(s.Input, column)
		default:
			x, input = s.Groups[column], s.Input
		}
	case *plan.Join:
		if width := s.Left.Width(); column < width && s.Kind != plan.FullJoin {
			return origin(s.Left, column)
		} else if s.Kind == plan.InnerJoin && s.Arrays == nil {
			return origin(s.Right, column-width)
		}
	}
	if c, plain := x.(*expr.Column); plain {
		return origin(input, c.Index)
	}
	return nil, 0
}

// joinKey is a pair of expressions that a join compares for equality.
type joinKey struct {
	cond        condition
	left, right expr.Expr // refer to columns by id
}

// bloomCandidate is a semi-join (Bloom) filter that a join could use.
type keyFilter struct {
	key      int
	from     source
	most     float64 // the filter pays off up to this many right rows
	expected bool    // the estimated right rows are below maxRightRows
}

// bestFilter returns the semi-join filter that discards the most left rows, or nil if none is worthwhile.
func (j *joining) bestFilter(keys []joinKey, left, right *part) (best *keyFilter) {
	for i, key := range keys {
		column := keptColumn(key.left)
		if column == nil { // an expression could fail, or be non-NULL for an outer join's NULLs
			continue
		}
		of := j.condition(key.left).of
		at := slices.IndexFunc(left.sources, func(s source) bool { return of.within(s.of) && (s.only < 0 || s.only == column.Index) })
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

// addFilter adds the semi-join filter f to its scan and returns the description for the join stage.
func (p *Planner) addFilter(keys []joinKey, f *keyFilter) (*plan.KeyFilter, error) {
	out := &plan.KeyFilter{Key: f.key, Most: int(f.most), Param: p.Outer(datum.Bytea)}
	p.filters = append(p.filters, out.Param)
	return out, f.from.filter(keys[f.key].left, out.Param)
}

// filterRight adds a semi-join filter on the right rows of a join, if the left side may be small enough.
func (j *joining) filterRight(s *plan.Join, keys []joinKey, left, right *part) (err error) {
	const wrong = 8 // error margin: estimates ignore the filters that later joins add
	if s.Kind == plan.InnerJoin || s.Kind == plan.FullJoin || s.Sorted && j.wantsFirst {
		return nil
	}
	swapped := make([]joinKey, len(keys))
	for i, k := range keys {
		swapped[i] = joinKey{k.cond, k.right, k.left}
	}
	f := j.bestFilter(swapped, right, left)
	if f == nil || left.rows > wrong*f.most {
		return nil
	}
	key := keys[f.key].left
	if s.RightFilter, err = j.planner.addFilter(swapped, f); err == nil { // a merge join may have reordered the keys
		key, err = left.over(key)
		s.RightFilter.Key = slices.IndexFunc(s.LeftKeys, func(x expr.Expr) bool { return err == nil && expr.Same(x, key) })
	}
	return err
}

// addBloomFilter makes the partitions skip rows whose key is not in the Bloom filter.
func (s source) filter(key expr.Expr, bloom *expr.Param) error {
	key, err := expr.MapColumns(key, func(id logical.ColumnID) int { return id - s.base })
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
