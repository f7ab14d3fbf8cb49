package datum

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/format/formattest"
)

// formatSamples maps the name of every storable type to sample values.
var formatSamples = map[string][]string{
	"bool": {"f", "t"}, "bytea": {"", `\x00ff01`}, "name": {"a"}, "char": {"a"}, "oid": {"4294967295"},
	"int2": {"-32768", "0", "109", "110", "127", "128"}, "int4": {"-1", "70000", "2147483647"},
	"int8":   {"-9223372036854775808", "4294967296", "9223372036854775807"},
	"float4": {"-1.5", "NaN"}, "float8": {"-Infinity", "0", "0.1", "Infinity"},
	"numeric": {"-Infinity", "-1.50", "0", "0.00012", "123456789012345678901234567890.5", "Infinity", "NaN"},
	"text":    {"", "Ä", strings.Repeat("a", 64)}, "varchar": {"a "}, "bpchar": {"a", "a  "}, "citext": {"Ab"},
	"date": {"-infinity", "0044-03-15 BC", "2024-02-29"}, "time": {"23:59:59.999999"}, "timetz": {"10:00-03:30"},
	"timestamp": {"1969-07-20 20:17:40.5", "infinity"}, "timestamptz": {"2024-03-31 02:30:00+02"},
	"interval": {"1 year 2 mons -3 days 04:05:06.7"}, "uuid": {"00010203-0405-0607-0809-0a0b0c0d0e0f"},
	"json": {`{"b": 1,  "a": 2}`}, "jsonb": {`{"b": 1.0, "a": [null, true, "x"]}`}, "jsonpath": {"$.a[*]"},
	"inet": {"10.0.0.1/8", "::1"}, "cidr": {"10.0.0.0/8"}, "macaddr": {"00:01:02:03:04:ff"}, "pg_lsn": {"16/B374D848"},
	"point": {"(1.5,-2)"}, "xid8": {"18446744073709551615"},
	"bit": {"101"}, "varbit": {"", "0100000001"}, "tid": {"(1,2)"}, "xid": {"7"}, "cid": {"8"},
	"int2vector": {"1 2"}, "oidvector": {"1 2"}, "regclass": {"16384"}, "regtype": {"23"},
	"tsvector": {"", "a b:1,2A"}, "tsquery": {"", "a:*B & !b | c <2> d"}, "regconfig": {"simple", "english"}, "refcursor": {"a"},
	"int4range": {"empty", "(,)", "[-1,200]"}, "int8range": {"(4294967296,)"}, "numrange": {"(-1.50,NaN]"}, "daterange": {"(,infinity]"},
	"tsrange": {"[2024-02-29 10:00,2024-02-29 10:00]"}, "tstzrange": {"(2024-03-31 02:30+02,infinity)"},
	"int4multirange": {"{}", "{(,1),[3,4]}"}, "int8multirange": {"{[1,2)}"}, "nummultirange": {"{[1.0,2),(2,)}"},
	"datemultirange": {"{[2024-02-29,)}"}, "tsmultirange": {"{(,2024-02-29]}"}, "tstzmultirange": {"{(,)}"},
	"_int4": {"{}", "{1,NULL}", "[0:1][2:3]={{1,2},{3,4}}"}, "_text": {`{a,""}`},
}

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "datum")
	g.Constants("value tags", formattest.Names{
		"null": tagNull, "false": tagFalse, "true": tagTrue, "int": tagInt, "float": tagFloat, "numeric": tagNumeric,
		"text": tagText, "bytes": tagBytes, "uuid": tagUUID, "date": tagDate, "time": tagTime, "timestamp": tagTimestamp,
		"timestamp tz": tagTimestampTZ, "interval": tagInterval, "json": tagJSON, "jsonb": tagJSONB, "array": tagArray,
		"int4": tagInt4, "enum": tagEnum, "char": tagChar, "ci text": tagCIText, "record": tagRecord,
		"short text": tagShortText, "small int": tagSmallInt,
	})
	g.Constants("value tag of ranges", formattest.Names{"range": tagRange})
	g.Constants("bounds of ranges in keys", formattest.Names{"end": keyEndOfRanges, "below all": keyBelowAll, "value": keyBound, "above all": keyAboveAll})
	g.Constants("forms of numerics", formattest.Names{
		"positive": formPositive, "negative": formNegative, "na n": formNaN, "infinity": formInfinity,
		"minus infinity": formMinusInfinity,
	})
	g.Constants("forms of numerics in keys", formattest.Names{
		"minus infinity": keyMinusInfinity, "negative": keyNegative, "zero": keyZero, "positive": keyPositive,
		"infinity": keyInfinity, "na n": keyNaN,
	})
	formattest.JSON[Type](g, "type")

	var oids []string
	for _, info := range typesInGoldenOrder(t) {
		oids = append(oids, fmt.Sprintf("%d %s", info.oid, info.name))
		typ := Type{OID: info.oid, Mod: -1}
		var lines []string
		for _, text := range formatSamples[info.name] {
			d, err := ParseText(text, typ, nil)
			if err != nil {
				t.Fatalf("%s %q: %v", info.name, text, err)
			}
			lines = append(lines, fmt.Sprintf("%q %s", text, storedForms(t, d, typ)))
		}
		if lines != nil {
			g.Lines("values of "+info.name, lines...)
		}
	}
	g.Lines("type oids", oids...)
	g.Constants("type modifiers and enum oids", formattest.Names{
		"varchar(10)": VarcharOf(10).Mod, "char(10)": CharOf(10).Mod, "numeric(10,2)": NumericOf(10, 2).Mod, "enum 16384": EnumOID(16384),
	})

	record, err := NewRecord(&RowType{Names: []string{"n", "s"}, Types: []Type{Int4, VarcharOf(3)}}, []Datum{NewInt(1), NewText("a")})
	if err != nil {
		t.Fatal(err)
	}
	g.Lines("null", storedForms(t, Null, Int4))
	g.Lines("enum value", storedForms(t, NewEnum(1000, "label"), Type{OID: EnumOID(16384), Mod: -1}))
	renamed := LabelMap{EnumOID(16384): {NewEnum(1000, "new"), NewEnum(2000, "")}}
	g.Bytes("format with renamed values", []byte(renamed.AddTo("UTC")))
	if f, err := ParseFormat(renamed.AddTo("UTC")); err != nil || !reflect.DeepEqual(f.Labels, renamed) {
		t.Errorf("decoded the renamed values as %v, %v", f, err)
	}
	g.Lines("record value", storedForms(t, record, Record))

	formattest.Use(g, func(n int) Datum { return NewInt(int64(n)) })
	values := []Datum{NewInt(1), Null, NewText("three")}
	formattest.Binary(g, "tuple", values, formattest.Appender(AppendTuple), func(b []byte) ([]Datum, error) { return DecodeTuple(b, nil) })
	g.Bytes("row", AppendRow(nil, values))
	row := make([]Datum, len(values))
	if err := DecodeRow(AppendRow(nil, values), row, nil, nil); err != nil || !reflect.DeepEqual(row, values) {
		t.Errorf("decoded the row as %v, %v", row, err)
	}
}

// typesInGoldenOrder returns the types in the order of the golden file, followed by new types. The lines of a golden
// file must keep their order, but definitions can be in any.
func typesInGoldenOrder(t *testing.T) []*typeInfo {
	golden, err := os.ReadFile(filepath.Join(formattest.Dir(t), "datum.golden"))
	if err != nil {
		t.Fatal(err)
	}
	position := func(i *typeInfo) int {
		before, _, _ := bytes.Cut(golden, fmt.Appendf(nil, "\t%d %s\n", i.oid, i.name))
		return len(before)
	}
	return slices.SortedStableFunc(slices.Values(types), func(a, b *typeInfo) int { return cmp.Compare(position(a), position(b)) })
}

// storedForms returns the encodings of d as a value and as a key, after checking that both decode to d.
func storedForms(t *testing.T, d Datum, typ Type) string {
	t.Helper()
	value := AppendDatum(nil, d)
	got, rest, err := DecodeDatum(value)
	if err != nil || len(rest) > 0 || got.Kind() != d.Kind() || !bytes.Equal(AppendDatum(nil, got), value) {
		t.Errorf("%s: the value %x decodes to %v, %v", typ, value, got, err)
	}
	forms := "value " + formattest.Escape(value)
	key, err := AppendKey(nil, d, typ)
	if err != nil {
		return forms + " no key"
	}
	if parts, err := DecodeKey(key, []Type{typ}); err != nil || Compare(parts[0], d) != 0 {
		t.Errorf("%s: the key %x decodes to %v, %v", typ, key, parts, err)
	}
	return forms + " key " + formattest.Escape(key)
}
