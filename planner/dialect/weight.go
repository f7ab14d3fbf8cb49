package dialect

import "context"

// What reading and planning takes, as measured: lists of numbers and rows of VALUES are the
// heaviest words, strings are copied a few times.
const (
	weightOfByte = 8
	weightOfWord = 200
)

// Weight is about the memory, in bytes, that a query string takes while it is read and
// planned, with its plan. It looks no further than Parse would, and no further than Parse will where ctx ends.
func Weight(ctx context.Context, query string) int64 {
	weight := weightOfByte * int64(len(query))
	if len(query) < 1024 { // not worth a look: a word in three bytes
		return weight + weightOfWord*int64(len(query))/3
	}
	l := newLexer(ctx, query)
	for range MaxTokens {
		t, err := l.next()
		if err != nil || t.kind == kindEnd {
			break
		}
		weight += weightOfWord
	}
	return weight
}
