package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plan"
)

// A correlated subquery or a LATERAL item runs once for each outer row. Most of its cost is in starting its scans. If a scan
// selects its rows by a column of the outer row, a plan.ScanBatch reads them for many outer rows at once, whatever the stages
// above it compute. This file finds such scans, and scan_batch_access.go derives the scan of the batch.

// BatchScans gives the correlated scans of a finished plan their batches. It must follow UseTableOrder.
func (p *Planner) BatchScans(out *plan.Plan) {
	if p.outerParamCount == 0 || p.locksRows || p.ChangesSettings || out.HasModifyingCTE() {
		return
	}
	b := &scanBatcher{planner: p, plan: out, outer: map[*expr.Param]outerColumn{}, applyParams: map[*plan.Apply][]*expr.Param{}}
	for _, a := range p.applyStages {
		b.applyParams[a.stage] = a.params
	}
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
	planner     *Planner
	plan        *plan.Plan
	applyParams map[*plan.Apply][]*expr.Param
	outer       map[*expr.Param]outerColumn
}

// outerColumn is the column that supplies an outer parameter.
type outerColumn struct {
	input  *plan.Stage // the field that holds the stage of the outer rows
	column int
}

func (b *scanBatcher) visit(stage plan.Stage) {
	if stage == nil || b.planner.checkCancelled() != nil {
		return
	}
	switch s := stage.(type) {
	case *plan.Scan:
		b.addBatch(s)
	case *plan.Colocated:
		b.visit(s.Separate)
	case *plan.Apply:
		for i, param := range b.applyParams[s] {
			if s.BatchRows <= 1 {
				b.bind(param, s.Bind[i].Value, &s.Left)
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
	if c := underlyingColumn(value); c != nil && hashAlike(c.Typ, param.Typ) {
		b.outer[param] = outerColumn{input, c.Index}
	}
}

// bindSubqueries calls bind for the subqueries that a stage evaluates on the rows of its only input.
func (b *scanBatcher) bindSubqueries(stage plan.Stage, input *plan.Stage) {
	for _, x := range rowExprs(stage) {
		expr.Walk(x, func(x expr.Expr) bool {
			if s, ok := x.(*expr.Subquery); ok {
				for i, param := range b.planner.subqueries[s.Number].Params {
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
	if s.Batch = b.planner.batchFor(s, key); s.Batch == nil {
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

// mayReadAhead reports whether reading more rows of a stage than the statement needs has no visible effect.
func (b *scanBatcher) mayReadAhead(stage plan.Stage) bool {
	switch s := stage.(type) {
	case *plan.ReadAhead:
		return true
	case *plan.Scan:
		return s.Lock == nil
	case *plan.Values, *plan.Series, *plan.RowsFrom, *plan.VirtualScan:
		return b.planner.isStableSource(s)
	case *plan.SharedScan:
		return b.mayReadAhead(b.plan.Shared[s.Number])
	case *plan.Colocated:
		return b.mayReadAhead(s.Separate)
	case *plan.Filter, *plan.Project, *plan.Aggregate, *plan.Join, *plan.Apply,
		*plan.Sort, *plan.Limit, *plan.TrimColumns, *plan.Distinct, *plan.SetOperation, *plan.Materialize:
	default:
		return false
	}
	return b.planner.countStep() == nil && // WITH queries can be referenced exponentially often
		!slices.ContainsFunc(rowExprs(stage), b.planner.exprMayChange) &&
		!slices.ContainsFunc(plan.Inputs(stage), func(input plan.Stage) bool { return !b.mayReadAhead(input) })
}

// scanOfColumn returns the scan that supplies an output column of a stage, and its position there. It returns nil if the
// column is computed or comes from the right side of a join.
func scanOfColumn(stage plan.Stage, column int) (*plan.Scan, int) {
	switch s := stage.(type) {
	case *plan.Scan:
		return s, column
	case *plan.Project:
		if c, ok := s.Exprs[column].(*expr.Column); ok {
			return scanOfColumn(s.Input, c.Index)
		}
	case *plan.ReadAhead, *plan.Filter, *plan.Sort, *plan.Limit, *plan.TrimColumns, *plan.Apply, *plan.Join:
		if input := plan.Inputs(s)[0]; column < input.Width() {
			return scanOfColumn(input, column)
		}
	}
	return nil, 0
}

// batchFor returns a batch of s without its sources, or nil if the scan cannot have one.
func (p *Planner) batchFor(s *plan.Scan, key *expr.Param) *plan.ScanBatch {
	program := &s.Program
	plain := s.Lock == nil && s.LockedBy == nil && s.Joined == nil && s.Filters == nil && s.Goal == nil && s.KeyLimit == nil &&
		!program.Distinct && len(program.GroupBy) == 0
	computed := append([]expr.Expr{program.Filter}, program.Project...)
	for _, a := range program.Aggregates {
		computed = append(computed, a.Exprs()...)
	}
	arrayType, hasArray := key.Typ.Array()
	if !plain || !hasArray || key.Typ.IsArray() || slices.ContainsFunc(computed, p.mayFailOrChange) {
		return nil
	}
	r := &keyReplacer{key: key, keys: p.NewOuterParam(arrayType)}
	all := r.scan(s)
	if all == nil {
		return nil
	}
	batch := &plan.ScanBatch{Key: key, Scan: all, Keys: r.keys, Order: s.Order}
	if s.TableOrder != nil {
		batch.Order = s.TableOrder.Keys
	}
	if s.Limit != nil && !hasOneRowPerKey(s.Access) {
		if !keepsOrderOfEachKey(s) || !canEvaluateTwice(s.Limit.Count) || !canEvaluateTwice(s.Limit.Offset) || !limitEachKey(all, s.Limit, r.keys) {
			return nil
		}
		all.Program.OrderBy, all.Program.KeyOrder, all.Reverse = program.OrderBy, program.KeyOrder, s.Reverse
		all.Limit = &plan.Limit{Count: expr.NewConst(datum.NewInt(plan.MaxBatchRows+1), datum.Int8)}
	}
	for _, param := range outerParamsOf(all) {
		if param == key {
			return nil
		} else if param != r.keys {
			batch.Context = append(batch.Context, param)
		}
	}
	p.Programs, p.operatorParams = append(p.Programs, &all.Program), append(p.operatorParams, r.keys)
	return batch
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
