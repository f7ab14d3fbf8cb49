package expr

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/aggfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func aggregateCandidate(r *aggfn.Def) overloadCandidate {
	c := overloadCandidate{fn: &Overload{ID: r.ID, Name: r.Name, Result: tableType(r.Result), Supported: true}}
	if r.Args != "" && r.Args != "*" {
		for a := range strings.SplitSeq(r.Args, ",") {
			c.args = append(c.args, tableType(a))
		}
	}
	c.fn.Args = c.args
	return c
}

func aggregateFunction(r *aggfn.Def, c overloadCandidate) *AggregateFunction {
	return &AggregateFunction{ID: r.ID, Name: r.Name, Args: c.args, Result: c.fn.Result, partial: r.Partial, start: r.Start}
}

func aggregateByID(id uint32) (overloadCandidate, *AggregateFunction) {
	for i := range allAggregates() {
		if r := &allAggregates()[i]; r.ID == id {
			c := aggregateCandidate(r)
			return c, aggregateFunction(r, c)
		}
	}
	return overloadCandidate{}, nil
}

func resolveAggregate(name string, star bool, args []datum.Type) (overloadCandidate, *AggregateFunction, error) {
	var list []overloadCandidate
	rows := map[uint32]*aggfn.Def{}
	for i := range allAggregates() {
		r := &allAggregates()[i]
		if r.Name != name || (r.Args == "*") != star {
			continue
		}
		c := aggregateCandidate(r)
		if len(c.args) == len(args) {
			list = append(list, c)
			rows[r.ID] = r
		}
	}
	c, n := chooseOverload(list, args)
	switch {
	case n == 1:
		return c, aggregateFunction(rows[c.fn.ID], c), nil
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
