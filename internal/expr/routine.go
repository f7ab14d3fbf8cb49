package expr

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// RoutineCall is a call of a user-defined function that returns one value. It is evaluated by Env.Routine, so it never
// runs in a partition.
type RoutineCall struct {
	OID  uint32 // identifies the function in the catalog
	Name string // for printing
	// Args has one element for each input argument, in the declared order. Defaults are filled in, and variadic
	// arguments are collected in an array.
	Args       []Expr
	Typ        datum.Type // never polymorphic
	Volatility Volatility

	ext treeExtent
}

// NewRoutineCall returns a copy of call with the given arguments.
func NewRoutineCall(call RoutineCall, args ...Expr) (*RoutineCall, error) {
	var err error
	call.Args = args
	call.ext, err = extentOver(args...)
	return &call, err
}

// Type returns the type of the result.
func (e *RoutineCall) Type() datum.Type { return e.Typ }

// Eval evaluates the arguments, and then calls the function.
func (e *RoutineCall) Eval(env *Env) (datum.Datum, error) {
	if env.Routine == nil {
		return datum.Datum{}, pgerror.NotSupported("a user-defined function in this context")
	}
	base := len(env.stack)
	defer env.pop(base, env.pending)
	if err := env.push(e.Args); err != nil {
		return datum.Datum{}, err
	}
	args := env.stack[base:len(env.stack):len(env.stack)]
	row, params, operand := env.Row, env.Params, env.caseValue
	v, err := env.Routine(e, args)
	env.Row, env.Params, env.caseValue = row, params, operand
	return v, err
}

func (e *RoutineCall) children() []Expr { return e.Args }

func (e *RoutineCall) withChildren(_ Interrupter, args []Expr) (Expr, error) {
	return NewRoutineCall(*e, args...)
}

func (e *RoutineCall) appendHead(dst []byte) []byte {
	return appendType(binary.AppendUvarint(append(dst, tagRoutine), uint64(e.OID)), e.Typ)
}

func (e *RoutineCall) extent() treeExtent { return e.ext }

func (e *RoutineCall) format(p *printer) {
	p.put(e.Name, "(")
	for i, arg := range e.Args {
		if i > 0 {
			p.put(", ")
		}
		arg.format(p)
	}
	p.put(")")
}
