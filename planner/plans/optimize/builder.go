package optimize

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/finish"
	"github.com/ssmr/ssmr/planner/plans/optimize/search"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Builder holds the work that must wait until the whole statement is bound and all types are known: optimizing
// the queries, folding constants and encoding the pushed-down expressions.
type Builder struct {
	Context context.Context
	Budget  Budget
	Planner core.Planner
	Folder  expr.ConstantFolder // the Folder of Planner

	// The binder sets these fields before it calls Build. ComparesSortKeys means that the statement compares collation
	// keys that several nodes have computed, so all nodes must use the same version of the collations.
	Catalog          *catalog.Snapshot
	ComparesSortKeys bool

	pendingQueries []pendingQuery
	writePrograms  []*plan.PushdownExpr // see AddPushdown
	// lazyParams and firstLazyParam become the fields of plan.Plan.
	lazyParams     []expr.Expr
	firstLazyParam int
	lazyParamIndex expr.PositionMap
}

// Budget limits the memory and the time of planning.
type Budget interface {
	// ReserveNodes reserves the memory for n more expression nodes.
	ReserveNodes(n int) error
	// Interrupted returns an error if the statement was canceled.
	Interrupted() error
}

// pendingQuery is a bound query that awaits optimization, with the location at which to store its plan stage.
type pendingQuery struct {
	query *logical.Select
	stage *plan.Stage
}

// AddQuery queues q for optimization after the whole statement is bound. The result is stored in *stage.
func (b *Builder) AddQuery(stage *plan.Stage, q *logical.Select) {
	b.pendingQueries = append(b.pendingQueries, pendingQuery{q, stage})
}

// AddPushdown queues the pushed-down expression of a write or a move to be encoded after the statement is planned.
func (b *Builder) AddPushdown(p *plan.PushdownExpr) {
	b.writePrograms = append(b.writePrograms, p)
}

// Build completes the stages and expressions of p. clientParams is the number of the client's parameters.
func (b *Builder) Build(p *plan.Plan, clientParams int) error {
	if err := b.listSubqueriesInOrs(); err != nil {
		return err
	}
	queries := make([]plan.Stage, len(b.pendingQueries))
	for i, q := range b.pendingQueries {
		var err error
		if queries[i], err = search.Query(&b.Planner, q.query); err != nil {
			return err
		}
		*q.stage = queries[i]
	}
	queried := p
	if e, ok := p.Root.(*plan.Explain); ok {
		queried = e.Plan
	}
	if err := planSubqueries(&b.Planner, queried, queries); err != nil {
		return err
	}
	finish.UseTableOrder(queried)
	finish.LockOnDemand(queried)
	finish.BatchScans(&b.Planner, queried)
	eachStage(queried, queries, func(s plan.Stage) {
		if scan, ok := s.(*plan.Scan); ok && scan.KeyLimit == nil {
			access.AddRivals(&b.Planner, scan.Access)
		}
	})
	queried.SetReadsGlobalIndex()
	p.LocksRows, p.ReadsGlobalIndex = p.ExecutedPlan().LocksRows, p.ExecutedPlan().ReadsGlobalIndex
	programs := append(b.writePrograms, scanPrograms(queried, queries)...)
	if len(programs) > 0 && b.Context.Err() != nil { // cancellation may have cut the optimizer's search short
		return context.Cause(b.Context)
	}
	if err := b.fold(queried); err != nil {
		return err
	}
	p.ConstantBytes = b.Folder.AllocatedBytes
	p.OuterParams = numberOuterParams(&b.Planner, queried, queries, clientParams)
	b.firstLazyParam = clientParams + len(p.OuterParams)
	for _, prog := range programs {
		if err := b.preparePushdown(prog); err != nil {
			return err
		}
		if err := b.encodePushdown(prog); err != nil {
			return err
		}
	}
	p.LazyParams, p.FirstLazyParam = b.lazyParams, b.firstLazyParam
	if e, ok := p.Root.(*plan.Explain); ok {
		e.Plan.OuterParams, e.Plan.LazyParams, e.Plan.FirstLazyParam = p.OuterParams, p.LazyParams, p.FirstLazyParam
		e.Plan.Estimates = b.Planner.Estimates
		p.Subqueries, p.Shared = e.Plan.Subqueries, e.Plan.Shared // the executor takes them from the outer plan
	}
	return nil
}

// listSubqueriesInOrs applies search.ListSubqueriesInOrs to all queries of the statement.
func (b *Builder) listSubqueriesInOrs() error {
	if len(b.Planner.Subqueries) == 0 {
		return nil
	}
	var all []*logical.Select
	for _, e := range b.Planner.Subqueries {
		all = append(all, e.Query)
	}
	for _, q := range b.pendingQueries {
		all = append(all, q.query)
	}
	return search.ListSubqueriesInOrs(&b.Planner, all)
}

// maxPushdownSize limits the expr.Size of a pushed-down expression. It corresponds to 128 MB of constants, twice
// the maximum statement length. The limit is needed because a constant that is compared with every element of a
// list is sent once per element.
const maxPushdownSize = 2 << 20

// preparePushdown makes p executable by partitions. It folds constants, extends stored composite values, and replaces
// session-dependent subexpressions with lazy parameters.
func (b *Builder) preparePushdown(p *plan.PushdownExpr) error {
	fold := func(e expr.Expr) (expr.Expr, error) {
		if expr.Size(e) > maxPushdownSize {
			return nil, pgerror.New("54001", "statement is too complex").WithHint("The statement repeats long constants too often.")
		}
		if err := b.Budget.ReserveNodes(expr.Size(e)); err != nil {
			return nil, err
		}
		e, err := b.Folder.Fold(e)
		if err != nil || !expr.MayHoldEnums(e) {
			return e, err
		}
		return expr.WithCurrentFields(b.Context, e, b.Catalog.ExtendedFields)
	}
	if err := b.eachExpr(&p.PushdownExpr, fold); err != nil {
		return err
	}
	if err := b.eachExpr(&p.PushdownExpr, func(e expr.Expr) (expr.Expr, error) { return b.extractLazyParams(p, e) }); err != nil {
		return err
	}
	slices.Sort(p.LazyParams)
	p.LazyParams = slices.Compact(p.LazyParams)
	return b.eachExpr(&p.PushdownExpr, func(e expr.Expr) (expr.Expr, error) {
		p.UsesParams = p.UsesParams || expr.HasParams(e)
		p.Volatile = p.Volatile || expr.VolatilityOf(e) == expr.Volatile
		if b.ComparesSortKeys {
			return expr.PinCollationVersion(b.Context, e)
		}
		return e, nil
	})
}

// encodePushdown serializes p. Its parameters must already have their final numbers.
func (b *Builder) encodePushdown(p *plan.PushdownExpr) error {
	sent := p.Sent()
	if encoded := command.EncodePushdownExprContext(b.Context, &sent); len(encoded) > 0 {
		p.Encoded = encoded
	}
	return b.Budget.Interrupted()
}

// extractLazyParams replaces the session-dependent parts of e, an expression of p, with lazy parameters. Equal parts of
// the statement share one parameter.
func (b *Builder) extractLazyParams(p *plan.PushdownExpr, e expr.Expr) (expr.Expr, error) {
	e, err := expr.ParameterizeSession(b.Context, e, func(part expr.Expr) (expr.Expr, error) {
		i, known := b.lazyParamIndex.Find(part)
		if !known {
			i = len(b.lazyParams)
			b.lazyParams = append(b.lazyParams, part)
			b.lazyParamIndex.Add(part, i)
		}
		p.LazyParams = append(p.LazyParams, i)
		return expr.NewParam(b.firstLazyParam+i, part.Type()), b.Budget.Interrupted()
	})
	if err == nil && expr.HasSubquery(e) {
		err = pgerror.New(pgerror.InternalError, "a correlated subquery was pushed down")
	}
	return e, err
}

// eachExpr replaces every expression in p with the result of change. It copies the slices first, because stages on
// the coordinator may share them.
func (b *Builder) eachExpr(p *command.PushdownExpr, change func(expr.Expr) (expr.Expr, error)) error {
	var err error
	one := func(e *expr.Expr) {
		if *e == nil || err != nil {
			return
		}
		if err = b.Budget.Interrupted(); err == nil {
			*e, err = change(*e)
		}
	}
	many := func(list *[]expr.Expr) {
		*list = append([]expr.Expr(nil), *list...)
		for i := range *list {
			one(&(*list)[i])
		}
	}
	one(&p.Filter)
	p.Set = append([]command.Assignment(nil), p.Set...)
	for i := range p.Set {
		one(&p.Set[i].Value)
	}
	one(&p.ConflictFilter)
	p.Checks = append([]command.RowCheck(nil), p.Checks...)
	for i := range p.Checks {
		one(&p.Checks[i].Cond)
	}
	p.Joins = append([]command.Join(nil), p.Joins...)
	for i := range p.Joins {
		j := &p.Joins[i]
		one(&j.Filter)
		many(&j.Left)
		many(&j.Right)
		one(&j.Cond)
		one(&j.Where)
	}
	many(&p.Project)
	many(&p.GroupBy)
	p.Aggregates = append([]*expr.Aggregate(nil), p.Aggregates...)
	for i, a := range p.Aggregates {
		list := a.Exprs()
		many(&list)
		p.Aggregates[i] = a.WithExprs(list)
	}
	return err
}
