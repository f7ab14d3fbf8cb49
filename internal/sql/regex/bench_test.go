package regex

import (
	"regexp"
	"testing"
)

// BenchmarkSearch searches a short string, as a statement does for each row. For comparison it also runs the
// standard library's engine, which does not implement PostgreSQL's match preference rules.
func BenchmarkSearch(b *testing.B) {
	const pattern, text = `(\w+)@(\w+)\.com`, "a message from somebody, perhaps ada@example.com, of 1843"
	re, err := Compile(pattern, "")
	if err != nil {
		b.Fatal(err)
	}
	standard := regexp.MustCompile(pattern)
	for _, c := range []struct {
		name   string
		search func() bool
	}{
		{"matches", func() bool { found, err := re.Matches(&workBudget{left: 1 << 40}, text); return found && err == nil }},
		{"matches-standard", func() bool { return standard.MatchString(text) }},
		{"groups", func() bool { m, err := re.First(&workBudget{left: 1 << 40}, text); return len(m) == 6 && err == nil }},
		{"groups-standard", func() bool { return len(standard.FindStringSubmatchIndex(text)) == 6 }},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if !c.search() {
					b.Fatal("no match")
				}
			}
		})
	}
}
