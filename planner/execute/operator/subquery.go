package operator

import (
	"bytes"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// subquery is what an execution knows of one.
type subquery struct {
	answers answers // for one that depends on the outer row
	last    []byte  // the arguments that value is for, where such a one keeps it
	known   bool
	value   datum.Datum   // of a scalar one, EXISTS or an array
	set     *set          // of ANY and ALL
	params  []datum.Datum // those that the set is asked with
}

// Subquery evaluates a subquery of the plan: it is expr.Env.Subquery.
func (r *Runtime) Subquery(x *expr.Subquery, args []datum.Datum) (datum.Datum, error) {
	if r.subqueries == nil {
		r.subqueries = make([]subquery, len(r.Plan.Subqueries))
	}
	s := &r.Plan.Subqueries[x.Number]
	q := &r.subqueries[x.Number]
	if s.Outer > 0 {
		if value, known := q.answers.find(s, args); known {
			return value, nil
		}
		var last []byte
		if s.KeepsLast {
			if last = datum.AppendTuple(nil, args); bytes.Equal(last, q.last) {
				return q.value, nil
			}
		}
		held := r.Memory("The subquery")
		defer held.Release()
		params, err := r.ownParams(&held)
		if err != nil {
			return datum.Datum{}, err
		}
		r.bind(params, s, args)
		var once subquery
		if err := r.evaluate(s, x.Typ, &once); err != nil {
			return datum.Datum{}, err
		}
		if q.answers.add(r, once.value); s.KeepsLast {
			q.value, q.last = once.value, last
		}
		if size := once.value.MemoryBytes(); size > smallValue {
			err = r.Values.Add(r.Context(), size)
		}
		return once.value, err
	}
	if !q.known {
		if err := r.evaluate(s, x.Typ, q); err != nil {
			return datum.Datum{}, err
		}
		kept := r.Memory("The subquery") // until the execution ends
		size := q.value.MemoryBytes()
		if q.set != nil {
			size += int64(len(r.Env.Params)) * datum.SlotBytes
		}
		if err := kept.hold(r.Context(), size); err != nil {
			return datum.Datum{}, err
		}
		q.known = true
	}
	if q.set == nil {
		return q.value, nil
	}
	if err := r.Env.Spend(int64(len(r.Env.Params)) * datum.SlotBytes); err != nil {
		return datum.Datum{}, err
	}
	q.params = append(q.params[:0], r.Env.Params...)
	r.bind(q.params, s, args)
	v, err := q.set.test(r, s)
	clear(q.params) // they may be the last row's for long
	clear(q.set.key)
	return v, err
}

// ownParams copies the parameters for a part of the plan that gives some other values: partitions may still have what was
// sent before. A plan with thousands of such parts has thousands of parameters.
func (r *Runtime) ownParams(m *Memory) ([]datum.Datum, error) {
	if err := m.hold(r.Context(), int64(len(r.Env.Params))*datum.SlotBytes); err != nil {
		return nil, err
	}
	return slices.Clone(r.Env.Params), nil
}

// bind has the subquery know the outer row's values.
func (r *Runtime) bind(params []datum.Datum, s *plan.Subquery, args []datum.Datum) {
	for i, p := range s.Params {
		params[p] = args[i]
	}
	r.Env.Params = params
}

// openWork is what it costs to begin a subquery, in the units of expr.Env.Spend.
const openWork = 4 << 10

// smallValue is the size up to which the value of a subquery is not counted for the outer row, as those of functions are not.
const smallValue = 64 << 10

// evaluate runs a subquery.
func (r *Runtime) evaluate(s *plan.Subquery, t datum.Type, into *subquery) error {
	if err := r.Env.Spend(openWork + rowWork*int64(len(r.Env.Params))); err != nil {
		return err
	}
	if r.Values != nil && r.Values.Bytes() > 0 { // the outer row's stay while those of the subquery's rows come and go
		outer := memory.Hold{Account: r.Values.Account}
		outer.TakeOver(r.Values)
		defer r.Values.TakeOver(&outer)
	}
	defer r.Values.Release()
	ctx := r.Context()
	rows, err := r.Open(s.Stage)
	if err != nil {
		return err
	}
	defer rows.Close()
	switch s.Kind {
	case plan.ScalarSubquery:
		into.value, err = scalar(ctx, rows)
	case plan.ExistsSubquery:
		_, ok, e := rows.Next(ctx)
		into.value, err = datum.NewBool(ok), e
	case plan.ArraySubquery:
		into.value, err = r.array(ctx, rows, t)
	default:
		if s.Outer > 0 { // it is asked once
			into.value, err = r.search(ctx, rows, s)
			return err
		}
		into.set, err = r.collect(ctx, rows, s)
	}
	return err
}

func scalar(ctx context.Context, rows Rows) (datum.Datum, error) {
	row, ok, err := rows.Next(ctx)
	if !ok {
		return datum.Datum{}, err
	}
	v := row[0]
	if _, ok, err = rows.Next(ctx); ok {
		err = pgerror.New(pgerror.CardinalityViolation, "more than one row returned by a subquery used as an expression")
	}
	return v, err
}

// array gathers the values of the only column.
func (r *Runtime) array(ctx context.Context, rows Rows, t datum.Type) (datum.Datum, error) {
	memory := r.Memory("ARRAY")
	defer memory.Release()
	var elems []datum.Datum
	for {
		row, ok, err := rows.Next(ctx)
		if err != nil {
			return datum.Datum{}, err
		}
		if !ok {
			return r.Env.Gather(t, elems)
		}
		if err := r.Env.Spend(rowWork); err != nil {
			return datum.Datum{}, err
		}
		if err := memory.Need(ctx, RowBytes(row)); err != nil {
			return datum.Datum{}, err
		}
		elems = append(elems, row[0])
	}
}

// verdict gathers the results of a test, as ANY and ALL do.
type verdict struct {
	all  bool
	null bool
}

// add takes the result for a row; true says that the others do not matter.
func (v *verdict) add(isTrue, isNull bool) bool {
	v.null = v.null || isNull
	return !isNull && isTrue != v.all
}

// value is the result where no row has decided it.
func (v *verdict) value() datum.Datum {
	if v.null {
		return datum.Datum{}
	}
	return datum.NewBool(v.all)
}

// search tests rows as they come, until one decides.
func (r *Runtime) search(ctx context.Context, rows Rows, s *plan.Subquery) (datum.Datum, error) {
	v := verdict{all: s.Kind == plan.AllSubquery}
	for {
		row, ok, err := rows.Next(ctx)
		if err != nil {
			return datum.Datum{}, err
		}
		if !ok {
			return v.value(), nil
		}
		if decided, err := r.testRow(s, row, &v); decided || err != nil {
			return datum.NewBool(!v.all), err
		}
	}
}

func (r *Runtime) testRow(s *plan.Subquery, row []datum.Datum, v *verdict) (decided bool, err error) {
	if err := r.Env.Spend(rowWork); err != nil {
		return false, err
	}
	r.Env.Row = row
	isTrue, isNull, err := expr.EvalBool(s.Test, r.Env)
	return v.add(isTrue, isNull), err
}
