package dialect

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/internal/timeslice"
)

// Split divides a query string into statements at the semicolons, and drops empty statements. It only tokenizes the
// text, so Parse may still reject a statement that Split returns.
func Split(ctx context.Context, query string) ([]session.StatementText, error) {
	if err := checkText(ctx, query); err != nil {
		return nil, err
	}
	l := newLexer(ctx, query)
	if search := l; search.index(0, ';') < 0 && search.canceler.err == nil {
		return splitOne(ctx, query)
	}
	var texts []session.StatementText
	first, last := token{}, token{}
	words := 0
	for {
		t, err := l.next()
		if err != nil {
			return nil, err
		}
		end := t.kind == kindEnd
		if end || t.isSymbol(";") {
			if words > 0 {
				if !end {
					last = t // errors at the end of a statement point at its semicolon
				}
				texts = append(texts, session.StatementText{SQL: detachedSubstring(query, int(first.start), int(last.end)), Offset: int(first.char) - 1})
			}
			if end {
				return texts, nil
			}
			words = 0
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
	if err = cmp.Or(l.canceler.err, err); err != nil {
		return nil, err
	}
	if l.pos == len(query) {
		return nil, nil
	}
	return []session.StatementText{{SQL: detachedSubstring(query, l.pos, len(query)), Offset: offset}}, nil
}

// scanAll tokenizes one statement, which may be followed only by semicolons. It links each parenthesis and bracket
// to its partner through token.match. Unmatched ones are left for the parser to reject.
func scanAll(ctx context.Context, text string) ([]token, error) {
	if err := checkText(ctx, text); err != nil {
		return nil, err
	}
	l := newLexer(ctx, text)
	toks := make([]token, 0, 16+min(len(text)/6, 1024))
	var open []int32
	var semicolon *token
	for {
		t, err := l.next()
		if err != nil {
			return nil, err
		}
		if t.isSymbol(";") {
			if semicolon == nil && len(toks) > 0 {
				semicolon = &token{kind: kindEnd, start: t.start, end: t.end, char: t.char, match: -1}
			}
			continue
		}
		if t.kind == kindEnd {
			if semicolon != nil {
				t = *semicolon
			}
			toks = l.appendToken(toks, t)
			return toks, l.canceler.err
		}
		if semicolon != nil {
			return nil, pgerror.New(pgerror.SyntaxError, "cannot insert multiple commands into a prepared statement")
		}
		if len(toks) >= MaxTokens {
			return nil, errTooLong("words", MaxTokens)
		}
		if len(text) > maxRetainedBytes && len(t.text) < maxCopiedTokenBytes && (t.kind == kindIdent || t.kind == kindString && len(toks) > 0 && !toks[0].isWord("insert")) {
			t.text = strings.Clone(t.text) // names and definitions outlive the statement; row values get encoded
		}
		if t.kind == kindSymbol && len(t.text) == 1 {
			switch t.text[0] {
			case '(', '[':
				if open = append(open, int32(len(toks))); len(open) > MaxDepth {
					return nil, errTooDeep(int(t.char))
				}
			case ')', ']':
				if n := len(open); n > 0 {
					t.match = open[n-1]
					toks[open[n-1]].match = int32(len(toks))
					open = open[:n-1]
				}
			}
		}
		toks = l.appendToken(toks, t)
	}
}

// appendToken appends t, the token that was just read, to toks. If the context is canceled while the slice grows,
// it drops t, and the next call of next fails.
func (l *lexer) appendToken(toks []token, t token) []token {
	if len(toks) < cap(toks) {
		return append(toks, t)
	}
	all := float64(len(toks)) * float64(len(l.src)) / float64(max(l.pos, 1)) // estimated total number of tokens
	grown, err := timeslice.Grow(l.canceler.ctx, toks, max(0, min(int(all*1.05), 4*len(toks))-len(toks))+16)
	if err != nil {
		_ = l.canceler.check()
		return toks
	}
	return append(grown, t)
}

// appendDoubling appends to a list that may get long. It doubles the capacity, whereas append grows a large slice
// by only a quarter.
func appendDoubling[T any](list []T, x T) []T {
	if len(list) == cap(list) {
		list = slices.Grow(list, max(len(list), 1))
	}
	return append(list, x)
}

const (
	maxRetainedBytes    = 4 << 10 // how many extra bytes of a query a substring may keep in memory
	maxCopiedTokenBytes = 1 << 20 // longer tokens are not copied
)

// detachedSubstring returns query[start:end]. It makes a copy if the substring would otherwise keep a much larger
// query in memory, because statements outlive the messages that carried them.
func detachedSubstring(query string, start, end int) string {
	if p := query[start:end]; len(query)-len(p) < maxRetainedBytes {
		return p
	}
	return strings.Clone(query[start:end])
}
