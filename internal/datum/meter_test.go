package datum

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
)

// impatient is a meter that refuses when it has been asked so often.
type impatient struct{ asked, patience int }

func (m *impatient) Spend(int64) error {
	if m.asked++; m.asked > m.patience {
		return context.Canceled
	}
	return nil
}

// TestLongValuesCanBeEnded: reading and writing tell the meter again and again, and fail soon after it has refused.
func TestLongValuesCanBeEnded(t *testing.T) {
	const long = 12 * meterBytes
	many := func(s string) string { return strings.Repeat(s, long/len(s)) }
	numbers := NewArray(Int8, slices.Repeat([]Datum{NewInt(1e6)}, long/8))
	row, err := NewRecord(&RowType{Names: []string{"a"}, Types: []Type{Text}}, []Datum{NewText(many(`"`))})
	if err != nil {
		t.Fatal(err)
	}
	parse := func(s string, t Type) func(Meter) error {
		return func(m Meter) error { _, err := ParseText(s, t, &Format{Meter: m}); return err }
	}
	write := func(d Datum, t Type, f *Format) func(Meter) error {
		return func(m Meter) error { return Spent(m, len(AppendTextLong(nil, d, t, f, m))) }
	}
	binary := AppendBinary(nil, numbers, Int8Array)
	for name, work := range map[string]func(Meter) error{
		"hex":            parse(`\x`+many("ff"), Bytea),
		"octal":          parse(many(`\001`), Bytea),
		"bits":           parse("x"+many("f"), Varbit),
		"element":        parse("{"+many("x")+"}", TextArray),
		"quoted element": parse(`{"`+many("x")+`"}`, TextArray),
		"vector":         parse(many("1 "), OIDVector),
		"json escapes":   parse(`"`+many(`\n`)+`"`, JSON),
		"binary array":   func(m Meter) error { _, err := ParseBinary(binary, Int8Array, &Format{Meter: m}); return err },
		"modifier": func(m Meter) error {
			_, err := ApplyModLong(NewArray(Name, slices.Repeat([]Datum{NewText("a")}, long/8)), NameArray, false, &Format{Meter: m})
			return err
		},
		"written hex":     write(NewByteString(many("x")), Bytea, nil),
		"written octal":   write(NewByteString(many("x")), Bytea, &Format{ByteaEscape: true}),
		"written array":   write(numbers, Int8Array, nil),
		"written element": write(NewArray(Text, []Datum{NewText(many(`"`))}), TextArray, nil),
		"written row":     write(row, Record, nil),
		"written binary":  func(m Meter) error { return Spent(m, len(AppendBinaryLong(nil, numbers, Int8Array, m))) },
	} {
		all := &impatient{patience: 1 << 30}
		if err := work(all); err != nil || all.asked < long/meterBytes-2 {
			t.Errorf("%s: the meter was told %d times; error: %.80v", name, all.asked, err)
		}
		for _, patience := range []int{0, all.asked / 2, all.asked - 1} {
			m := &impatient{patience: patience}
			if err := work(m); !errors.Is(err, context.Canceled) || m.asked > patience+4 {
				t.Errorf("%s: refused after %d of %d times: %.80v, and %d times", name, patience, all.asked, err, m.asked)
			}
		}
	}
}
