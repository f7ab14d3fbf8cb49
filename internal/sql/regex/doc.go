// Package regex implements PostgreSQL's advanced regular expressions (AREs). It is safe to use on untrusted
// patterns and input.
//
//	re, err := regex.Compile("^(a|b)+", "i")
//	found, err := re.Matches(budget, text)
//
// Compile translates a pattern into a program of Go's regexp/syntax package. A search runs that program as a lazily
// built DFA, so one scan takes time linear in the input. The search charges its work and memory to a Budget, which
// can stop it. Unsupported features are rejected with 0A000.
package regex

// Budget limits the work and memory of a search. If Spend or Reserve fails, the search ends with that error.
type Budget interface {
	// Spend charges for work that is about to be done. One unit is roughly the cost of reading one byte.
	Spend(units int64) error
	// Reserve reserves memory before it is allocated.
	Reserve(bytes int64) error
	// Index is like strings.Index, but also returns -1 if the search must stop.
	Index(s, sub string) int
}
