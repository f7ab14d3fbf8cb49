package plpgsql

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/routine"
)

// maxTotalNesting limits the depth of nested statements in all active calls together.
const maxTotalNesting = 10_000

// frame is the state of one call.
type frame struct {
	ctx    context.Context // carries the frame to the calls that it makes
	host   routine.Host
	prog   *Program
	caller *frame // the nearest PL/pgSQL call further up the stack, or nil

	vars     variables
	result   result
	rowCount int64 // for GET DIAGNOSTICS
	depth    int   // of nested statements, including those of the callers

	place     place          // stays at the statement that failed while its error propagates
	handling  *pgerror.Error // the error that the innermost active handler caught
	annotated bool           // the propagating error already has this frame's CONTEXT line
}

type frameKey struct{}

func newFrame(ctx context.Context, prog *Program, host routine.Host) *frame {
	f := &frame{host: host, prog: prog, vars: variables{slots: make([]slot, len(prog.variables))}}
	if f.caller, _ = ctx.Value(frameKey{}).(*frame); f.caller != nil {
		f.depth = f.caller.depth
	}
	f.ctx = context.WithValue(ctx, frameKey{}, f)
	return f
}

// run executes the body. c is nil for DO.
func (f *frame) run(c *routine.Call) (datum.Datum, error) {
	f.place.text = "while storing call arguments into local variables"
	f.vars.used = slotBytes * int64(len(f.vars.slots))
	if err := f.define(f.prog.found, routine.ValueOf(datum.NewBool(false), datum.Bool)); err != nil {
		return datum.Datum{}, err
	}
	if c != nil {
		if err := f.storeArguments(c); err != nil {
			return datum.Datum{}, err
		}
	}
	j, err := f.prog.body.execute(f)
	if err != nil {
		return datum.Datum{}, err
	}
	return f.finish(j != nil)
}

func (f *frame) executeAll(list []statement) (j *jump, err error) {
	if f.depth >= maxTotalNesting {
		return nil, errTooDeep()
	}
	f.depth++
	outer := f.place
	err = f.host.Step(f.ctx) // a loop may have no statements
	for i := 0; i < len(list) && j == nil && err == nil; i++ {
		f.place = place{line: list[i].line, statement: list[i].name}
		if j, err = list[i].op.execute(f); err == nil {
			err = f.host.Step(f.ctx)
		}
	}
	if f.depth--; err != nil {
		return nil, err
	}
	f.place = outer
	return j, nil
}

func (f *frame) evaluate(s *sqlText) (routine.Value, error) {
	f.enterExpression(s)
	v, err := f.host.Evaluate(f.ctx, &s.Statement, &f.vars)
	return f.leaveExpression(s, v, err)
}

func (f *frame) enterExpression(s *sqlText) {
	if f.vars.scope = s.scope; !s.isSimple {
		f.place.sql = s.context
	}
}

// leaveExpression completes the host's result for an expression.
func (f *frame) leaveExpression(s *sqlText, v routine.Value, err error) (routine.Value, error) {
	f.place.sql = ""
	if v.Type.Type.Is(datum.Unknown) {
		v.Type = typeOf(datum.Text)
	}
	if s.isSimple && !isFieldError(err) {
		return v, withSQLContext(err, "")
	}
	return v, withSQLContext(err, s.context)
}

// evaluateAs evaluates an expression and converts its value as an assignment does.
func (f *frame) evaluateAs(s *sqlText, t datum.Type) (datum.Datum, error) {
	v, err := f.evaluate(s)
	if err == nil {
		v, err = f.convert(v, typeOf(t))
	}
	return v.Datum, err
}

// isTrue evaluates a condition. NULL counts as false.
func (f *frame) isTrue(s *sqlText) (bool, error) {
	d, err := f.evaluateAs(s, datum.Bool)
	return d.Bool(), err
}

// evaluateText returns the text form of an expression's value. ok is false if it is NULL.
func (f *frame) evaluateText(s *sqlText) (text string, ok bool, err error) {
	v, err := f.evaluate(s)
	if err != nil || v.Datum.IsNull() {
		return "", false, err
	}
	text, err = f.host.Text(v)
	return text, err == nil, err
}
