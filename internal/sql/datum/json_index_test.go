package datum

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
)

// limitedMeter counts work, and fails once it exceeds a limit that is not 0.
type limitedMeter struct{ spent, limit int64 }

func (m *limitedMeter) Spend(units int64) error {
	if m.spent += units; m.limit > 0 && m.spent > m.limit {
		return errors.New("over the limit")
	}
	return nil
}

// largeDocument returns an array or object whose members have very different sizes.
func largeDocument(t *testing.T, rng *rand.Rand, object bool, members int) Datum {
	list := make([]string, members)
	for i := range list {
		switch n := rng.IntN(100); {
		case n == 0 && members > 400:
			nested := largeDocument(t, rng, rng.IntN(2) == 0, 400)
			list[i] = nested.Text()
		case n < 10:
			list[i] = `"` + strings.Repeat(`]\"`, rng.IntN(200)) + `"`
		default:
			list[i] = []string{"1", "-2.50", "null", "true", "[]", `{"a": [1]}`, `""`}[n%7]
		}
		if object {
			list[i] = fmt.Sprintf(`"%s%d": %s`, []string{"", "é", `\"`, `\n`, `\u0001:`}[rng.IntN(5)], i, list[i])
		}
	}
	text := "[" + strings.Join(list, ",") + "]"
	if object {
		text = "{" + text[1:len(text)-1] + "}"
	}
	d, err := ParseText(text, JSONB, nil)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// checkSearches compares the lookups in v with the members that an iteration yields.
func checkSearches(t *testing.T, v JSONDocument) {
	check := func(what any, got JSONDocument, ok bool, want JSONValue) {
		if !ok || got.Raw() != want.Raw() {
			t.Errorf("member %#v is %.30q, %v; want %.30q", what, got.Raw(), ok, want.Raw())
		} else if got.index != nil {
			checkSearches(t, SearchJSON(got.JSONB(), nil))
		}
	}
	n, i := v.JSONValue.Len(), 0
	for want := range v.Elements() {
		for _, at := range []int{i, i - n} {
			got, ok := v.Element(at)
			check(at, got, ok, want)
		}
		i++
	}
	for name, want := range v.Fields() {
		got, ok := v.Field(name)
		check(name, got, ok, want)
		if _, ok := v.Field(name[:len(name)-1] + "x"); ok {
			t.Errorf("found an absent key next to %q", name)
		}
	}
	_, beforeElements := v.Element(-n - 1)
	_, afterElements := v.Element(n)
	_, beforeKeys := v.Field("")
	_, afterKeys := v.Field(strings.Repeat("z", 20))
	if beforeElements || afterElements || beforeKeys || afterKeys || v.Len() != n {
		t.Errorf("%.30q: found a member outside the document, or length %d instead of %d", v.Raw(), v.Len(), n)
	}
}

func TestJSONIndexFindsAllMembers(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, members := range []int{0, 1, 100, 1000} {
		for _, object := range []bool{false, true} {
			d := largeDocument(t, rng, object, members)
			var readers sync.WaitGroup
			for range 2 { // a cached plan shares its constants
				readers.Go(func() { checkSearches(t, SearchJSON(d, nil)) })
			}
			readers.Wait()
		}
	}
}

func TestJSONIndexBoundsWork(t *testing.T) {
	const members = 4000
	inner := largeDocument(t, rand.New(rand.NewPCG(1, 2)), false, members)
	d, meter := NewJSONB(`{"a": `+inner.Text()+`}`), &limitedMeter{}
	for i := range members {
		list, _ := SearchJSON(d, meter).Field("a")
		SearchJSON(list.JSONB(), meter).Element(i)
	}
	if limit := int64(20*len(d.Text()) + 2*markSpacing*members); meter.spent > limit {
		t.Errorf("reading each element took %d units of work, want at most %d", meter.spent, limit)
	}
}

func TestInterruptedJSONIndexIsDiscarded(t *testing.T) {
	d := largeDocument(t, rand.New(rand.NewPCG(1, 2)), true, 1000)
	for range scansBeforeIndex {
		SearchJSON(d, nil).Len()
	}
	SearchJSON(d, &limitedMeter{limit: 1000}).Len()
	checkSearches(t, SearchJSON(d, nil))
}

// Sizes decide the work that a log entry is charged, so the index must not affect them.
func TestJSONIndexIsInvisible(t *testing.T) {
	indexed := largeDocument(t, rand.New(rand.NewPCG(1, 2)), false, 4000)
	checkSearches(t, SearchJSON(indexed, nil))
	plain := Datum{kind: KindJSONB, s: indexed.s}
	a, b := []Datum{indexed}, []Datum{plain}
	if indexed.MemoryBytes() != plain.MemoryBytes() || indexed.cost() != plain.cost() || TupleBytes(a) != TupleBytes(b) {
		t.Error("the index changes the size of the value")
	}
	if got, err := AppendTupleCancelable(context.Background(), nil, a); err != nil || !bytes.Equal(got, AppendTuple(nil, b)) {
		t.Errorf("the index changes the encoding of the value: %d bytes, %v", len(got), err)
	}
}
