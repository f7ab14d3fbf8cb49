package expr

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// UserAggregate defines a user-defined aggregate for certain argument types. It has no partial state, so it runs on
// the coordinator.
type UserAggregate struct {
	OID     uint32
	Name    string
	Initial datum.Datum
	// Step computes the next state from a row that holds the state, followed by the arguments.
	Step Expr
	// Strict skips the rows with a NULL argument. If Initial is NULL, the first argument of the first remaining row
	// becomes the state.
	Strict bool
	// Final computes the result from a row that holds the state.
	Final Expr
}

// NewUserAggregate builds a call of a user-defined aggregate. The arguments must have the types that def.Step expects.
func NewUserAggregate(def *UserAggregate, args []Expr, filter Expr, distinct bool, orderBy []AggregateOrder) (*Aggregate, error) {
	fn := &AggregateFunction{ID: def.OID, Name: def.Name, Result: def.Final.Type(), user: def}
	a := &Aggregate{Fn: fn, Args: args, Typ: fn.Result, Distinct: distinct}
	written := make([]Expr, len(args))
	for i, x := range args {
		written[i] = stripImplicitCasts(x)
	}
	return a, a.addClauses(written, filter, orderBy)
}

// IsUserDefined reports whether a calls a user-defined aggregate.
func (a *Aggregate) IsUserDefined() bool { return a.Fn.user != nil }

// CallsVolatile reports whether a is a user-defined aggregate with a volatile transition or final function.
func (a *Aggregate) CallsVolatile() bool {
	u := a.Fn.user
	return u != nil && (VolatilityOf(u.Step) == Volatile || VolatilityOf(u.Final) == Volatile)
}

// userAccumulator computes a UserAggregate.
type userAccumulator struct {
	env     *Env
	def     *UserAggregate
	args    int
	state   datum.Datum
	started bool // false while a strict aggregate waits for its first value
	row     []datum.Datum
}

func (u *userAccumulator) Add(inputs []datum.Datum) error {
	args := inputs[:u.args]
	if u.def.Strict {
		switch {
		case slices.ContainsFunc(args, func(v datum.Datum) bool { return v.IsNull() }):
			return nil
		case !u.started && len(args) > 0:
			u.started = true
			return u.setState(args[0])
		case u.state.IsNull():
			return nil
		}
	}
	next, err := u.eval(u.def.Step, args)
	if err != nil {
		return err
	}
	return u.setState(next)
}

// setState stores a copy of v, which may be a part of a much larger row.
func (u *userAccumulator) setState(v datum.Datum) (err error) {
	u.state, err = u.env.Clone(v)
	return err
}

func (u *userAccumulator) eval(x Expr, args []datum.Datum) (datum.Datum, error) {
	outer := u.env.Row
	u.row = append(append(u.row[:0], u.state), args...)
	u.env.Row = u.row
	v, err := x.Eval(u.env)
	u.env.Row = outer
	clear(u.row)
	return v, err
}

func (u *userAccumulator) Final() (datum.Datum, error) { return u.eval(u.def.Final, nil) }

func (u *userAccumulator) Size() int {
	return int(u.state.MemoryBytes() + int64(4+cap(u.row))*datum.SlotBytes)
}

// AppendPartial and Merge are never called, because the PartialWidth is 0.

func (u *userAccumulator) AppendPartial([]datum.Datum) ([]datum.Datum, error) {
	return nil, malformed()
}

func (u *userAccumulator) Merge([]datum.Datum) error { return malformed() }
