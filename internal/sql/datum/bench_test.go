package datum

import "testing"

// BenchmarkRow compares decoding one column with decoding all columns of a row like those of pgbench.
func BenchmarkRow(b *testing.B) {
	row := AppendRow(nil, []Datum{NewInt(12345), NewInt(-7), NewInt(100000), NewText("a text of about eighty characters, as pgbench has it in its filler column, more or less")})
	into := make([]Datum, 4)
	one := ColumnSet(nil).With(2)
	b.Run("one", func(b *testing.B) {
		for b.Loop() {
			_ = DecodeRow(row, into, one, nil)
		}
	})
	b.Run("all", func(b *testing.B) {
		for b.Loop() {
			_ = DecodeRow(row, into, nil, nil)
		}
	})
	b.Run("encode", func(b *testing.B) {
		buf := make([]byte, 0, 200)
		for b.Loop() {
			buf = AppendRow(buf[:0], into)
		}
	})
}

// BenchmarkInputOutput measures the text and binary formats of common types, and of inet, whose output functions are
// in its definition.
func BenchmarkInputOutput(b *testing.B) {
	for _, c := range []struct {
		t    Type
		text string
	}{
		{Int4, "123456"}, {Text, "some text"}, {Bytea, `\x0102030405060708`}, {TimestampTZ, "2022-03-07 20:26:40.000123+00"},
		{Numeric, "12345.67"}, {Float8, "0.3333333333333333"}, {Inet, "10.0.0.1/8"},
	} {
		d, err := ParseText(c.text, c.t, nil)
		if err != nil {
			b.Fatal(err)
		}
		buf, binary := make([]byte, 0, 100), AppendBinary(nil, d, c.t)
		b.Run(c.t.Name()+"/write text", func(b *testing.B) {
			for b.Loop() {
				buf = AppendText(buf[:0], d, c.t, nil)
			}
		})
		b.Run(c.t.Name()+"/read text", func(b *testing.B) {
			for b.Loop() {
				_, _ = ParseText(c.text, c.t, nil)
			}
		})
		b.Run(c.t.Name()+"/write binary", func(b *testing.B) {
			for b.Loop() {
				buf = AppendBinary(buf[:0], d, c.t)
			}
		})
		b.Run(c.t.Name()+"/read binary", func(b *testing.B) {
			for b.Loop() {
				_, _ = ParseBinary(binary, c.t, nil)
			}
		})
	}
}

func BenchmarkKey(b *testing.B) {
	buf := make([]byte, 0, 100)
	d := NewInt(123456)
	types := []Type{Int8}
	b.Run("encode", func(b *testing.B) {
		for b.Loop() {
			buf, _ = AppendKey(buf[:0], d, Int8)
		}
	})
	b.Run("decode", func(b *testing.B) {
		for b.Loop() {
			_, _ = DecodeKey(buf, types)
		}
	})
}
