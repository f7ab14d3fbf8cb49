package catalog

import (
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Routine describes a user-defined function, procedure or aggregate. The Name of its Definition is its Signature, so
// overloads have different names in the catalog. The string values of the enumerations below are those of pg_proc.
type Routine struct {
	Name     string      `json:"name"` // the name in SQL
	Kind     RoutineKind `json:"kind"`
	Language string      `json:"language"` // "sql" or "plpgsql"; empty for an aggregate
	// Source is the string after AS. A routine that is written with RETURN or BEGIN ATOMIC has a Body instead.
	Source string        `json:"source,omitempty"`
	Body   *StandardBody `json:"body,omitempty"`

	Args       []RoutineArg `json:"args,omitempty"` // including the output arguments
	Returns    TypeRef      `json:"returns"`        // record if there are several output arguments
	ReturnsSet bool         `json:"returns_set,omitempty"`

	Volatility      RoutineVolatility `json:"volatility"`
	Strict          bool              `json:"strict,omitempty"`
	SecurityDefiner bool              `json:"security_definer,omitempty"`
	// Settings holds the SET clauses in order, each as "name=value".
	Settings []string `json:"settings,omitempty"`
	// Dependencies lists the objects that the signature, the defaults and a standard body refer to.
	Dependencies []object.OID `json:"dependencies,omitempty"`

	// These attributes are hints for PostgreSQL's optimizer, and are only recorded. Zero values mean the defaults.
	Cost      float64 `json:"cost,omitempty"`
	Rows      float64 `json:"rows,omitempty"`
	Parallel  string  `json:"parallel,omitempty"` // "safe" or "restricted"
	Leakproof bool    `json:"leakproof,omitempty"`

	Aggregate *Aggregate `json:"aggregate,omitempty"` // set if Kind is AggregateRoutine
}

// RoutineKind distinguishes functions, procedures and aggregates.
type RoutineKind string

// The kinds of routines.
const (
	FunctionRoutine  RoutineKind = "f"
	ProcedureRoutine RoutineKind = "p"
	AggregateRoutine RoutineKind = "a"
)

// RoutineVolatility is the volatility that a routine declares. Partitions never rely on it.
type RoutineVolatility string

// The volatility categories.
const (
	ImmutableRoutine RoutineVolatility = "i"
	StableRoutine    RoutineVolatility = "s"
	VolatileRoutine  RoutineVolatility = "v"
)

// RoutineArg is an argument of a routine.
type RoutineArg struct {
	Name    string  `json:"name,omitempty"`
	Type    TypeRef `json:"type"`
	Mode    ArgMode `json:"mode"`
	Default string  `json:"default,omitempty"` // the SQL text of the default expression
	// DefaultExpr is the encoded default expression. Its names are resolved, and it has the argument's type unless
	// that is polymorphic.
	DefaultExpr []byte `json:"default_expr,omitempty"`
}

// ArgMode is the direction of a routine's argument.
type ArgMode string

// The argument modes.
const (
	InArg       ArgMode = "i"
	OutArg      ArgMode = "o"
	InOutArg    ArgMode = "b"
	VariadicArg ArgMode = "v"
	TableArg    ArgMode = "t" // a column of RETURNS TABLE
)

// IsInput reports whether the caller supplies a value for the argument.
func (m ArgMode) IsInput() bool { return m == InArg || m == InOutArg || m == VariadicArg }

// IsOutput reports whether the argument is a part of the result.
func (m ArgMode) IsOutput() bool { return m == OutArg || m == InOutArg || m == TableArg }

// TypeRef is a declared type. If it is a domain, Type is the domain's base type.
type TypeRef struct {
	Type   datum.Type `json:"type"`
	Domain object.OID `json:"domain,omitempty"`
	// DomainArray means that the declared type is an array of the domain. Type is then an array of the base type.
	DomainArray bool `json:"domain_array,omitempty"`
}

// Declared returns the type as it was declared, which may be a domain or an array of one.
func (t TypeRef) Declared() datum.Type {
	if t.Domain == 0 {
		return t.Type
	}
	return (&ColumnDomain{OID: t.Domain, Array: t.DomainArray}).Type()
}

// InputTypes returns the types of the input arguments.
func (r *Routine) InputTypes() (types []TypeRef) {
	for _, a := range r.Args {
		if a.Mode.IsInput() {
			types = append(types, a.Type)
		}
	}
	return types
}

// Signature returns the routine's name followed by the OIDs of its input types, for example "add(23,23)".
func (r *Routine) Signature() string {
	var types []string
	for _, t := range r.InputTypes() {
		types = append(types, strconv.FormatUint(uint64(t.Declared().OID), 10))
	}
	return r.Name + "(" + strings.Join(types, ",") + ")"
}

// MaxRoutineArgs is the maximum number of arguments of a routine.
const MaxRoutineArgs = 100

// String returns the name of the kind as used in error messages.
func (k RoutineKind) String() string {
	switch k {
	case ProcedureRoutine:
		return "procedure"
	case AggregateRoutine:
		return "aggregate"
	}
	return "function"
}
