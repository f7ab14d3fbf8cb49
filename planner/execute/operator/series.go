package operator

import (
	"context"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/routines/routine"
)

// seriesRows is the stream of a set-returning function.
type seriesRows struct {
	env    *expr.Env
	args   rowMemory
	sets   routineSets
	series *plan.Series
	step   func() (datum.Datum, bool, error)
	row    [1]datum.Datum
}

func (r *seriesRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.step == nil {
		r.env.Row = nil
		step, err := openSeries(&r.args, &r.sets, r.series)
		if err != nil {
			return nil, false, err
		}
		r.step = step
		r.args.keep()
	}
	if err := CheckCancel(ctx); err != nil {
		return nil, false, err
	}
	v, ok, err := r.step()
	r.row[0] = v
	return r.row[:], ok, err
}

func (r *seriesRows) Close() {
	r.sets.close()
	r.args.release()
}

// rowsFromRows implements ROWS FROM, with one column for each set-returning function.
type rowsFromRows struct {
	env    *expr.Env
	args   rowMemory
	values rowMemory // of the columns of kind plan.EachRow
	sets   routineSets
	plan   *plan.RowsFrom
	steps  []valueIterator // an element is nil once its function is exhausted
	row    []datum.Datum
	count  int64
}

func (r *rowsFromRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.steps == nil {
		r.steps, r.row = make([]valueIterator, len(r.plan.Series)), make([]datum.Datum, r.plan.Width())
	}
	if err := CheckCancel(ctx); err != nil {
		return nil, false, err
	}
	r.values.release()
	more := false
	for i, s := range r.plan.Series {
		if s.Kind != plan.EachRow {
			continue
		}
		r.env.Row = nil
		if _, err := r.values.eval(s.Args, r.row[i:i+1]); err != nil {
			return nil, false, err
		}
	}
	for i, s := range r.plan.Series {
		if s.Kind == plan.EachRow {
			continue
		}
		found, err := r.advance(i)
		if err != nil {
			return nil, false, err
		}
		more = more || found
	}
	if r.count++; r.plan.Ordinality {
		r.row[len(r.steps)] = datum.NewInt(r.count)
	}
	return r.row, more, nil
}

// advance puts the next value of function i into the row. It reports whether the function had one.
func (r *rowsFromRows) advance(i int) (found bool, err error) {
	r.row[i] = datum.Null
	if r.count == 0 {
		r.env.Row = nil
		if r.steps[i], err = openSeries(&r.args, &r.sets, r.plan.Series[i]); err != nil {
			return false, err
		}
		r.args.keep()
	}
	if r.steps[i] == nil {
		return false, nil
	}
	v, found, err := r.steps[i]()
	if found {
		r.row[i] = v
	} else {
		r.steps[i] = nil
	}
	return found, err
}

func (r *rowsFromRows) Close() {
	r.sets.close()
	r.args.release()
	r.values.release()
}

// routineSets holds the open results of user-defined set-returning functions.
type routineSets []routine.Rows

// open calls a function and returns an iterator over its values.
func (sets *routineSets) open(run *Runtime, call *expr.RoutineCall, args []datum.Datum) (valueIterator, error) {
	if run.CallSet == nil {
		return nil, pgerror.NotSupported("a user-defined function in this context")
	}
	rows, err := run.CallSet(call, args)
	if err != nil {
		return nil, err
	}
	*sets = append(*sets, rows)
	return func() (datum.Datum, bool, error) {
		row, ok, err := rows.Next(run.Context())
		if !ok || err != nil {
			return datum.Datum{}, false, err
		}
		err = call.CheckResult(row[0])
		return row[0], err == nil, err
	}, nil
}

func (sets *routineSets) close() {
	for _, rows := range *sets {
		rows.Close()
	}
	*sets = nil
}

type valueIterator = func() (datum.Datum, bool, error)

func endOfSeries() (datum.Datum, bool, error) { return datum.Datum{}, false, nil }

// openSeries returns an iterator over a set-returning function's values. The arguments are charged to held.
func openSeries(held *rowMemory, sets *routineSets, s *plan.Series) (valueIterator, error) {
	env := held.run.Env
	args, err := held.eval(s.Args, nil)
	if err != nil {
		return nil, err
	}
	switch s.Kind {
	case plan.SingleValue:
		return elements(args), nil
	case plan.RoutineSet:
		return sets.open(held.run, s.Routine, args)
	}
	for _, a := range args {
		if a.IsNull() {
			return endOfSeries, nil
		}
	}
	if s.Kind == plan.Unnest && len(args) == 1 && args[0].Array() != nil {
		return unnest(env, args[0]), nil
	}
	if s.Kind != plan.GenerateSeries || len(args) < 2 {
		return nil, internalError("unexpected series of kind %d with %d arguments", s.Kind, len(args))
	}
	switch args[0].Kind() {
	case datum.KindInt:
		step := int64(1)
		if len(args) > 2 {
			step = args[2].Int()
		}
		return integers(args[0].Int(), args[1].Int(), step)
	case datum.KindNumeric:
		step := datum.NewNumeric(apd.New(1, 0))
		if len(args) > 2 {
			step = args[2]
		}
		return numerics(args[0], args[1], step)
	case datum.KindTimestamp, datum.KindTimestampTZ:
		if len(args) == 3 {
			return timestamps(env, s, args)
		}
	}
	return nil, pgerror.NotSupported("generate_series of %s", s.Type)
}

func elements(elems []datum.Datum) valueIterator {
	return func() (datum.Datum, bool, error) {
		if len(elems) == 0 {
			return endOfSeries()
		}
		v := elems[0]
		elems = elems[1:]
		return v, true, nil
	}
}

// unnest iterates over an array. It copies an element that is less than half the size of the array, so that the
// element does not keep the whole array's memory alive.
func unnest(env *expr.Env, array datum.Datum) valueIterator {
	next, half := elements(array.Array().Elems), array.MemoryBytes()/2
	return func() (datum.Datum, bool, error) {
		v, ok, err := next()
		if size := v.MemoryBytes(); size > datum.SlotBytes && size < half {
			v, err = env.Clone(v)
		}
		return v, ok && err == nil, err
	}
}

func errStepZero() error {
	return pgerror.New(pgerror.InvalidParameterValue, "step size cannot equal zero")
}

func integers(at, end, step int64) (valueIterator, error) {
	if step == 0 {
		return nil, errStepZero()
	}
	over := false // the next value does not fit in an integer
	return func() (datum.Datum, bool, error) {
		if over || step > 0 && at > end || step < 0 && at < end {
			return endOfSeries()
		}
		v := at
		at += step
		over = (step > 0) != (at > v)
		return datum.NewInt(v), true, nil
	}, nil
}

func numerics(at, end, step datum.Datum) (valueIterator, error) {
	for i, d := range []datum.Datum{at, end, step} {
		what := [...]string{"start value", "stop value", "step size"}[i]
		if n := d.Numeric(); n.Form == apd.NaN || n.Form == apd.NaNSignaling {
			return nil, pgerror.New(pgerror.InvalidParameterValue, "%s cannot be NaN", what)
		} else if n.Form == apd.Infinite {
			return nil, pgerror.New(pgerror.InvalidParameterValue, "%s cannot be infinity", what)
		}
	}
	sign := step.Numeric().Sign()
	if sign == 0 {
		return nil, errStepZero()
	}
	ctx := apd.BaseContext.WithPrecision(1000)
	return func() (datum.Datum, bool, error) {
		if datum.Compare(at, end)*sign > 0 {
			return endOfSeries()
		}
		v := at
		var sum apd.Decimal
		if _, err := ctx.Add(&sum, at.Numeric(), step.Numeric()); err != nil {
			return datum.Datum{}, false, pgerror.New(pgerror.NumericValueOutOfRange, "value overflows numeric format")
		}
		at = datum.NewNumeric(&sum)
		return v, true, nil
	}, nil
}

// timestamps implements generate_series for timestamps. It repeatedly adds the interval with the SQL + operator.
func timestamps(env *expr.Env, s *plan.Series, args []datum.Datum) (valueIterator, error) {
	step := args[2].Interval()
	// PostgreSQL compares intervals by their total length, counting a month as 30 days.
	span := float64(step.Months)*30*86400e6 + float64(step.Days)*86400e6 + float64(step.Micros)
	if span == 0 {
		return nil, errStepZero()
	}
	sum, err := expr.NewOperator("+", expr.NewColumn(0, s.Type, "at"), expr.NewColumn(1, datum.Interval, "step"))
	if err != nil {
		return nil, err
	}
	at, end := args[0], args[1]
	return func() (datum.Datum, bool, error) {
		if c := datum.Compare(at, end); span > 0 && c > 0 || span < 0 && c < 0 {
			return endOfSeries()
		}
		v := at
		env.Row = []datum.Datum{at, args[2]}
		var err error
		if at, err = sum.Eval(env); err != nil {
			return datum.Datum{}, false, err
		}
		return v, true, nil
	}, nil
}
