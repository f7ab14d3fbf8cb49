package sqlroutine

import (
	"cmp"
	"context"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/semantics/checked"
)

// resultShape says how a row of the last statement becomes a value of the routine's result.
type resultShape struct {
	columns *datum.RowType
	returns routine.Type
	// wrapsRow is true if the columns are the fields of the value. Otherwise the only column is the value.
	wrapsRow bool
}

// shapeOf checks the columns of the last statement, which may be nil, against the routine's result. It returns nil if
// the routine returns void.
func (p *Program) shapeOf(c *routine.Call, columns *datum.RowType, fields func(datum.Type) *datum.RowType) (*resultShape, error) {
	if c.Returns.Is(datum.Void) {
		return nil, nil
	}
	mismatch := func(detail string, args ...any) (*resultShape, error) {
		return nil, pgerror.New("42P13", "return type mismatch in function declared to return %s", c.Returns.WithMod(-1)).WithDetail(detail, args...)
	}
	if columns == nil {
		return mismatch("Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING.")
	}
	shape := &resultShape{columns: columns, returns: routine.Type{TypeRef: p.routine.Returns}.WithDomain(c.Domains.Result(p.routine))}
	shape.returns.Type = routine.ValueOf(datum.Null, c.Returns).Type.Type
	if c.Returns.Kind() != datum.KindRecord {
		switch {
		case len(columns.Types) != 1:
			return mismatch("Final statement must return exactly one column.")
		case !expr.CanCoerce(columns.Types[0], c.Returns, expr.Assignment):
			return mismatch("Actual return type is %s.", columns.Types[0].WithMod(-1))
		}
		return shape, nil
	}
	want := cmp.Or(fields(c.Returns), c.Columns)
	if want == nil {
		want = p.outputFields()
	}
	shape.returns.Fields = want
	if len(columns.Types) == 1 && columns.Types[0].Kind() == datum.KindRecord && p.routine.Kind != catalog.ProcedureRoutine &&
		(want == nil || len(want.Types) != 1 || want.Types[0].Kind() != datum.KindRecord) {
		return shape, nil
	}
	if shape.wrapsRow = true; want == nil {
		return shape, nil
	}
	for i, t := range columns.Types {
		switch {
		case i == len(want.Types):
			return mismatch("Final statement returns too many columns.")
		case !t.Is(want.Types[i]) && !expr.CanCoerce(t, want.Types[i], expr.Assignment):
			return mismatch("Final statement returns %s instead of %s at column %d.", t.WithMod(-1), want.Types[i].WithMod(-1), i+1)
		}
	}
	if len(columns.Types) < len(want.Types) {
		return mismatch("Final statement returns too few columns.")
	}
	return shape, nil
}

// outputFields returns the fields of the row that holds the output arguments, or nil if there is no such row.
func (p *Program) outputFields() *datum.RowType {
	fields := &datum.RowType{}
	for _, a := range p.routine.Args {
		if !a.Mode.IsOutput() {
			continue
		}
		name := cmp.Or(a.Name, "column"+strconv.Itoa(len(fields.Names)+1))
		fields.Names, fields.Types = append(fields.Names, name), append(fields.Types, a.Type.Type)
	}
	if n := len(fields.Names); n == 0 || n == 1 && p.routine.Kind != catalog.ProcedureRoutine {
		return nil
	}
	return fields
}

// convert returns the value for a row of the last statement.
func (s *resultShape) convert(ctx context.Context, host routine.Host, row []datum.Datum, domains checked.Row) (datum.Datum, error) {
	if !s.wrapsRow {
		return host.Assign(ctx, routine.ValueOf(row[0], s.columns.Types[0]).WithDomain(domains.At(0)), s.returns)
	}
	record, err := datum.NewRecord(s.columns, append([]datum.Datum(nil), row...))
	if err != nil {
		return record, err
	}
	return host.Assign(ctx, routine.ValueOf(record, datum.Record).WithDomain(domains.Record()), s.returns)
}
