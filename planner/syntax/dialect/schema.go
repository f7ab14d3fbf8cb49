package dialect

import (
	"slices"

	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// createSchema parses CREATE SCHEMA.
func (p *parser) createSchema() (ast.Statement, error) {
	c := &ast.CreateSchema{Pos: p.pos()}
	p.i += 2
	var err error
	if c.IfNotExists, err = p.ifNotExists(); err != nil {
		return nil, err
	}
	if !p.atWord("authorization") {
		if c.Name, err = p.colID(); err != nil {
			return nil, err
		}
	}
	if p.acceptWord("authorization") {
		owner, err := p.roleName()
		if err != nil {
			return nil, err
		}
		c.Owner = &owner
	}
	for p.atAnyWord("create", "grant") {
		if c.IfNotExists {
			return nil, p.unsupported(p.pos(), "CREATE SCHEMA IF NOT EXISTS with schema elements")
		}
		start := p.i
		element, err := p.statement()
		if err != nil {
			return nil, err
		}
		if elementOrder(element) == 0 {
			p.i = start + 1
			return nil, p.syntaxError()
		}
		c.Elements = append(c.Elements, element)
	}
	slices.SortStableFunc(c.Elements, func(a, b ast.Statement) int { return elementOrder(a) - elementOrder(b) })
	return c, nil
}

// elementOrder returns the rank of a statement among the elements of CREATE SCHEMA. Elements are created in
// ascending rank, so that their dependencies already exist. It returns 0 if the statement is not a valid element.
func elementOrder(s ast.Statement) int {
	switch s.(type) {
	case *ast.Unsupported, *ast.CreateSequence:
		return 1
	case *ast.CreateTable:
		return 2
	case *ast.CreateView:
		return 3
	case *ast.CreateIndex:
		return 4
	case *ast.CreateTrigger:
		return 5
	case *ast.Grant:
		return 6
	}
	return 0
}

// dropSchema parses DROP SCHEMA.
func (p *parser) dropSchema() (ast.Statement, error) {
	d := &ast.DropSchema{Pos: p.pos()}
	p.i += 2
	var err error
	d.IfExists, d.Names, d.Cascade, err = parseDropList(p, p.colID)
	return d, err
}

// alterSchema parses ALTER SCHEMA.
func (p *parser) alterSchema() (ast.Statement, error) {
	a := &ast.AlterSchema{Pos: p.pos()}
	p.i += 2
	var err error
	if a.Name, err = p.colID(); err != nil {
		return nil, err
	}
	switch {
	case p.acceptWords("rename", "to"):
		err = readInto(&a.Rename, p.colID)
	case p.acceptWords("owner", "to"):
		err = readInto(&a.Owner, p.roleName)
	default:
		a.Options = &ast.SetOptions{Pos: p.pos()}
		a.Options.Reset, a.Options.Options, err = p.setOrReset()
	}
	return a, err
}

// schemaLabel parses the rest of SECURITY LABEL FOR ssmr ON SCHEMA, with which pg_dump restores the placement of a schema.
func (p *parser) schemaLabel(pos ast.Pos) (_ ast.Statement, err error) {
	a := &ast.AlterSchema{Pos: pos, Label: new(string)}
	if a.Name, err = p.colID(); err != nil {
		return nil, err
	}
	if err = p.expectWord("is"); err == nil && !p.acceptWord("null") {
		*a.Label, err = p.stringLiteral()
	}
	return a, err
}

// reassignOwned parses REASSIGN OWNED.
func (p *parser) reassignOwned() (ast.Statement, error) {
	r := &ast.ReassignOwned{Pos: at(p.advance())}
	var err error
	if err = p.expectWord("owned", "by"); err != nil {
		return nil, err
	}
	if r.Roles, err = p.roleNames(); err != nil {
		return nil, err
	}
	if err = p.expectWord("to"); err != nil {
		return nil, err
	}
	r.To, err = p.roleName()
	return r, err
}

// dropOwned parses DROP OWNED.
func (p *parser) dropOwned() (ast.Statement, error) {
	d := &ast.DropOwned{Pos: at(p.advance())}
	var err error
	if err = p.expectWord("owned", "by"); err != nil {
		return nil, err
	}
	if d.Roles, err = p.roleNames(); err != nil {
		return nil, err
	}
	d.Cascade = p.dropBehavior()
	return d, nil
}
