package spelling

import "testing"

func TestDistance(t *testing.T) {
	for _, c := range []struct {
		wrong, name      string
		whole, beginning int
	}{
		{"", "", 0, 0}, {"abc", "abc", 0, 0}, {"", "abc", 3, 0}, {"abc", "", 3, 3}, {"kitten", "sitting", 3, 2},
		{"listn", "listen-addresses", 11, 1}, {"größe", "grösse", 2, 2}, {"ab", "ba", 2, 1},
	} {
		if whole, beginning := Distance(c.wrong, c.name); whole != c.whole || beginning != c.beginning {
			t.Errorf("%q, %q: %d, %d, want %d, %d", c.wrong, c.name, whole, beginning, c.whole, c.beginning)
		}
	}
}
