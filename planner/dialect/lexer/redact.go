package lexer

import (
	"context"
	"strings"
)

// Redact formats a statement on one line for display. It removes the comments and masks each string literal that
// directly follows the keyword given in after. If after is empty, it masks all string literals.
func Redact(text, after string) string {
	l := newLexer(context.Background(), text)
	var b strings.Builder
	end, follows := int32(0), false
	for {
		t, err := l.next()
		if err != nil || t.Kind == KindEnd {
			return b.String()
		}
		if t.Start > end && end > 0 {
			b.WriteByte(' ')
		}
		if end = t.End; t.Kind == KindString && (after == "" || follows) {
			b.WriteString("'...'")
		} else {
			b.WriteString(text[t.Start:t.End])
		}
		follows = t.IsWord(after)
	}
}
