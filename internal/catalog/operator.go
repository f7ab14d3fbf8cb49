package catalog

import (
	"fmt"

	"github.com/ssmr/ssmr/internal/object"
)

// FunctionRef identifies a function that implements an aggregate or an operator. The zero value
// refers to no function.
type FunctionRef struct {
	OID object.OID `json:"oid,omitempty"` // a user-defined function
	// Builtin and BuiltinOID identify a built-in function instead.
	Builtin    string `json:"builtin,omitempty"`
	BuiltinOID uint32 `json:"builtin_oid,omitempty"`
}

// Aggregate describes how a user-defined aggregate is computed. Its arguments and result are in its Routine.
type Aggregate struct {
	// Transition computes the next state from the state and the arguments.
	Transition FunctionRef `json:"transition"`
	State      TypeRef     `json:"state"` // may be polymorphic
	// Initial is the text form of the first state. If it is nil, the first state is NULL.
	Initial *string `json:"initial,omitempty"`
	// Final computes the result from the last state. Without it, the state is the result. If FinalExtra is set, it also
	// receives a NULL for each argument of the aggregate.
	Final      FunctionRef `json:"final,omitzero"`
	FinalExtra bool        `json:"final_extra,omitempty"`
	// Combine merges two states. It is only recorded, because one node computes the whole aggregate.
	Combine FunctionRef `json:"combine,omitzero"`
}

// Operator describes a user-defined operator. The Name of its Definition is its Signature.
type Operator struct {
	Name     string      `json:"name"`
	Left     TypeRef     `json:"left,omitzero"` // zero for a prefix operator
	Right    TypeRef     `json:"right"`
	Returns  TypeRef     `json:"returns"`
	Function FunctionRef `json:"function"`

	// The remaining attributes are hints for PostgreSQL's optimizer, and are only recorded. Commutator and Negator
	// are names of operators in the same schema, which need not exist yet.
	Commutator string `json:"commutator,omitempty"`
	Negator    string `json:"negator,omitempty"`
	Restrict   uint32 `json:"restrict,omitempty"` // the OID of a selectivity estimator
	Join       uint32 `json:"join,omitempty"`
	Hashes     bool   `json:"hashes,omitempty"`
	Merges     bool   `json:"merges,omitempty"`

	// Dependencies lists the user-defined types and the function that the operator uses.
	Dependencies []object.OID `json:"dependencies,omitempty"`
}

// Signature returns the operator's name followed by the OIDs of its operand types, for example "===(23,23)".
func (o *Operator) Signature() string {
	return fmt.Sprintf("%s(%d,%d)", o.Name, o.Left.Declared().OID, o.Right.Declared().OID)
}
