package bind

import (
	"maps"

	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/logical"
)

// level is where a query stands within another one.
type level struct {
	outer  *Clause      // whose columns it can refer to; nil: none
	known  *outerValues // what it knows of these
	beside []*relation  // of the same FROM, which it cannot refer to
	barred []*relation  // which it could refer to but for the kind of the join
}

// outerValues are what a query knows of the rows outside: parameters, which change from row
// to row.
type outerValues struct {
	// lateral says that the query is an item of FROM: it is run where the query around it is,
	// and shares the parameters of that.
	lateral bool
	logical.Outer
	byColumn, byParam map[int]*expr.Param
	uses              int // how often something outside was referred to
}

// uses counts what was referred to of the rows outside.
func (l *level) uses() int {
	if l == nil || l.known == nil {
		return 0
	}
	return l.known.uses
}

// frame is what tells apart where queries are run: those with one frame share their parameters.
func (l *level) frame() *outerValues {
	for l != nil && l.known != nil && l.known.lateral {
		l = l.outer.Scope.level
	}
	if l == nil {
		return nil
	}
	return l.known
}

// outer is the scope around a scope; nil: none.
func (s *Scope) outer() *Scope {
	if s == nil || s.level == nil || s.level.outer == nil {
		return nil
	}
	return s.level.outer.Scope
}

// findColumn resolves a name to a column of the scope, or of the nearest one around it that has one.
func (b *Binder) findColumn(s *Scope, ref *ast.ColumnRef) (c scopeColumn, in *Scope, err error) {
	for in = s; in != nil; in = in.outer() {
		if in.skipped {
			continue
		}
		found, r, e := b.column(in, ref)
		if e == nil {
			b.meanings.noteColumn(ref, r, found, 0)
			return found, in, nil
		}
		if r != nil || pgerror.As(e) == nil { // it is there, and cannot be meant
			return found, nil, e
		}
		if err == nil {
			err = e
		}
	}
	return c, nil, err
}

// lift makes an expression over the rows of a scope one that a scope within it can use.
func (b *Binder) lift(x expr.Expr, from, to *Scope) (expr.Expr, error) {
	if from == to {
		return x, nil
	}
	x, err := b.lift(x, from, to.outer())
	if err != nil {
		return nil, err
	}
	return b.capture(to.level.known, x)
}

// capture replaces what changes from row to row outside of a query by parameters of it.
func (b *Binder) capture(o *outerValues, x expr.Expr) (expr.Expr, error) {
	return expr.RewriteWithin(b.Context, x, func(n expr.Expr) (expr.Expr, error) {
		switch n := n.(type) {
		case *expr.Column:
			o.uses++
			return b.outerParam(o, &o.byColumn, n.Index, n), nil
		case *expr.Param:
			if !n.Outer {
				break
			}
			o.uses++
			if !o.lateral {
				return b.outerParam(o, &o.byParam, n.Index, n), nil
			}
		}
		return n, nil
	})
}

func (b *Binder) outerParam(o *outerValues, known *map[int]*expr.Param, index int, x expr.Expr) expr.Expr {
	if p := (*known)[index]; p != nil {
		return p
	}
	p := b.optimizer.Outer(x.Type())
	if *known == nil {
		*known = map[int]*expr.Param{}
	}
	(*known)[index] = p
	o.Params, o.Args = append(o.Params, p), append(o.Args, x)
	return p
}

// findRelation finds the relation that a qualifier names, in the scope or in one around it.
func (b *Binder) findRelation(s *Scope, parts []string, at ast.Node) (r *relation, in *Scope, err error) {
	for in = s; in != nil; in = in.outer() {
		if in.skipped {
			continue
		}
		r, e := b.qualifier(in, parts, at)
		if e == nil {
			return r, in, nil
		}
		if err == nil {
			err = e
		}
	}
	return nil, nil, err
}

// captured counts what each query around a scope knows of the rows outside of it.
func (s *Scope) captured() []int {
	var counts []int
	for ; s.outer() != nil; s = s.outer() {
		counts = append(counts, len(s.level.known.Params))
	}
	return counts
}

// forget takes back what has become known since captured.
func (s *Scope) forget(counts []int) {
	for _, n := range counts {
		o := s.level.known
		for _, p := range o.Params[n:] {
			gone := func(_ int, known *expr.Param) bool { return known == p }
			maps.DeleteFunc(o.byColumn, gone)
			maps.DeleteFunc(o.byParam, gone)
		}
		o.Params, o.Args = o.Params[:n:n], o.Args[:n:n]
		s = s.outer()
	}
}
