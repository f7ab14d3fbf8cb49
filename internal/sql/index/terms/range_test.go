package terms

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
)

func termsOfRange(t *testing.T, scope string, v datum.Datum) []string {
	var set Set
	if !set.AddScoped(0, scope, v) {
		t.Fatalf("%v has no terms", v)
	}
	return set.Sorted()
}

// TestRangesThatMeetAreFound looks up random ranges of very different lengths.
func TestRangesThatMeetAreFound(t *testing.T) {
	rnd := testrand.New(t)
	for _, r := range datum.RangeTypes[1:3] {
		random := func() datum.Datum {
			first := rnd.Int64N(2<<rnd.IntN(60)) * int64(1-2*rnd.IntN(2))
			bounds := []string{fmt.Sprint(first), fmt.Sprint(first + rnd.Int64N(1<<rnd.IntN(60)))}
			if rnd.IntN(10) == 0 {
				bounds[rnd.IntN(2)] = ""
			}
			v, err := datum.ParseText("["+bounds[0]+","+bounds[1]+"]", r.Range, nil)
			if err != nil {
				t.Fatal(err)
			}
			return v
		}
		for range 5000 {
			stored, operand, scope := random(), random(), Scope([]datum.Datum{datum.NewInt(rnd.Int64())})
			found := slices.ContainsFunc(ScopedClauses(0, scope, Overlaps, operand)[0].Terms, func(wanted command.Term) bool {
				return slices.ContainsFunc(termsOfRange(t, scope, stored), func(term string) bool { return strings.HasPrefix(term, wanted.Key) })
			})
			a, _ := stored.Hull()
			b, _ := operand.Hull()
			if meet := !a.Before(b) && !b.Before(a) || a.Touches(b) || b.Touches(a); meet && !found {
				t.Fatalf("a lookup of %v misses %v", operand, stored)
			}
		}
	}
}

// TestFrozenRangeTerms has terms that are stored on disk.
func TestFrozenRangeTerms(t *testing.T) {
	for _, c := range []struct {
		position    int
		text, terms string
	}{
		{0, "empty", "e"},
		{0, "(,)", "c0 c1"},
		{0, "[7,9)", "c1000000000000000000007 c1000000000000000000010 c1000000000000000000011"},
		{2, "[-0.5,0.25]", "c0777777777777776 c0777777777777777 c1000000000000000 c1000000000000001"},
	} {
		v, _ := datum.ParseText(c.text, datum.RangeTypes[c.position].Range, nil)
		if got := strings.NewReplacer("\x00", "", "\x01", "").Replace(strings.Join(termsOfRange(t, "", v), " ")); got != c.terms {
			t.Errorf("%s has the terms %s, want %s", c.text, got, c.terms)
		}
	}
	if got, want := fmt.Sprintf("%x", Scope([]datum.Datum{datum.NewInt(1), datum.NewText("a")})), "734176ad4a285a987d"; got != want {
		t.Errorf("the scope is %s, want %s", got, want)
	}
}
