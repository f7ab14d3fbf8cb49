package expr

import (
	"encoding/binary"
	"strconv"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Subquery is a subquery within an expression. It is evaluated on demand by Env.Subquery, which only the
// coordinator provides. It has an encoding so that equal subqueries can be detected, but Decode rejects that
// encoding.
type Subquery struct {
	// Number identifies the subquery within its statement.
	Number int
	// Args holds the values from the current row that the subquery refers to.
	Args []Expr
	Typ  datum.Type
	// OnDemand means that the subquery must not run before a row needs its value, because it has an effect such as a
	// write or a row lock. It is not encoded.
	OnDemand bool
	// Harmless means that the subquery has no effect and that no row can make it fail, so it may always run in advance. It is not
	// encoded.
	Harmless bool

	ext treeExtent
}

// NewSubquery builds a reference to the subquery with the given number.
func NewSubquery(number int, t datum.Type, args ...Expr) (*Subquery, error) {
	d, err := extentOver(args...)
	return &Subquery{Number: number, Args: args, Typ: t, ext: d}, err
}

// Type returns the type of the value.
func (e *Subquery) Type() datum.Type { return e.Typ }

// Eval evaluates the arguments, and then the query.
func (e *Subquery) Eval(env *Env) (datum.Datum, error) {
	if env.Subquery == nil {
		return datum.Datum{}, pgerror.NotSupported("a subquery in this context")
	}
	base := len(env.stack)
	defer env.pop(base, env.pending)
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

func (e *Subquery) withChildren(_ Interrupter, args []Expr) (Expr, error) {
	x, err := NewSubquery(e.Number, e.Typ, args...)
	x.OnDemand, x.Harmless = e.OnDemand, e.Harmless
	return x, err
}

func (e *Subquery) appendHead(dst []byte) []byte {
	return appendType(binary.AppendUvarint(append(dst, tagSubquery), uint64(e.Number)), e.Typ)
}

func (e *Subquery) extent() treeExtent { return e.ext }

func (e *Subquery) format(p *printer) {
	p.put("(SubPlan ", strconv.Itoa(e.Number+1), ")")
}

// IgnoreSubqueryEffects returns e with subqueries that may run before a row needs them.
func IgnoreSubqueryEffects(stop Interrupter, e Expr) (Expr, error) {
	return rewrite(stop, e, hasOnDemandSubquery, func(e Expr) (Expr, error) {
		if s, ok := e.(*Subquery); ok && s.OnDemand {
			return NewSubquery(s.Number, s.Typ, s.Args...)
		}
		return e, nil
	})
}

// AnySubquery reports whether test is true for one of the subqueries in e.
func AnySubquery(e Expr, test func(*Subquery) bool) (found bool) {
	Walk(e, func(e Expr) bool {
		s, ok := e.(*Subquery)
		found = found || ok && test(s)
		return !found && HasSubquery(e)
	})
	return found
}
