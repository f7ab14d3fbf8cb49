// Package extension describes the PostgreSQL extensions that are built into ssmr.
//
// An extension is one package below this one, which defines its types with datum.Define and returns an Extension, and one
// line in package bundled. The binder, the indexes and the system catalogs take everything else from the Extension.
//
// The types of an extension exist only in a database in which CREATE EXTENSION has run. Its functions and operators are always
// available, but they never compete with PostgreSQL's own for arguments of unknown type.
package extension

import (
	"iter"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/aggfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// Extension describes an extension.
type Extension struct {
	Name, Version, About string
	// Untrusted is set if only a superuser may install the extension.
	Untrusted bool

	Functions    []Function
	SetFunctions []SetFunction
	Aggregates   []aggfn.Def
	Casts        []Cast
	// BuiltinFunctions names the extension's functions that are defined in the tables of package expr.
	BuiltinFunctions []string
	// HasOperators lets the extension's schema qualify the name of an operator.
	HasOperators bool
	// OwnsClasses means that an index can name the operator classes of the extension only if it is installed.
	OwnsClasses bool

	OperatorClasses []OperatorClass
	AccessMethods   []AccessMethod
}

// Function is a function with the operators that it implements. Those of a function with one argument are prefix operators.
type Function struct {
	sqlfn.Def
	Operators []string
}

// Define is like sqlfn.Define, and adds operators.
func Define[I sqlfn.Implementation](id uint32, name, args, result, flags string, impl I, operators ...string) Function {
	return Function{sqlfn.Define(id, name, args, result, flags, impl), operators}
}

// Comparisons returns the functions that compare two values of a type by their stored form. They have seven OIDs, from
// first.
func Comparisons(first uint32, t datum.Type) []Function {
	name, args := t.Name(), t.Name()+","+t.Name()
	return []Function{
		Define(first, name+"_eq", args, "bool", "", sqlfn.OpEq, "="),
		Define(first+1, name+"_ne", args, "bool", "", sqlfn.OpNe, "<>"),
		Define(first+2, name+"_lt", args, "bool", "", sqlfn.OpLt, "<"),
		Define(first+3, name+"_le", args, "bool", "", sqlfn.OpLe, "<="),
		Define(first+4, name+"_gt", args, "bool", "", sqlfn.OpGt, ">"),
		Define(first+5, name+"_ge", args, "bool", "", sqlfn.OpGe, ">="),
		Define(first+6, name+"_cmp", args, "int4", "", sqlfn.CompareValues),
	}
}

// SetFunction is a set-returning function, whose rows are the elements of arrays.
type SetFunction struct {
	Name string
	// Arrays names, for each output column, the function that builds its array from the same arguments.
	Arrays []string
	// Columns names the output columns, if there are several.
	Columns []string
}

// Cast converts between two types, which are named as in sqlfn.Def. Casts to and from strings need no entry.
type Cast struct {
	From, To string
	// Context is i (implicit), a (assignment) or e (explicit), as in pg_cast.
	Context byte
	Convert sqlfn.MeteredFn1
}

// OperatorClass is a row of pg_opclass.
type OperatorClass struct {
	Name, Method string
	Type         datum.Type
	// Default is set if an index key of the type needs not name the class.
	Default bool
	// Terms, if set, makes an index with this class an inverted index.
	Terms *Terms
}

// Terms says how an inverted index stores and finds values. Terms are arbitrary strings.
type Terms struct {
	// Of passes the terms of a value to add. It stops and returns false if add does. Replicas call it while they apply
	// the log, so its work must be proportional to the terms, and its results must never change. While a table is
	// rewritten, v can have another type.
	Of       func(v datum.Datum, add func(term string) bool) bool
	Searches []Search
}

// Search lets an index serve an operator.
type Search struct {
	// Function implements the operator with the index key on the left, and Commutator with the key on the right, if
	// there is such a function.
	Function, Commutator string
	// Require tells q about the terms of every value for which the operator is true. The operand is not NULL.
	Require func(q Query, operand datum.Datum)
}

// Query collects the conditions on the terms of the values that a search must find. Omitting a condition only adds
// candidates, because the operator is evaluated for each.
type Query interface {
	// Require adds the condition that a value has the term. It returns false if further conditions would be ignored.
	Require(term string) bool
	// RequireAny adds the condition that a value has one of the terms that the sequence yields.
	RequireAny(terms iter.Seq[string])
}

// AccessMethod is a kind of index that ssmr records in the catalog, but does not build. Such an index has one key.
type AccessMethod struct {
	OID     uint32
	Name    string
	Options []Option
	// Check validates the type of the key, and the values of all Options.
	Check func(key datum.Type, options map[string]int) error
	// Notice tells the user what queries do without the index.
	Notice string
}

// Option is an integer storage parameter of an index.
type Option struct {
	Name              string
	Default, Min, Max int
}
