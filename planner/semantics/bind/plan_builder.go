package bind

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/finish"
	"github.com/ssmr/ssmr/planner/plans/optimize/search"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// planBuilder holds the work that must wait until the whole statement is bound and all types are known: optimizing
// the queries, folding constants and encoding the pushed-down expressions.
type planBuilder struct {
	ctx        context.Context
	config     *Config
	budget     *Budget
	collations *collationBinder

	optimizer      core.Planner
	folder         expr.ConstantFolder
	pendingQueries []pendingQuery
	writePrograms  []*plan.PushdownExpr // see registerPushdown
	// lazyParams and firstLazyParam become the fields of plan.Plan.
	lazyParams     []expr.Expr
	firstLazyParam int
	lazyParamIndex expr.PositionMap
}

// pendingQuery is a bound query that awaits optimization, with the location at which to store its plan stage.
type pendingQuery struct {
	query *logical.Select
	stage *plan.Stage
}

// deferPlanning queues q for optimization after the whole statement is bound. The result is stored in *stage.
func (b *planBuilder) deferPlanning(stage *plan.Stage, q *logical.Select) {
	b.pendingQueries = append(b.pendingQueries, pendingQuery{q, stage})
}

// registerPushdown queues the pushed-down expression of a write or a move to be encoded after the statement is planned.
func (b *planBuilder) registerPushdown(p *plan.PushdownExpr) {
	b.writePrograms = append(b.writePrograms, p)
}

// build completes the stages and expressions of p. clientParams is the number of the client's parameters.
func (b *planBuilder) build(p *plan.Plan, clientParams int) error {
	queries := make([]plan.Stage, len(b.pendingQueries))
	for i, q := range b.pendingQueries {
		var err error
		if queries[i], err = search.Query(&b.optimizer, q.query); err != nil {
			return err
		}
		*q.stage = queries[i]
	}
	queried := p
	if e, ok := p.Root.(*plan.Explain); ok {
		queried = e.Plan
	}
	if err := optimize.Finish(&b.optimizer, queried, queries); err != nil {
		return err
	}
	finish.UseTableOrder(queried)
	finish.LockOnDemand(queried)
	finish.BatchScans(&b.optimizer, queried)
	queried.SetReadsGlobalIndex()
	p.LocksRows, p.ReadsGlobalIndex = p.ExecutedPlan().LocksRows, p.ExecutedPlan().ReadsGlobalIndex
	programs := append(b.writePrograms, optimize.Programs(queried, queries)...)
	if len(programs) > 0 && b.ctx.Err() != nil { // cancellation may have cut the optimizer's search short
		return context.Cause(b.ctx)
	}
	if err := b.fold(queried); err != nil {
		return err
	}
	p.ConstantBytes = b.budget.constantBytes + b.folder.AllocatedBytes
	p.OuterParams = optimize.NumberOuterParams(&b.optimizer, queried, queries, clientParams)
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
	p.ExpansionBytes = b.budget.extraBytes / 2 // about half is garbage once planning ends
	if e, ok := p.Root.(*plan.Explain); ok {
		e.Plan.OuterParams, e.Plan.LazyParams, e.Plan.FirstLazyParam = p.OuterParams, p.LazyParams, p.FirstLazyParam
		e.Plan.Estimates = b.optimizer.Estimates
		p.Subqueries, p.Shared = e.Plan.Subqueries, e.Plan.Shared // the executor takes them from the outer plan
	}
	return nil
}

// maxPushdownSize limits the expr.Size of a pushed-down expression. It corresponds to 128 MB of constants, twice
// the maximum statement length. The limit is needed because a constant that is compared with every element of a
// list is sent once per element.
const maxPushdownSize = 2 << 20

// preparePushdown makes p executable by partitions. It folds constants, extends stored composite values, and replaces
// session-dependent subexpressions with lazy parameters.
func (b *planBuilder) preparePushdown(p *plan.PushdownExpr) error {
	fold := func(e expr.Expr) (expr.Expr, error) {
		if expr.Size(e) > maxPushdownSize {
			return nil, pgerror.New("54001", "statement is too complex").WithHint("The statement repeats long constants too often.")
		}
		if err := b.budget.reserveNodes(expr.Size(e)); err != nil {
			return nil, err
		}
		e, err := b.folder.Fold(e)
		if err != nil || !expr.MayHoldEnums(e) {
			return e, err
		}
		return expr.WithCurrentFields(b.ctx, e, b.config.Catalog.ExtendedFields)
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
		if b.collations.madeKeys { // keys of several nodes are compared
			return expr.PinCollationVersion(b.ctx, e)
		}
		return e, nil
	})
}

// encodePushdown serializes p. Its parameters must already have their final numbers.
func (b *planBuilder) encodePushdown(p *plan.PushdownExpr) error {
	sent := p.Sent()
	if encoded := command.EncodePushdownExprContext(b.ctx, &sent); len(encoded) > 0 {
		p.Encoded = encoded
	}
	return b.budget.Interrupted()
}

// extractLazyParams replaces the session-dependent parts of e, an expression of p, with lazy parameters. Equal parts of
// the statement share one parameter.
func (b *planBuilder) extractLazyParams(p *plan.PushdownExpr, e expr.Expr) (expr.Expr, error) {
	e, err := expr.ParameterizeSession(b.ctx, e, func(part expr.Expr) (expr.Expr, error) {
		i, known := b.lazyParamIndex.Find(part)
		if !known {
			i = len(b.lazyParams)
			b.lazyParams = append(b.lazyParams, part)
			b.lazyParamIndex.Add(part, i)
		}
		p.LazyParams = append(p.LazyParams, i)
		return expr.NewParam(b.firstLazyParam+i, part.Type()), b.budget.Interrupted()
	})
	if err == nil && expr.HasSubquery(e) {
		err = pgerror.New(pgerror.InternalError, "a correlated subquery was pushed down")
	}
	return e, err
}

// eachExpr replaces every expression in p with the result of change. It copies the slices first, because stages on
// the coordinator may share them.
func (b *planBuilder) eachExpr(p *command.PushdownExpr, change func(expr.Expr) (expr.Expr, error)) error {
	var err error
	one := func(e *expr.Expr) {
		if *e == nil || err != nil {
			return
		}
		if err = b.budget.Interrupted(); err == nil {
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
