package dialect

import "github.com/ssmr/ssmr/planner/syntax/ast"

// createType parses CREATE TYPE.
func (p *parser) createType() (ast.Statement, error) {
	c := &ast.CreateEnum{Pos: p.pos()}
	p.i += 2
	var err error
	if c.Name, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	if p.atWord("as") && !p.peek(1).IsWord("enum") && !p.peek(1).IsWord("range") {
		p.i++
		return p.createComposite(c.Pos, c.Name)
	}
	if !p.acceptWords("as", "enum") {
		what := "this form of CREATE TYPE"
		if p.atWord("as") {
			what = "CREATE TYPE AS RANGE"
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
	case p.acceptWords("rename", "attribute"):
		err = p.renameAttribute(a)
	case p.atAnyWord("add", "drop", "alter"):
		err = p.attributeActions(a)
	case p.atWord("set"):
		return p.unsupportedAlter(a.Pos, "TYPE")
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

// createComposite parses the attribute list of CREATE TYPE ... AS (...), which may be empty.
func (p *parser) createComposite(start ast.Pos, name ast.TableName) (ast.Statement, error) {
	c := &ast.CreateComposite{Pos: start, Name: name}
	if err := p.expectSymbol("("); err != nil || p.acceptSymbol(")") {
		return c, err
	}
	for more := true; more; more = p.acceptSymbol(",") {
		def, err := p.typedColumn()
		if err != nil {
			return nil, err
		}
		c.Attributes = append(c.Attributes, def)
	}
	return c, p.expectSymbol(")")
}

// renameAttribute parses the rest of ALTER TYPE ... RENAME ATTRIBUTE.
func (p *parser) renameAttribute(a *ast.AlterType) (err error) {
	r := &ast.RenameColumn{Pos: p.pos()}
	if r.From, err = p.colID(); err != nil {
		return err
	}
	if err = p.expectWord("to"); err != nil {
		return err
	}
	r.To, err = p.colID()
	a.Attributes, _ = append(a.Attributes, r), p.acceptWord("cascade") || p.acceptWord("restrict")
	return err
}

// attributeActions parses a list of ADD, DROP and ALTER ATTRIBUTE. CASCADE has no effect, because it concerns typed
// tables.
func (p *parser) attributeActions(a *ast.AlterType) error {
	for more := true; more; more = p.acceptSymbol(",") {
		action, err := p.attributeAction()
		if err != nil {
			return err
		}
		a.Attributes, _ = append(a.Attributes, action), p.acceptWord("cascade") || p.acceptWord("restrict")
	}
	return nil
}

func (p *parser) attributeAction() (_ ast.AlterAction, err error) {
	start := p.pos()
	switch {
	case p.acceptWords("add", "attribute"):
		add := &ast.AddColumn{Pos: start}
		add.Column, err = p.typedColumn()
		return add, err
	case p.acceptWords("drop", "attribute"):
		drop := &ast.DropColumn{Pos: start, IfExists: p.ifExists()}
		drop.Name, err = p.colID()
		return drop, err
	case p.acceptWords("alter", "attribute"):
		alter := &ast.AlterColumn{Pos: start, Change: ast.SetType}
		if alter.Name, err = p.colID(); err != nil {
			return nil, err
		}
		p.acceptWords("set", "data")
		if err = p.expectWord("type"); err == nil {
			err = p.alterColumnType(alter)
		}
		if err == nil && alter.Expr != nil {
			err = p.errorf(start, "ALTER ATTRIBUTE does not allow USING")
		}
		return alter, err
	}
	return nil, p.syntaxError()
}
