package bind

import (
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
)

// splitText splits the text of a view or a policy at the names that it uses, and expands its stars. The text begins offset
// characters into the statement.
//
// pg_dump copies the result into a script that a superuser runs, so no part of a comment or a literal may become SQL.
// Therefore only whole tokens are replaced, and a replacement never touches a neighbouring word or literal.
func (n *storedNames) splitText(ctx context.Context, text string, offset int) (parts []string, uses []catalog.NameReference, err error) {
	tokens, err := lexer.Tokens(ctx, text)
	if err != nil {
		return nil, nil, WithoutPosition(err)
	}
	source := tokenized{text, tokens}
	slices.SortStableFunc(n.edits, func(a, b textEdit) int { return a.at - b.at })
	edits := n.edits
	var part strings.Builder
	done, separate := int32(0), false // separate: a word must not follow the previous token directly
	for i := 0; i < len(tokens); i++ {
		first := tokens[i]
		part.WriteString(text[done:first.Start])
		at := offset + int(first.Char)
		for len(edits) > 0 && edits[0].at < at { // an expression can be bound twice
			edits = edits[1:]
		}
		edited := len(edits) > 0 && edits[0].at == at
		if i > 0 && first.Start == done && (separate && !first.IsPunctuation() || edited && !tokens[i-1].IsPunctuation()) {
			part.WriteByte(' ')
		}
		switch {
		case !edited:
			part.WriteString(source.at(i))
		case edits[0].star == nil:
			use := edits[0].use
			for first.Kind != lexer.KindString && source.at(i+1) == "." && i+2 < len(tokens) {
				i += 2
			}
			use.Text = text[first.Start:tokens[i].End]
			parts, uses = append(parts, part.String()), append(uses, use)
			part.Reset()
		case strings.EqualFold(source.at(i), "TABLE"):
			part.WriteString("SELECT " + strings.Join(edits[0].star, ", ") + " FROM")
		default:
			closing := "" // the parentheses of (t).* stay around the first column
			for ; i < len(tokens) && source.at(i) != "*"; i++ {
				if source.at(i) == ")" {
					closing += ")"
				}
			}
			columns := slices.Clone(edits[0].star)
			if i == len(tokens) || len(columns) == 0 && closing != "" {
				return nil, nil, errStar()
			}
			if len(columns) > 0 {
				columns[0] += closing
			}
			part.WriteString(strings.Join(columns, ", "))
		}
		// psql would replace :name in the slice a[1:name] with the value of its variable.
		done, separate = tokens[i].End, edited || source.at(i) == ":" && !source.isNumber(i+1)
	}
	return append(parts, part.String()+text[done:]), uses, nil
}

func errStar() error {
	return pgerror.NotSupported("this * in a view").WithHint("List the columns explicitly.")
}

// tokenized is a text with its tokens.
type tokenized struct {
	text   string
	tokens []lexer.Token
}

// at returns token i as it was written, or "" if there is none.
func (t tokenized) at(i int) string {
	if i >= len(t.tokens) {
		return ""
	}
	return t.text[t.tokens[i].Start:t.tokens[i].End]
}

func (t tokenized) isNumber(i int) bool {
	s := t.at(i)
	return s != "" && s[0] >= '0' && s[0] <= '9'
}
