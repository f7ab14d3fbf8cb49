package bundled

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// samples has, for each type, the output and the stored form of some values, in ascending order. The stored forms must never
// change.
var samples = map[string][]struct{ text, stored string }{
	"hstore": {
		{``, "0000000000"},
		{`"a"=>""`, "6100000000010000000200000002"},
		{`"a"=>NULL`, "6100000000010000000200000003"},
		{`"b"=>"\"", "aa"=>"1"`, "622261613100000000020000000200000004000000080000000a"},
	},
	"ltree":     {{"", ""}, {"a", "6101"}, {"a.z", "61017a01"}, {"a-b", "612d6201"}},
	"lquery":    {{"!a%@*|b{1,}.*", "216125402a7c627b312c7d2e2a"}},
	"ltxtquery": {{"a & !( b | c )", "6120262021282062207c20632029"}},
	"vector":    {{"[-2]", "3fffffff"}, {"[-0]", "7fffffff"}, {"[0]", "80000000"}, {"[1]", "bf800000"}, {"[1,-1e+30]", "bf8000000eb60d35"}},
	"halfvec":   {{"[-2]", "3fff"}, {"[0.099975586]", "ae66"}, {"[1,65504]", "bc00fbff"}},
}

func definedTypes() (list []datum.Type) {
	for _, t := range datum.ExtensionTypes() {
		if t.Kind() == datum.KindBytes {
			list = append(list, t)
		}
	}
	return list
}

func TestTypes(t *testing.T) {
	for _, typ := range definedTypes() {
		if Named(typ.Extension()) == nil {
			t.Errorf("the extension of type %s is not listed", typ)
		}
		if hasClass := ClassOf("btree", "", typ) >= 0; hasClass != typ.IsComparable() {
			t.Errorf("type %s has a default btree class: %v, want %v", typ, hasClass, typ.IsComparable())
		}
		if len(samples[typ.Name()]) == 0 {
			t.Errorf("type %s has no samples", typ)
		}
		var previous datum.Datum
		for _, s := range samples[typ.Name()] {
			v, err := datum.ParseText(s.text, typ, nil)
			stored, text := hex.EncodeToString(v.Bytes()), datum.TextOf(v, typ, nil)
			if err != nil || stored != s.stored || text != s.text {
				t.Errorf("%s %q is stored as %s and printed as %q (error %v), want %s", typ, s.text, stored, text, err, s.stored)
			}
			if !previous.IsNull() && datum.Compare(previous, v) >= 0 {
				t.Errorf("%s %q does not sort after the sample before it", typ, s.text)
			}
			checkRoundTrips(t, typ, v)
			previous = v
		}
	}
}

func checkRoundTrips(t *testing.T, typ datum.Type, v datum.Datum) {
	t.Helper()
	text := datum.TextOf(v, typ, nil)
	if again, err := datum.ParseText(text, typ, nil); err != nil || !datum.Equal(v, again) {
		t.Errorf("%s %q is read back as %q, with error %v", typ, text, datum.TextOf(again, typ, nil), err)
	}
	if again, err := datum.ParseBinary(datum.AppendBinary(nil, v, typ), typ, nil); err != nil || !datum.Equal(v, again) {
		t.Errorf("the binary form of %s %q is read back as %q, with error %v", typ, text, datum.TextOf(again, typ, nil), err)
	}
}

// The SQL corpus cannot have these, because PostgreSQL 15 reports an internal error for them or lacks the type.
func TestMalformedLiterals(t *testing.T) {
	for _, c := range []struct{ typ, text, code, message string }{
		{"hstore", "a=>", "42601", "unexpected end of string"},
		{"hstore", `a=>"b`, "42601", "unexpected end of string"},
		{"hstore", `a=>b\`, "42601", "unexpected end of string"},
		{"hstore", "=>b", "42601", `near "=" at position 0`},
		{"hstore", "a=x", "42601", `near "x" at position 2`},
		{"hstore", "a=>b c", "42601", `near "c" at position 5`},
		{"ltree", strings.Repeat("a", 1001), "42622", "label string is too long"},
		{"ltxtquery", strings.Repeat("(", 1001), "54000", "ltxtquery is too large"},
		{"vector", "1", "22P02", "invalid input syntax for type vector"},
		{"vector", "[1,]", "22P02", "invalid input syntax for type vector"},
		{"vector", "[1]x", "22P02", "invalid input syntax for type vector"},
		{"vector", "[]", "22000", "vector must have at least 1 dimension"},
		{"vector", "[nan]", "22000", "NaN not allowed in vector"},
		{"vector", "[1e39]", "22003", `"1e39" is out of range for type vector`},
		{"halfvec", "[-inf]", "22000", "infinite value not allowed in halfvec"},
		{"halfvec", "[65520]", "22003", `"65520" is out of range for type halfvec`},
		{"halfvec", "[" + strings.Repeat("1,", 16000) + "1]", "54000", "halfvec cannot have more than 16000 dimensions"},
	} {
		typ, _ := datum.ExtensionType(c.typ)
		if _, err := datum.ParseText(c.text, typ, nil); !pgerror.HasCode(err, c.code) || !strings.Contains(err.Error(), c.message) {
			t.Errorf("%s %.20q fails with %v, want %s and %q", c.typ, c.text, err, c.code, c.message)
		}
	}
}

// FuzzTypes passes the input to each type as its text form, its binary form and its stored form.
func FuzzTypes(f *testing.F) {
	for _, typ := range definedTypes() {
		for _, s := range samples[typ.Name()] {
			v, _ := datum.ParseText(s.text, typ, nil)
			f.Add([]byte(s.text))
			f.Add(datum.AppendBinary(nil, v, typ))
			f.Add(v.Bytes())
		}
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		for _, typ := range definedTypes() {
			if v, err := datum.ParseText(string(input), typ, nil); err == nil {
				checkRoundTrips(t, typ, v)
			}
			if v, err := datum.ParseBinary(input, typ, nil); err == nil {
				checkRoundTrips(t, typ, v)
			}
			datum.AppendBinary(datum.AppendText(nil, datum.NewBytes(input), typ, nil), datum.NewBytes(input), typ)
		}
	})
}
