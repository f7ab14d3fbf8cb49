package expr

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/aggfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// hypotheticalAggregate is a hypothetical-set aggregate, which ranks a row made of the direct arguments.
type hypotheticalAggregate struct {
	id     uint32
	name   string
	result datum.Type
}

var hypotheticalTable = [...]hypotheticalAggregate{
	{3986, "rank", datum.Int8}, {3992, "dense_rank", datum.Int8}, {3988, "percent_rank", datum.Float8}, {3990, "cume_dist", datum.Float8},
}

// IsOrderedSet reports whether name is an aggregate that can be called only with WITHIN GROUP.
func IsOrderedSet(name string) bool {
	return slices.ContainsFunc(aggfn.OrderedSets[:], func(r aggfn.Def) bool { return r.Name == name })
}

// NewOrderedSet builds a call of an ordered-set aggregate. It fails with the same errors as NewFunction.
func NewOrderedSet(name string, direct []Expr, order []AggregateOrder, filter Expr) (*Aggregate, error) {
	args := slices.Clone(direct)
	for _, o := range order {
		args = append(args, o.Expr)
	}
	a := &Aggregate{OrderBy: slices.Clone(order)}
	var err error
	if IsOrderedSet(name) {
		args, err = a.resolveOrdered(name, args)
	} else {
		args, err = a.resolveHypothetical(name, args, len(direct))
	}
	if err != nil {
		return nil, err
	}
	a.Args = args[:len(direct)]
	for i := range a.OrderBy {
		a.OrderBy[i].Expr = args[len(direct)+i]
		if err := sqlfn.CheckOrderable(a.OrderBy[i].Expr.Type()); err != nil {
			return nil, err
		}
	}
	if filter != nil {
		a.Filter, err = CoerceBool(filter, "FILTER")
	}
	return a, err
}

func (a *Aggregate) resolveOrdered(name string, args []Expr) ([]Expr, error) {
	types := make([]datum.Type, len(args))
	for i, x := range args {
		types[i] = x.Type()
	}
	var list []overloadCandidate
	rows := map[uint32]*aggfn.Def{}
	for i := range aggfn.OrderedSets {
		r := &aggfn.OrderedSets[i]
		if c := aggregateCandidate(r); r.Name == name && len(c.args) == len(args) {
			list = append(list, c)
			rows[r.ID] = r
		}
	}
	c, n := chooseOverload(list, types)
	if n != 1 {
		return nil, noOrderedSet(name, types)
	}
	a.Fn = aggregateFunction(rows[c.fn.ID], c)
	a.Fn.ordered = true
	args, t, err := coerceArgs(c, args)
	a.Typ = t
	return args, err
}

func noOrderedSet(name string, types []datum.Type) *pgerror.Error {
	return pgerror.New(pgerror.UndefinedFunction, "function %s does not exist", signature(name, types)).
		WithHint("No aggregate function matches the given name and argument types. Perhaps you misplaced ORDER BY; ORDER BY must appear after all regular arguments of the aggregate.")
}

// resolveHypothetical resolves a hypothetical-set aggregate. It coerces each direct argument and the corresponding
// ORDER BY column to their common type.
func (a *Aggregate) resolveHypothetical(name string, args []Expr, direct int) ([]Expr, error) {
	types := make([]datum.Type, len(args))
	for i, x := range args {
		types[i] = x.Type()
	}
	i := slices.IndexFunc(hypotheticalTable[:], func(h hypotheticalAggregate) bool { return h.name == name })
	switch {
	case i < 0:
		return nil, noOrderedSet(name, types)
	case 2*direct != len(args):
		return nil, pgerror.New(pgerror.UndefinedFunction, "function %s does not exist", signature(name, types)).
			WithHint("To use the hypothetical-set aggregate %s, the number of hypothetical direct arguments (here %d) must match the number of ordering columns (here %d).",
				name, direct, len(args)-direct)
	}
	h := &hypotheticalTable[i]
	a.Typ = h.result
	a.Fn = &AggregateFunction{ID: h.id, Name: name, Args: types, Result: h.result, ordered: true}
	for i := range direct {
		common, err := CommonType([]datum.Type{types[i], types[direct+i]}, "WITHIN GROUP")
		if err != nil {
			return nil, err
		}
		for _, at := range []int{i, direct + i} {
			if args[at], err = Coerce(args[at], common, Implicit); err != nil {
				return nil, err
			}
		}
	}
	return args, nil
}
