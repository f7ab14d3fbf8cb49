// Package checked describes the domains that values have already.
//
// Values are computed and stored as their base types. But a value that has a domain must not be checked again, because a
// role that only copies it would run the functions of the domain's owner, and because it may be older than a NOT VALID
// constraint. The binder therefore derives a [Domain] for each expression by PostgreSQL's type rules. Plans pass it to
// routines, and variables pass it back to the binder.
package checked

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// Domain identifies the domain of a value. The zero value means none. As in PostgreSQL, a NULL can have a domain that
// rejects it, for example after an outer join.
type Domain struct {
	OID   object.OID
	Array bool // the domain is that of the elements
	// Fields is for a value of type record, or an array of them. The catalog has the fields of named composite types.
	Fields Row
	// Collation is set only for the result columns of a statement, and for the fields of the record variables that receive them.
	Collation expr.Collation
}

// OfColumn returns the Domain of a column or an attribute. d may be nil.
func OfColumn(d *catalog.ColumnDomain) Domain {
	if d == nil {
		return Domain{}
	}
	return Domain{OID: d.OID, Array: d.Array}
}

// OfType returns the Domain of a declared type.
func OfType(t catalog.TypeRef) Domain { return Domain{OID: t.Domain, Array: t.DomainArray} }

// IsZero reports whether neither the value nor one of its fields has a domain or a collation.
func (d Domain) IsZero() bool {
	return d.OID == 0 && d.Fields == nil && d.Collation == expr.Collation{}
}

// Equal reports whether d and other are the same.
func (d Domain) Equal(other Domain) bool {
	return d.OID == other.OID && d.Array == other.Array && d.Collation == other.Collation && slices.EqualFunc(d.Fields, other.Fields, Domain.Equal)
}

// Or returns the Domain of a value that comes from one of two sources.
func (d Domain) Or(other Domain) Domain {
	if !d.Equal(other) {
		return Domain{}
	}
	return d
}

// WithoutFields returns d without the domains of its fields.
func (d Domain) WithoutFields() Domain {
	d.Fields = nil
	return d
}

// WithoutCollations returns d without its collation and those of its fields.
func (d Domain) WithoutCollations() Domain {
	return Domain{OID: d.OID, Array: d.Array, Fields: d.Fields.WithoutCollations()}
}

// size returns the number of fields at all levels.
func (d Domain) size() int {
	n := len(d.Fields)
	for _, field := range d.Fields {
		n += field.size()
	}
	return n
}

// Element returns the Domain of an array's elements.
func (d Domain) Element() Domain {
	if !d.Array {
		return Domain{Fields: d.Fields}
	}
	return Domain{OID: d.OID}
}

// Remaining returns target with the constraints that a value of d must still pass. It omits only those that are
// catalog.CheckConstraint.CheckedOnce. The others are harmless, unless target is Copied.
func (d Domain) Remaining(target *catalog.ColumnDomain) *catalog.ColumnDomain {
	if target == nil || d.OID != target.OID || d.Array != target.Array {
		return target
	}
	rest := *target
	if rest.Copied {
		rest.Checks = nil
		return &rest
	}
	rest.Checks = slices.DeleteFunc(slices.Clone(rest.Checks), catalog.CheckConstraint.CheckedOnce)
	return &rest
}

// Row holds the domains of columns or fields. It ends with the last one that is not zero, so it is usually nil.
type Row []Domain

// OfTable returns the domains of the fields of a table's row type.
func OfTable(t *catalog.Table) (r Row) {
	field := 0
	for i := range t.Columns {
		if c := &t.Columns[i]; !c.Dropped && !c.Hidden {
			r.Set(field, OfColumn(c.Domain))
			field++
		}
	}
	return r
}

// OfField returns the domain of a field of a composite type, or nil if there is none.
func OfField(snap *catalog.Snapshot, t datum.Type, name string) *catalog.ColumnDomain {
	if d := snap.Type(t); d != nil && d.Composite != nil {
		for i := range d.Composite.Attributes {
			if a := &d.Composite.Attributes[i]; a.HasName(name) {
				return a.Domain
			}
		}
	}
	return nil
}

// At returns the Domain at a position.
func (r Row) At(i int) Domain {
	if i < 0 || i >= len(r) {
		return Domain{}
	}
	return r[i]
}

// Set stores the Domain of a position that follows all earlier ones.
func (r *Row) Set(i int, d Domain) {
	if !d.IsZero() {
		*r = append(append(*r, make(Row, i-len(*r))...), d)
	}
}

// Flat returns r without the domains of the fields of its records.
func (r Row) Flat() (flat Row) {
	for i, d := range r {
		flat.Set(i, d.WithoutFields())
	}
	return flat
}

// WithoutCollations applies Domain.WithoutCollations to each element.
func (r Row) WithoutCollations() (plain Row) {
	for i, d := range r {
		plain.Set(i, d.WithoutCollations())
	}
	return plain
}

// maxNestedFields limits the fields of the records within a record, whose number can grow exponentially.
const maxNestedFields = 2048

// Record returns the Domain of a record with these fields.
func (r Row) Record() Domain {
	nested := 0
	for _, d := range r {
		nested += d.size()
		if nested > maxNestedFields {
			return Domain{Fields: r.Flat()}
		}
	}
	return Domain{Fields: r}
}
