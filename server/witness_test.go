package server

import "testing"

func TestHasForgotten(t *testing.T) {
	history := []position{{"dir", 5, "five", 10}, {"dir", 6, "six", 3}, {"dir", 7, "seven", 0}}
	for name, c := range map[string]struct {
		seen position
		want bool
	}{
		"nothing was seen":                {position{}, false},
		"the present start":               {position{"dir", 7, "seven", 0}, false},
		"the end of an earlier start":     {position{"dir", 6, "six", 3}, false},
		"the middle of an earlier start":  {position{"dir", 5, "five", 4}, false},
		"a start before the history":      {position{"dir", 4, "four", 99}, false},
		"a member that this one replaces": {position{"other", 9, "nine", 1}, false},
		"progress that the copy lacks":    {position{"dir", 6, "six", 4}, true},
		"a start with the same number":    {position{"dir", 7, "other", 0}, true},
		"a later start":                   {position{"dir", 9, "nine", 0}, true},
	} {
		if got := hasForgotten(history, c.seen); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
