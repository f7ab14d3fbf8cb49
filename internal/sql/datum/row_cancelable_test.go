package datum

import (
	"bytes"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
)

// countdown is a Stopper that fails after a given number of calls.
type countdown struct{ left int }

func (c *countdown) Err() error {
	if c.left--; c.left < 0 {
		return context.Canceled
	}
	return nil
}

// The cancelable encoder produces the same bytes as the plain one for long tuples. Both encoding and decoding stop
// when they are canceled.
func TestLongTuples(t *testing.T) {
	text := strings.Repeat("0123456789", 300_000)
	numbers, words := make([]Datum, 80_000), make([]Datum, 80_000)
	for i := range numbers {
		numbers[i], words[i] = NewInt(int64(i)*int64(i)*int64(i)), NewText(text[:i%70])
	}
	words[7] = Null
	row, err := NewRecord(&RowType{Names: []string{"a", "b"}, Types: []Type{Text, Int8Array}}, []Datum{NewText(text), NewArray(Int8, numbers)})
	if err != nil {
		t.Fatal(err)
	}
	for name, values := range map[string][]Datum{
		"numbers":       {NewInt(1), NewArray(Int8, numbers), Null, NewFloat(1)},
		"words":         {NewArray(Text, words)},
		"long elements": {NewArray(Text, []Datum{NewText(text), Null, NewText(text)})},
		"many arrays":   slices.Repeat([]Datum{NewArray(Int8, numbers[:1000])}, 200),
		"many texts":    slices.Repeat([]Datum{NewText(text[:5000])}, 200),
		"texts":         {NewText(text), NewByteString(text), NewCIText(text), NewJSON(text), NewJSONB(text), NewEnum(3, text), {kind: KindText, s: text, n: 2}},
		"row":           {row},
		"rows":          {NewArray(Record, []Datum{row, row})},
		"passed on":     {encoded(AppendDatum(nil, NewText(text)))},
	} {
		want := AppendTuple([]byte("before"), values)
		got, err := AppendTupleCancelable(t.Context(), []byte("before"), values)
		if err != nil || !bytes.Equal(got, want) {
			t.Fatalf("%s: the encoding differs: %v", name, err)
		}
		tuple := want[len("before"):]
		if back, err := DecodeTupleCancelable(t.Context(), tuple, nil); err != nil || !bytes.Equal(AppendTuple(nil, back), tuple) {
			t.Errorf("%s: the values differ: %v", name, err)
		}
		if _, err := AppendTupleCancelable(&countdown{3}, nil, values); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: encoding was not canceled: %v", name, err)
		}
		if _, err := DecodeTupleCancelable(&countdown{3}, tuple, nil); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: decoding was not canceled: %v", name, err)
		}
	}
}

// Hashing, cloning and key encoding of long values have the same results with and without a meter, and stop when
// the meter fails.
func TestMeteredOperationsOnLongValues(t *testing.T) {
	text := strings.Repeat("aÄ\x00K€", 100_000)
	for name, d := range map[string]Datum{
		"text":          NewText(text),
		"citext":        NewCIText(text),
		"numbers":       NewArray(Numeric, slices.Repeat([]Datum{NewSmallNumeric(123456789, 1)}, 100_000)),
		"long elements": NewArray(Text, []Datum{NewText(text), Null, NewText(text)}),
	} {
		unlimited := &failingMeter{allowed: math.MaxInt}
		if HashMetered(1, d, unlimited) != Hash(1, d) || unlimited.asked < 5 {
			t.Errorf("%s: the hash differs, or the meter was charged %d times", name, unlimited.asked)
		}
		own, err := d.Clone(unlimited)
		if err != nil || !Equal(own, d) || own.MemoryID() == d.MemoryID() {
			t.Errorf("%s: no copy: %v", name, err)
		}
		if _, err := d.Clone(&failingMeter{asked: 1}); err == nil {
			t.Errorf("%s: copying was not canceled", name)
		}
		whole, err := AppendUntruncatedKey(nil, d, Text, unlimited)
		cut, _ := AppendKey(nil, d, Text)
		if err != nil || len(cut) > 2*MaxKeyPart || len(whole) < 4*MaxKeyPart || !bytes.Equal(cut[:MaxKeyPart], whole[:MaxKeyPart]) {
			t.Errorf("%s: keys of %d and %d bytes: %v", name, len(cut), len(whole), err)
		}
		if _, err := AppendUntruncatedKey(nil, d, Text, &failingMeter{allowed: 2}); err == nil {
			t.Errorf("%s: key encoding was not canceled", name)
		}
	}
}

// Comparing long strings in chunks has the same result as comparing them in one step.
func TestCompareLongTexts(t *testing.T) {
	const piece = 16 * meterChunkBytes
	x := strings.Repeat("x", 3*piece)
	texts := []string{x, x + "a", x[:piece], x[:piece+1], x[:piece] + "a" + x, x[:2*piece-1] + "y" + x, "y" + x}
	for _, a := range texts {
		for _, b := range texts {
			if got, want := CompareMetered(NewText(a), NewText(b), &failingMeter{allowed: math.MaxInt}), strings.Compare(a, b); got != want {
				t.Errorf("texts of %d and %d bytes: %d, want %d", len(a), len(b), got, want)
			}
		}
	}
}
