package expr

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// OIDMap maps the OIDs of catalog objects in one cluster to their OIDs in another. It needs separate entries for a type
// and its array type. OIDs without an entry stay as they are.
type OIDMap map[uint32]uint32

func (m OIDMap) oid(old uint32) uint32 {
	if mapped, ok := m[old]; ok {
		return mapped
	}
	return old
}

// Type returns t with its new OID.
func (m OIDMap) Type(t datum.Type) datum.Type { return datum.Type{OID: m.oid(t.OID), Mod: t.Mod} }

// ValuesHoldOIDs reports whether OIDMap.Value can change values of type t.
func ValuesHoldOIDs(t datum.Type) bool {
	if elem, ok := t.Elem(); ok {
		return elem.IsEnum() || ValuesHoldOIDs(elem)
	}
	return t.IsOIDAlias() || t.IsComposite()
}

// Value returns v, which has type t, with new OIDs. An array records the type of its elements, a composite value
// records the types of its fields, and a value of regclass or a similar type is itself an OID.
func (m OIDMap) Value(v datum.Datum, t datum.Type) datum.Datum {
	switch {
	case !ValuesHoldOIDs(t):
	case v.Kind() == datum.KindInt:
		return datum.NewInt(int64(m.oid(uint32(v.Int()))))
	case v.Kind() == datum.KindArray:
		a := v.Array()
		elems := make([]datum.Datum, len(a.Elems))
		for i, x := range a.Elems {
			elems[i] = m.Value(x, a.Elem)
		}
		return datum.NewArrayDims(m.Type(a.Elem), a.Dims, elems)
	case v.Kind() == datum.KindRecord:
		old, values := v.Record()
		row, fields := &datum.RowType{Names: old.Names, Types: make([]datum.Type, len(values))}, make([]datum.Datum, len(values))
		for i, t := range old.Types {
			row.Types[i], fields[i] = m.Type(t), m.Value(values[i], t)
		}
		v, _ = datum.NewRecord(row, fields) // it has the same size as before, so it is within the limit
	}
	return v
}

// constant is like Value, for a constant in an expression. It also maps a constant of type oid that identifies a
// user-defined type, because the binder generates such constants.
func (m OIDMap) constant(v datum.Datum, t datum.Type) datum.Datum {
	if t == datum.OID && v.Kind() == datum.KindInt && (datum.Type{OID: uint32(v.Int())}).IsUserDefined() {
		t = datum.RegType
	}
	return m.Value(v, t)
}

// Encoded returns an expression that Append has encoded, with new OIDs. It fails like Decode.
func (m OIDMap) Encoded(b []byte) ([]byte, error) {
	r := newDecoder(context.Background(), b)
	r.oids = m
	e := r.expr(0)
	if err := r.Done(); err != nil {
		return nil, decodingError(err)
	}
	return Append(nil, e), nil
}
