package expr

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// UserCandidate is a user-defined function or operator that a call may refer to.
type UserCandidate struct {
	// Args holds the declared type for each argument of the call.
	Args []datum.Type
	// Rank decides between candidates with the same Args. The lowest rank wins, and a tie is ambiguous.
	Rank int
}

// The results of ChooseFunction and ChooseOperator other than the index of a UserCandidate.
const (
	BuiltinCandidate = -1 - iota
	NoCandidate
	AmbiguousCandidates
)

// NoBuiltins is the rank that excludes the built-in functions or operators from a choice.
const NoBuiltins = -1

// ChooseFunction resolves a call among the user's candidates and the built-in functions and aggregates of that name,
// which have the rank builtinRank. A user's candidate never gets a call that PostgreSQL would give to a built-in function,
// even if ssmr lacks that function. Its owner could otherwise capture the calls of more privileged roles.
func ChooseFunction(name string, args []datum.Type, user []UserCandidate, builtinRank int) int {
	list := expandAll(builtins().byName[name], len(args))
	for i := range allAggregates() {
		if def := &allAggregates()[i]; def.Name == name {
			if c := aggregateCandidate(def); len(c.args) == len(args) {
				list = append(list, c)
			}
		}
	}
	choose := func(builtin []overloadCandidate) int {
		set := mergeCandidates(builtin, builtinRank, user)
		return set.result(chooseOverload(set.list, args))
	}
	choice := choose(list)
	if choice >= 0 && choose(postgresCandidates(name, len(args))) == BuiltinCandidate {
		return BuiltinCandidate
	}
	return choice
}

// ChooseOperator is like ChooseFunction, for an operator with one or two operands.
func ChooseOperator(op string, args []datum.Type, user []UserCandidate, builtinRank int) int {
	set := mergeCandidates(builtins().operators[operatorKey{op, len(args)}], builtinRank, user)
	if len(args) == 2 && (args[0] == datum.Unknown) != (args[1] == datum.Unknown) {
		known := args[1-slices.Index(args, datum.Unknown)]
		if c, ok := exactMatch(set.list, []datum.Type{known, known}); ok {
			return set.result(c, 1)
		}
	}
	return set.result(chooseOverload(set.list, args))
}

// candidateSet holds the candidates of a call that no other candidate hides.
type candidateSet struct {
	list []overloadCandidate
	// choices maps the overload of a user's candidate to its index, or to AmbiguousCandidates.
	choices map[*Overload]int
}

func mergeCandidates(builtin []overloadCandidate, builtinRank int, user []UserCandidate) candidateSet {
	set := candidateSet{choices: make(map[*Overload]int, len(user))}
	if builtinRank != NoBuiltins {
		set.list = slices.Clone(builtin)
	}
	ranks := slices.Repeat([]int{builtinRank}, len(set.list))
	for i, u := range user {
		c := overloadCandidate{fn: &Overload{}, args: u.Args}
		set.choices[c.fn] = i
		switch at := slices.IndexFunc(set.list, func(o overloadCandidate) bool { return slices.EqualFunc(o.args, u.Args, datum.Type.Is) }); {
		case at < 0:
			set.list, ranks = append(set.list, c), append(ranks, u.Rank)
		case u.Rank < ranks[at]:
			set.list[at], ranks[at] = c, u.Rank
		case u.Rank == ranks[at]:
			set.list[at], set.choices[c.fn] = c, AmbiguousCandidates
		}
	}
	return set
}

func (s candidateSet) result(c overloadCandidate, matches int) int {
	switch i, user := s.choices[c.fn]; {
	case matches == 0:
		return NoCandidate
	case matches > 1:
		return AmbiguousCandidates
	case user:
		return i
	}
	return BuiltinCandidate
}

// VariadicElement returns the type of each argument that a variadic parameter of type t collects.
func VariadicElement(t datum.Type) datum.Type {
	c, _ := expandVariadic(&Overload{Args: []datum.Type{t}, Variadic: true}, 1)
	return c.args[0]
}

// ActualTypes replaces the polymorphic types in the list types by the types that they have in a call. args holds the
// types of the call's arguments, and declared holds the types that the function declares for them.
func ActualTypes(args, declared, types []datum.Type) ([]datum.Type, error) {
	_, g, err := resolvePolymorphic(args, declared)
	if err != nil {
		return nil, err
	}
	actual := make([]datum.Type, len(types))
	for i, t := range types {
		if actual[i] = g.substitute(t); actual[i].OID != 0 {
			continue
		}
		elem := g.elem
		if t.OID == oidAnyCompatibleArray {
			elem = g.compElem
		}
		return nil, pgerror.New(pgerror.UndefinedObject, "could not find array type for data type %s", elem)
	}
	return actual, nil
}
