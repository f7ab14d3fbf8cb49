package pgcatalog

import (
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// composites returns the relations of the composite types, which every role may use.
func (r *rowEmitter) composites() []*classRow {
	return slices.DeleteFunc(slices.Clone(r.candidates()), func(c *classRow) bool { return c.kind != compositeKind })
}

// infoUserDefinedTypes computes information_schema.user_defined_types, which lists the composite types.
func infoUserDefinedTypes(r *rowEmitter) {
	for _, c := range r.composites() {
		r.setRelationName("user_defined_type", c)
		r.set("user_defined_type_category", text("STRUCTURED"))
		r.set("is_instantiable", yesOrNo(true))
		if !r.emit() {
			return
		}
	}
}

// infoAttributes computes information_schema.attributes, which lists the attributes of composite types.
func infoAttributes(r *rowEmitter) {
	for _, c := range r.composites() {
		for i, a := range r.columnsOf(c) {
			if a.dropped {
				continue
			}
			column := &c.definition.Composite.Attributes[i]
			r.setRelationName("udt", c)
			r.set("attribute_name", text(a.name))
			r.set("ordinal_position", integer(a.number))
			d := r.Definitions.Get(a.domain)
			r.set("is_nullable", yesOrNo(d == nil || !d.Domain.NotNull()))
			r.setDeclaredType("attribute_udt", column.DeclaredType())
			typeMeasures(a.typ, r.set)
			r.setCollationName(a.collation)
			r.set("dtd_identifier", text(strconv.Itoa(a.number)))
			r.set("is_derived_reference_attribute", yesOrNo(false))
			if !r.emit() {
				return
			}
		}
	}
}

// typeMeasures calls set for each length or precision that applies to t, with the name of the corresponding
// information_schema column.
func typeMeasures(t datum.Type, set func(column string, v datum.Datum)) {
	if n, ok := t.MaxLen(); ok {
		set("character_maximum_length", integer(n))
		set("character_octet_length", integer(min(4*n, 1<<30)))
	} else if t.IsBits() && t.Mod >= 0 {
		set("character_maximum_length", integer(int(t.Mod)))
	} else if t.IsString() && !t.Is(datum.Name) {
		set("character_octet_length", integer(1<<30))
	}
	switch {
	case t.IsInteger():
		set("numeric_precision", integer(8*t.Len()))
		set("numeric_precision_radix", integer(2))
		set("numeric_scale", integer(0))
	case t.IsFloat():
		set("numeric_precision", integer(map[int16]int{4: 24, 8: 53}[t.Len()]))
		set("numeric_precision_radix", integer(2))
	case t.Is(datum.Numeric):
		set("numeric_precision_radix", integer(10))
		if precision, scale, ok := t.PrecisionScale(); ok {
			set("numeric_precision", integer(precision))
			set("numeric_scale", integer(scale))
		}
	case t.Is(datum.Date):
		set("datetime_precision", integer(0))
	case t.IsDateTime():
		digits, ok := t.FractionDigits()
		if !ok {
			digits = 6
		}
		set("datetime_precision", integer(digits))
	}
	if t.Is(datum.Interval) {
		if _, fields, ok := strings.Cut(t.String(), " "); ok {
			set("interval_type", text(strings.ToUpper(fields)))
		}
	}
}

// typeMeasure returns a catalog function, such as _pg_char_max_length, that takes a type and a type modifier and
// returns one of the values from typeMeasures.
func typeMeasure(column string) catalogFunction {
	return func(_ *Source, a []datum.Datum) (datum.Datum, error) {
		measure := datum.Null
		typeMeasures(datum.Type{OID: oidOf(a[0]), Mod: int32(a[1].Int())}, func(name string, v datum.Datum) {
			if name == column {
				measure = v
			}
		})
		return measure, nil
	}
}

// trueTypeFunction implements _pg_truetypid and _pg_truetypmod. The returned function takes a pg_attribute row and a
// pg_type row. For a domain, it returns the pg_type field named by ofDomain. For any other type, it returns the
// pg_attribute field named by ofColumn.
func trueTypeFunction(ofColumn, ofDomain string, result datum.Type) catalogFunction {
	return func(_ *Source, a []datum.Datum) (datum.Datum, error) {
		kind, err := recordField(a[1], "typtype", datum.QuotedChar)
		if err != nil {
			return datum.Null, err
		}
		if !kind.IsNull() && kind.Text() == "d" {
			return recordField(a[1], ofDomain, result)
		}
		return recordField(a[0], ofColumn, result)
	}
}

// recordField returns the field of a record that has the given name and type.
func recordField(row datum.Datum, name string, t datum.Type) (datum.Datum, error) {
	of, fields := row.Record()
	if i := slices.Index(of.Names, name); i >= 0 && of.Types[i].Is(t) {
		return fields[i], nil
	}
	return datum.Null, pgerror.New(pgerror.UndefinedColumn, "could not identify column %q in record data type", name)
}
