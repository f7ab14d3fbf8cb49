package rule

import "testing"

func TestEveryRuleIsDisabledByItsName(t *testing.T) {
	for _, r := range All() {
		s, err := ParseDisabled(r.String())
		if err != nil {
			t.Fatal(err)
		}
		for _, other := range All() {
			if got, want := s.Enabled(other), other != r; got != want {
				t.Errorf("after disabling %q, rule %d is enabled: %t, want %t", r, other, got, want)
			}
		}
	}
}

func TestParseDisabled(t *testing.T) {
	for list, want := range map[string]Set{
		"":                      {},
		"HashJoin, PlanVariant": Set{}.Without(HashJoin, PlanVariant),
		"all":                   Set{}.Without(All()...),
	} {
		if got, err := ParseDisabled(list); got != want || err != nil {
			t.Errorf("ParseDisabled(%q) = %v, %v; want %v", list, got, err, want)
		}
	}
	if _, err := ParseDisabled("HashJoin, RowSecurity"); err == nil {
		t.Error("ParseDisabled accepted an unknown name")
	}
}

func TestApplyRecordsOnlyEnabledRules(t *testing.T) {
	before := HashJoin.Firings()
	if !(Set{}).Apply(HashJoin) || (Set{}).Without(HashJoin).Apply(HashJoin) {
		t.Error("Apply disagrees with the set")
	}
	if got := HashJoin.Firings() - before; got != 1 {
		t.Errorf("recorded %d firings, want 1", got)
	}
}

func TestDistort(t *testing.T) {
	if got := (Set{}).Distort(5, 100, 1); got != 5 {
		t.Errorf("without a seed, 5 became %g", got)
	}
	low, high := 0, 0
	for seed := range uint32(100) {
		switch got := (Set{}).WithSeed(seed+1).Distort(1, 100, 1); {
		case got < 0.01 || got > 100:
			t.Errorf("seed %d gave the factor %g, want one between 0.01 and 100", seed+1, got)
		case got < 0.1:
			low++
		case got > 10:
			high++
		}
	}
	if low < 10 || high < 10 {
		t.Errorf("100 seeds gave %d small and %d large factors, want about 25 of each", low, high)
	}
}
