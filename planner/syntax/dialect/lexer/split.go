package lexer

import (
	"cmp"
	"context"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/session"
)

// Split divides a query string into statements at the semicolons outside BEGIN ATOMIC, and drops empty statements. It
// only tokenizes the text, so Parse may still reject a statement that Split returns.
func Split(ctx context.Context, query string) ([]session.StatementText, error) {
	if err := checkText(ctx, query); err != nil {
		return nil, err
	}
	l := newLexer(ctx, query)
	if search := l; search.index(0, ';') < 0 && search.canceled == nil {
		return splitOne(ctx, query)
	}
	var texts []session.StatementText
	first, last := Token{}, Token{}
	words, body := 0, atomicBody{}
	for {
		t, err := l.next()
		if err != nil {
			return nil, err
		}
		end := t.Kind == KindEnd
		if end || !body.next(&t) && t.IsSymbol(";") {
			if words > 0 {
				if !end {
					last = t // errors at the end of a statement point at its semicolon
				}
				texts = append(texts, session.StatementText{SQL: DetachedSubstring(query, int(first.Start), int(last.End)), Offset: int(first.Char) - 1})
			}
			if end {
				return texts, nil
			}
			words, body = 0, atomicBody{}
			continue
		}
		if words == 0 {
			first = t
		}
		if words++; words > MaxTokens {
			return nil, errTooLong("words", MaxTokens)
		}
		last = t
	}
}

// splitOne is the fast path of Split for a query without semicolons. It scans only up to the first token.
func splitOne(ctx context.Context, query string) ([]session.StatementText, error) {
	l := newLexer(ctx, query)
	err := l.skipSpace()
	offset := l.charAt(l.pos) - 1
	if err = cmp.Or(l.canceled, err); err != nil {
		return nil, err
	}
	if l.pos == len(query) {
		return nil, nil
	}
	return []session.StatementText{{SQL: DetachedSubstring(query, l.pos, len(query)), Offset: offset}}, nil
}

const (
	maxRetainedBytes    = 4 << 10 // how many extra bytes of a query a substring may keep in memory
	maxCopiedTokenBytes = 1 << 20 // longer tokens are not copied
)

// DetachedSubstring returns query[start:end]. It makes a copy if the substring would otherwise keep a much larger
// query in memory, because statements outlive the messages that carried them.
func DetachedSubstring(query string, start, end int) string {
	if p := query[start:end]; len(query)-len(p) < maxRetainedBytes {
		return p
	}
	return strings.Clone(query[start:end])
}
