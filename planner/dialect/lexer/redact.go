package lexer

import (
	"context"
	"strings"
)

// Redact formats a statement on one line for display. It removes the comments and masks string literals. If the
// second argument is a keyword, only the literals that directly follow that keyword are masked. If that argument is
// empty, all string literals are masked. A literal that may hold the credentials of a backup URL is always masked.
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
		if end = t.End; t.Kind == KindString && (after == "" || follows) || MayHoldCredentials(text[t.Start:t.End]) && (t.Kind == KindString || text[t.Start] == '"') {
			b.WriteString("'...'")
		} else {
			b.WriteString(text[t.Start:t.End])
		}
		follows = t.IsWord(after)
	}
}

// MayHoldCredentials reports whether text contains the URL of an S3 bucket, or the name of one of its secret
// parameters.
func MayHoldCredentials(text string) bool {
	text = strings.ToLower(text)
	return strings.Contains(text, "s3://") || strings.Contains(text, "aws_secret_access_key=") || strings.Contains(text, "aws_session_token=")
}
