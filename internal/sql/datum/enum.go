package datum

import "github.com/ssmr/ssmr/internal/sql/pgerror"

// NewEnum returns an enum value. The value carries its sort order and its label, so that it can be compared and
// printed without the catalog.
func NewEnum(place int64, label string) Datum { return Datum{kind: KindEnum, n: place, s: label} }

// EnumOrder returns the sort order of an enum value within its type.
func (d Datum) EnumOrder() int64 {
	if d.kind != KindEnum {
		return 0
	}
	return d.n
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
	for _, v := range values {
		if v.s == s {
			return v, nil
		}
	}
	return Datum{}, InvalidEnumLabel(name, s)
}

// InvalidEnumLabel returns the error for a string that is not a label of the enum.
func InvalidEnumLabel(enum, label string) error {
	return pgerror.New(pgerror.InvalidTextRepresentation, "invalid input value for enum %s: \"%s\"", enum, label)
}
