package execute

import (
	"context"
	"iter"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
)

// catalogRows streams a relation of pg_catalog or information_schema. Rows are computed on demand.
type catalogRows struct {
	e     *Execution
	table *plan.VirtualTable
	// cond is the condition of the parent filter, or nil. Rows that do not satisfy it may be omitted.
	cond expr.Expr
	pull func() ([]datum.Datum, error, bool)
	stop func()
}

func (r *catalogRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.pull == nil {
		if r.e.settings.Catalog == nil {
			return nil, false, nil
		}
		if r.e.scanner.source == nil {
			r.e.scanner.source = r.e.settings.Catalog()
		}
		r.pull, r.stop = iter.Pull2(r.e.scanner.source.Rows(ctx, r.table, r.equalityConstants()))
	}
	if err := operator.CheckCancel(ctx); err != nil {
		return nil, false, err
	}
	row, err, ok := r.pull()
	return row, ok && err == nil, err
}

// Where implements operator.FilterPushdown.
func (r *catalogRows) Where(cond expr.Expr) { r.cond = cond }

func (r *catalogRows) Close() {
	if r.stop != nil {
		r.stop()
	}
}

// equalityConstants returns, by column name, the integer values that cond requires columns to equal.
func (r *catalogRows) equalityConstants() map[string]datum.Datum {
	terms := []expr.Expr{r.cond}
	if and, ok := r.cond.(*expr.And); ok {
		terms = and.Args
	}
	var equal map[string]datum.Datum
	for _, term := range terms {
		call, ok := term.(*expr.Call)
		if !ok || call.Op != "=" || len(call.Args) != 2 {
			continue
		}
		for i, side := range call.Args {
			column, ok := stripIntegerCasts(side).(*expr.Column)
			if !ok || column.Typ.Kind() != datum.KindInt {
				continue
			}
			if v, ok := r.value(call.Args[1-i]); ok {
				if equal == nil {
					equal = make(map[string]datum.Datum)
				}
				equal[r.table.Columns[column.Index].Name] = v
			}
		}
	}
	return equal
}

// stripIntegerCasts removes casts between integer-like types, such as oid and regclass.
func stripIntegerCasts(x expr.Expr) expr.Expr {
	for {
		c, ok := x.(*expr.Cast)
		if !ok || c.Typ.Kind() != datum.KindInt || c.Arg.Type().Kind() != datum.KindInt {
			return x
		}
		x = c.Arg
	}
}

// value evaluates x if it is an integer constant or parameter.
func (r *catalogRows) value(x expr.Expr) (datum.Datum, bool) {
	switch stripIntegerCasts(x).(type) {
	case *expr.Const, *expr.Param:
		v, err := x.Eval(&r.e.env)
		return v, err == nil && v.Kind() == datum.KindInt
	}
	return datum.Null, false
}
