package datum

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestArrayBufferKeepsItsSummary(t *testing.T) {
	const capacity = 2 * minSummarizedLen
	original := NewArray(Text, slices.Repeat([]Datum{NewText("old")}, minSummarizedLen))
	b, err := NewArrayBuffer(original, make([]Datum, 0, capacity), nil)
	if err != nil {
		t.Fatal(err)
	}
	b.Put(0, []Datum{Null}).MarkChecked("check")
	for i, at := range []int{0, minSummarizedLen, minSummarizedLen + 9, 1, capacity - 2} {
		b.Put(5, []Datum{Null})
		d := b.Put(at, []Datum{NewText(strings.Repeat("x", 100*i)), Null})
		elems := d.Array().Elems
		got, want := d.x.summary(), NewArray(Text, elems).x.summary()
		want.memory += int64(capacity-len(elems)) * SlotBytes
		want.check, want.changed = "check", []int32{5, int32(at), int32(at + 1)}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("after Put(%d), the summary is %+v, want %+v", at, got, want)
		}
		if n := len(slices.Collect(d.Unchecked("other"))); n != len(elems) {
			t.Errorf("%d elements need another check, want all %d", n, len(elems))
		}
		d.MarkChecked("check")
	}
	if got := original.Array().Elems[0].Text(); got != "old" {
		t.Errorf("the original array starts with %q, want it unchanged", got)
	}
}
