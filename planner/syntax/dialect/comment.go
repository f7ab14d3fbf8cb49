package dialect

import (
	"strings"

	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// commentObjectKinds lists the kinds of objects that COMMENT ON identifies by a single, possibly qualified, name.
// The kinds that belong to a schema come first.
var commentObjectKinds = [][]string{
	{"table"}, {"view"}, {"materialized", "view"}, {"sequence"}, {"index"}, {"type"}, {"domain"}, {"collation"}, {"statistics"},
	{"schema"}, {"database"}, {"role"}, {"extension"}, {"publication"},
}

// comment parses COMMENT ON.
func (p *parser) comment() (ast.Statement, error) {
	c := &ast.Comment{Pos: at(p.advance())}
	if err := p.expectWord("on"); err != nil {
		return nil, err
	}
	what := p.tok()
	known, err := p.commentTarget(c)
	switch {
	case err != nil:
		return nil, err
	case !known && what.Kind != lexer.KindKeyword:
		return nil, p.syntaxErrorAt(what)
	case !known:
		p.i = len(p.toks) - 1
		return &ast.Unsupported{Pos: c.Pos, What: "COMMENT ON " + upper(what.Text)}, nil
	}
	if err := p.expectWord("is"); err != nil {
		return nil, err
	}
	if !p.acceptWord("null") {
		c.Text, err = p.stringLiteral()
	}
	return c, err
}

// commentTarget parses the object of COMMENT ON. It returns false if ssmr does not support that kind of object.
func (p *parser) commentTarget(c *ast.Comment) (known bool, err error) {
	for _, words := range commentObjectKinds {
		if p.acceptWords(words...) {
			c.On = strings.Join(words, " ")
			c.Name, err = p.qualifiedName()
			return true, err
		}
	}
	switch kind := p.routineKindAt(0); {
	case kind != "":
		c.On = p.advance().Text
		return true, readInto(&c.Routine, func() (ast.RoutineName, error) { return p.routineName(kind) })
	case p.atOperatorAfter(0):
		c.On = p.advance().Text
		return true, readInto(&c.Operator, p.operatorWithTypes)
	case p.acceptWord("column"):
		c.On = "column"
		names, err := p.dottedNames()
		if err != nil {
			return false, err
		}
		if len(names) < 2 || len(names) > 4 {
			return false, p.syntaxError()
		}
		c.Part, names = names[len(names)-1], names[:len(names)-1]
		c.Name = ast.TableName{Pos: names[0].Pos, Name: names[len(names)-1].Name}
		if len(names) > 1 {
			c.Name.Schema = names[len(names)-2].Name
		}
		if len(names) > 2 {
			c.Name.Catalog = names[0].Name
		}
		return true, nil
	case p.atAnyWord("constraint", "policy", "trigger"):
		c.On = p.advance().Text
		if c.Part, err = p.colID(); err != nil {
			return false, err
		}
		if err := p.expectWord("on"); err != nil {
			return false, err
		}
		if p.atWord("domain") && c.On == "constraint" {
			return false, p.unsupported(p.pos(), "COMMENT ON CONSTRAINT of a domain")
		}
		c.Name, err = p.qualifiedName()
		return true, err
	}
	return false, nil
}
