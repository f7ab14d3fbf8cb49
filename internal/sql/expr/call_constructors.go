package expr

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// NewFunction builds a call of the named function. It resolves the overload, coerces the arguments and infers the
// types of untyped ones. As in PostgreSQL, a call of a type name with one argument is a cast if no function
// matches.
func NewFunction(name string, args ...Expr) (Expr, error) {
	if len(args) > MaxArgs {
		return nil, pgerror.New(pgerror.TooManyArguments, "cannot pass more than %d arguments to a function", MaxArgs)
	}
	types := make([]datum.Type, len(args))
	for i, a := range args {
		types[i] = a.Type()
	}
	if name == "text" && len(args) == 1 && types[0] == datum.Unknown { // a cast, not a call of text(inet)
		return Coerce(args[0], datum.Text, Explicit)
	}
	if joinsDateAndTime(name, types) {
		local, err := NewFunction("timestamp", args...)
		if err != nil {
			return nil, err
		}
		return NewFunction(name, local)
	}
	c, err := resolveFunction(name, types)
	if err != nil {
		if cast, ok := functionCast(name, args); ok {
			return cast, nil
		}
		return nil, err
	}
	return callCandidate(c, args, "")
}

// MaxArgs is the maximum number of arguments of a function call.
const MaxArgs = 100

// joinsDateAndTime reports whether a call is timestamptz(date, time), which PostgreSQL defines as a cast of the local
// timestamp. The overload for timetz would use the time zone's offset of today, instead of that on the date.
func joinsDateAndTime(name string, args []datum.Type) bool {
	return name == "timestamptz" && len(args) == 2 && args[0].Is(datum.Date) && args[1].Is(datum.Time)
}

// IsCastFunction reports whether PostgreSQL has a function with the given name and argument types that NewFunction
// builds as a cast.
func IsCastFunction(name string, args []datum.Type) bool {
	t, ok := castTarget(name, args)
	if !ok {
		return joinsDateAndTime(name, args)
	}
	cast, ok := builtins().casts[castKey{args[0].OID, t.OID}]
	return ok && cast.method == byFunction
}

// IsCastSyntax reports whether PostgreSQL reads a call as a cast that needs no function, such as date('2020-01-01').
// Only a function that takes exactly the argument's type has precedence over such a cast.
func IsCastSyntax(name string, args []datum.Type) bool {
	t, ok := castTarget(name, args)
	if !ok || t.Extension() != "" || args[0].IsComposite() || args[0].Is(datum.Record) { // the extension may not be installed
		return false
	}
	if args[0] == datum.Unknown {
		return true
	}
	c, ok := findConversion(args[0], t, Explicit)
	return ok && (c.method == byRelabel || c.method == byText)
}

// castTarget returns the type after which a function of one argument is named.
func castTarget(name string, args []datum.Type) (datum.Type, bool) {
	if len(args) != 1 || name == "char" {
		return datum.Type{}, false
	}
	t, err := datum.ByName(name, nil)
	return t, err == nil && t.Name() == name
}

func functionCast(name string, args []Expr) (Expr, bool) {
	if len(args) != 1 || name == "char" {
		return nil, false
	}
	t, err := datum.ByName(name, nil)
	if err != nil {
		return nil, false
	}
	e, err := Coerce(args[0], base(t), Explicit)
	return e, err == nil
}

// NewOperator builds a binary operator expression, or a prefix operator expression if l is nil.
func NewOperator(op string, l, r Expr) (Expr, error) {
	if op == "!=" {
		op = "<>"
	}
	l, r = ctidToKeyComparison(op, l, r)
	var lt datum.Type
	args := []Expr{r}
	if l != nil {
		lt, args = l.Type(), []Expr{l, r}
	}
	c, err := operatorCandidate(op, lt, r.Type())
	if err != nil {
		return nil, err
	}
	return callCandidate(c, args, op)
}

// resolveOperator finds a binary operator's function and coerces the operands.
func resolveOperator(op string, l, r Expr) (*Overload, []Expr, error) {
	c, err := operatorCandidate(op, l.Type(), r.Type())
	if err != nil {
		return nil, nil, err
	}
	args, _, err := coerceArgs(c, []Expr{l, r})
	return c.fn, args, err
}

func callCandidate(c overloadCandidate, args []Expr, op string) (Expr, error) {
	args, typ, err := coerceArgs(c, args)
	if err != nil {
		return nil, err
	}
	fn, args, err := completeCall(c.fn, args)
	if err != nil {
		return nil, err
	}
	return newCall(fn, args, typ, op)
}

// coerceArgs coerces the arguments to the types that the candidate declares, and returns the result type.
func coerceArgs(c overloadCandidate, args []Expr) ([]Expr, datum.Type, error) {
	types := make([]datum.Type, len(args))
	for i, a := range args {
		types[i] = a.Type()
	}
	want, g, err := resolvePolymorphic(types, c.args)
	if err != nil {
		return nil, datum.Type{}, err
	}
	result := g.substitute(c.fn.Result)
	if result.OID == 0 { // anyarray, but the element type has no array type
		return nil, result, pgerror.New(pgerror.UndefinedObject, "could not find array type for data type %s", g.elem)
	}
	elem, _ := result.Elem()
	list := make([]Expr, len(args))
	for i, a := range args {
		w := want[i]
		if w == datum.Unknown { // declared as "any"
			w = datum.Text
		}
		if needsPadding(a.Type(), base(w)) && !result.Is(datum.Char) && !elem.Is(datum.Char) {
			list[i] = a // keep the length in the type instead of padding the value
			continue
		}
		if list[i], err = Coerce(a, base(w), Implicit); err != nil {
			return nil, datum.Type{}, err
		}
	}
	return list, result, nil
}

// NewLike builds text [NOT] LIKE pattern [ESCAPE escape], or ILIKE if insensitive is true. escape may be nil.
func NewLike(text, pattern, escape Expr, insensitive, not bool) (Expr, error) {
	op := "~~"
	if insensitive {
		op = "~~*"
	}
	if not {
		op = "!" + op
	}
	if escape != nil {
		var err error
		if pattern, err = NewFunction("like_escape", pattern, escape); err != nil {
			return nil, err
		}
	}
	return NewOperator(op, text, pattern)
}

// NewSimilar builds text [NOT] SIMILAR TO pattern [ESCAPE escape]. escape may be nil.
func NewSimilar(text, pattern, escape Expr, not bool) (Expr, error) {
	op := "~"
	if not {
		op = "!~"
	}
	args := []Expr{pattern}
	if escape != nil {
		args = append(args, escape)
	}
	regex, err := NewFunction("similar_to_escape", args...)
	if err != nil {
		return nil, err
	}
	return NewOperator(op, text, regex)
}

// NewCast builds CAST(e AS t).
func NewCast(e Expr, t datum.Type) (Expr, error) { return Coerce(e, t, Explicit) }

// completeCall rewrites a call that implicitly depends on the session into its explicit form: age(t) becomes
// age(current_date, t).
func completeCall(fn *Overload, args []Expr) (*Overload, []Expr, error) {
	full, t := uint32(0), datum.Timestamp
	switch fn.ID {
	case 1386:
		full, t = 1199, datum.TimestampTZ
	case 2059:
		full = 2058
	default:
		return fn, args, nil
	}
	today, err := NewFunction("current_date")
	if err != nil {
		return nil, nil, err
	}
	if today, err = Coerce(today, t, Explicit); err != nil {
		return nil, nil, err
	}
	return builtins().byID[full], []Expr{today, args[0]}, nil
}
