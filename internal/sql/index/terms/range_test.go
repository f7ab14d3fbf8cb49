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
			a, _ := stored.Hull()
			b, _ := operand.Hull()
			meet := !a.Before(b) && !b.Before(a) || a.Touches(b) || b.Touches(a)
			for op, holds := range map[Operator]bool{Overlaps: meet, Before: a.Before(b), After: b.Before(a)} {
				if holds && !lookupFinds(t, scope, op, operand, stored) {
					t.Fatalf("a lookup of %v with operator %d misses %v", operand, op, stored)
				}
			}
		}
	}
}

func lookupFinds(t *testing.T, scope string, op Operator, operand, stored datum.Datum) bool {
	terms := termsOfRange(t, scope, stored)
	return slices.ContainsFunc(ScopedClauses(0, scope, op, operand)[0].Terms, func(wanted command.Term) bool {
		return slices.ContainsFunc(terms, func(term string) bool { return strings.HasPrefix(term, wanted.Key) })
	})
}

func TestLongLookupsStopNearTheirEnds(t *testing.T) {
	for _, c := range []struct{ operand, missed string }{
		{"[1000,)", "[990,999)"}, {"(,-1000]", "[-990,-980)"}, {"[1000000000,4000000000000000000)", "[999900000,999900010)"},
	} {
		ranges := datum.RangeTypes[1].Range
		if lookupFinds(t, "", Overlaps, parse(t, c.operand, ranges), parse(t, c.missed, ranges)) {
			t.Errorf("a lookup of %s reads %s", c.operand, c.missed)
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
