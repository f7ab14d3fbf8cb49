package dialect

import "context"

// Token locates a token of a text by byte offsets.
type Token struct {
	Start, End int32
	Char       int32 // the offset of Start in characters
	String     bool  // a string literal, in any kind of quotes
	// Punctuation is set for operators and punctuation, which need no white space to separate them from a name.
	Punctuation bool
}

// Tokens returns the tokens of text. Comments and white space are not tokens.
func Tokens(ctx context.Context, text string) ([]Token, error) {
	l := newLexer(ctx, text)
	var list []Token
	for {
		t, err := l.next()
		if err != nil || t.kind == kindEnd {
			return list, err
		}
		list = append(list, Token{Start: t.start, End: t.end, Char: t.char - 1, String: t.kind == kindString, Punctuation: t.kind == kindOp || t.kind == kindSymbol})
	}
}
