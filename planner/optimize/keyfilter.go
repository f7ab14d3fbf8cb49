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

// source is a scan whose columns come out of a relation that is joined.
type source struct {
	scan *plan.Scan
	base logical.ColumnID // a column's id, less its number in the table
	only logical.ColumnID // the one column that does; -1: all
	of   leaves
	rows float64
}

// sourcesOf are the scans that the columns of a query in FROM come from.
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

// origin is the scan, and the column of its table, that a column of a stage has its values from, so that without the table's rows
// that have a value just those of the stage are missing that have it. It is nil where there is none.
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

// joinKey is a pair of keys of a join.
type joinKey struct {
	cond        condition
	left, right expr.Expr // by the ids of their columns
}

// keyFilter is a semi-join filter that a join could have.
type keyFilter struct {
	key      int
	from     source
	most     float64 // right rows up to which it pays
	expected bool    // there should be no more
}

// bestFilter finds the semi-join filter that leaves out the most left rows; nil where none is worth it.
func (j *joining) bestFilter(keys []joinKey, left, right *part) (best *keyFilter) {
	for i, key := range keys {
		column := keptColumn(key.left)
		if column == nil { // it could fail, or be something for the NULLs of an outer join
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

// addFilter makes a semi-join filter.
func (p *Planner) addFilter(keys []joinKey, f *keyFilter) (*plan.KeyFilter, error) {
	out := &plan.KeyFilter{Key: f.key, Most: int(f.most), Param: p.Outer(datum.Bytea)}
	p.filters = append(p.filters, out.Param)
	return out, f.from.filter(keys[f.key].left, out.Param)
}

// filterRight gives a join a filter of its right rows, if its left ones may be few enough.
func (j *joining) filterRight(s *plan.Join, keys []joinKey, left, right *part) (err error) {
	const wrong = 8 // estimates know nothing of the filters that joins above will make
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
	if s.RightFilter, err = j.planner.addFilter(swapped, f); err == nil { // a merge has put the keys into another order
		key, err = left.over(key)
		s.RightFilter.Key = slices.IndexFunc(s.LeftKeys, func(x expr.Expr) bool { return err == nil && expr.Same(x, key) })
	}
	return err
}

// filter has partitions leave out the rows whose key is not in a Bloom filter.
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
