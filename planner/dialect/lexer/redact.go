package lexer

import (
	"context"
	"strings"
)

// Redact formats a statement on one line for display. It removes the comments and masks string literals. If the
// second argument is a keyword, only the literals that directly follow that keyword are masked. If that argument is
// empty, all string literals are masked.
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
