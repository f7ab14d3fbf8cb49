package dialect

import "github.com/ssmr/ssmr/planner/syntax/ast"

// createDomain parses CREATE DOMAIN.
func (p *parser) createDomain() (ast.Statement, error) {
	d := &ast.CreateDomain{Pos: p.pos()}
	p.i += 2
	var err error
	if d.Name, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	p.acceptWord("as")
	if d.Type, err = p.typeName(); err != nil {
		return nil, err
	}
	for {
		if p.atWord("collate") {
			return nil, p.unsupported(p.pos(), "CREATE DOMAIN ... COLLATE")
		}
		c, ok, err := p.columnConstraint()
		if err != nil || !ok {
			return d, err
		}
		d.Constraints = append(d.Constraints, c)
	}
}

// alterDomain parses ALTER DOMAIN.
func (p *parser) alterDomain() (ast.Statement, error) {
	a := &ast.AlterType{Pos: p.pos(), Domain: true}
	p.i += 2
	var err error
	if a.Name, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	switch {
	case p.acceptWords("rename", "to"):
		err = readInto(&a.Rename, p.colID)
	case p.acceptWords("set", "schema"):
		err = readInto(&a.Schema, p.colID)
	case p.acceptWords("owner", "to"):
		err = readInto(&a.Owner, p.roleName)
	default:
		d := &ast.AlterDomain{Pos: a.Pos, Name: a.Name}
		d.Action, err = p.domainAction()
		return d, err
	}
	return a, err
}

// domainAction parses an ALTER DOMAIN action that changes a constraint or the default.
func (p *parser) domainAction() (ast.AlterAction, error) {
	t := p.tok()
	switch next := p.peek(1); {
	case p.acceptWord("add"):
		c, err := p.tableConstraint()
		return &ast.AddConstraint{Pos: at(t), Constraint: c}, err
	case t.IsWord("drop") && next.IsWord("constraint"):
		return p.alterDrop()
	case p.acceptWords("validate", "constraint"):
		name, err := p.colID()
		return &ast.ValidateConstraint{Pos: at(t), Name: name}, err
	case p.acceptWords("rename", "constraint"):
		from, err := p.colID()
		if err != nil {
			return nil, err
		}
		if !p.acceptWord("to") {
			return nil, p.syntaxError()
		}
		to, err := p.colID()
		return &ast.RenameConstraint{Pos: at(t), From: from, To: to}, err
	}
	a := &ast.AlterColumn{Pos: at(t)}
	if ok, err := p.alterDefaultOrNotNull(a); ok || err != nil {
		return a, err
	}
	return nil, p.syntaxError()
}
