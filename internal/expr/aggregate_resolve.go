package expr

import (
	"strings"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// aggregateDef defines one overload of an aggregate function, as a row of aggregateTable.
type aggregateDef struct {
	id      uint32
	name    string
	args    string // comma-separated argument types; "*" for count(*)
	ret     string
	partial string // comma-separated types of the partial state; "=" means the result type
	start   func(env *Env, a *Aggregate) Accumulator
}

func (r *aggregateDef) candidate() overloadCandidate {
	c := overloadCandidate{fn: &Overload{ID: r.id, Name: r.name, Result: tableType(r.ret), Supported: true}}
	if r.args != "" && r.args != "*" {
		for a := range strings.SplitSeq(r.args, ",") {
			c.args = append(c.args, tableType(a))
		}
	}
	c.fn.Args = c.args
	return c
}

func (r *aggregateDef) function(c overloadCandidate) *AggregateFunction {
	return &AggregateFunction{ID: r.id, Name: r.name, Args: c.args, Result: c.fn.Result, partial: r.partial, start: r.start}
}

func aggregateByID(id uint32) (overloadCandidate, *AggregateFunction) {
	for i := range aggregateTable {
		if r := &aggregateTable[i]; r.id == id {
			c := r.candidate()
			return c, r.function(c)
		}
	}
	return overloadCandidate{}, nil
}

func resolveAggregate(name string, star bool, args []datum.Type) (overloadCandidate, *AggregateFunction, error) {
	var list []overloadCandidate
	rows := map[uint32]*aggregateDef{}
	for i := range aggregateTable {
		r := &aggregateTable[i]
		if r.name != name || (r.args == "*") != star {
			continue
		}
		c := r.candidate()
		if len(c.args) == len(args) {
			list = append(list, c)
			rows[r.id] = r
		}
	}
	c, n := chooseOverload(list, args)
	switch {
	case n == 1:
		return c, rows[c.fn.ID].function(c), nil
	case n > 1:
		return c, nil, pgerror.New(pgerror.AmbiguousFunction, "function %s is not unique", signature(name, args)).
			WithHint("Could not choose a best candidate function. You might need to add explicit type casts.")
	case star:
		return c, nil, pgerror.New(pgerror.UndefinedFunction, "function %s() does not exist", name).
			WithHint("No function matches the given name and argument types. You might need to add explicit type casts.")
	case len(args) == 0 && name == "count":
		return c, nil, pgerror.New(pgerror.WrongObjectType, "count(*) must be used to call a parameterless aggregate function")
	}
	return c, nil, pgerror.New(pgerror.UndefinedFunction, "function %s does not exist", signature(name, args)).
		WithHint("No function matches the given name and argument types. You might need to add explicit type casts.")
}

func partialTypes(a *Aggregate) []datum.Type {
	switch a.Fn.partial {
	case "":
		return nil
	case "=":
		return []datum.Type{a.Typ}
	}
	var types []datum.Type
	for name := range strings.SplitSeq(a.Fn.partial, ",") {
		types = append(types, tableType(name))
	}
	return types
}

func (e *Env) compareNulls(a, b datum.Datum, descending, nullsFirst bool) int {
	switch {
	case a.IsNull() && b.IsNull():
		return 0
	case a.IsNull():
		if nullsFirst {
			return -1
		}
		return 1
	case b.IsNull():
		if nullsFirst {
			return 1
		}
		return -1
	}
	c := e.Compare(a, b)
	if descending {
		return -c
	}
	return c
}
