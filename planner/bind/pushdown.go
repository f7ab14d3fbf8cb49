package bind

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// maxPushdownSize limits the expr.Size of a pushed-down expression. It corresponds to 128 MB of constants, twice
// the maximum statement length. The limit is needed because a constant that is compared with every element of a
// list is sent once per element.
const maxPushdownSize = 2 << 20

// preparePushdown makes p executable by partitions. It folds constants and replaces session-dependent
// subexpressions with hidden parameters.
func (b *Binder) preparePushdown(p *plan.PushdownExpr) error {
	fold := func(e expr.Expr) (expr.Expr, error) {
		if expr.Size(e) > maxPushdownSize {
			return nil, pgerror.New("54001", "statement is too complex").WithHint("The statement repeats long constants too often.")
		}
		if err := b.reserveNodes(expr.Size(e)); err != nil {
			return nil, err
		}
		return b.folder.Fold(e)
	}
	if err := b.eachExpr(&p.PushdownExpr, fold); err != nil {
		return err
	}
	if err := b.eachExpr(&p.PushdownExpr, b.extractHiddenParams); err != nil {
		return err
	}
	return b.eachExpr(&p.PushdownExpr, func(e expr.Expr) (expr.Expr, error) {
		p.UsesParams = p.UsesParams || expr.HasParams(e)
		p.Volatile = p.Volatile || expr.VolatilityOf(e) == expr.Volatile
		return e, nil
	})
}

// encodePushdown serializes p. Its parameters must already have their final numbers.
func (b *Binder) encodePushdown(p *plan.PushdownExpr) error {
	if encoded := command.EncodePushdownExprContext(b.Context, &p.PushdownExpr); len(encoded) > 0 {
		p.Encoded = encoded
	}
	return b.Interrupted()
}

func (b *Binder) extractHiddenParams(e expr.Expr) (expr.Expr, error) {
	e, err := expr.ParameterizeSession(b.Context, e, func(part expr.Expr) (expr.Expr, error) {
		i, known := b.hiddenParamIndex.Find(part)
		if !known {
			i = len(b.hiddenParams)
			b.hiddenParams = append(b.hiddenParams, plan.HiddenParam{Expr: part, Type: part.Type()})
			b.hiddenParamIndex.Add(part, i)
		}
		return expr.NewParam(len(b.params.Types())+i, part.Type()), b.Interrupted()
	})
	if err == nil && expr.HasSubquery(e) {
		err = pgerror.NotSupported("a subquery that depends on the row, in a statement that changes data")
	}
	return e, err
}

// eachExpr replaces every expression in p with the result of change. It copies the slices first, because stages on
// the coordinator may share them.
func (b *Binder) eachExpr(p *command.PushdownExpr, change func(expr.Expr) (expr.Expr, error)) error {
	var err error
	one := func(e *expr.Expr) {
		if *e == nil || err != nil {
			return
		}
		if err = b.Interrupted(); err == nil {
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
