package dialect

import (
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// prepared parses PREPARE, EXECUTE and DEALLOCATE.
func (p *parser) prepared() (ast.Statement, error) {
	t := p.advance()
	switch t.Text {
	case "prepare":
		return p.prepare(t)
	case "execute":
		name, err := p.colID()
		if err != nil {
			return nil, err
		}
		e := &ast.Execute{Pos: at(t), Name: name.Name}
		if p.acceptSymbol("(") {
			if e.Args, err = p.exprList(); err != nil {
				return nil, err
			}
			err = p.expectSymbol(")")
		}
		return e, err
	}
	if p.atWord("prepare") && p.peek(1).Kind != lexer.KindEnd {
		p.i++
	}
	if p.acceptWord("all") {
		return &ast.Deallocate{Pos: at(t), All: true}, nil
	}
	name, err := p.colID()
	return &ast.Deallocate{Pos: at(t), Name: name.Name}, err
}

// prepare parses the rest of PREPARE.
func (p *parser) prepare(t *lexer.Token) (ast.Statement, error) {
	if p.atWord("transaction") && p.peek(1).Kind == lexer.KindString {
		p.i = len(p.toks) - 1
		return &ast.Unsupported{Pos: at(t), What: ast.PrepareTransaction}, nil
	}
	name, err := p.colID()
	if err != nil {
		return nil, err
	}
	s := &ast.Prepare{Pos: at(t), Name: name.Name}
	if p.acceptSymbol("(") {
		if s.Types, err = listOf(p, p.typeName); err != nil {
			return nil, err
		}
		if err := p.expectSymbol(")"); err != nil {
			return nil, err
		}
	}
	if err := p.expectWord("as"); err != nil {
		return nil, err
	}
	start := p.i
	switch {
	case p.atQueryStatement():
		s.Statement, err = p.queryStatement()
	case p.atWord("move") && p.movesObjects():
		s.Statement, err = p.move()
	default:
		return nil, p.syntaxError()
	}
	s.Text, s.Offset = p.textSince(start), int(p.toks[start].Char)-1
	return s, err
}
