package pgcatalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// overload returns the routine or operator of the current database that has the given OID, or nil if there is none.
func (s *Source) overload(class catalog.ObjectClass, oid uint32) *catalog.Definition {
	if d := s.Definitions.Get(object.OID(oid)); d != nil && d.Class == class && s.SchemaByID(d.Schema) != nil {
		return d
	}
	return nil
}

// OverloadVisible reports whether the search path finds a routine or an operator by its unqualified name and its
// argument types.
func (s *Source) OverloadVisible(d *catalog.Definition) bool {
	name := d.FullName()
	for _, name.Schema = range s.Path {
		if name.Schema == catalog.CatalogSchema && d.Routine != nil {
			args := typeOIDs(d.Routine.InputTypes())
			if slices.ContainsFunc(functionsIndex().byName[d.Routine.Name], func(f *function) bool { return f.oid < firstCustomFunctionOID && slices.Equal(f.args, args) }) {
				return false
			}
		}
		if found := s.Definition(name); found != nil && !s.TemporarySchema(name.Schema) {
			return found.OID == d.OID
		}
	}
	return false
}

func typeOIDs(types []catalog.TypeRef) []uint32 {
	oids := make([]uint32, len(types))
	for i, t := range types {
		oids[i] = t.Declared().OID
	}
	return oids
}

// SignatureOf returns the name and the argument types of a routine or an operator, as a regprocedure or regoperator
// value is printed.
func (s *Source) SignatureOf(d *catalog.Definition) string {
	if o := d.Operator; o != nil {
		return s.operatorName(d, s.OverloadVisible(d)) + "(" + cmp.Or(s.typeName(o.Left.Declared().OID), "NONE") + "," + s.typeName(o.Right.Declared().OID) + ")"
	}
	var types []string
	for _, oid := range typeOIDs(d.Routine.InputTypes()) {
		types = append(types, s.typeName(oid))
	}
	return s.qualified(d.Schema, d.Routine.Name, s.OverloadVisible(d)) + "(" + strings.Join(types, ",") + ")"
}

// operatorName returns the name of an operator, prefixed with its schema unless plain is set.
func (s *Source) operatorName(d *catalog.Definition, plain bool) string {
	if plain {
		return d.Operator.Name
	}
	return expr.QuoteIdent(s.SchemaName(d.Schema)) + "." + d.Operator.Name
}

// RoutineName implements expr.RoutineNames.
func (s *Source) RoutineName(oid uint32) string {
	d := s.overload(catalog.RoutineClass, oid)
	if d == nil {
		return ""
	}
	return s.qualified(d.Schema, d.Routine.Name, s.OverloadVisible(d))
}

// overloadName implements NameOf for user-defined routines and operators. It returns "" for any other object.
func (s *Source) overloadName(t datum.Type, oid uint32) string {
	class := catalog.RoutineClass
	if t.Is(datum.RegOper) || t.Is(datum.RegOperator) {
		class = catalog.OperatorClass
	}
	d := s.overload(class, oid)
	switch {
	case d == nil:
	case t.Is(datum.RegProcedure), t.Is(datum.RegOperator):
		return s.SignatureOf(d)
	case t.Is(datum.RegProc):
		found := s.functionsNamed(d.Routine.Name, s.Path...)
		return s.qualified(d.Schema, d.Routine.Name, len(found) == 1 && found[0].oid == oid)
	case t.Is(datum.RegOper):
		return s.operatorName(d, s.OverloadVisible(d) && len(s.Operators(d.Schema, d.Operator.Name)) == 1)
	}
	return ""
}

// identifyOverload describes a user-defined routine or operator.
func (s *Source) identifyOverload(d *catalog.Definition) objectIdentity {
	x := objectIdentity{kind: "operator", schema: expr.QuoteIdent(s.SchemaName(d.Schema)), description: d.Class.String() + " " + s.SignatureOf(d)}
	name, types := d.SQLName(), []catalog.TypeRef(nil)
	if r := d.Routine; r != nil {
		x.kind, name, types = r.Kind.String(), expr.QuoteIdent(name), r.InputTypes()
	} else {
		types = []catalog.TypeRef{d.Operator.Left, d.Operator.Right}
	}
	var args []string
	for _, oid := range typeOIDs(types) {
		args = append(args, cmp.Or(s.identifyType(oid).identity, "NONE"))
	}
	x.identity = x.schema + "." + name + "(" + strings.Join(args, ",") + ")"
	return x
}
