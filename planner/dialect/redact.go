package dialect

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
		if err != nil || t.kind == kindEnd {
			return b.String()
		}
		if t.start > end && end > 0 {
			b.WriteByte(' ')
		}
		if end = t.end; t.kind == kindString && (after == "" || follows) {
			b.WriteString("'...'")
		} else {
			b.WriteString(text[t.start:t.end])
		}
		follows = t.isWord(after)
	}
}
