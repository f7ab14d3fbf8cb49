package catalog

import (
	"cmp"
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

// IndexOverloads indexes the routines and operators of a snapshot that is under construction. It must be called after
// Definitions has changed.
func (s *Snapshot) IndexOverloads() {
	s.overloads = nil
	for _, d := range s.Definitions {
		if d.Routine == nil && d.Operator == nil {
			continue
		}
		if s.overloads == nil {
			s.overloads = make(map[QualifiedName][]*Definition)
		}
		name := QualifiedName{Schema: d.Schema, Name: d.SQLName(), Space: d.Class.Space()}
		s.overloads[name] = append(s.overloads[name], d)
	}
	for _, list := range s.overloads {
		slices.SortFunc(list, func(a, b *Definition) int { return cmp.Compare(a.OID, b.OID) })
	}
}

// Overloads returns the routines or operators that have the given SQL name, in OID order. The caller must not modify
// the result.
func (s *Snapshot) Overloads(name QualifiedName) []*Definition { return slices.Clip(s.overloads[name]) }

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
	return slices.EqualFunc(o.Members, s.overloads[o.Name], func(a, b *Definition) bool { return a.Ref() == b.Ref() })
}
