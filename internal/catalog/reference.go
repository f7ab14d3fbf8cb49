package catalog

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// Reference is a dependency of a stored expression or text on a catalog object. DROP, pg_depend and the catalog's index of uses
// all derive from it. The object need not exist, because a constant of type regclass can be any number.
type Reference struct {
	// OID identifies a relation, routine, operator or collation. It is 0 if Type is set.
	OID object.OID
	// Type is a user-defined type, a domain, the type of an extension, or an array of one of these.
	Type datum.Type
	// Implied means that a subexpression has Type, but the definition may not name it.
	Implied bool
	// Cast means that a subexpression is a cast to the domain Type. It holds a copy of the domain's constraints.
	Cast bool
}

// Object returns the OID of the table or definition that r refers to. It is 0 for the type of an extension.
func (r Reference) Object() object.OID { return cmp.Or(r.OID, UserTypeOID(r.Type)) }

// referenceList collects references without duplicates.
type referenceList []Reference

func (l *referenceList) add(r Reference) {
	r.Type.Mod = -1
	if (r.OID != 0 || r.Type.IsUserDefined()) && !slices.Contains(*l, r) {
		*l = append(*l, r)
	}
}

// ReferencesOf returns the objects that encoded expressions use. As in PostgreSQL, the elements of a constant array do not count.
func ReferencesOf(encoded ...[]byte) []Reference {
	var l referenceList
	for _, x := range encoded {
		l.addExpr(x)
	}
	return l
}

func (l *referenceList) addExpr(encoded []byte) {
	if len(encoded) == 0 {
		return
	}
	root, err := expr.Decode(encoded)
	if err != nil {
		return
	}
	expr.Walk(root, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Domain:
			l.add(Reference{Type: datum.Type{OID: x.OID}, Implied: true, Cast: true})
			return true
		case *expr.RoutineCall:
			l.add(Reference{OID: object.OID(x.OID)})
		case *expr.Const:
			l.addConstant(x)
		}
		l.add(Reference{Type: x.Type(), Implied: true})
		return true
	})
}

func (l *referenceList) addConstant(c *expr.Const) {
	if c.Value.IsNull() {
		return
	}
	switch c.Typ.OID {
	case datum.RegType.OID:
		l.add(Reference{Type: datum.Type{OID: uint32(c.Value.Int())}})
	case datum.RegClass.OID, datum.RegCollation.OID, datum.RegProc.OID, datum.RegProcedure.OID, datum.RegOper.OID, datum.RegOperator.OID:
		l.add(Reference{OID: object.OID(c.Value.Int())})
	}
}

// References returns the objects that the text of v uses, other than the tables in Names. v may be nil.
func (v *View) References() []Reference {
	if v == nil {
		return nil
	}
	var l referenceList
	l.addText(v.Uses)
	return l
}

// References returns the objects that c uses, other than the tables in Names. c may be nil.
func (c *StoredExpr) References() []Reference {
	if c == nil {
		return nil
	}
	var l referenceList
	l.addExpr(c.Expr)
	l.addText(c.Uses)
	return l
}

func (l *referenceList) addText(uses []NameReference) {
	for _, u := range uses {
		l.add(Reference{Type: datum.Type{OID: uint32(u.Type)}})
		l.add(Reference{OID: cmp.Or(u.Class, u.Routine, u.Collation)})
		if c := u.Constant(); c != nil {
			l.addConstant(c)
		}
	}
}
