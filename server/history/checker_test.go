package history

import "testing"

func TestDetectsForgottenWrites(t *testing.T) {
	history := []Position{{"dir", 5, "five", 10}, {"dir", 6, "six", 3}, {"dir", 7, "seven", 0}}
	for name, c := range map[string]struct {
		seen Position
		want bool
	}{
		"nothing was seen":                {Position{}, false},
		"the current start":               {Position{"dir", 7, "seven", 0}, false},
		"the end of an earlier start":     {Position{"dir", 6, "six", 3}, false},
		"the middle of an earlier start":  {Position{"dir", 5, "five", 4}, false},
		"a start before the history":      {Position{"dir", 4, "four", 99}, false},
		"a member that this one replaces": {Position{"other", 9, "nine", 1}, false},
		"progress that the copy lacks":    {Position{"dir", 6, "six", 4}, true},
		"a start with the same number":    {Position{"dir", 7, "other", 0}, true},
		"a later start":                   {Position{"dir", 9, "nine", 0}, true},
	} {
		if got := hasForgotten(history, c.seen); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
