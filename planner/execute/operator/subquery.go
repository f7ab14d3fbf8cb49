package operator

import (
	"bytes"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// subqueryState is the state of one subquery during an execution.
type subqueryState struct {
	cache  resultCache // used only if the subquery is correlated
	last   []byte      // encoded arguments for value, if the plan has KeepsLast
	known  bool
	err    error         // the failure of an uncorrelated subquery, which may have run before a row needed it
	value  datum.Datum   // result of a scalar, EXISTS or ARRAY subquery
	set    *subquerySet  // rows of an ANY or ALL subquery
	params []datum.Datum // parameter buffer for testing the set
}

// Subquery evaluates one of the plan's subqueries. It is the callback for expr.Env.Subquery.
func (r *Runtime) Subquery(x *expr.Subquery, args []datum.Datum) (datum.Datum, error) {
	if r.subqueries == nil {
		r.subqueries = make([]subqueryState, len(r.Plan.Subqueries))
	}
	s := &r.Plan.Subqueries[x.Number]
	q := &r.subqueries[x.Number]
	if s.Outer > 0 {
		if s.Deterministic && r.Rules.Enabled(rule.CacheResult) {
			if result, known := q.cache.find(args); known {
				return result[0], nil
			}
		}
		var last []byte
		if s.KeepsLast {
			if last = datum.AppendTuple(nil, args); bytes.Equal(last, q.last) {
				return q.value, nil
			}
		}
		held := r.Memory("The subquery")
		defer held.Release()
		params, err := r.cloneParams(&held)
		if err != nil {
			return datum.Datum{}, err
		}
		r.bind(params, s, args)
		var once subqueryState
		if err := r.evaluate(s, x.Typ, &once); err != nil {
			return datum.Datum{}, err
		}
		if q.cache.add(r, once.value); s.KeepsLast {
			q.value, q.last = once.value, last
		}
		if size := once.value.MemoryBytes(); size > smallValue {
			err = r.Values.Add(r.Context(), size)
		}
		return once.value, err
	}
	if q.err != nil {
		return datum.Datum{}, q.err
	}
	if !q.known {
		if err := r.evaluate(s, x.Typ, q); err != nil {
			if DependsOnValues(err) {
				q.err = err
			}
			return datum.Datum{}, err
		}
		kept := r.Memory("The subquery") // charged until the execution ends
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
	if q.params == nil { // the test reads only its operands, so one copy serves all rows
		q.params = slices.Clone(r.Env.Params)
	}
	r.bind(q.params, s, args)
	v, err := q.set.test(r, s)
	for _, p := range s.Params { // do not keep the last row's values alive
		q.params[p] = datum.Null
	}
	clear(q.set.key)
	return v, err
}

// cloneParams copies the parameters for a subplan that rebinds some of them, because partitions may still be using
// the old slice. The copy is charged to m, because the copies can add up: a plan may have thousands of such
// subplans, each of which copies thousands of parameters.
func (r *Runtime) cloneParams(m *Memory) ([]datum.Datum, error) {
	if err := m.hold(r.Context(), int64(len(r.Env.Params))*datum.SlotBytes); err != nil {
		return nil, err
	}
	return slices.Clone(r.Env.Params), nil
}

// bind stores the outer row's values in params and makes params the current parameters.
func (r *Runtime) bind(params []datum.Datum, s *plan.Subquery, args []datum.Datum) {
	for i, p := range s.Params {
		params[p] = args[i]
	}
	r.Env.Params = params
}

// openWork is the cost of opening a subquery, in the units of expr.Env.Spend.
const openWork = 4 << 10

// smallValue is the size up to which a subquery's result is not charged to the outer row, just as small function
// results are not.
const smallValue = 64 << 10

// evaluate runs a subquery.
func (r *Runtime) evaluate(s *plan.Subquery, t datum.Type, into *subqueryState) error {
	if err := r.Env.Spend(openWork + RowWork*int64(len(r.Env.Params))); err != nil {
		return err
	}
	if r.Values != nil && r.Values.Bytes() > 0 { // keep the outer row's values charged while the subquery runs
		outer := memory.Reservation{Account: r.Values.Account}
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
		if s.Outer > 0 { // correlated, so the rows are tested only once
			into.value, err = r.testUntilDecided(ctx, rows, s)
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

// array collects the values of the only column into an array.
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
			return r.Env.BuildArray(t, elems)
		}
		if err := r.Env.Spend(RowWork); err != nil {
			return datum.Datum{}, err
		}
		if err := memory.Reserve(ctx, RowBytes(row)); err != nil {
			return datum.Datum{}, err
		}
		elems = append(elems, row[0])
	}
}

// anyAllResult combines per-row test results using the three-valued logic of ANY and ALL.
type anyAllResult struct {
	all  bool
	null bool
}

// add records one row's result and reports whether it decides the outcome.
func (v *anyAllResult) add(isTrue, isNull bool) bool {
	v.null = v.null || isNull
	return !isNull && isTrue != v.all
}

// value returns the result if no row has decided it.
func (v *anyAllResult) value() datum.Datum {
	if v.null {
		return datum.Datum{}
	}
	return datum.NewBool(v.all)
}

// testUntilDecided evaluates ANY or ALL over a stream and stops at the first row that decides the result.
func (r *Runtime) testUntilDecided(ctx context.Context, rows Rows, s *plan.Subquery) (datum.Datum, error) {
	v := anyAllResult{all: s.Kind == plan.AllSubquery}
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

func (r *Runtime) testRow(s *plan.Subquery, row []datum.Datum, v *anyAllResult) (decided bool, err error) {
	if err := r.Env.Spend(RowWork); err != nil {
		return false, err
	}
	r.Env.Row = row
	isTrue, isNull, err := expr.EvalBool(s.Test, r.Env)
	return v.add(isTrue, isNull), err
}
