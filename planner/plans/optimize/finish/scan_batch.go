package finish

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/search"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// A correlated subquery or a LATERAL item runs once for each outer row. Most of its cost is in starting its scans. If a scan
// selects its rows by a column of the outer row, a plan.ScanBatch reads them for many outer rows at once, whatever the stages
// above it compute. This file finds such scans, and scan_batch_access.go derives the scan of the batch.

// maxRowsPerKey is the estimated number of rows per key up to which a batch may return rows that the partitions would otherwise
// filter or join. These rows cost less than the request that the batch saves.
const maxRowsPerKey = 32

// BatchScans gives the correlated scans of a finished plan their batches. It must follow UseTableOrder.
func BatchScans(p *core.Planner, out *plan.Plan) {
	if p.OuterParamCount == 0 || out.LocksRows || out.HasModifyingCTE() || !p.Rules.Enabled(rule.BatchScan) {
		return
	}
	b := &scanBatcher{planner: p, plan: out, outer: map[*expr.Param]outerColumn{}}
	switch r := out.Root.(type) {
	case *plan.Query:
		b.visit(r.Stage)
	case *plan.Insert:
		b.visit(r.Source)
	case *plan.ModifyRows:
		b.visit(r.Source)
	}
	for _, s := range out.Shared {
		b.visit(s)
	}
	for _, s := range slices.Backward(out.Subqueries) { // backwards: nested subqueries have lower numbers
		b.visit(s.Stage)
	}
}

// scanBatcher is the state of BatchScans. It visits the stage that binds a parameter before the scans that use it.
type scanBatcher struct {
	planner *core.Planner
	plan    *plan.Plan
	outer   map[*expr.Param]outerColumn
}

// outerColumn is the column that supplies an outer parameter.
type outerColumn struct {
	input  *plan.Stage // the field that holds the stage of the outer rows
	column int
}

func (b *scanBatcher) visit(stage plan.Stage) {
	if stage == nil || b.planner.CheckCancelled() != nil {
		return
	}
	switch s := stage.(type) {
	case *plan.Scan:
		b.addBatch(s)
	case *plan.Colocated:
		b.visit(s.Separate)
		if first, ok := plan.FirstScan(s.Separate); ok && allScansBatched(s.Separate) && hasFewRowsPerKey(b.planner, first.Batch.Scan) {
			s.Batched = first
		}
	case *plan.Join:
		b.visit(s.Left) // a lookup takes its keys from a batch on the left side
		b.visit(s.Right)
		b.addLookupBatch(s)
		return
	case *plan.Apply:
		for _, bind := range s.Bind {
			if s.BatchRows <= 1 {
				b.bind(bind.Param, bind.Value, &s.Left)
			}
		}
	case *plan.Filter:
		b.bindSubqueries(s, &s.Input)
	case *plan.Project:
		b.bindSubqueries(s, &s.Input)
	case *plan.Aggregate:
		b.bindSubqueries(s, &s.Input)
	}
	for _, input := range plan.Inputs(stage) {
		b.visit(input)
	}
}

// bind records that a parameter gets its value from the rows of a stage.
func (b *scanBatcher) bind(param *expr.Param, value expr.Expr, input *plan.Stage) {
	if c := normalize.UnderlyingColumn(value); c != nil && search.HashAlike(c.Typ, param.Typ) {
		b.outer[param] = outerColumn{input, c.Index}
	}
}

// bindSubqueries calls bind for the subqueries that a stage evaluates on the rows of its only input.
func (b *scanBatcher) bindSubqueries(stage plan.Stage, input *plan.Stage) {
	for _, x := range rowExprs(stage) {
		expr.Walk(x, func(x expr.Expr) bool {
			if s, ok := x.(*expr.Subquery); ok {
				for i, param := range b.planner.Subqueries[s.Number].Params {
					b.bind(param, s.Args[i], input)
				}
			}
			return expr.HasSubquery(x)
		})
	}
}

// rowExprs returns the expressions that a filter, a projection, an aggregation or a join evaluates for each row.
func rowExprs(stage plan.Stage) (exprs []expr.Expr) {
	switch s := stage.(type) {
	case *plan.Filter:
		return []expr.Expr{s.Cond}
	case *plan.Project:
		return s.Exprs
	case *plan.Aggregate:
		exprs = slices.Clone(s.Groups)
		for _, a := range s.Aggregates {
			exprs = append(exprs, a.Exprs()...)
		}
	case *plan.Join:
		exprs = []expr.Expr{s.Cond}
	case *plan.Apply:
		exprs = []expr.Expr{s.Cond}
		for _, bind := range s.Bind {
			exprs = append(exprs, bind.Value)
		}
	}
	return slices.DeleteFunc(exprs, func(x expr.Expr) bool { return x == nil })
}

func (b *scanBatcher) addBatch(s *plan.Scan) {
	key := lastOuterKey(s.Access)
	outer, ok := b.outer[key]
	if !ok || s.Batch != nil || !b.mayReadAhead(*outer.input) {
		return
	}
	if s.Batch = b.batchFor(s, key); s.Batch == nil {
		return
	}
	if _, ok := (*outer.input).(*plan.ReadAhead); !ok {
		*outer.input = &plan.ReadAhead{Input: *outer.input}
	}
	s.Batch.Sources = []plan.KeySource{{Stage: *outer.input, Column: outer.column}}
	if scan, column := scanOfColumn(*outer.input, outer.column); scan != nil && scan.Batch != nil {
		s.Batch.Sources = append(s.Batch.Sources, plan.KeySource{Stage: scan, Column: column})
	}
}

// addLookupBatch gives the right side of a lookup join a batch, if the join's keys come from a scan that has one.
func (b *scanBatcher) addLookupBatch(join *plan.Join) {
	p := b.planner
	s, ok := join.Right.(*plan.Scan)
	if join.LookupParams == nil || !ok || len(join.LeftKeys) != 1 || join.LookupValues != nil || join.OneByOne {
		return
	}
	if !canBatch(p, s) || s.Batch != nil || s.Limit != nil || s.Order != nil || len(s.Program.Aggregates) > 0 || access.KeyPaths(s.Access) == nil {
		return
	}
	left, right := normalize.UnderlyingColumn(join.LeftKeys[0]), normalize.UnderlyingColumn(join.RightKeys[0])
	keyType := join.LeftKeys[0].Type()
	if left == nil || right == nil || !search.HashAlike(left.Typ, keyType) || !search.HashAlike(right.Typ, keyType) {
		return
	}
	source, column := scanOfColumn(join.Left, left.Index)
	if source == nil || source.Batch == nil {
		return
	}
	all := &plan.Scan{Table: s.Table, Access: s.Access, KeyLimit: s.KeyLimit}
	all.Program.Filter, all.Program.KeyOrder = s.Program.Filter, s.Program.KeyOrder
	all.Program.Project = append(s.Program.Sent().Project, s.Program.Project[right.Index])
	all.Columns = len(all.Program.Project)
	keys := join.LookupParams[0]
	s.Batch = newBatch(s, all, keys, keys)
	s.Batch.Sources = []plan.KeySource{{Stage: source, Column: column}}
}

// allScansBatched reports whether all rows of a stage come from scans that have batches.
func allScansBatched(stage plan.Stage) bool {
	if s, ok := stage.(*plan.Scan); ok {
		return s.Batch != nil
	}
	inputs := plan.Inputs(stage)
	return len(inputs) > 0 && !slices.ContainsFunc(inputs, func(input plan.Stage) bool { return !allScansBatched(input) })
}

// mayReadAhead reports whether reading more rows of a stage than the statement needs has no visible effect.
func (b *scanBatcher) mayReadAhead(stage plan.Stage) bool {
	switch s := stage.(type) {
	case *plan.ReadAhead:
		return true
	case *plan.Scan:
		return s.Lock == nil
	case *plan.Values, *plan.Series, *plan.RowsFrom, *plan.VirtualScan:
		return search.IsStableSource(b.planner, s)
	case *plan.SharedScan:
		return b.mayReadAhead(b.plan.Shared[s.Number])
	case *plan.Colocated:
		return b.mayReadAhead(s.Separate)
	case *plan.Filter, *plan.Project, *plan.Aggregate, *plan.Join, *plan.Apply,
		*plan.Sort, *plan.Limit, *plan.TrimColumns, *plan.Distinct, *plan.SetOperation, *plan.Materialize:
	default:
		return false
	}
	return b.planner.CountStep() == nil && // WITH queries can be referenced exponentially often
		!slices.ContainsFunc(rowExprs(stage), func(x expr.Expr) bool { return normalize.ExprMayChange(b.planner, x) }) &&
		!slices.ContainsFunc(plan.Inputs(stage), func(input plan.Stage) bool { return !b.mayReadAhead(input) })
}

// scanOfColumn returns the scan that supplies an output column of a stage, and its position there. It returns nil if the
// column is computed.
func scanOfColumn(stage plan.Stage, column int) (*plan.Scan, int) {
	switch s := stage.(type) {
	case *plan.Scan:
		return s, column
	case *plan.Project:
		if c, ok := s.Exprs[column].(*expr.Column); ok {
			return scanOfColumn(s.Input, c.Index)
		}
	case *plan.ReadAhead, *plan.Filter, *plan.Sort, *plan.Limit, *plan.TrimColumns, *plan.Apply, *plan.Join:
		for _, input := range plan.Inputs(s) {
			if column < input.Width() {
				return scanOfColumn(input, column)
			}
			column -= input.Width()
		}
	}
	return nil, 0
}

// canBatch reports whether s has a form that a batch can replace, and whether reading more of its rows has no visible effect.
func canBatch(p *core.Planner, s *plan.Scan) bool {
	program := &s.Program
	plain := s.Lock == nil && s.LockedBy == nil && s.Joined == nil && s.Filters == nil && !program.Distinct && len(program.GroupBy) == 0
	computed := append([]expr.Expr{program.Filter}, program.Project...)
	for _, a := range program.Aggregates {
		computed = append(computed, a.Exprs()...)
	}
	return plain && !slices.ContainsFunc(computed, func(x expr.Expr) bool { return normalize.MayFailOrChange(p, x) }) && !slices.ContainsFunc(s.Access.AppendExprs(nil), func(x expr.Expr) bool { return normalize.ReadsChangingSetting(p, x) })
}

// batchFor returns a batch of s without its sources, or nil if the scan cannot have one.
func (b *scanBatcher) batchFor(s *plan.Scan, key *expr.Param) *plan.ScanBatch {
	p, limit := b.planner, s.Limit
	if g := s.Goal; g != nil {
		if !g.Tight || g.Factor != 1 || g.Extra != 0 || s.Offset != nil {
			return nil
		}
		limit = g.Limit // the rare execution that needs more rows reads them itself
	}
	arrayType, hasArray := key.Typ.Array()
	if !canBatch(p, s) || s.KeyLimit != nil || !hasArray || key.Typ.IsArray() {
		return nil
	}
	r := &keyReplacer{key: key, keys: p.NewOuterParam(arrayType), varying: b.paramsOfRow(s, b.outer[key].input)}
	all := r.scan(s)
	needsAllRows := limit == nil && len(s.Program.Aggregates) == 0
	if !needsAllRows || all == nil || r.filter == nil || !hasFewRowsPerKey(p, all) { // leave all conditions to the partitions
		r = &keyReplacer{key: key, keys: r.keys}
		all = r.scan(s)
	}
	if all == nil {
		return nil
	}
	if limit != nil && !hasOneRowPerKey(s.Access) {
		if !keepsOrderOfEachKey(s) || !transform.CanEvaluateTwice(limit.Count) || !transform.CanEvaluateTwice(limit.Offset) || !access.LimitEachKey(p, all, limit, r.keys) {
			return nil
		}
		all.Program.OrderBy, all.Program.KeyOrder, all.Reverse = s.Program.OrderBy, s.Program.KeyOrder, s.Reverse
		all.Limit = &plan.Limit{Count: expr.NewConst(datum.NewInt(plan.MaxBatchRows+1), datum.Int8)}
	}
	if slices.Contains(outerParamsOf(all), key) {
		return nil
	}
	batch := newBatch(s, all, key, r.keys)
	batch.Filter = r.filter
	return batch
}

// newBatch returns the batch in which the scan all replaces s.
func newBatch(s, all *plan.Scan, key, keys *expr.Param) *plan.ScanBatch {
	batch := &plan.ScanBatch{Key: key, Scan: all, Keys: keys, Order: s.Order}
	if s.TableOrder != nil {
		batch.Order = s.TableOrder.Keys
	}
	batch.Context = slices.DeleteFunc(outerParamsOf(all), func(param *expr.Param) bool { return param == keys })
	return batch
}

// paramsOfRow returns the parameters of s that are columns of the given outer rows.
func (b *scanBatcher) paramsOfRow(s *plan.Scan, input *plan.Stage) []*expr.Param {
	return slices.DeleteFunc(outerParamsOf(s), func(param *expr.Param) bool { return b.outer[param].input != input })
}

// hasFewRowsPerKey reports whether the scan of a batch is expected to return at most maxRowsPerKey rows for each key.
func hasFewRowsPerKey(p *core.Planner, all *plan.Scan) bool {
	p.UsesStatistics = true
	e := access.NewEstimator(p, all.Table)
	e.FirstKeyOnly = true
	return e.Access(all.Access) <= maxRowsPerKey || all.KeyLimit != nil && estimate.LimitRows(p, all.KeyLimit) <= maxRowsPerKey
}

// hasOneRowPerKey reports whether an access path finds at most one row.
func hasOneRowPerKey(a *plan.Access) bool {
	return a.IsSingleKey() || a.Entries != nil && a.Index.Unique && a.Entries.IsSingleKey()
}

// keepsOrderOfEachKey reports whether the partitions can find the first rows of many keys as cheaply as they find those of one.
func keepsOrderOfEachKey(s *plan.Scan) bool {
	if s.Order == nil {
		return s.TableOrder == nil || s.TableOrder.Stored
	}
	if s.Access.Lookup == nil {
		return s.Program.KeyOrder
	}
	return !slices.ContainsFunc(s.Program.OrderBy, func(k command.SortKey) bool {
		_, plain := s.Program.Project[k.Column].(*expr.Column)
		return !plain
	})
}
