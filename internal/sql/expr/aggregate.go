package expr

import (
	"context"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/aggfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Aggregate is a call of an aggregate function. Create one with NewAggregate.
type Aggregate struct {
	Fn   *AggregateFunction
	Args []Expr
	// Filter is the condition of FILTER (WHERE ...); nil means all rows.
	Filter   Expr
	Distinct bool
	OrderBy  []AggregateOrder
	Typ      datum.Type
}

// AggregateOrder is one key of ORDER BY inside an aggregate.
type AggregateOrder struct {
	Expr       Expr
	Descending bool
	NullsFirst bool
}

// AggregateFunction is one overload of an aggregate function.
type AggregateFunction struct {
	// ID is the function's OID in PostgreSQL 15. It identifies the function in encoded expressions.
	ID     uint32
	Name   string
	Args   []datum.Type
	Result datum.Type

	partial string // types of the partial state; "" if there is no partial state
	ordered bool   // true for an ordered-set aggregate
	start   func(env *sqlfn.Env, a aggfn.Call) aggfn.Accumulator
	user    *UserAggregate // replaces start in a user-defined aggregate
}

// IsAggregate reports whether name is the name of an aggregate function.
func IsAggregate(name string) bool {
	return slices.ContainsFunc(allAggregates(), func(a aggfn.Def) bool { return a.Name == name })
}

// NewAggregate builds a call of an aggregate function. star is true for count(*). It fails with the same errors as
// NewFunction.
func NewAggregate(name string, star bool, args []Expr, filter Expr, distinct bool, orderBy []AggregateOrder) (*Aggregate, error) {
	types := make([]datum.Type, len(args))
	for i, a := range args {
		types[i] = a.Type()
	}
	c, fn, err := resolveAggregate(name, star, types)
	if err != nil {
		return nil, err
	}
	a := &Aggregate{Fn: fn, Distinct: distinct}
	if a.Args, a.Typ, err = coerceArgs(c, args); err != nil {
		return nil, err
	}
	return a, a.addClauses(args, filter, orderBy)
}

// addClauses sets the FILTER and ORDER BY clauses. args holds the arguments as they were before coercion.
func (a *Aggregate) addClauses(args []Expr, filter Expr, orderBy []AggregateOrder) (err error) {
	if filter != nil {
		if a.Filter, err = CoerceBool(filter, "FILTER"); err != nil {
			return err
		}
	}
	for _, o := range orderBy {
		if o.Expr, err = ResolveUnknown(o.Expr); err != nil {
			return err
		}
		if err = sqlfn.CheckOrderable(o.Expr.Type()); err != nil {
			return err
		}
		for i, arg := range args {
			if (a.Distinct || needsPadding(arg.Type(), a.Args[i].Type())) && Equal(arg, o.Expr) {
				o.Expr = a.Args[i] // DISTINCT requires the sort key to equal the argument
			}
		}
		a.OrderBy = append(a.OrderBy, o)
	}
	return a.check()
}

// check rejects the uses of DISTINCT and ORDER BY that PostgreSQL rejects.
func (a *Aggregate) check() error {
	if !a.Distinct {
		return nil
	}
	if len(a.Args) == 0 {
		return pgerror.New(pgerror.SyntaxError, "DISTINCT specified, but %s is not an aggregate function of an argument", a.Fn.Name)
	}
	for _, e := range a.Args {
		if sqlfn.CheckOrderable(e.Type()) != nil {
			return pgerror.New(pgerror.UndefinedFunction, "could not identify an equality operator for type %s", typeName(e.Type()))
		}
	}
	for _, o := range a.OrderBy {
		found := false
		for _, e := range a.Args {
			found = found || Equal(e, o.Expr) || isSortKeyOf(o.Expr, e)
		}
		if !found {
			return pgerror.New(pgerror.InvalidColumnReference,
				"in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list")
		}
	}
	return nil
}

// OrderedSet reports whether a is an ordered-set aggregate. The Args of an ordered-set aggregate have the same
// values for all rows of a group.
func (a *Aggregate) OrderedSet() bool { return a.Fn.ordered }

// Ordered reports whether the aggregate must sort its input rows. If so, New returns an *OrderedAccumulator.
func (a *Aggregate) Ordered() bool { return a.Distinct || len(a.OrderBy) > 0 }

// CountsRows reports whether the aggregate is count(*) without a filter.
func (a *Aggregate) CountsRows() bool {
	return a.Fn.Name == "count" && !a.IsUserDefined() && len(a.Args) == 0 && a.Filter == nil
}

// Type returns the type of the result.
func (a *Aggregate) Type() datum.Type { return a.Typ }

// FunctionName returns the name of the aggregate function.
func (a *Aggregate) FunctionName() string { return a.Fn.Name }

// ArgType returns the type of argument i.
func (a *Aggregate) ArgType(i int) datum.Type { return a.Args[i].Type() }

// PartialWidth returns the number of values in a partial state. It returns 0 if the aggregate cannot be merged from
// partial states, in which case a single accumulator must see all rows.
func (a *Aggregate) PartialWidth() int {
	if a.Ordered() || a.Fn.partial == "" {
		return 0
	}
	return strings.Count(a.Fn.partial, ",") + 1
}

// Inputs returns the expressions whose values are passed to Accumulator.Add: the arguments, followed by the ORDER
// BY keys.
func (a *Aggregate) Inputs() []Expr {
	list := append([]Expr(nil), a.Args...)
	for _, o := range a.OrderBy {
		list = append(list, o.Expr)
	}
	return list
}

// New returns an empty accumulator. The accumulator charges its work to env and reserves memory from env. Its Size
// method includes the memory that it has reserved.
func (a *Aggregate) New(env *Env) aggfn.Accumulator {
	if a.Ordered() {
		return newOrdered(env, a)
	}
	return a.unordered(env)
}

// unordered returns an accumulator that takes the rows in the order in which they are added.
func (a *Aggregate) unordered(env *Env) aggfn.Accumulator {
	if def := a.Fn.user; def != nil {
		return &userAccumulator{env: env, def: def, args: len(a.Args), state: def.Initial, started: !def.Initial.IsNull()}
	}
	return a.Fn.start(&env.Env, a)
}

// Step evaluates the filter and the inputs for the current row and adds the row to acc. buf is scratch space for
// the values, and is returned for reuse.
func (a *Aggregate) Step(acc aggfn.Accumulator, env *Env, buf []datum.Datum) ([]datum.Datum, error) {
	if a.Filter != nil {
		ok, _, err := EvalBool(a.Filter, env)
		if err != nil || !ok {
			return buf, err
		}
	}
	buf = buf[:0]
	for _, e := range a.Args {
		buf = append(buf, datum.Datum{})
		if err := EvalTo(&buf[len(buf)-1], e, env); err != nil {
			return buf, err
		}
	}
	for i := range a.OrderBy {
		v, err := a.OrderBy[i].Expr.Eval(env)
		if err != nil {
			return buf, err
		}
		buf = append(buf, v)
	}
	units := int64(sqlfn.CallWork)
	for i := range buf {
		units += sqlfn.Weight(&buf[i])
	}
	if err := env.Spend(units); err != nil {
		return buf, err
	}
	return buf, acc.Add(buf)
}

// Exprs returns all expressions of the aggregate: the inputs, then the filter if
// there is one.
func (a *Aggregate) Exprs() []Expr {
	list := a.Inputs()
	if a.Filter != nil {
		list = append(list, a.Filter)
	}
	return list
}

// WithExprs returns a copy of the aggregate with its expressions replaced by list, which must be in the order of
// Exprs.
func (a *Aggregate) WithExprs(list []Expr) *Aggregate {
	b := *a
	b.Args = append([]Expr(nil), list[:len(a.Args)]...)
	list = list[len(a.Args):]
	b.OrderBy = append([]AggregateOrder(nil), a.OrderBy...)
	for i := range b.OrderBy {
		b.OrderBy[i].Expr = list[i]
	}
	if a.Filter != nil {
		b.Filter = list[len(b.OrderBy)]
	}
	return &b
}

// AppendAggregate appends the encoding of an aggregate to dst. If ctx is done, the result is invalid.
func AppendAggregate(ctx context.Context, dst []byte, a *Aggregate) []byte {
	dst = binary.AppendUvarint(dst, uint64(a.Fn.ID))
	dst = wire.AppendBool(appendType(dst, a.Typ), a.Distinct)
	dst = binary.AppendUvarint(dst, uint64(len(a.Args)))
	for _, e := range a.Args {
		dst = AppendInterruptible(ctx, dst, e)
	}
	dst = binary.AppendUvarint(dst, uint64(len(a.OrderBy)))
	for _, o := range a.OrderBy {
		dst = wire.AppendBool(wire.AppendBool(dst, o.Descending), o.NullsFirst)
		dst = AppendInterruptible(ctx, dst, o.Expr)
	}
	if def := a.Fn.user; def != nil { // it is encoded only to find identical calls, and its steps may enforce different domains
		dst = AppendInterruptible(ctx, AppendInterruptible(ctx, dst, def.Step), def.Final)
	}
	return AppendInterruptible(ctx, dst, a.Filter)
}

// DecodeAggregate is the inverse of AppendAggregate. It also returns the bytes that follow the encoding.
func DecodeAggregate(ctx context.Context, b []byte) (*Aggregate, []byte, error) {
	r := newDecoder(ctx, b)
	id := r.Uvarint()
	a := &Aggregate{Typ: r.typ(), Distinct: r.Byte() == 1}
	c, fn := aggregateByID(uint32(id))
	if fn == nil || id > 1<<32-1 {
		r.Fail(malformed())
	}
	for n := r.index(); n > 0 && r.Err() == nil; n-- {
		a.Args = append(a.Args, r.expr(0))
	}
	for n := r.index(); n > 0 && r.Err() == nil; n-- {
		o := AggregateOrder{Descending: r.Byte() == 1, NullsFirst: r.Byte() == 1}
		o.Expr = r.expr(0)
		a.OrderBy = append(a.OrderBy, o)
	}
	a.Filter = r.expr(0)
	if r.Err() != nil {
		return nil, nil, decodingError(r.Err())
	}
	if err := a.checkDecoded(c, fn); err != nil {
		return nil, nil, err
	}
	return a, r.Rest(), nil
}

func (a *Aggregate) checkDecoded(c overloadCandidate, fn *AggregateFunction) error {
	a.Fn = fn
	for _, e := range a.Inputs() {
		if e == nil {
			return malformed()
		}
	}
	if len(a.Args) != len(c.args) || (a.Filter != nil && a.Filter.Type() != datum.Bool) {
		return malformed()
	}
	return checkArgs(c, a.Args)
}

// FormatAggregate returns the SQL text of an aggregate call.
func FormatAggregate(a *Aggregate) string {
	p := &printer{}
	p.put(QuoteIdent(a.Fn.Name), "(", stringIf(a.Distinct, "DISTINCT "))
	if len(a.Args) == 0 && !a.Fn.ordered {
		p.put("*")
	}
	p.list(a.Args, ", ")
	if a.Fn.ordered {
		p.put(") WITHIN GROUP (")
	}
	for i, o := range a.OrderBy {
		p.put(stringIf(i == 0 && !a.Fn.ordered, " "), []string{"ORDER BY ", ", "}[min(i, 1)])
		p.expr(o.Expr)
		p.put(stringIf(o.Descending, " DESC"))
		if o.NullsFirst != o.Descending {
			p.put(" NULLS ", map[bool]string{true: "FIRST", false: "LAST"}[o.NullsFirst])
		}
	}
	p.put(")")
	if a.Filter != nil {
		p.put(" FILTER (WHERE ")
		p.expr(a.Filter)
		p.put(")")
	}
	return p.b.String()
}
