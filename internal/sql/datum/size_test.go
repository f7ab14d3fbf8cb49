package datum

import (
	"encoding/binary"
	"errors"
	"strings"
	"testing"
)

// A parser must reserve memory for a value that is much larger than its input, and must not build the value if the
// reservation fails.
func TestParsersReserveMemory(t *testing.T) {
	hex := func(digits int) string { return "x" + strings.Repeat("f", digits) }
	list := func(elem string, n int) string { return "{" + strings.Repeat(elem+",", n-1) + elem + "}" }
	for _, c := range []struct {
		name, text string
		typ        Type
	}{
		{"bits", hex(100_000), Varbit},
		{"a number with an exponent", "1e131000", Numeric},
		{"numbers", list("1", 50_000), Int4Array},
		{"NULLs", list("null", 50_000), TextArray},
		{"long numbers", list("1.5", 50_000), NumericArray},
		{"numbers in a jsonb", "[" + strings.Repeat("1e1000,", 1000) + "1]", JSONB},
	} {
		t.Run(c.name, func(t *testing.T) {
			asked := int64(0)
			f := &Format{Reserve: func(bytes int64) error { asked += bytes; return nil }}
			v, err := ParseText(c.text, c.typ, f)
			if err != nil {
				t.Fatal(err)
			}
			checkReserved(t, "text", asked, &v)
			b := AppendBinary(nil, v, c.typ)
			asked = 0
			if v, err = ParseBinary(b, c.typ, f); err != nil {
				t.Fatal(err)
			}
			checkReserved(t, "binary", asked, &v)
			full := errors.New("out of memory")
			f.Reserve = func(int64) error { return full }
			if _, err := ParseText(c.text, c.typ, f); !errors.Is(err, full) {
				t.Errorf("text: %v", err)
			}
			if _, err := ParseBinary(b, c.typ, f); !errors.Is(err, full) {
				t.Errorf("binary: %v", err)
			}
		})
	}
	// A length prefix that exceeds the actual input must not reserve any memory.
	b := binary.BigEndian.AppendUint32(nil, MaxBits)
	f := &Format{Reserve: func(bytes int64) error { t.Errorf("%d bytes were reserved", bytes); return nil }}
	if _, err := ParseBinary(b, Varbit, f); err == nil {
		t.Error("no error")
	}
}

func checkReserved(t *testing.T, format string, asked int64, v *Datum) {
	t.Helper()
	if takes := v.MemoryBytes(); asked+SlotBytes+extraBytes < takes || asked > 4*takes {
		t.Errorf("%s: %d bytes were reserved, %d are used", format, asked, takes)
	}
}

func TestArraysHaveMaxElements(t *testing.T) {
	maximum := NewArray(Int4, make([]Datum, MaxElements))
	more := NewArray(Int4, make([]Datum, MaxElements+1))
	for d, want := range map[*Datum]bool{&maximum: true, &more: false} {
		_, text := ParseText(TextOf(*d, Int4Array, nil), Int4Array, nil)
		_, binary := ParseBinary(AppendBinary(nil, *d, Int4Array), Int4Array, nil)
		if (text == nil) != want || (binary == nil) != want {
			t.Errorf("%d elements: %v, %v", len(d.Array().Elems), text, binary)
		}
	}
}
