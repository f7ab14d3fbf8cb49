package lexer

import (
	"context"
	"strings"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Tokens returns the tokens of text, without a final token of kind KindEnd. Comments and white space are not tokens.
func Tokens(ctx context.Context, text string) ([]Token, error) {
	l := newLexer(ctx, text)
	var list []Token
	for {
		t, err := l.next()
		if err != nil || t.Kind == KindEnd {
			return list, err
		}
		list = append(list, t)
	}
}

// ScanStatement tokenizes one statement, which may be followed only by semicolons. It links each parenthesis and
// bracket to its partner through Token.Match. Unmatched ones are left for the parser to reject. The last token has
// kind KindEnd.
func ScanStatement(ctx context.Context, text string) ([]Token, error) {
	if err := checkText(ctx, text); err != nil {
		return nil, err
	}
	l := newLexer(ctx, text)
	toks := make([]Token, 0, 16+min(len(text)/6, 1024))
	var open []int32
	var semicolon *Token
	var body atomicBody
	for {
		t, err := l.next()
		if err != nil {
			return nil, err
		}
		if !body.next(&t) && t.IsSymbol(";") {
			if semicolon == nil && len(toks) > 0 {
				semicolon = &Token{Kind: KindEnd, Start: t.Start, End: t.End, Char: t.Char, Match: -1}
			}
			continue
		}
		if t.Kind == KindEnd {
			if semicolon != nil {
				t = *semicolon
			}
			toks = l.appendToken(toks, t)
			return toks, l.canceled
		}
		if semicolon != nil {
			return nil, pgerror.New(pgerror.SyntaxError, "cannot insert multiple commands into a prepared statement")
		}
		if len(toks) >= MaxTokens {
			return nil, errTooLong("words", MaxTokens)
		}
		if len(text) > maxRetainedBytes && len(t.Text) < maxCopiedTokenBytes && (t.Kind == KindIdent || t.Kind == KindString && len(toks) > 0 && !toks[0].IsWord("insert")) {
			t.Text = strings.Clone(t.Text) // names and definitions outlive the statement; row values get encoded
		}
		if t.Kind == KindSymbol && len(t.Text) == 1 {
			switch t.Text[0] {
			case '(', '[':
				if open = append(open, int32(len(toks))); len(open) > MaxDepth {
					return nil, TooDeepError(int(t.Char))
				}
			case ')', ']':
				if n := len(open); n > 0 {
					t.Match = open[n-1]
					toks[open[n-1]].Match = int32(len(toks))
					open = open[:n-1]
				}
			}
		}
		toks = l.appendToken(toks, t)
	}
}

// ScanBlock tokenizes a PL/pgSQL block. Unlike ScanStatement, it keeps semicolons and does not set Token.Match. The
// last token has kind KindEnd.
func ScanBlock(ctx context.Context, text string) ([]Token, error) {
	l := newLexer(ctx, text)
	var toks []Token
	for {
		t, err := l.next()
		if err == nil && len(toks) >= MaxTokens {
			err = errTooLong("words", MaxTokens)
		}
		if err != nil {
			return nil, err
		}
		if toks = l.appendToken(toks, t); t.Kind == KindEnd {
			return toks, l.canceled
		}
	}
}

// appendToken appends t, the token that was just read, to toks. If the context is canceled while the slice grows,
// appendToken drops t, and the following call of l.next fails.
func (l *lexer) appendToken(toks []Token, t Token) []Token {
	if len(toks) < cap(toks) {
		return append(toks, t)
	}
	all := float64(len(toks)) * float64(len(l.src)) / float64(max(l.pos, 1)) // estimated total number of tokens
	grown, err := timeslice.Grow(l.ctx, toks, max(0, min(int(all*1.05), 4*len(toks))-len(toks))+16)
	if err != nil {
		_ = l.checkCanceled()
		return toks
	}
	return append(grown, t)
}
