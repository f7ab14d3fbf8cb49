package expr

import (
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// RoutineCall is a call of a user-defined function that returns one value. It is evaluated by Env.Routine, so it never
// runs in a partition.
type RoutineCall struct {
	OID uint32 // identifies the function in the catalog
	// Name is for printing. It is not encoded, because the function may be renamed.
	Name string
	// Args has one element for each input argument, in the declared order. Defaults are filled in, and variadic
	// arguments are collected in an array.
	Args       []Expr
	Typ        datum.Type // never polymorphic
	Volatility Volatility
	Collation  Collation // of the arguments; the variables of the function inherit it
	// Columns describes the result if it is a record whose fields the caller knows. It is not encoded.
	Columns *datum.RowType
	// Domains holds the domains of polymorphic and record arguments and results, as package planner/semantics/checked encodes them.
	// It is empty in a stored expression.
	Domains string
	// Omitted is the number of trailing Args that are defaults, and Variadic means that the last of Args is the array
	// of a variadic argument. Both only affect printing.
	Omitted  int
	Variadic bool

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
		return datum.Datum{}, errNoRoutines()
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
	if err == nil {
		err = e.CheckResult(v)
	}
	return v, err
}

func errNoRoutines() error { return pgerror.NotSupported("a user-defined function in this context") }

// EvalOfTable evaluates a constraint, a generation expression, an index key or an index predicate of the table with the
// given OID. Such an expression can depend on the session only if it calls a user-defined function. It then fails
// unless Env.TableExpr chooses a role for it.
func EvalOfTable(table uint32, e Expr, env *Env) (datum.Datum, error) {
	switch {
	case !HasRoutine(e):
		return e.Eval(env)
	case env.TableExpr == nil:
		return datum.Null, errNoRoutines()
	}
	return env.TableExpr(table, e)
}

// EvalBoolOfTable is like EvalOfTable, with the results of EvalBool.
func EvalBoolOfTable(table uint32, e Expr, env *Env) (isTrue, isNull bool, err error) {
	if !HasRoutine(e) {
		return EvalBool(e, env)
	}
	v, err := EvalOfTable(table, e, env)
	return !v.IsNull() && v.Bool(), v.IsNull(), err
}

// CheckResult fails if the function has returned a value of another type than the call expects. Built-in functions rely
// on the types of their arguments.
func (e *RoutineCall) CheckResult(v datum.Datum) error {
	if e.Typ.Is(datum.Void) && v.Kind() == datum.KindText {
		return nil
	}
	if k := v.Kind(); k != datum.KindNull && k != e.Typ.Kind() || k == datum.KindArray && !arrayFits(v, e.Typ) {
		return wrongKind("the result of a function", v, e.Typ)
	}
	if e.Columns == nil || v.Kind() != datum.KindRecord {
		return nil
	}
	if row, _ := v.Record(); !slices.EqualFunc(row.Types, e.Columns.Types, datum.Type.Is) {
		return pgerror.New(pgerror.DatatypeMismatch, "function return row and query-specified return row do not match")
	}
	return nil
}

func (e *RoutineCall) children() []Expr { return e.Args }

func (e *RoutineCall) withChildren(_ Interrupter, args []Expr) (Expr, error) {
	return NewRoutineCall(*e, args...)
}

func (e *RoutineCall) appendHead(dst []byte) []byte {
	dst = appendType(binary.AppendUvarint(append(dst, tagRoutine), uint64(e.OID)), e.Typ)
	dst = binary.AppendUvarint(wire.AppendBytes(dst, e.Collation.Name), uint64(e.Collation.OID))
	dst = wire.AppendBool(append(dst, byte(e.Volatility), byte(e.Omitted)), e.Variadic)
	if e.Domains != "" {
		dst[len(dst)-1] |= routineHasDomains
		dst = wire.AppendBytes(dst, e.Domains)
	}
	return dst
}

// Flags of an encoded RoutineCall.
const (
	routineIsVariadic = 1 << iota
	routineHasDomains
)

func (r *decoder) routineHead() func([]Expr) (Expr, error) {
	call := RoutineCall{OID: r.oids.oid(r.Uvarint32()), Typ: r.typ(), Collation: Collation{r.Text(), r.oids.oid(r.Uvarint32())},
		Volatility: Volatility(r.Byte()), Omitted: int(r.Byte())}
	flags := r.Byte()
	call.Variadic = flags&routineIsVariadic != 0
	if flags&routineHasDomains != 0 {
		call.Domains = r.Text()
	}
	return func(k []Expr) (Expr, error) {
		if call.Volatility > Volatile || call.Omitted > len(k) {
			return nil, malformed()
		}
		return NewRoutineCall(call, k...)
	}
}

func (e *RoutineCall) extent() treeExtent { return e.ext }

// RoutineNames is an optional extension of datum.CatalogNames for printing calls of user-defined functions.
type RoutineNames interface {
	// RoutineName returns the quoted name of a function, with its schema if the search path would not find it. It
	// returns "" if the function does not exist.
	RoutineName(oid uint32) string
}

func (e *RoutineCall) format(p *printer) {
	name := ""
	if names, ok := p.names.(RoutineNames); ok {
		name = names.RoutineName(e.OID)
	}
	switch {
	case name != "":
	case e.Name != "":
		name = QuoteIdent(e.Name)
	default:
		name = "function_" + strconv.FormatUint(uint64(e.OID), 10)
	}
	p.put(name, "(")
	for i, arg := range e.Args[:len(e.Args)-e.Omitted] {
		p.put(stringIf(i > 0, ", "), stringIf(e.Variadic && i == len(e.Args)-1, "VARIADIC "))
		p.expr(arg)
	}
	p.put(")")
}

// Routines returns the calls of user-defined functions in e, including those in the constraints of domains.
func Routines(e Expr) (calls []*RoutineCall) {
	Walk(e, func(e Expr) bool {
		switch e := e.(type) {
		case *RoutineCall:
			calls = append(calls, e)
		case *Domain:
			for _, c := range e.Checks {
				calls = append(calls, Routines(c.Cond)...)
			}
		}
		return HasRoutine(e)
	})
	return calls
}

// StoredRoutines is like Routines, for an encoded expression.
func StoredRoutines(encoded []byte) []*RoutineCall {
	if !slices.Contains(encoded, tagRoutine) { // saves decoding most expressions
		return nil
	}
	x, err := Decode(encoded)
	if err != nil {
		return nil
	}
	return Routines(x)
}

func isRoutineCall(e Expr) bool { _, ok := e.(*RoutineCall); return ok }
