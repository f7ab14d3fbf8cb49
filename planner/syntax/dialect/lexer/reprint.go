package lexer

import (
	"context"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// Reprint prints a query or an expression from its tokens, for use within a statement of a dump. psql has its own lexer,
// and it must find the same tokens and the same end of the statement as the server. Therefore the result has no comments,
// only the plain forms of literals and quoted identifiers, and nothing that psql takes for a variable or for the limit of
// a routine's body. Indentation and the case of words are kept.
//
// A text that could reach beyond its place in the statement is returned as one string literal. That is a text with a
// lexical error, a semicolon or unbalanced parentheses.
func Reprint(text string) string {
	tokens, err := Tokens(context.Background(), text)
	if err != nil || !selfContained(tokens) {
		return sqlquote.Literal(text)
	}
	names := blockWordsUsedAsNames(tokens)
	var b strings.Builder
	for i := range tokens {
		t := &tokens[i]
		if i > 0 {
			b.WriteString(separator(&tokens[i-1], t, text[tokens[i-1].End:t.Start]))
		}
		switch source := text[t.Start:t.End]; {
		case t.Kind == KindString:
			b.WriteString(sqlquote.Literal(t.Text))
		case t.Kind == KindBits, t.Kind == KindHex:
			b.WriteString(source[:1] + sqlquote.Literal(t.Text))
		case names[i], t.Kind == KindIdent && strings.Contains(source, `"`):
			b.WriteString(sqlquote.Ident(t.Text))
		case t.IsWord("nchar"): // also the N of N'...'
			b.WriteString(t.Text)
		default:
			b.WriteString(source)
		}
	}
	return b.String()
}

// selfContained reports whether tokens has balanced parentheses and no semicolon.
func selfContained(tokens []Token) bool {
	depth := 0
	for i := range tokens {
		if depth += nesting(&tokens[i]); depth < 0 || tokens[i].IsSymbol(";") {
			return false
		}
	}
	return depth == 0
}

// nesting returns the amount by which t changes the depth of parentheses.
func nesting(t *Token) int {
	switch {
	case t.IsSymbol("("):
		return 1
	case t.IsSymbol(")"):
		return -1
	}
	return 0
}

// blockWordsUsedAsNames returns the indexes of the words BEGIN, CASE and END that must be quoted. psql finds the end of
// a routine's body by counting these words outside parentheses, even if they are names. Only pairs of CASE and END remain.
func blockWordsUsedAsNames(tokens []Token) map[int]bool {
	names := make(map[int]bool)
	var open []int
	depth := 0
	for i := range tokens {
		t := &tokens[i]
		switch depth += nesting(t); {
		case depth > 0, !t.IsWord("begin") && !t.IsWord("case") && !t.IsWord("end"):
		case t.IsWord("begin"), i > 0 && tokens[i-1].IsSymbol("."), t.IsWord("end") && len(open) == 0:
			names[i] = true
		case t.IsWord("case"):
			open = append(open, i)
		default:
			open = open[:len(open)-1]
		}
	}
	for _, i := range open {
		names[i] = true
	}
	return names
}

// separator returns the white space to print between two tokens. gap holds the white space and the comments between them.
func separator(before, after *Token, gap string) string {
	switch line := strings.LastIndexAny(gap, "\r\n"); {
	case after.Kind == KindString && (before.Kind == KindString || before.Kind == KindBits || before.Kind == KindHex):
		return " " // a line break would join the literals
	case line >= 0:
		rest := gap[line+1:]
		return "\n" + strings.TrimSuffix(rest, strings.TrimLeft(rest, " \t"))
	case gap != "":
		return " "
	case after.IsPunctuation(), after.Kind == KindInteger && before.IsPunctuation():
		return ""
	case !before.IsPunctuation(), before.Text == "&", before.Text == ":": // as in E'...', U&'...' and psql's :name
		return " "
	}
	return ""
}
