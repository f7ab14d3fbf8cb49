package dialect

import (
	"strings"

	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// do parses DO [LANGUAGE plpgsql] 'block'.
func (p *parser) do() (ast.Statement, error) {
	d := &ast.Do{Pos: at(p.advance())}
	var body *lexer.Token
	for p.tok().Kind != lexer.KindEnd {
		switch t := p.tok(); {
		case p.acceptWord("language"):
			name := p.tok()
			if _, err := p.colID(); err != nil && name.Kind != lexer.KindString {
				return nil, err
			} else if err != nil {
				p.i++
			}
			if strings.ToLower(name.Text) != "plpgsql" {
				return nil, p.unsupported(at(name), "DO in language %s", name.Text)
			}
		case t.Kind == lexer.KindString && body == nil:
			body = t
			p.i++
		default:
			return nil, p.syntaxError()
		}
	}
	if body == nil {
		return nil, p.syntaxError()
	}
	d.Source = body.Text
	return d, nil
}
