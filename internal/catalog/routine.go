package catalog

import (
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
)

// Routine describes a user-defined function, procedure or aggregate. The Name of its Definition is its Signature, so
// overloads have different names in the catalog. The string values of the enumerations below are those of pg_proc.
type Routine struct {
	Name     string      `json:"name"` // the name in SQL
	Kind     RoutineKind `json:"kind"`
	Language string      `json:"language"` // "sql" or "plpgsql"; empty for an aggregate
	// Source is the text of the body. StandardBody means that it was written as RETURN or BEGIN ATOMIC.
	Source       string `json:"source,omitempty"`
	StandardBody bool   `json:"standard_body,omitempty"`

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
}

// Signature returns the routine's name followed by the OIDs of its input types, for example "add(23,23)".
func (r *Routine) Signature() string {
	var types []string
	for _, a := range r.Args {
		if !a.Mode.IsInput() {
			continue
		}
		oid := a.Type.Type.OID
		if a.Type.Domain != 0 {
			oid = uint32(a.Type.Domain)
		}
		types = append(types, strconv.FormatUint(uint64(oid), 10))
	}
	return r.Name + "(" + strings.Join(types, ",") + ")"
}

// Routines returns the overloads of a routine name in a schema, in no particular order.
func (s *Snapshot) Routines(schema object.OID, name string) []*Definition {
	var found []*Definition
	for _, d := range s.Definitions {
		if d.Routine != nil && d.Schema == schema && d.Routine.Name == name {
			found = append(found, d)
		}
	}
	return found
}
