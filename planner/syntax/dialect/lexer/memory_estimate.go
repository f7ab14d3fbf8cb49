package lexer

import "context"

// The measured memory use of parsing and planning, in bytes. Tokens cost the most in lists of numbers and in the
// rows of VALUES. Strings are copied a few times.
const (
	memoryPerByte  = 8
	memoryPerToken = 200
)

// EstimateMemory returns the approximate number of bytes needed to parse and plan a query string, including the
// plan itself. It stops counting at the point where Parse would stop: at a lexer error, after MaxTokens tokens, or
// when ctx is canceled.
func EstimateMemory(ctx context.Context, query string) int64 {
	weight := memoryPerByte * int64(len(query))
	if len(query) < 1024 { // not worth tokenizing; assume three bytes per token
		return weight + memoryPerToken*int64(len(query))/3
	}
	l := newLexer(ctx, query)
	for range MaxTokens {
		t, err := l.next()
		if err != nil || t.Kind == KindEnd {
			break
		}
		weight += memoryPerToken
	}
	return weight
}
