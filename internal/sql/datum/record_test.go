package datum

import (
	"slices"
	"strings"
	"testing"
)

func row(t testing.TB, types []Type, fields ...Datum) Datum {
	names := make([]string, len(fields))
	for i := range names {
		names[i] = strings.Repeat("f", i+1)
	}
	d, err := NewRecord(&RowType{names, types}, fields)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// Records keep their field names, types and values through encoding, and are formatted as in PostgreSQL.
func TestRecords(t *testing.T) {
	inner := row(t, []Type{Int4, CharOf(3)}, NewInt(1), NewText("a"))
	d := row(t, []Type{Record, RecordArray, Text, Text, Text, Bool}, inner, NewArray(Record, []Datum{inner, Null}), NewText(`a "b\`), NewText(""), Null, NewBool(true))
	if got, want := TextOf(d, Record, nil), `("(1,""a  "")","{""(1,\\""a  \\"")"",NULL}","a ""b\\","",,t)`; got != want {
		t.Errorf("text: %s\nwant  %s", got, want)
	}
	b := AppendDatum(nil, d)
	back, rest, err := DecodeDatum(append(b, 7))
	if err != nil || len(rest) != 1 || Compare(d, back) != 0 || Hash(1, d) != Hash(1, back) {
		t.Fatalf("%x gives %v, %v", b, back, err)
	}
	if a, _ := d.Record(); TextOf(back, Record, nil) != TextOf(d, Record, nil) || a.Names[1] != "ff" {
		t.Errorf("decoded: %s", TextOf(back, Record, nil))
	}
	for cut := range len(b) {
		if _, _, err := DecodeDatum(b[:cut]); err == nil {
			t.Errorf("the first %d of %d bytes decode as a value", cut, len(b))
		}
	}
	if got := AppendBinary(nil, inner, Record); string(got) != "\x00\x00\x00\x02\x00\x00\x00\x17\x00\x00\x00\x04\x00\x00\x00\x01\x00\x00\x04\x12\x00\x00\x00\x03a  " {
		t.Errorf("binary: %x", got)
	}
}

// The size and depth of nested records are limited, even if the records share fields or come from the decoder.
func TestNestedRecordLimits(t *testing.T) {
	for _, width := range []int{1, 2, 100} {
		d := row(t, []Type{Text}, NewText(`"`))
		var err error
		for levels := 1; err == nil; levels++ {
			typ, field := Record, d
			if levels%2 == 0 {
				typ, field = RecordArray, NewArray(Record, []Datum{d})
			}
			same := &RowType{make([]string, width), slices.Repeat([]Type{typ}, width)}
			var next Datum
			if next, err = NewRecord(same, slices.Repeat([]Datum{field}, width)); err == nil {
				d = next
			}
			if levels > maxRecordDepth {
				t.Fatal("no bound")
			}
			if d.MemoryBytes() > 1<<20 {
				continue
			}
			if n := len(TextOf(d, Record, nil)); int64(n) > d.MemoryBytes() {
				t.Errorf("%d levels of %d: a text of %d bytes, not %d", levels, width, n, d.MemoryBytes())
			}
			if _, _, err := DecodeDatum(AppendDatum(nil, d)); err != nil {
				t.Error(err)
			}
		}
	}
	garbage := []byte{}
	for range 100000 { // deeply nested records with bogus lengths
		garbage = append(garbage, tagRecord, 0xff, 0xff, 0x7f)
	}
	if _, _, err := DecodeDatum(garbage); err == nil {
		t.Error("garbage decodes as a value")
	}
}
