package plpgsql

import (
	"cmp"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/routine"
)

// result is the outcome of a call.
type result struct {
	typ   routine.Type
	value routine.Value           // of RETURN
	emit  func(datum.Datum) error // only for a set-returning function
}

// returnStatement is RETURN or RETURN NEXT. Without a value, it returns the output arguments, if there are any.
type returnStatement struct {
	next  bool
	value *sqlText
	slot  int // replaces value if it is just a variable; otherwise -1
}

func (p *parser) returnStatement() (string, operation) {
	kind, hasOutputs := p.prog.kind, len(p.prog.outputs) > 0
	if p.at("next", "query") && kind != setFunction {
		p.reject(pgerror.DatatypeMismatch, "cannot use RETURN %s in a non-SETOF function", map[string]string{"next": "NEXT", "query": "QUERY"}[p.tok().Text])
	}
	if p.accept("query") {
		return "RETURN QUERY", &returnQuery{p.query(";")}
	}
	r, name := &returnStatement{next: p.accept("next"), slot: -1}, "RETURN"
	if r.next {
		name = "RETURN NEXT"
	}
	switch {
	case !hasOutputs && (r.next || kind == scalarFunction || kind == triggerFunction):
		start := p.i
		if slot, ok := p.tryVariable(); ok && p.at(";") {
			r.slot = slot
			break
		}
		p.skipTo("expression", ";")
		r.value = p.expressionSince(start)
	case p.at(";"):
	case kind == setFunction && !r.next:
		p.fail(pgerror.New(pgerror.DatatypeMismatch, "RETURN cannot have a parameter in function returning set").
			WithHint("Use RETURN NEXT or RETURN QUERY."))
	case kind == procedure:
		p.reject(pgerror.SyntaxError, "RETURN cannot have a parameter in a procedure")
	case hasOutputs:
		p.reject(pgerror.DatatypeMismatch, "%s cannot have a parameter in function with OUT parameters", name)
	default:
		p.reject(pgerror.DatatypeMismatch, "RETURN cannot have a parameter in function returning void")
	}
	return name, r
}

func (r *returnStatement) execute(f *frame) (_ *jump, err error) {
	var v routine.Value
	switch {
	case r.slot >= 0:
		v = f.vars.Value(r.slot)
	case r.value != nil:
		v, err = f.evaluate(r.value)
	case r.next:
		v, err = f.outputValue()
	}
	if err != nil {
		return nil, err
	}
	if !r.next {
		f.result.value = v
		return leaveRoutine, nil
	}
	d, err := f.resultDatum(v, "wrong record type supplied in RETURN NEXT")
	if err != nil {
		return nil, err
	}
	return nil, f.result.emit(d)
}

// finish computes the result after the body has ended. returned is false if no RETURN was executed.
func (f *frame) finish(returned bool) (datum.Datum, error) {
	f.place = place{text: "while casting return value to function's return type"}
	switch kind := f.prog.kind; {
	case kind != setFunction && len(f.prog.outputs) > 0:
		v, err := f.outputValue()
		return v.Datum, err
	case kind != scalarFunction && kind != triggerFunction:
		return datum.Datum{}, nil
	case !returned && kind == triggerFunction:
		f.place = place{}
		return datum.Datum{}, pgerror.New(noReturnStatement, "control reached end of trigger procedure without RETURN")
	case !returned:
		f.place = place{}
		return datum.Datum{}, pgerror.New(noReturnStatement, "control reached end of function without RETURN")
	case kind == triggerFunction:
		f.place.text = "during function exit"
		return f.resultDatum(f.result.value, "returned row structure does not match the structure of the triggering table")
	}
	return f.resultDatum(f.result.value, "returned record type does not match expected record type")
}

// outputsAreRow reports whether the output arguments are returned together, as a row value.
func (p *Program) outputsAreRow() bool {
	return len(p.outputs) > 1 || len(p.outputs) == 1 && p.kind == procedure
}

// outputColumns describes the row of output arguments.
func (f *frame) outputColumns(r *catalog.Routine) *datum.RowType {
	columns := &datum.RowType{}
	for i, slot := range f.prog.outputs {
		columns.Names = append(columns.Names, cmp.Or(r.Args[slot].Name, "column"+strconv.Itoa(i+1)))
		columns.Types = append(columns.Types, f.vars.slots[slot].declared.Type)
	}
	return columns
}

// outputValue returns the current value of the output arguments.
func (f *frame) outputValue() (routine.Value, error) {
	if !f.prog.outputsAreRow() {
		return f.vars.Value(f.prog.outputs[0]), nil
	}
	fields := make([]datum.Datum, len(f.prog.outputs))
	for i, slot := range f.prog.outputs {
		fields[i] = f.vars.Value(slot).Datum
	}
	d, err := datum.NewRecord(f.result.typ.Fields, fields)
	return routine.Value{Datum: d, Type: f.result.typ}, err
}

// resultDatum converts a returned value to the result type. Unlike an assignment, it requires the fields of a row to have
// the expected types, and fails with the message mismatch otherwise.
func (f *frame) resultDatum(v routine.Value, mismatch string) (datum.Datum, error) {
	to := f.result.typ
	switch columns, _ := v.Datum.Record(); {
	case !isRow(to) || v.Datum.IsNull():
	case columns == nil:
		return datum.Datum{}, pgerror.New(pgerror.DatatypeMismatch, "cannot return non-composite value from function returning composite type")
	case columns == to.Fields && to.Domain == 0 && v.Type.Type.Is(to.Type):
		return v.Datum, nil
	case to.Fields != nil:
		if err := checkColumns(columns.Types, to.Fields.Types, mismatch); err != nil {
			return datum.Datum{}, err
		}
	}
	v, err := f.convert(v, to)
	return v.Datum, err
}

func checkColumns(got, want []datum.Type, mismatch string) error {
	for i := range min(len(got), len(want)) {
		if !got[i].Is(want[i]) && !got[i].Is(datum.Unknown) {
			return pgerror.New(pgerror.DatatypeMismatch, "%s", mismatch).
				WithDetail("Returned type %s does not match expected type %s in column %d.", got[i], want[i], i+1)
		}
	}
	if len(got) != len(want) {
		return pgerror.New(pgerror.DatatypeMismatch, "%s", mismatch).
			WithDetail("Number of returned columns (%d) does not match expected column count (%d).", len(got), len(want))
	}
	return nil
}

// returnQuery is RETURN QUERY [EXECUTE].
type returnQuery struct{ query query }

func (s *returnQuery) execute(f *frame) (*jump, error) {
	r, err := f.openRows(&s.query)
	if err != nil {
		return nil, err
	}
	defer closeResult(r)
	to, want := f.result.typ, []datum.Type{f.result.typ.Type}
	if isRow(to) {
		want = cmp.Or(to.Fields, r.Columns).Types
	}
	if err := checkColumns(r.Columns.Types, want, "structure of query does not match function result type"); err != nil {
		return nil, withContext(err, s.query.text.context)
	}
	for {
		row, ok, err := r.Next(f.ctx)
		if err != nil {
			return nil, err
		}
		if !ok {
			break
		}
		if err := f.emitRow(r, row); err != nil {
			return nil, err
		}
	}
	f.rowCount = r.RowCount
	f.setFound(r.RowCount > 0)
	return nil, nil
}

func (f *frame) emitRow(r *routine.Result, row []datum.Datum) (err error) {
	v := column(r, row, 0)
	if isRow(f.result.typ) {
		v, err = rowValue(r, row)
	}
	if err == nil {
		v, err = f.convert(v, f.result.typ)
	}
	if err == nil {
		err = f.host.Step(f.ctx)
	}
	if err != nil {
		return err
	}
	return f.result.emit(v.Datum)
}
