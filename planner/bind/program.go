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
const maxSentSize = 2 << 20

// preparePushdown makes p executable by partitions. It folds constants and replaces session-dependent
// subexpressions with hidden parameters.
func (b *Binder) hide(p *plan.Program) error {
	fold := func(e expr.Expr) (expr.Expr, error) {
		if expr.Size(e) > maxSentSize {
			return nil, pgerror.New("54001", "statement is too complex").WithHint("The statement repeats long constants too often.")
		}
		if err := b.growByNodes(expr.Size(e)); err != nil {
			return nil, err
		}
		return b.folder.Fold(e)
	}
	if err := b.eachExpr(&p.Program, fold); err != nil {
		return err
	}
	if err := b.eachExpr(&p.Program, b.hideExpr); err != nil {
		return err
	}
	return b.eachExpr(&p.Program, func(e expr.Expr) (expr.Expr, error) {
		p.Params = p.Params || expr.HasParams(e)
		p.Volatile = p.Volatile || expr.VolatilityOf(e) == expr.Volatile
		return e, nil
	})
}

// encodePushdown serializes p. Its parameters must already have their final numbers.
func (b *Binder) encode(p *plan.Program) error {
	if encoded := command.EncodeProgramWithin(b.Context, &p.Program); len(encoded) > 0 {
		p.Encoded = encoded
	}
	return b.Interrupted()
}

func (b *Binder) hideExpr(e expr.Expr) (expr.Expr, error) {
	e, err := expr.HideSession(b.Context, e, func(part expr.Expr) (expr.Expr, error) {
		i, known := b.hiddenAt.Find(part)
		if !known {
			i = len(b.hidden)
			b.hidden = append(b.hidden, plan.Hidden{Expr: part, Type: part.Type()})
			b.hiddenAt.Add(part, i)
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
func (b *Binder) eachExpr(p *command.Program, change func(expr.Expr) (expr.Expr, error)) error {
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
