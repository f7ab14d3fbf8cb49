package routine

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/semantics/checked"
)

// ValueOf returns a value of a type that is not a domain.
func ValueOf(d datum.Datum, t datum.Type) Value {
	if t.Is(datum.Record) || t.Is(datum.RecordArray) {
		t.Mod = -1 // the modifier has a meaning only while a statement is being bound
	}
	fields, _ := d.Record()
	return Value{Datum: d, Type: Type{TypeRef: catalog.TypeRef{Type: t}, Fields: fields}}
}

// Domain returns the domain that v has.
func (v Value) Domain() checked.Domain {
	return checked.Domain{OID: v.Type.Domain, Array: v.Type.DomainArray, Fields: v.Type.FieldDomains}
}

// WithDomain returns v as a value that has the domain d. It checks no constraint.
func (v Value) WithDomain(d checked.Domain) Value {
	v.Type = v.Type.WithDomain(d)
	return v
}

// WithDomain returns t with the domain d.
func (t Type) WithDomain(d checked.Domain) Type {
	t.Domain, t.DomainArray, t.FieldDomains = d.OID, d.Array, d.Fields
	return t
}

// Row returns the fields of a row value. It returns nil if v is not a row, or is a NULL whose fields are unknown.
func (v Value) Row() *datum.RowType {
	if fields, _ := v.Datum.Record(); fields != nil {
		return fields
	}
	return v.Type.Fields
}

// Field selects a field of a row value. All fields of a NULL row are NULL.
func (v Value) Field(name string) (field Value, ok bool) {
	row := v.Row()
	if row == nil {
		return field, false
	}
	i := slices.Index(row.Names, name)
	if i < 0 {
		return field, false
	}
	d := datum.Null
	if _, values := v.Datum.Record(); values != nil {
		d = values[i]
	}
	known := v.Type.FieldDomains.At(i)
	field = ValueOf(d, row.Types[i]).WithDomain(known)
	if known.Collation != (expr.Collation{}) {
		field.Type.Collation = new(known.Collation)
	}
	return field, true
}

// SameFields reports whether two row types, which may be nil, have the same field names and types.
func SameFields(a, b *datum.RowType) bool {
	return a == b || a != nil && b != nil && slices.Equal(a.Types, b.Types) && slices.Equal(a.Names, b.Names)
}
