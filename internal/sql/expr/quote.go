package expr

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// QuoteIdent returns s as an identifier, quoted if necessary.
func QuoteIdent(s string) string {
	if textfn.IsPlainIdent(s) {
		return s
	}
	return sqlquote.Ident(s)
}

// CutIdent parses the identifier at the start of text, folding it to lower case unless it is quoted. An unquoted
// identifier ends at white space or at a character of separator. rest is the remaining text with surrounding white
// space removed.
func CutIdent(text, separator string) (name, rest string, ok bool) {
	quoted, isQuoted := strings.CutPrefix(text, `"`)
	if !isQuoted {
		n := strings.IndexAny(text, separator+" \t\r\n\f\v")
		if n < 0 {
			n = len(text)
		}
		return strings.ToLower(text[:n]), strings.TrimSpace(text[n:]), n > 0
	}
	for end := 0; ; end += 2 {
		n := strings.IndexByte(quoted[end:], '"')
		if n < 0 {
			return "", "", false
		}
		if end += n; !strings.HasPrefix(quoted[end:], `""`) {
			return strings.ReplaceAll(quoted[:end], `""`, `"`), strings.TrimSpace(quoted[end+1:]), true
		}
	}
}
