package datum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// failingMeter is a WorkMeter that fails after the allowed number of calls of Spend.
type failingMeter struct{ asked, allowed int }

func (m *failingMeter) Spend(int64) error {
	if m.asked++; m.asked > m.allowed {
		return context.Canceled
	}
	return nil
}

// Stopper is polled by code that waits. The number of polls depends on timing, so they are not counted.
func (m *failingMeter) Stopper() timeslice.Stopper { return m }

func (m *failingMeter) Err() error {
	if m.asked > m.allowed {
		return context.Canceled
	}
	return nil
}

// Parsing and formatting a long value charge the meter repeatedly, and stop soon after the meter fails.
func TestLongValuesAreCancelable(t *testing.T) {
	const long = 12 * meterChunkBytes
	many := func(s string) string { return strings.Repeat(s, long/len(s)) }
	numbers := NewArray(Int8, slices.Repeat([]Datum{NewInt(1e6)}, long/8))
	row, err := NewRecord(&RowType{Names: []string{"a"}, Types: []Type{Text}}, []Datum{NewText(many(`"`))})
	if err != nil {
		t.Fatal(err)
	}
	parse := func(s string, t Type) func(WorkMeter) error {
		return func(m WorkMeter) error { _, err := ParseText(s, t, &Format{Meter: m}); return err }
	}
	write := func(d Datum, t Type, f *Format) func(WorkMeter) error {
		return func(m WorkMeter) error { return ChargeBytes(m, len(AppendTextMetered(nil, &d, t, f, m))) }
	}
	binary := AppendBinary(nil, numbers, Int8Array)
	for name, work := range map[string]func(WorkMeter) error{
		"hex":            parse(`\x`+many("ff"), Bytea),
		"octal":          parse(many(`\001`), Bytea),
		"bits":           parse("x"+many("f"), Varbit),
		"element":        parse("{"+many("x")+"}", TextArray),
		"quoted element": parse(`{"`+many("x")+`"}`, TextArray),
		"vector":         parse(many("1 "), OIDVector),
		"json escapes":   parse(`"`+many(`\n`)+`"`, JSON),
		"text":           parse(many("aä€"), Text),
		"binary text": func(m WorkMeter) error {
			_, err := ParseBinary([]byte(many("ä")), Text, &Format{Meter: m})
			return err
		},
		"written word": write(NewArray(Text, []Datum{NewText(many("x"))}), TextArray, nil),
		"json string": func(m WorkMeter) error {
			_, _, err := JSONValue{`"` + many(`\n`) + `"`, m}.Text()
			return cmp.Or(err, m.Spend(1))
		},
		"binary array": func(m WorkMeter) error { _, err := ParseBinary(binary, Int8Array, &Format{Meter: m}); return err },
		"modifier": func(m WorkMeter) error {
			_, err := ApplyModMetered(NewArray(Name, slices.Repeat([]Datum{NewText("a")}, long/8)), NameArray, false, &Format{Meter: m})
			return err
		},
		"written hex":     write(NewByteString(many("x")), Bytea, nil),
		"written octal":   write(NewByteString(many("x")), Bytea, &Format{ByteaEscape: true}),
		"written array":   write(numbers, Int8Array, nil),
		"written element": write(NewArray(Text, []Datum{NewText(many(`"`))}), TextArray, nil),
		"written row":     write(row, Record, nil),
		"written binary":  func(m WorkMeter) error { return ChargeBytes(m, len(AppendBinaryMetered(nil, numbers, Int8Array, m))) },
	} {
		all := &failingMeter{allowed: 1 << 30}
		if err := work(all); err != nil || all.asked < long/meterChunkBytes-2 {
			t.Errorf("%s: the meter was charged %d times; error: %.80v", name, all.asked, err)
		}
		for _, allowed := range []int{0, all.asked / 2, all.asked - 1} {
			m := &failingMeter{allowed: allowed}
			if err := work(m); !errors.Is(err, context.Canceled) || m.asked > allowed+4 {
				t.Errorf("%s: meter failed after %d of %d charges: got %.80v after %d charges", name, allowed, all.asked, err, m.asked)
			}
		}
	}
}

// Each pass over a long JSON text charges the meter, regardless of the text's content.
func TestJSONPassesAreCancelable(t *testing.T) {
	const pieces = 12
	blanks, escapes := strings.Repeat(" ", pieces*meterChunkBytes), strings.Repeat(`\/`, pieces*meterChunkBytes/2)
	for text, passes := range map[string]int{"[" + blanks + "1]": 3, `"` + escapes + `"`: 4, `{"` + escapes + `": 1}`: 5} {
		all := &failingMeter{allowed: 1 << 30}
		if _, err := ParseBinary([]byte("\x01"+text), JSONB, &Format{Meter: all}); err != nil || all.asked < passes*(pieces-1) {
			t.Errorf("%.8s: the meter was charged %d times; error: %.80v", text, all.asked, err)
		}
		for allowed := range all.asked {
			if _, err := ParseBinary([]byte("\x01"+text), JSONB, &Format{Meter: &failingMeter{allowed: allowed}}); !errors.Is(err, context.Canceled) {
				t.Errorf("%.8s: meter failed after %d charges: got %.80v", text, allowed, err)
			}
		}
	}
}

func TestJSONBEscapesAreNormalized(t *testing.T) {
	const text, want = `"\/\u0041\u000a\u0001\u0022\u005c\\u\ud83d\ude00\u00e4\t\""`, `"/A\n\u0001\"\\\\u😀ä\t\""`
	if got, err := NormalizeJSON("{" + text + ":" + text + "}"); err != nil || got != "{"+want+": "+want+"}" {
		t.Errorf("got %s, %v", got, err)
	}
}

// CheckText accepts a multibyte character that spans two chunks, and detects invalid bytes at a chunk boundary.
func TestCheckTextAcrossChunks(t *testing.T) {
	for before := meterChunkBytes - 5; before <= meterChunkBytes; before++ {
		for _, s := range []string{"😀€ä", "😀\x80", "\xf0\x9f\x98a", "\x80\x80\x80\x80\x80", "ä\x00"} {
			if got, want := CheckText(strings.Repeat("a", before)+s+"abcdef"), CheckText(s+"abcdef"); fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%q after %d bytes: %v, want %v", s, before, got, want)
			}
		}
	}
}

func TestByteOffset(t *testing.T) {
	text := []rune(strings.Repeat("aä€😀bcdefghij", 4))
	for n := range len(text) + 10 {
		if offset, missing := byteOffset(string(text), n); offset != len(string(text[:min(n, len(text))])) || missing != max(n-len(text), 0) {
			t.Errorf("%d characters: offset %d, %d are missing", n, offset, missing)
		}
	}
}

func TestShortTypesRejectLongInput(t *testing.T) {
	for _, typ := range []Type{Int4, Float8, Bool, RegClass, Interval, Inet, Int8Array} {
		text := strings.Repeat("0", maxShortText+1)
		if typ.IsArray() {
			text = "{" + text + "}"
		}
		if _, err := ParseText(text, typ, nil); pgerror.As(err) == nil || pgerror.As(err).Code != pgerror.ProgramLimitExceeded {
			t.Errorf("%s: %.80v", typ, err)
		}
	}
	if _, err := ParseText(strings.Repeat("9", maxShortText+1), Numeric, nil); fmt.Sprint(err) != numericOverflow().Error() {
		t.Errorf("numeric: %.80v", err)
	}
}

// Parsing and formatting the longest numeric charge the meter several times, so they can be canceled.
func TestLongNumericsAreCancelable(t *testing.T) {
	text := "-7" + strings.Repeat("0", MaxNumericDigits-1) + "." + strings.Repeat("3", MaxNumericScale)
	read, written := &failingMeter{allowed: 1 << 30}, &failingMeter{allowed: 1 << 30}
	d, err := ParseText(text, Numeric, &Format{Meter: read})
	if err != nil || string(AppendTextMetered(nil, &d, Numeric, nil, written)) != text || read.asked < 3 || written.asked < 2 {
		t.Errorf("the meters were charged %d and %d times; error: %v", read.asked, written.asked, err)
	}
	if _, err := ParseText(text, Numeric, &Format{Meter: &failingMeter{}}); !errors.Is(err, context.Canceled) {
		t.Errorf("with a failing meter: %.80v", err)
	}
}

// The cached summary of a long array agrees with a scan of its elements.
func TestSummaryOfLongArray(t *testing.T) {
	for _, elems := range [][]Datum{{NewInt(1), Null}, {NewText("abc"), NewChar("a  ")}, {NewInt(1), NewText("")}} {
		sizes := func(n int) [3]int64 {
			d := NewArray(Text, slices.Repeat(elems, n))
			if d.ElemsAre(elems[0].kind) != (elems[1].IsNull() || elems[1].kind == elems[0].kind) {
				t.Errorf("%d times %v: wrong kinds", n, elems)
			}
			return [3]int64{d.MemoryBytes(), d.MinOutputBytes(), TupleBytes([]Datum{d})}
		}
		one, two := sizes(1), sizes(2)
		for i, got := range sizes(minSummarizedLen) {
			if want := one[i] + (minSummarizedLen-1)*(two[i]-one[i]); got != want {
				t.Errorf("%v: size %d is %d, want %d", elems, i, got, want)
			}
		}
	}
}
