package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// subquerySet holds the rows of an uncorrelated ANY or ALL subquery, which are tested against many outer rows.
//
// If an ANY tests for equality, the rows are looked up by hash. Without a hash match, the result may still be NULL
// if a row or the operand contains a NULL.
type subquerySet struct {
	rows   [][]datum.Datum // all rows, or if hashing only those with a NULL key
	memory Memory

	outer, inner []expr.Expr // the two sides of the equalities; nil for other tests
	hashed       hashTable   // each entry is the values of inner, then the row
	key          []datum.Datum
}

// collect reads a subquery into a set.
func (r *Runtime) collect(ctx context.Context, rows Rows, s *plan.Subquery) (*subquerySet, error) {
	t := &subquerySet{memory: r.Memory("The subquery")}
	if s.Kind == plan.AnySubquery && r.Rules.Enabled(rule.HashSubquery) {
		t.outer, t.inner = equalities(s.Test)
		rule.HashSubquery.RecordIf(t.inner != nil)
	}
	t.hashed = hashTable{run: r, memory: &t.memory, keys: len(t.inner)}
	for {
		row, ok, err := rows.Next(ctx)
		if !ok {
			return t, err
		}
		if err := r.Env.Spend(RowWork); err != nil {
			return nil, err
		}
		if err := t.add(ctx, r, row); err != nil {
			return nil, err
		}
		clear(t.key[:cap(t.key)])
		r.Values.Release()
	}
}

func (t *subquerySet) add(ctx context.Context, r *Runtime, row []datum.Datum) (err error) {
	if t.inner != nil {
		r.Env.Row = row
		if t.key, err = r.Env.AppendValues(t.key[:0], t.inner); err != nil {
			return err
		}
		if !datum.HasNull(t.key) {
			hash := t.hashed.hash(t.key)
			if at, err := t.hashed.find(hash, t.key); at >= 0 || err != nil {
				return err
			}
			return t.hashed.addUnspillable(ctx, hash, append(t.key, row...))
		}
	}
	t.rows = append(t.rows, Clone(row))
	return t.memory.Reserve(ctx, RowBytes(row))
}

// test evaluates ANY or ALL for one outer row, whose values are in Env.Params.
func (t *subquerySet) test(r *Runtime, s *plan.Subquery) (datum.Datum, error) {
	v := anyAllResult{all: s.Kind == plan.AllSubquery}
	if t.inner != nil {
		r.Env.Row = nil
		var err error
		if t.key, err = r.Env.AppendValues(t.key[:0], t.outer); err != nil {
			return datum.Datum{}, err
		}
		if !datum.HasNull(t.key) {
			if at, err := t.hashed.find(t.hashed.hash(t.key), t.key); at >= 0 || err != nil {
				return datum.NewBool(true), err
			}
		} else {
			for i := range t.hashed.entries {
				row, err := t.hashed.row(int32(i))
				if err != nil {
					return datum.Datum{}, err
				}
				if decided, err := r.testRow(s, row[t.hashed.keys:], &v); decided || err != nil {
					return datum.NewBool(!v.all), err
				}
				if v.null && len(t.inner) == 1 {
					return datum.Datum{}, nil
				}
			}
		}
	}
	for _, row := range t.rows {
		if decided, err := r.testRow(s, row, &v); decided || err != nil {
			return datum.NewBool(!v.all), err
		}
		if v.null && len(t.inner) == 1 {
			return datum.Datum{}, nil
		}
	}
	return v.value(), nil
}

// equalities splits a conjunction of column = parameter terms into the expressions over the outer row and those
// over the subquery's row. It returns nil if test has any other form.
func equalities(test expr.Expr) (outer, inner []expr.Expr) {
	terms := []expr.Expr{test}
	if and, ok := test.(*expr.And); ok {
		terms = and.Args
	}
	for _, t := range terms {
		c, ok := t.(*expr.Call)
		if !ok || c.Op != "=" || len(c.Args) != 2 || c.Args[0].Type().Kind() != c.Args[1].Type().Kind() {
			return nil, nil
		}
		o, i := c.Args[0], c.Args[1]
		if expr.HasColumns(o) {
			o, i = i, o
		}
		if expr.HasColumns(o) || expr.HasParams(i) || !expr.HasColumns(i) || expr.HasSubquery(t) {
			return nil, nil
		}
		outer, inner = append(outer, o), append(inner, i)
	}
	return outer, inner
}
