package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
)

// TestSeedsCoverAllChoices also checks that the printed flags select the same combination, even with another seed.
func TestSeedsCoverAllChoices(t *testing.T) {
	draw := func(flags string) *combination {
		cfg, err := parse(strings.Fields(flags), io.Discard)
		if err != nil {
			t.Fatalf("%s: %v", flags, err)
		}
		return cfg.combination
	}
	missing := draw("-combination").choices.drawn
	for _, f := range slices.Concat(operations, failures, crashes) {
		missing[f.name] = true
	}
	for seed := 1; seed <= 300; seed++ {
		c := draw(fmt.Sprint("-combination -seed ", seed))
		repeated := draw(c.String() + " -seed 1000")
		if repeated.choices.seed = c.choices.seed; repeated.String() != c.String() {
			t.Fatalf("the flags\n%s\nselect\n%s", c, repeated)
		}
		for name := range strings.FieldsFuncSeq(c.String(), func(r rune) bool { return strings.ContainsRune(" ,=", r) }) {
			delete(missing, name)
		}
	}
	if len(missing) > 0 {
		t.Errorf("no seed chose %v", missing)
	}
	if _, err := parse([]string{"-combination", "-choose", "trigers"}, io.Discard); err == nil {
		t.Error("a misspelled choice was accepted")
	}
}
