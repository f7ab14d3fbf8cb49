package catalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// SQLName returns the name by which statements refer to the definition. It differs from Name for routines and
// operators, whose Name includes the argument types.
func (d *Definition) SQLName() string {
	switch {
	case d.Routine != nil:
		return d.Routine.Name
	case d.Operator != nil:
		return d.Operator.Name
	}
	return d.Name
}

// overloadedName returns the name that a routine or an operator shares with its overloads. ok is false for other
// definitions.
func (d *Definition) overloadedName() (name QualifiedName, ok bool) {
	return QualifiedName{Schema: d.Schema, Name: d.SQLName(), Space: d.Class.Space()}, d.Routine != nil || d.Operator != nil
}

// Overloads returns the routines or operators that have the given SQL name, in OID order. The caller must not modify
// the result.
func (o *Objects) Overloads(name QualifiedName) []*Definition {
	return slices.Clip(o.overloads.Get(name))
}

// Routines returns the overloads of a routine name in a schema.
func (s *Snapshot) Routines(schema object.OID, name string) []*Definition {
	return s.Overloads(QualifiedName{Schema: schema, Name: name, Space: RoutineNames})
}

// Operators returns the overloads of an operator name in a schema.
func (s *Snapshot) Operators(schema object.OID, name string) []*Definition {
	return s.Overloads(QualifiedName{Schema: schema, Name: name, Space: OperatorNames})
}

// OverloadSet records the overloads that a name had when a plan was built. The set may be empty.
type OverloadSet struct {
	Name    QualifiedName
	Members []*Definition
}

// IsCurrent reports whether no overload has been added, changed or removed in s.
func (o *OverloadSet) IsCurrent(s *Snapshot) bool {
	return slices.EqualFunc(o.Members, s.overloads.Get(o.Name), func(a, b *Definition) bool { return a.Ref() == b.Ref() })
}
