package dialect

import (
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// createExtension parses CREATE EXTENSION. It ignores the requested version, because each extension has only one.
func (p *parser) createExtension() (ast.Statement, error) {
	c := &ast.CreateExtension{Pos: p.pos()}
	p.i += 2
	var err error
	if c.IfNotExists, err = p.ifNotExists(); err != nil {
		return nil, err
	}
	if c.Name, err = p.colID(); err != nil {
		return nil, err
	}
	p.acceptWord("with")
	for {
		switch {
		case p.acceptWord("schema"):
			err = readInto(&c.Schema, p.colID)
		case p.acceptWord("version"):
			_, err = p.extensionVersion()
		case !p.acceptWord("cascade"):
			return c, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// dropExtension parses DROP EXTENSION.
func (p *parser) dropExtension() (ast.Statement, error) {
	d := &ast.DropExtension{Pos: p.pos()}
	p.i += 2
	var err error
	d.IfExists, d.Names, d.Cascade, err = parseDropList(p, p.colID)
	return d, err
}

// alterExtension parses ALTER EXTENSION.
func (p *parser) alterExtension() (ast.Statement, error) {
	u := &ast.UpdateExtension{Pos: p.pos()}
	p.i += 2
	var err error
	if u.Name, err = p.colID(); err != nil {
		return nil, err
	}
	if p.acceptWords("set", "schema") {
		m := &ast.MoveExtension{Pos: u.Pos, Name: u.Name}
		m.Schema, err = p.colID()
		return m, err
	}
	if !p.acceptWord("update") {
		return p.unsupportedAlter(u.Pos, "EXTENSION")
	}
	if p.acceptWord("to") {
		err = readInto(&u.Version, p.extensionVersion)
	}
	return u, err
}

// extensionVersion parses a version, written as a string or an identifier.
func (p *parser) extensionVersion() (string, error) {
	if p.tok().Kind == lexer.KindString {
		return p.stringLiteral()
	}
	name, err := p.colID()
	return name.Name, err
}
