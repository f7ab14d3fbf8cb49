package catalog

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Enum is the definition of an enum type. Values is in sort order.
type Enum struct {
	Values []EnumValue `json:"values"`
}

// EnumValue is one value of an enum. Sort keys have gaps between them so that values can be inserted later.
type EnumValue struct {
	SortKey int64  `json:"place"`
	Label   string `json:"label"`
	// Stored is the label in rows, keys and constants, if Renamed is set. Otherwise they have Label.
	Stored  string `json:"stored,omitempty"`
	Renamed bool   `json:"renamed,omitempty"`
}

// Datum returns the value as it is stored.
func (v EnumValue) Datum() datum.Datum { return datum.NewEnum(v.SortKey, v.storedLabel()) }

func (v EnumValue) storedLabel() string {
	if v.Renamed {
		return v.Stored
	}
	return v.Label
}

// WithLabel returns the value with another label and the same stored form. That requires format.StoredLabels.
func (v EnumValue) WithLabel(label string) EnumValue {
	next := EnumValue{SortKey: v.SortKey, Label: label}
	if stored := v.storedLabel(); stored != label {
		next.Stored, next.Renamed = stored, true
	}
	return next
}

// sortKeyGap is the default distance between the sort keys of adjacent enum values.
const sortKeyGap = 1 << 32

// NewEnum returns an enum with the given labels, in that order.
func NewEnum(labels []string) *Enum {
	e := &Enum{Values: make([]EnumValue, len(labels))}
	for i, label := range labels {
		e.Values[i] = EnumValue{SortKey: int64(i+1) * sortKeyGap, Label: label}
	}
	return e
}

// Insert adds a value before index at, which may equal the number of values. It returns false if no sort key is
// free at that position.
func (e *Enum) Insert(at int, label string) bool {
	place := int64(sortKeyGap)
	switch {
	case len(e.Values) == 0:
	case at == len(e.Values):
		place = e.Values[at-1].SortKey + sortKeyGap
	case at == 0:
		place = e.Values[0].SortKey - sortKeyGap
	default:
		before, behind := e.Values[at-1].SortKey, e.Values[at].SortKey
		if place = before + (behind-before)/2; place == before {
			return false
		}
	}
	e.Values = slices.Insert(slices.Clone(e.Values), at, EnumValue{SortKey: place, Label: label})
	return true
}

// Find returns the index of the value with the given label, or -1 if there is none.
func (e *Enum) Find(label string) int {
	return slices.IndexFunc(e.Values, func(v EnumValue) bool { return v.Label == label })
}

// value returns the value with the given sort key, or false if there is none.
func (e *Enum) value(place int64) (EnumValue, bool) {
	if at, found := slices.BinarySearchFunc(e.Values, place, func(v EnumValue, place int64) int { return cmp.Compare(v.SortKey, place) }); found {
		return e.Values[at], true
	}
	return EnumValue{}, false
}

// Relabel returns v, which is an enum value or an array of them, with the enum's stored labels. It also reports
// whether any label changed.
func (e *Enum) Relabel(v datum.Datum) (_ datum.Datum, other bool) {
	switch v.Kind() {
	case datum.KindEnum:
		if now, found := e.value(v.EnumOrder()); found && now.storedLabel() != v.Text() {
			return now.Datum(), true
		}
	case datum.KindArray:
		a := v.Array()
		if slices.ContainsFunc(a.Elems, func(x datum.Datum) bool { _, other := e.Relabel(x); return other }) {
			elems := make([]datum.Datum, len(a.Elems))
			for i, x := range a.Elems {
				elems[i], _ = e.Relabel(x)
			}
			return datum.NewArrayDims(a.Elem, a.Dims, elems), true
		}
	}
	return v, false
}

// ValuesChanged reports whether an enum value has been renamed, or a composite type extended, since the snapshot old.
func (s *Snapshot) ValuesChanged(old *Snapshot) bool {
	return s.anyValuesDiffer(old, func(v EnumValue) string { return v.Label })
}

// StoredValuesChanged is like ValuesChanged, but ignores a renamed value that has kept its stored label.
func (s *Snapshot) StoredValuesChanged(old *Snapshot) bool {
	return s.anyValuesDiffer(old, EnumValue.storedLabel)
}

func (s *Snapshot) anyValuesDiffer(old *Snapshot, label func(EnumValue) string) bool {
	for was, d := range persistent.Diff(old.Definitions, s.Definitions) {
		if d == nil || was == nil {
			continue
		}
		if d.Composite != nil && d.Composite.Extended && !reflect.DeepEqual(d.Composite, was.Composite) {
			return true
		}
		if d.Enum == nil || was.Enum == nil {
			continue
		}
		for _, v := range was.Enum.Values {
			if now, found := d.Enum.value(v.SortKey); !found || label(now) != label(v) {
				return true
			}
		}
	}
	return false
}

// OIDFor returns the OID for d if it is new, given a newly allocated number n. A type gets an OID in one of the ranges
// of user-defined types. Every other class uses n itself.
func (d *Definition) OIDFor(n object.OID) object.OID {
	switch {
	case d.Composite != nil:
		return object.OID(datum.CompositeOID(uint32(n)))
	case d.Class == TypeClass:
		return object.OID(datum.EnumOID(uint32(n)))
	}
	return n
}

// Type returns the definition of a user-defined or extension type. For an array type it returns that of the element
// type. It returns nil if the database has no such type. For the row type of a table, see Table.RowDefinition.
func (s *Snapshot) Type(t datum.Type) *Definition {
	if t.Extension() != "" {
		return s.extensionType(t)
	}
	if table := s.TableOfRow(t); table != nil {
		return table.RowDefinition()
	}
	if d := s.Definitions.Get(UserTypeOID(t)); d != nil && (s.unrestricted == nil || s.SchemaByID(d.Schema) != nil) {
		return d
	}
	return nil
}

// UserTypeOID returns the OID of the definition of a user-defined type, or of the element type of an array of one.
// For the row type of a table it returns the OID of the table. It returns 0 for other types.
func UserTypeOID(t datum.Type) object.OID {
	if !t.IsUserDefined() || t.Extension() != "" {
		return 0
	}
	if elem, ok := t.Elem(); ok {
		t = elem
	}
	if t.IsTableRow() {
		return object.OID(datum.CatalogNumber(t.OID))
	}
	return object.OID(t.OID)
}

// EnumValues returns the name of an enum type and its values in sort order. It implements datum.CatalogNames.
func (s *Snapshot) EnumValues(t datum.Type) (name string, values []datum.Datum) {
	d := s.Type(t)
	if d == nil || d.Enum == nil {
		return "", nil
	}
	values = make([]datum.Datum, len(d.Enum.Values))
	for i, v := range d.Enum.Values {
		values[i] = v.Datum()
	}
	return d.Name, values
}

// GrantableType returns the definition whose privileges apply to t, which may be an array type. It returns nil for the
// types that every role may use: built-in types, those of extensions, and the row types of tables.
func (s *Snapshot) GrantableType(t datum.Type) *Definition {
	if d := s.Definitions.Get(UserTypeOID(t)); d != nil && d.Class == TypeClass {
		return d
	}
	return nil
}

// ResolveTypeNames returns err with the OIDs of user-defined types replaced by their names. Errors initially show
// such types by OID, because a datum.Type does not know its name.
func (s *Snapshot) ResolveTypeNames(err error) error {
	e := pgerror.As(err)
	if e == nil || !strings.Contains(e.Message+e.Detail+e.Hint, typeOIDPrefix) {
		return err
	}
	named := *e
	if digits, ok := strings.CutPrefix(e.DataType, typeOIDPrefix); ok {
		n, _ := strconv.ParseUint(digits, 10, 32)
		if d := s.Type(datum.Type{OID: uint32(n)}); d != nil {
			named.Schema = s.SchemaName(d.Schema)
		}
	}
	for _, text := range []*string{&named.Message, &named.Detail, &named.Hint, &named.DataType} {
		*text = s.resolveTypeNames(*text)
	}
	return &named
}

// typeOIDPrefix is the text that datum.Type.String writes before the OID of a user-defined type.
const typeOIDPrefix = "oid "

func (s *Snapshot) resolveTypeNames(text string) string {
	var b strings.Builder
	for {
		before, rest, found := strings.Cut(text, typeOIDPrefix)
		b.WriteString(before)
		if !found {
			return b.String()
		}
		digits := rest[:len(rest)-len(strings.TrimLeft(rest, "0123456789"))]
		n, _ := strconv.ParseUint(digits, 10, 32)
		if d := s.Type(datum.Type{OID: uint32(n)}); d != nil {
			b.WriteString(d.Name)
			text = rest[len(digits):]
			continue
		}
		b.WriteString(typeOIDPrefix)
		text = rest
	}
}
