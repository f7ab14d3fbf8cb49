package datum

import "testing"

// pairCatalog knows one composite type, which has an integer and a text.
type pairCatalog struct{ CatalogNames }

func (pairCatalog) Composite(Type) *Composite {
	return &Composite{RowType: RowType{Names: []string{"n", "s"}, Types: []Type{Int4, Text}}}
}

func TestUserTypeRanges(t *testing.T) {
	const n = 1<<28 - 1
	for _, c := range []struct {
		typ  Type
		kind Kind
		row  bool
	}{{Type{EnumOID(n), -1}, KindEnum, false}, {Type{CompositeOID(n), -1}, KindRecord, false}, {TableRow(n), KindRecord, true}} {
		array, _ := c.typ.Array()
		elem, _ := array.Elem()
		if c.typ.Kind() != c.kind || c.typ.IsTableRow() != c.row || !array.IsArray() || elem != c.typ || CatalogNumber(array.OID) != n {
			t.Errorf("%v has kind %v and array type %v", c.typ, c.typ.Kind(), array)
		}
	}
}

// FuzzCompositeInput checks that accepted input survives a round trip through the text and the binary format.
func FuzzCompositeInput(f *testing.F) {
	for _, s := range []string{"(1,a)", "(,)", `(1,"")`, `(2,"a,""\\")`, `(1,"a`, `(1,\`, "\x00\x00\x00\x02\x00\x00\x00\x17\xff\xff\xff\xff\x00\x00\x00\x19\x00\x00\x00\x01a"} {
		f.Add(s)
	}
	pair, format := Type{CompositeOID(1), -1}, &Format{Names: pairCatalog{}}
	f.Fuzz(func(t *testing.T, s string) {
		v, err := ParseText(s, pair, format)
		if err != nil {
			if v, err = ParseBinary([]byte(s), pair, format); err != nil {
				return
			}
		}
		if back, err := ParseText(TextOf(v, pair, nil), pair, format); err != nil || !Equal(back, v) {
			t.Errorf("text of %q: %v", s, err)
		}
		if back, err := ParseBinary(appendRecordBinary(nil, v, nil), pair, format); err != nil || !Equal(back, v) {
			t.Errorf("binary of %q: %v", s, err)
		}
	})
}
