package expr

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// overloadCandidate is an overload whose variadic argument has been expanded to the number of arguments in a call.
type overloadCandidate struct {
	fn   *Overload
	args []datum.Type
}

// expandVariadic returns the candidate for calling fn with n arguments. It returns false if fn does not accept n
// arguments.
func expandVariadic(fn *Overload, n int) (overloadCandidate, bool) {
	if !fn.Variadic {
		return overloadCandidate{fn, fn.Args}, len(fn.Args) == n
	}
	fixed := len(fn.Args) - 1
	if n < len(fn.Args) {
		return overloadCandidate{}, false
	}
	elem := fn.Args[fixed]
	switch elem.OID {
	case oidAny:
	case oidAnyArray:
		elem = typeOf(oidAnyElement)
	case oidAnyCompatibleArray:
		elem = typeOf(oidAnyCompatible)
	default:
		if t, ok := elem.Elem(); ok {
			elem = t
		}
	}
	args := append([]datum.Type(nil), fn.Args[:fixed]...)
	for len(args) < n {
		args = append(args, elem)
	}
	return overloadCandidate{fn, args}, true
}

// expandAll returns the candidates for the overloads that accept n arguments.
func expandAll(overloads []*Overload, n int) (list []overloadCandidate) {
	for _, fn := range overloads {
		if c, ok := expandVariadic(fn, n); ok {
			list = append(list, c)
		}
	}
	return list
}

// ResolveFunction returns the overload that PostgreSQL would call for arguments of the given types. Pass
// datum.Unknown for untyped literals and parameters. It fails with 42883 if no overload matches, with 42725 if the
// call is ambiguous, and with 0A000 if ssmr does not implement the function.
func ResolveFunction(name string, args []datum.Type) (*Overload, error) {
	c, err := resolveFunction(name, args)
	if err != nil {
		return nil, err
	}
	return c.fn, nil
}

func resolveFunction(name string, args []datum.Type) (overloadCandidate, error) {
	c, n := chooseOverload(expandAll(builtins().byName[name], len(args)), args)
	switch {
	case n == 1:
		if !c.fn.Supported {
			return c, notSupportedCall(c.fn)
		}
		return c, nil
	case n == 0:
		if err := UnsupportedFunctionError(name); err != nil {
			return c, err
		}
		if missing, n := chooseOverload(postgresCandidates(name, len(args)), args); n == 1 {
			return c, notSupportedCall(missing.fn)
		}
		return c, pgerror.New(pgerror.UndefinedFunction, "function %s does not exist", signature(name, args)).
			WithHint("No function matches the given name and argument types. You might need to add explicit type casts.")
	}
	return c, pgerror.New(pgerror.AmbiguousFunction, "function %s is not unique", signature(name, args)).
		WithHint("Could not choose a best candidate function. You might need to add explicit type casts.")
}

func signature(name string, args []datum.Type) string {
	names := make([]string, len(args))
	for i, t := range args {
		names[i] = typeName(t)
	}
	return name + "(" + strings.Join(names, ", ") + ")"
}

func notSupportedCall(fn *Overload) error {
	return pgerror.NotSupported("function %s", signature(fn.Name, fn.Args))
}

// ResolveOperator returns the function that implements a binary operator, or a prefix operator if l is the zero
// Type.
func ResolveOperator(op string, l, r datum.Type) (*Overload, error) {
	c, err := operatorCandidate(op, l, r)
	if err != nil {
		return nil, err
	}
	return c.fn, nil
}

func operatorCandidate(op string, l, r datum.Type) (overloadCandidate, error) {
	if op == "!=" {
		op = "<>"
	}
	args := []datum.Type{l, r}
	if l.OID == 0 {
		args = args[1:]
	}
	list := builtins().operators[operatorKey{op, len(args)}]
	if len(args) == 2 {
		// If one operand has an unknown type, first try the type of the other operand.
		exact := []datum.Type{l, r}
		if l == datum.Unknown && r != datum.Unknown {
			exact[0] = base(r)
		} else if r == datum.Unknown && l != datum.Unknown {
			exact[1] = base(l)
		}
		if c, ok := exactMatch(list, exact); ok {
			return supported(c, op)
		}
	}
	c, n := chooseOverload(list, args)
	if n == 1 {
		return supported(c, op)
	}
	text := op + " " + typeName(r)
	if len(args) == 2 {
		text = typeName(l) + " " + text
	}
	if n > 1 {
		return c, pgerror.New(pgerror.AmbiguousFunction, "operator is not unique: %s", text).
			WithHint("Could not choose a best candidate operator. You might need to add explicit type casts.")
	}
	hint := "No operator matches the given name and argument types. You might need to add explicit type casts."
	if len(args) == 1 {
		hint = "No operator matches the given name and argument type. You might need to add an explicit type cast."
	}
	return c, pgerror.New(pgerror.UndefinedFunction, "operator does not exist: %s", text).WithHint("%s", hint)
}

func supported(c overloadCandidate, op string) (overloadCandidate, error) {
	if c.fn.Supported {
		return c, nil
	}
	names := make([]string, len(c.args))
	for i, t := range c.args {
		names[i] = typeName(t)
	}
	if len(names) == 1 {
		return c, pgerror.NotSupported("operator %s %s", op, names[0])
	}
	return c, pgerror.NotSupported("operator %s %s %s", names[0], op, names[1])
}

func exactMatch(list []overloadCandidate, args []datum.Type) (overloadCandidate, bool) {
next:
	for _, c := range list {
		for i, t := range args {
			if t.OID != c.args[i].OID {
				continue next
			}
		}
		return c, true
	}
	return overloadCandidate{}, false
}

// chooseOverload selects an overload like PostgreSQL's func_get_detail and func_select_candidate. n is 0 if no
// candidate matches, 1 if c is the unique best match, and greater than 1 if the call is ambiguous.
func chooseOverload(list []overloadCandidate, args []datum.Type) (c overloadCandidate, n int) {
	if c, ok := exactMatch(list, args); ok {
		return c, 1
	}
	var fit []overloadCandidate
	for _, c := range list {
		if coercible(args, c.args) {
			fit = append(fit, c)
		}
	}
	fit = withoutUnrelatedExtensions(fit, args)
	if len(fit) <= 1 {
		if len(fit) == 1 {
			c = fit[0]
		}
		return c, len(fit)
	}
	fit = highestScoring(fit, func(c overloadCandidate) (matches int) {
		for i, t := range args {
			if t != datum.Unknown && t.OID == c.args[i].OID {
				matches++
			}
		}
		return matches
	})
	if len(fit) == 1 {
		return fit[0], 1
	}
	fit = highestScoring(fit, func(c overloadCandidate) (matches int) {
		for i, t := range args {
			if t != datum.Unknown && (t.OID == c.args[i].OID || preferred(category(t), c.args[i])) {
				matches++
			}
		}
		return matches
	})
	if len(fit) == 1 {
		return fit[0], 1
	}
	if byCategory := chooseByCategory(fit, args); len(byCategory) > 0 {
		if fit = byCategory; len(fit) == 1 {
			return fit[0], 1
		}
	}
	return chooseByKnownType(fit, args)
}

// withoutUnrelatedExtensions removes the candidates of extensions if others remain, unless an argument has an extension's type.
// Otherwise an extension that the database does not use could make a call ambiguous, such as $1 ? 'key'.
func withoutUnrelatedExtensions(list []overloadCandidate, args []datum.Type) []overloadCandidate {
	if slices.ContainsFunc(args, func(t datum.Type) bool { return t.Extension() != "" && !t.IsCIText() }) ||
		!slices.ContainsFunc(list, func(c overloadCandidate) bool { return c.fn.Extension == "" }) {
		return list
	}
	return slices.DeleteFunc(list, func(c overloadCandidate) bool { return c.fn.Extension != "" })
}

// highestScoring returns the candidates with the highest score.
func highestScoring(list []overloadCandidate, score func(overloadCandidate) int) []overloadCandidate {
	top := -1
	var kept []overloadCandidate
	for _, c := range list {
		switch s := score(c); {
		case s > top:
			top, kept = s, append(kept[:0:0], c)
		case s == top:
			kept = append(kept, c)
		}
	}
	return kept
}

// chooseByCategory filters the candidates by the type categories that they accept for arguments of unknown type. It
// returns nil if the categories conflict.
func chooseByCategory(list []overloadCandidate, args []datum.Type) []overloadCandidate {
	cats := make([]byte, len(args))
	wantPreferred := make([]bool, len(args))
	unknowns := false
	for i, t := range args {
		if t != datum.Unknown {
			continue
		}
		unknowns = true
		conflict := false
		for _, c := range list {
			cat := category(c.args[i])
			pref := preferred(cat, c.args[i])
			switch {
			case cats[i] == 0:
				cats[i], wantPreferred[i] = cat, pref
			case cats[i] == cat:
				wantPreferred[i] = wantPreferred[i] || pref
			case cat == 'S':
				cats[i], wantPreferred[i] = cat, pref
			default:
				conflict = true
			}
		}
		if conflict && cats[i] != 'S' {
			return nil
		}
	}
	if !unknowns {
		return nil
	}
	var kept []overloadCandidate
next:
	for _, c := range list {
		for i, t := range args {
			if t != datum.Unknown {
				continue
			}
			cat := category(c.args[i])
			if cat != cats[i] || (wantPreferred[i] && !preferred(cat, c.args[i])) {
				continue next
			}
		}
		kept = append(kept, c)
	}
	return kept
}

// chooseByKnownType is the last resort of overload resolution. If all known arguments have the same type, it
// assumes that type for the unknown arguments as well.
func chooseByKnownType(list []overloadCandidate, args []datum.Type) (overloadCandidate, int) {
	var known datum.Type
	unknowns := false
	for _, t := range args {
		switch {
		case t == datum.Unknown:
			unknowns = true
		case known.OID == 0:
			known = base(t)
		case known.OID != t.OID:
			return overloadCandidate{}, len(list)
		}
	}
	if !unknowns || known.OID == 0 {
		return overloadCandidate{}, len(list)
	}
	all := make([]datum.Type, len(args))
	for i := range all {
		all[i] = known
	}
	var fit []overloadCandidate
	for _, c := range list {
		if coercible(all, c.args) {
			fit = append(fit, c)
		}
	}
	if len(fit) == 1 {
		return fit[0], 1
	}
	return overloadCandidate{}, len(list)
}

// coercible reports whether the argument types can be implicitly coerced to the declared types.
func coercible(args, declared []datum.Type) bool {
	generic := false
	for i, t := range args {
		d := declared[i]
		switch {
		case t.OID == d.OID, d.OID == oidAny:
		case polymorphic(d.OID):
			generic = true
		case t == datum.Unknown:
		default:
			if _, ok := findConversion(t, d, Implicit); !ok {
				return false
			}
		}
	}
	return !generic || polymorphicArgsFit(args, declared)
}

// polymorphicArgsFit corresponds to PostgreSQL's check_generic_type_consistency.
func polymorphicArgsFit(args, declared []datum.Type) bool {
	_, _, err := resolvePolymorphic(args, declared)
	return err == nil
}
