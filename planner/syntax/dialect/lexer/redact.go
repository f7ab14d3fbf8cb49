package lexer

import (
	"context"
	"strings"
)

// Redact formats a statement on one line for display. It removes the comments and masks string literals. If the
// second argument is a keyword, only the literals that directly follow that keyword are masked. If that argument is
// empty, all string literals are masked.
//
// A literal that may hold the credentials of a URL is always masked, and so are the later literals, which may continue
// it. If such a URL is not quoted, the result ends before its credentials.
func Redact(text, after string) string {
	l := newLexer(context.Background(), text)
	var b strings.Builder
	end, follows, afterURL := int32(0), false, false
	for {
		t, err := l.next()
		if err != nil || t.Kind == KindEnd {
			return b.String()
		}
		if t.Start > end && end > 0 {
			b.WriteByte(' ')
		}
		end = t.End
		switch quoted := t.Kind == KindString || text[t.Start] == '"'; {
		case quoted && MayHoldCredentials(text[t.Start:t.End]):
			afterURL = true
			b.WriteString("'...'")
		case t.Kind == KindString && (after == "" || follows || afterURL):
			b.WriteString("'...'")
		case !quoted && (strings.HasPrefix(text[t.End:], "://") || MayHoldCredentials(text[t.Start:t.End])):
			return b.String() + "..."
		default:
			b.WriteString(text[t.Start:t.End])
		}
		follows = t.IsWord(after)
	}
}

// MayHoldCredentials reports whether text contains the URL of an S3 bucket, the name of one of its secret parameters,
// an encryption key, or any URL that is followed by an at sign, as in https://user:password@host.
func MayHoldCredentials(text string) bool {
	text = strings.ToLower(text)
	_, address, _ := strings.Cut(text, "://")
	return strings.Contains(text, "s3://") || strings.Contains(text, "aws_secret_access_key") || strings.Contains(text, "aws_session_token") ||
		strings.Contains(text, "age-secret-key-") || strings.Contains(address, "@")
}
