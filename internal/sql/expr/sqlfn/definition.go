package sqlfn

import "github.com/ssmr/ssmr/internal/sql/datum"

// Def defines one overload of a built-in function, like a row of pg_proc. Create one with Define or Unsupported.
type Def struct {
	// ID is the function's OID in PostgreSQL 15, or a number from 90000 up if PostgreSQL has no such OID. It identifies
	// the function in encoded expressions and must never change.
	ID     uint32
	Name   string
	Args   string // comma-separated type names; "..." precedes a variadic type
	Result string
	// Flags holds one letter per property: i, s or v (immutable, stable or volatile), n (not strict), h (requires
	// Env.Session) and o (callable only through an operator). Without flags, a function is immutable and strict.
	Flags string
	Impl  any // an Implementation, or nil if the function is not supported
}

// The signatures of function implementations. Strict functions never receive NULL arguments.
type (
	// Fn1 is a function of one argument that does not meter its own work. The caller charges work in proportion to
	// the sizes of the argument and the result.
	Fn1 = func(a datum.Datum) (datum.Datum, error)
	// Fn2 is like Fn1, with two arguments.
	Fn2 = func(a, b datum.Datum) (datum.Datum, error)
	// Fn3 is like Fn1, with three arguments.
	Fn3 = func(a, b, c datum.Datum) (datum.Datum, error)
	// MeteredFn1 is a function of one argument that charges its own work to env while it runs. A function must be
	// metered if its cost is not proportional to the size of its arguments and result, or if it iterates over large
	// values.
	MeteredFn1 = func(env *Env, a datum.Datum) (datum.Datum, error)
	// MeteredFn2 is like MeteredFn1, with two arguments.
	MeteredFn2 = func(env *Env, a, b datum.Datum) (datum.Datum, error)
	// MeteredFn3 is like MeteredFn1, with three arguments.
	MeteredFn3 = func(env *Env, a, b, c datum.Datum) (datum.Datum, error)
	// GeneralFn is a metered function of any number of arguments. It receives the Call so that it can inspect the
	// argument types. It must not retain args.
	GeneralFn = func(env *Env, c Call, args []datum.Datum) (datum.Datum, error)
)

// Implementation lists the ways to implement a function.
type Implementation interface {
	Fn1 | Fn2 | Fn3 | MeteredFn1 | MeteredFn2 | MeteredFn3 | GeneralFn | Opcode
}

// Define returns the definition of a function. Its parameters correspond to the fields of Def, which document their
// formats.
func Define[I Implementation](id uint32, name, args, result, flags string, impl I) Def {
	return Def{id, name, args, result, flags, impl}
}

// Unsupported returns the definition of a PostgreSQL function that ssmr does not implement. A call of it fails with
// "not supported" instead of "does not exist".
func Unsupported(id uint32, name, args, result, flags string) Def {
	return Def{id, name, args, result, flags, nil}
}

// Call describes one call of a function in an expression. Several goroutines may evaluate a call at the same time.
type Call interface {
	// FunctionName returns the name of the called function.
	FunctionName() string
	// ArgType returns the type of argument i, or text if the call has no such argument.
	ArgType(i int) datum.Type
	// Type returns the result type, with polymorphic types resolved.
	Type() datum.Type
	// Patterns returns the call's cache for a compiled pattern.
	Patterns() *PatternCache
}
