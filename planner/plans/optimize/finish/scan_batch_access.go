package finish

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/search"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// outerKey returns the outer parameter that is the only value of a key column, or nil.
func outerKey(v plan.KeyValues) *expr.Param {
	if len(v.Exprs) != 1 {
		return nil
	}
	if param, ok := normalize.WithoutWidening(v.Exprs[0]).(*expr.Param); ok && param.Outer {
		return param
	}
	return nil
}

// lastOuterKey returns the outer parameter that narrows an access path last, or nil if there is none. Earlier ones, such as the
// tenant, tend to be the same for many outer rows.
func lastOuterKey(a *plan.Access) (last *expr.Param) {
	for _, path := range access.KeyPaths(a) {
		for _, alt := range path.Alternatives {
			for _, v := range alt.Prefix {
				if param := outerKey(v); param != nil {
					last = param
				}
			}
		}
	}
	return last
}

// keyReplacer turns a scan for one key into a scan for an array of keys.
type keyReplacer struct {
	key, keys *expr.Param
	compared  []expr.Expr // the expressions over a row that must equal the key
	// varying lists parameters that change with each outer row. The conditions on them, other than equalities, move from the
	// partitions to filter, so that the batch stays valid for the next outer row.
	varying []*expr.Param
	filter  expr.Expr // see plan.ScanBatch.Filter
}

// scan returns the plan.ScanBatch.Scan of s, without an order or a limit. It returns nil unless the key is compared with exactly one
// expression. The key may remain in other places.
func (r *keyReplacer) scan(s *plan.Scan) *plan.Scan {
	all := &plan.Scan{Table: s.Table, Access: r.access(s.Access, s.Table.PrimaryKey)}
	var pushed, local []expr.Expr
	if s.Program.Filter != nil {
		for _, term := range normalize.Conjuncts(s.Program.Filter) {
			if call, ok := term.(*expr.Call); ok && call.Op == "=" || !normalize.UsesParams(term, r.varying) || expr.HasSubquery(term) {
				pushed = append(pushed, r.term(term))
			} else {
				local = append(local, term)
			}
		}
	}
	var err error
	if pushed != nil {
		if all.Program.Filter, err = expr.NewAnd(pushed...); err != nil {
			return nil
		}
	}
	differs := func(x expr.Expr) bool { return !expr.Same(x, r.compared[0]) }
	if len(r.compared) == 0 || slices.ContainsFunc(r.compared, differs) || !search.HashAlike(r.compared[0].Type(), r.key.Typ) {
		return nil
	}
	if len(s.Program.Aggregates) > 0 {
		all.Program.GroupBy, all.Program.Aggregates = r.compared[:1], s.Program.Aggregates
		all.Columns = 1 + s.Columns
		return all
	}
	all.Program.Project = s.Program.Sent().Project
	if local != nil {
		if r.filter, err = conditionOnOutput(all, local); err != nil {
			return nil
		}
	}
	all.Program.Project = append(all.Program.Project, r.compared[0])
	all.Columns = len(all.Program.Project)
	return all
}

// conditionOnOutput adds the table columns that terms read to the output of s. It returns the terms as a condition on that output.
func conditionOnOutput(s *plan.Scan, terms []expr.Expr) (expr.Expr, error) {
	cond, err := expr.NewAnd(terms...)
	if err != nil {
		return nil, err
	}
	return expr.Rewrite(cond, func(x expr.Expr) (expr.Expr, error) {
		column, ok := x.(*expr.Column)
		if !ok {
			return x, nil
		}
		s.Program.Project = append(s.Program.Project, column)
		return column.At(len(s.Program.Project) - 1), nil
	})
}

// term returns a condition for the array of keys if x is an equality with the key, and x otherwise.
func (r *keyReplacer) term(x expr.Expr) expr.Expr {
	call, ok := x.(*expr.Call)
	if !ok || call.Op != "=" || len(call.Args) != 2 {
		return x
	}
	for i, side := range call.Args {
		if other := call.Args[1-i]; normalize.WithoutWidening(side) == expr.Expr(r.key) && expr.HasColumns(other) && search.HashAlike(side.Type(), r.key.Typ) {
			if among, err := expr.NewAnyAll(other, "=", r.keys, false); err == nil {
				r.compared = append(r.compared, normalize.WithoutWidening(other))
				return among
			}
		}
	}
	return x
}

// access returns a copy of an access path, which may be nil. columns holds the table columns of its key, unless the filter
// checks the same conditions.
func (r *keyReplacer) access(a *plan.Access, columns []int) *plan.Access {
	if a == nil {
		return nil
	}
	out := *a
	out.Alternatives = slices.Clone(a.Alternatives)
	// A batch gives each row to one key. A row that an alternative finds without the key would belong to all of them.
	allHaveKey := !slices.ContainsFunc(a.Alternatives, func(alt plan.KeyCondition) bool { return r.position(alt) < 0 })
	for i := 0; allHaveKey && i < len(out.Alternatives); i++ {
		alt := &out.Alternatives[i]
		at := r.position(*alt)
		alt.Prefix = slices.Clone(alt.Prefix)
		alt.Prefix[at].Exprs, alt.Prefix[at].Array = nil, r.keys
		if columns != nil {
			c := &a.Table.Columns[columns[at]]
			r.compared = append(r.compared, expr.NewColumn(columns[at], c.Type, c.Name))
		} else {
			alt.Range = plan.Range{Lower: r.fixedBounds(alt.Range.Lower), Upper: r.fixedBounds(alt.Range.Upper)}
		}
	}
	out.Entries = r.access(a.Entries, nil)
	out.ParentKeys = r.access(a.ParentKeys, nil)
	out.KeysInGroup = r.access(a.KeysInGroup, nil)
	if a.Lookup != nil {
		lookup := *a.Lookup
		lookup.Keys = r.access(lookup.Keys, nil)
		out.Lookup = &lookup
	}
	return &out
}

// fixedBounds returns the bounds that are the same for all outer rows.
func (r *keyReplacer) fixedBounds(bounds []plan.Bound) []plan.Bound {
	return slices.DeleteFunc(slices.Clone(bounds), func(b plan.Bound) bool { return normalize.UsesParams(b.Expr, r.varying) })
}

// position returns the column of a condition in which an array can replace the key, or -1.
func (r *keyReplacer) position(c plan.KeyCondition) int {
	if c.Paired {
		return -1
	}
	return slices.IndexFunc(c.Prefix, func(v plan.KeyValues) bool { return outerKey(v) == r.key && search.HashAlike(v.Type, r.key.Typ) })
}

// outerParamsOf returns the outer parameters on which the rows of a scan depend. Its access path must have access.KeyPaths.
func outerParamsOf(s *plan.Scan) (params []*expr.Param) {
	exprs := s.Access.AppendExprs(append([]expr.Expr{s.Program.Filter}, s.Program.Project...))
	for _, a := range s.Program.Aggregates {
		exprs = append(exprs, a.Exprs()...)
	}
	if l := s.KeyLimit; l != nil {
		exprs = append(exprs, l.Count, l.Offset)
	}
	for _, x := range slices.DeleteFunc(exprs, func(x expr.Expr) bool { return x == nil }) {
		expr.Walk(x, func(x expr.Expr) bool {
			if param, ok := x.(*expr.Param); ok && param.Outer && !slices.Contains(params, param) {
				params = append(params, param)
			}
			return true
		})
	}
	return params
}
