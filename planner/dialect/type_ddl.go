package dialect

import "github.com/ssmr/ssmr/planner/ast"

// createType parses CREATE TYPE.
func (p *parser) createType() (ast.Statement, error) {
	c := &ast.CreateEnum{Pos: p.pos()}
	p.i += 2
	var err error
	if c.Name, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	if !p.acceptWords("as", "enum") {
		what := "this form of CREATE TYPE"
		if p.acceptWord("as") {
			what = "CREATE TYPE AS a composite type"
			if p.atWord("range") {
				what = "CREATE TYPE AS RANGE"
			}
		}
		p.i = len(p.toks) - 1
		return &ast.Unsupported{Pos: c.Pos, What: what}, nil
	}
	if err := p.expectSymbol("("); err != nil {
		return nil, err
	}
	for !p.acceptSymbol(")") {
		if len(c.Labels) > 0 {
			if err := p.expectSymbol(","); err != nil {
				return nil, err
			}
		}
		label, err := p.stringLiteral()
		if err != nil {
			return nil, err
		}
		c.Labels = append(c.Labels, label)
	}
	return c, nil
}

// alterType parses ALTER TYPE.
func (p *parser) alterType() (ast.Statement, error) {
	a := &ast.AlterType{Pos: p.pos()}
	p.i += 2
	var err error
	if a.Name, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	text := func(to **string) {
		if err == nil {
			err = readInto(to, p.stringLiteral)
		}
	}
	switch {
	case p.acceptWords("add", "value"):
		if a.IfNotExists, err = p.ifNotExists(); err != nil {
			return nil, err
		}
		text(&a.Add)
		if a.Before = p.acceptWord("before"); a.Before || p.acceptWord("after") {
			text(&a.Neighbour)
		}
	case p.acceptWords("rename", "value"):
		if text(&a.From); err == nil {
			err = p.expectWord("to")
		}
		text(&a.To)
	case p.acceptWords("rename", "to"):
		err = readInto(&a.Rename, p.colID)
	case p.acceptWords("set", "schema"):
		err = readInto(&a.Schema, p.colID)
	case p.acceptWords("owner", "to"):
		err = readInto(&a.Owner, p.roleName)
	case p.atAnyWord("add", "drop", "alter", "rename", "set"):
		p.i = len(p.toks) - 1
		return &ast.Unsupported{Pos: a.Pos, What: "ALTER TYPE of a composite type"}, nil
	default:
		return nil, p.syntaxError()
	}
	return a, err
}

// dropType parses DROP TYPE and DROP DOMAIN.
func (p *parser) dropType() (ast.Statement, error) {
	d := &ast.DropType{Pos: p.pos(), Domain: p.peek(1).IsWord("domain")}
	p.i += 2
	var err error
	d.IfExists, d.Names, d.Cascade, err = parseDropList(p, p.qualifiedName)
	return d, err
}
