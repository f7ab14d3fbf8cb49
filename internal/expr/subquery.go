package expr

import (
	"encoding/binary"
	"strconv"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Subquery is the value of a query within an expression. Env.Subquery evaluates it, where
// and when the expression needs it. Only the coordinator can: it has an encoding, so that
// equal ones can be found, but none that Decode accepts.
type Subquery struct {
	// Number says which query of the statement it is.
	Number int
	// Args are what the query knows of the row that the expression is over.
	Args []Expr
	Typ  datum.Type

	ext extent
}

// NewSubquery makes the value of a query.
func NewSubquery(number int, t datum.Type, args ...Expr) (*Subquery, error) {
	d, err := below(args...)
	return &Subquery{Number: number, Args: args, Typ: t, ext: d}, err
}

// Type returns the type of the value.
func (e *Subquery) Type() datum.Type { return e.Typ }

// Eval evaluates the arguments, and then the query.
func (e *Subquery) Eval(env *Env) (datum.Datum, error) {
	if env.Subquery == nil {
		return datum.Datum{}, pgerror.NotSupported("a subquery in this place")
	}
	base := len(env.stack)
	defer env.pop(base, env.waiting)
	if err := env.push(e.Args); err != nil {
		return datum.Datum{}, err
	}
	args := env.stack[base:len(env.stack):len(env.stack)]
	row, params, operand := env.Row, env.Params, env.caseValue
	v, err := env.Subquery(e, args)
	env.Row, env.Params, env.caseValue = row, params, operand
	return v, err
}

func (e *Subquery) children() []Expr { return e.Args }

func (e *Subquery) with(_ Interrupter, args []Expr) (Expr, error) {
	return NewSubquery(e.Number, e.Typ, args...)
}

func (e *Subquery) appendHead(dst []byte) []byte {
	return appendType(binary.AppendUvarint(append(dst, tagSubquery), uint64(e.Number)), e.Typ)
}

func (e *Subquery) extent() extent { return e.ext }

func (e *Subquery) format(p *printer) {
	p.put("(SubPlan ", strconv.Itoa(e.Number+1), ")")
}
