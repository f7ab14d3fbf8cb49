package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

const (
	// minBloomRows and minSpeculativeBloomRows are the minimum row counts for a scan to get a Bloom filter. The
	// first applies if the filter is expected to discard most rows. The second applies otherwise: on a scan that
	// large, a filter is worth preparing in case it helps.
	minBloomRows            = 2000
	minSpeculativeBloomRows = 50_000
	// maxBloomMatchFraction is the largest fraction of left rows that may match for a filter to be worthwhile.
	maxBloomMatchFraction = 0.5
)

func bloomThreshold(p *core.Planner) float64 { return rule.Threshold(p.Rules, minBloomRows, 1.0) }

// filterableScan is a scan that supplies columns of a joined relation, and to which a join can add a Bloom filter.
type filterableScan struct {
	scan       *plan.Scan
	base       logical.ColumnID // column id minus the column's index in the table
	onlyColumn logical.ColumnID // the only column that it supplies, or -1 for all
	relations  normalize.RelationSet
	rows       float64
}

// supplies reports whether the scan reads a column from its table. A relation can also have columns that the coordinator
// computes; see withComputedColumn.
func (s filterableScan) supplies(column logical.ColumnID) bool {
	if s.onlyColumn >= 0 {
		return column == s.onlyColumn
	}
	return column >= s.base && column < s.base+len(s.scan.Table.Columns)+len(catalog.SystemColumns)
}

// filterableScans returns the scans that supply the needed columns of a subquery in FROM.
func (j *joinPlanner) filterableScans(stage plan.Stage, base logical.ColumnID, of normalize.RelationSet) (all []filterableScan) {
	for i := range stage.Width() {
		if j.needed[base+i] == nil {
			continue
		}
		if scan, column := columnOrigin(stage, i); scan != nil {
			all = append(all, filterableScan{scan, base + i - column, base + i, of, estimate.TableRows(j.Planner, scan.Table)})
		}
	}
	return all
}

// columnOrigin returns the scan and table column that supply a column of stage s, or nil if no scan qualifies. A
// scan qualifies only if filtering out its rows with a given value removes exactly the rows of s that have that
// value.
func columnOrigin(s plan.Stage, column int) (*plan.Scan, int) {
	var x expr.Expr
	var input plan.Stage
	switch s := s.(type) {
	case *plan.Scan:
		list := s.Program.Project
		if len(s.Program.GroupBy) > 0 {
			list = s.Program.GroupBy
		}
		if column >= len(list) || s.Lock != nil || s.LockedBy != nil || s.Limit != nil || s.Joined != nil {
			return nil, 0
		}
		if c, plain := list[column].(*expr.Column); plain {
			return s, c.Index
		}
	case *plan.Filter:
		return columnOrigin(s.Input, column)
	case *plan.Project:
		x, input = s.Exprs[column], s.Input
	case *plan.Aggregate:
		switch {
		case column >= s.GroupCount || s.Sets != nil:
		case s.Partial:
			return columnOrigin(s.Input, column)
		default:
			x, input = s.Groups[column], s.Input
		}
	case *plan.Join:
		if width := s.Left.Width(); column < width && s.Kind != plan.FullJoin {
			return columnOrigin(s.Left, column)
		} else if s.Kind == plan.InnerJoin && s.LookupParams == nil {
			return columnOrigin(s.Right, column-width)
		}
	}
	if c, plain := x.(*expr.Column); plain {
		return columnOrigin(input, c.Index)
	}
	return nil, 0
}

// joinKey is a pair of expressions that a join compares for equality.
type joinKey struct {
	cond        normalize.Condition
	left, right expr.Expr // refer to columns by id
}

// bloomCandidate is a semi-join (Bloom) filter that a join could use.
type bloomCandidate struct {
	key          int
	from         filterableScan
	maxRightRows float64 // the filter pays off up to this many right rows
	likelyUseful bool    // the estimated right rows are below maxRightRows
}

// bestFilter returns the semi-join filter that discards the most left rows, or nil if none is worthwhile.
func (j *joinPlanner) bestFilter(keys []joinKey, left, right *subplan) (best *bloomCandidate) {
	if !j.Planner.Rules.Enabled(rule.BloomFilter) {
		return nil
	}
	speculativeRows := rule.Threshold(j.Planner.Rules, minSpeculativeBloomRows, 10.0)
	for i, key := range keys {
		column := normalize.UnderlyingColumn(key.left)
		if column == nil { // an expression could fail, or be non-NULL for an outer join's NULLs
			continue
		}
		of := j.Condition(key.left).Relations
		at := slices.IndexFunc(left.filterable, func(s filterableScan) bool {
			return of.SubsetOf(s.relations) && s.supplies(column.Index)
		})
		if at < 0 {
			continue
		}
		f := &bloomCandidate{key: i, from: left.filterable[at], maxRightRows: min(maxBloomMatchFraction/j.joinSelectivity([]normalize.Condition{key.cond}), expr.MaxBloomValues)}
		f.likelyUseful = right.rows < f.maxRightRows
		if (f.likelyUseful && f.from.rows >= bloomThreshold(j.Planner) || f.from.rows >= speculativeRows) && (best == nil || f.maxRightRows > best.maxRightRows) {
			best = f
		}
	}
	return best
}

// addFilter adds the semi-join filter f to its scan and returns the description for the join stage.
func addFilter(p *core.Planner, keys []joinKey, f *bloomCandidate) (*plan.JoinBloomFilter, error) {
	out := &plan.JoinBloomFilter{Key: f.key, MaxRows: int(f.maxRightRows), Param: p.NewOuterParam(datum.Bytea)}
	return out, f.from.addBloomFilter(keys[f.key].left, out.Param)
}

// filterRight adds a semi-join filter on the right rows of a join, if the left side may be small enough.
func (j *joinPlanner) filterRight(s *plan.Join, keys []joinKey, left, right *subplan) (err error) {
	const wrong = 8 // error margin: estimates ignore the filters that later joins add
	if s.Kind == plan.InnerJoin || s.Kind == plan.FullJoin || s.Sorted && j.mayStopEarly {
		return nil
	}
	swapped := make([]joinKey, len(keys))
	for i, k := range keys {
		swapped[i] = joinKey{k.cond, k.right, k.left}
	}
	f := j.bestFilter(swapped, right, left)
	if f == nil || left.rows > wrong*f.maxRightRows {
		return nil
	}
	key := keys[f.key].left
	if s.RightFilter, err = addFilter(j.Planner, swapped, f); err == nil { // a merge join may have reordered the keys
		key, err = left.toPositions(key)
		s.RightFilter.Key = slices.IndexFunc(s.LeftKeys, func(x expr.Expr) bool { return err == nil && expr.Same(x, key) })
	}
	return err
}

// addBloomFilter makes the partitions skip rows whose key is not in the Bloom filter.
func (s filterableScan) addBloomFilter(key expr.Expr, bloom *expr.Param) error {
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
