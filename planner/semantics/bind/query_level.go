package bind

import (
	"maps"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// QueryLevel describes how a subquery is nested in its outer query.
type QueryLevel struct {
	outer    *ClauseContext   // the outer clause whose columns are visible, or nil
	refs     *outerRefs       // the subquery's references to those columns
	Siblings []*ScopeRelation // other items of the same FROM, which are not visible
	barred   []*ScopeRelation // items that LATERAL cannot reference because of the join type
}

// outerRefs holds a correlated subquery's references to outer queries. Each becomes a parameter whose value changes
// with the outer row.
type outerRefs struct {
	// lateral is true if the subquery is a FROM item. It then runs as part of the enclosing query and shares that
	// query's parameters.
	lateral bool
	logical.Outer
	known map[outerValue]*expr.Param
	uses  int // number of outer references bound so far
}

// outerValue identifies the value that a subquery's parameter receives from the enclosing query.
type outerValue struct {
	isParam bool
	index   int // of the enclosing query's column or parameter
	field   int // the index of a field of the column, plus one; 0 for the whole value
}

// uses returns the number of outer references bound so far at this level.
func (l *QueryLevel) uses() int {
	if l == nil || l.refs == nil {
		return 0
	}
	return l.refs.uses
}

// paramOwner returns the outerRefs of the nearest enclosing level that is not lateral. Queries with the same
// paramOwner run together and share their parameters.
func (l *QueryLevel) paramOwner() *outerRefs {
	for l != nil && l.refs != nil && l.refs.lateral {
		l = l.outer.Scope.level
	}
	if l == nil {
		return nil
	}
	return l.refs
}

// outer returns the enclosing scope, or nil if there is none.
func (s *Scope) outer() *Scope {
	if s == nil || s.level == nil || s.level.outer == nil {
		return nil
	}
	return s.level.outer.Scope
}

// findColumn resolves a column reference in s or, failing that, in the nearest enclosing scope that has a match.
// A hidden column of ssmr matches only if no other column does.
func (b *ColumnBinder) findColumn(s *Scope, ref *ast.ColumnRef) (c ScopeColumn, in *Scope, err error) {
	if c, in, err = b.findColumnOf(postgresColumns, s, ref); isUndefinedColumn(err) {
		return b.findColumnOf(allColumns, s, ref)
	}
	return c, in, err
}

func (b *ColumnBinder) findColumnOf(set columnSet, s *Scope, ref *ast.ColumnRef) (c ScopeColumn, in *Scope, err error) {
	for in = s; in != nil; in = in.outer() {
		if in.skipped {
			continue
		}
		found, r, e := b.column(in, ref, set)
		if e == nil {
			return found, in, nil
		}
		if r != nil || pgerror.As(e) == nil { // found here but invalid; do not search outer scopes
			return found, nil, e
		}
		if err == nil {
			err = e
		}
	}
	return c, nil, err
}

// correlate makes an outer query's expression x usable in a subquery, by replacing its columns with parameters. The
// argument from is the scope whose columns x reads, and to is the subquery's scope, which is nested in it.
func (b *ColumnBinder) correlate(x expr.Expr, from, to *Scope) (expr.Expr, error) {
	if from == to {
		return x, nil
	}
	x, err := b.correlate(x, from, to.outer())
	if err != nil {
		return nil, err
	}
	captured, err := b.capture(to.level.refs, x)
	if err == nil {
		b.NoteDomain(captured, b.Domains.Of(x))
	}
	return captured, err
}

// capture rewrites x, an expression of the enclosing query, for use in a subquery. Each column or correlation
// parameter in x becomes a parameter of the subquery, and is recorded in o.
func (b *ColumnBinder) capture(o *outerRefs, x expr.Expr) (expr.Expr, error) {
	// A column of a function in FROM is a field of its result. The subquery receives only that field, because GROUP BY
	// may list it without the others.
	if field, ok := x.(*expr.Field); ok {
		if row, ok := field.Row.(*expr.Column); ok {
			o.uses++
			return b.outerParam(o, outerValue{index: row.Index, field: field.Index + 1}, field), nil
		}
	}
	return expr.RewriteInterruptible(b.ctx, x, func(n expr.Expr) (expr.Expr, error) {
		switch n := n.(type) {
		case *expr.Column:
			o.uses++
			return b.outerParam(o, outerValue{index: n.Index}, n), nil
		case *expr.Param:
			if !n.Outer {
				break
			}
			o.uses++
			if !o.lateral {
				return b.outerParam(o, outerValue{isParam: true, index: n.Index}, n), nil
			}
		}
		return n, nil
	})
}

func (b *ColumnBinder) outerParam(o *outerRefs, value outerValue, x expr.Expr) expr.Expr {
	if p := o.known[value]; p != nil {
		return p
	}
	p := b.optimizer.NewOuterParam(x.Type())
	if o.known == nil {
		o.known = map[outerValue]*expr.Param{}
	}
	o.known[value] = p
	o.Params, o.Args = append(o.Params, p), append(o.Args, x)
	return p
}

// findRelation resolves a table qualifier in s or in an enclosing scope.
func (b *ColumnBinder) findRelation(s *Scope, parts []string, at ast.Node) (r *ScopeRelation, in *Scope, err error) {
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

// outerParamCounts returns the current number of outer parameters at each query level from s outward, for
// truncateOuterParams.
func (s *Scope) outerParamCounts() []int {
	var counts []int
	for ; s.outer() != nil; s = s.outer() {
		counts = append(counts, len(s.level.refs.Params))
	}
	return counts
}

// truncateOuterParams removes the outer parameters that were added since outerParamCounts returned counts.
func (s *Scope) truncateOuterParams(counts []int) {
	for _, n := range counts {
		o := s.level.refs
		for _, p := range o.Params[n:] {
			maps.DeleteFunc(o.known, func(_ outerValue, known *expr.Param) bool { return known == p })
		}
		o.Params, o.Args = o.Params[:n:n], o.Args[:n:n]
		s = s.outer()
	}
}
