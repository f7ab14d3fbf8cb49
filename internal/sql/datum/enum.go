package datum

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// NewEnum returns an enum value with its sort order and its stored label. That label is part of keys, so it stays the same if
// the value is renamed. Format.Label returns the current one.
func NewEnum(place int64, label string) Datum { return Datum{kind: KindEnum, n: place, s: label} }

// EnumOrder returns the sort order of an enum value within its type.
func (d Datum) EnumOrder() int64 {
	if d.kind != KindEnum {
		return 0
	}
	return d.n
}

// Labels finds the enum values whose current labels differ from their stored ones.
type Labels interface {
	// RenamedValues returns those values of the enum t with their current labels, in sort order. The caller must not modify them.
	RenamedValues(t Type) []Datum
}

// LabelMap holds the renamed values of some enums, by the OIDs of the enums.
type LabelMap map[uint32][]Datum

// RenamedValues implements Labels.
func (m LabelMap) RenamedValues(t Type) []Datum { return m[t.OID] }

// Label returns the current label of d, a value of the enum t. If f cannot look up labels, it returns the stored label.
func (f *Format) Label(d *Datum, t Type) string {
	switch {
	case f == nil:
	case f.Labels != nil:
		return labelAmong(f.Labels.RenamedValues(t), d)
	case f.Names != nil:
		return labelAmong(f.Names.RenamedValues(t), d)
	}
	return d.s
}

func labelAmong(renamed []Datum, d *Datum) string {
	if at, found := slices.BinarySearchFunc(renamed, d.n, func(v Datum, place int64) int { return cmp.Compare(v.n, place) }); found {
		return renamed[at].s
	}
	return d.s
}

// WithLabels returns d with the current labels of all enum values in it, for AppendBinary. The result must not be stored or used
// in a key.
func (f *Format) WithLabels(d Datum, t Type) Datum {
	if d.kind == KindEnum || d.x != nil {
		d, _ = f.relabel(d, t)
	}
	return d
}

func (f *Format) relabel(d Datum, t Type) (_ Datum, changed bool) {
	if d.kind == KindEnum {
		label := f.Label(&d, t)
		return NewEnum(d.n, label), label != d.s
	}
	if d.kind != KindRecord && (d.kind != KindArray || !d.x.arr.Elem.MayHoldEnums()) {
		return d, false
	}
	parts := d.x.arr
	for i, v := range d.x.arr.Elems {
		partType := parts.Elem
		if d.kind == KindRecord {
			partType = d.x.row.Types[i]
		}
		v, differs := f.relabel(v, partType)
		if differs && !changed {
			parts.Elems, changed = slices.Clone(parts.Elems), true
		}
		if differs {
			parts.Elems[i] = v
		}
	}
	if changed {
		d.x = &outOfLineData{row: d.x.row, arr: parts}
	}
	return d, changed
}

// parseEnum returns the value of enum t that has the label s.
func parseEnum(s string, t Type, f *Format) (Datum, error) {
	if err := CheckText(s); err != nil {
		return Datum{}, err
	}
	if f == nil || f.Names == nil {
		return Datum{}, pgerror.NotSupported("enum label input without access to the catalog")
	}
	name, values := f.Names.EnumValues(t)
	renamed := f.Names.RenamedValues(t)
	for _, v := range values {
		if labelAmong(renamed, &v) == s {
			return v, nil
		}
	}
	return Datum{}, InvalidEnumLabel(name, s)
}

// InvalidEnumLabel returns the error for a string that is not a label of the enum.
func InvalidEnumLabel(enum, label string) error {
	return pgerror.New(pgerror.InvalidTextRepresentation, "invalid input value for enum %s: \"%s\"", enum, label)
}
