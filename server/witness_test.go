package server

import "testing"

func TestDetectsForgottenWrites(t *testing.T) {
	history := []historyPosition{{"dir", 5, "five", 10}, {"dir", 6, "six", 3}, {"dir", 7, "seven", 0}}
	for name, c := range map[string]struct {
		seen historyPosition
		want bool
	}{
		"nothing was seen":                {historyPosition{}, false},
		"the current start":               {historyPosition{"dir", 7, "seven", 0}, false},
		"the end of an earlier start":     {historyPosition{"dir", 6, "six", 3}, false},
		"the middle of an earlier start":  {historyPosition{"dir", 5, "five", 4}, false},
		"a start before the history":      {historyPosition{"dir", 4, "four", 99}, false},
		"a member that this one replaces": {historyPosition{"other", 9, "nine", 1}, false},
		"progress that the copy lacks":    {historyPosition{"dir", 6, "six", 4}, true},
		"a start with the same number":    {historyPosition{"dir", 7, "other", 0}, true},
		"a later start":                   {historyPosition{"dir", 9, "nine", 0}, true},
	} {
		if got := hasForgotten(history, c.seen); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
