package dialect

import "github.com/ssmr/ssmr/planner/syntax/ast"

// createPublication parses CREATE PUBLICATION.
func (p *parser) createPublication() (ast.Statement, error) {
	c := &ast.CreatePublication{Pos: p.pos()}
	p.i += 2
	var err error
	if c.Name, err = p.colID(); err != nil {
		return nil, err
	}
	if c.AllTables = p.acceptWords("for", "all", "tables"); !c.AllTables && p.acceptWord("for") {
		if c.Objects, err = p.publicationObjects(); err != nil {
			return nil, err
		}
	}
	if p.acceptWord("with") {
		c.Options, err = p.options()
	}
	return c, err
}

// publicationObjects parses a list of tables and schemas. An item without a keyword has the kind of the previous one.
func (p *parser) publicationObjects() ([]ast.PublicationObject, error) {
	kind := ""
	return listOf(p, func() (o ast.PublicationObject, err error) {
		if p.acceptWord("table") {
			kind = "table"
		} else if p.acceptWords("tables", "in", "schema") {
			kind = "schema"
		}
		switch o.Pos = p.pos(); {
		case kind == "":
			return o, p.errorf(o.Pos, "invalid publication object list")
		case kind == "schema" && p.acceptWord("current_schema"):
			return o, nil
		case kind == "schema":
			name, err := p.colID()
			o.Schema = name.Name
			return o, err
		}
		table, err := p.relation()
		if err != nil {
			return o, err
		}
		if o.Table, o.Only = &table.Name, table.Only; p.atSymbol("(") {
			o.Columns, err = p.colIDs()
		}
		if err == nil && p.atWord("where") {
			err = p.unsupported(p.pos(), "a row filter in a publication")
		}
		return o, err
	})
}

// alterPublication parses ALTER PUBLICATION.
func (p *parser) alterPublication() (ast.Statement, error) {
	a := &ast.AlterPublication{Pos: p.pos()}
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
	case p.atWord("set") && p.peek(1).IsSymbol("("):
		p.i++
		a.Options, err = p.options()
	case p.atAnyWord("add", "set", "drop"):
		a.Verb = p.advance().Text
		a.Objects, err = p.publicationObjects()
	default:
		err = p.syntaxError()
	}
	return a, err
}

// dropPublication parses DROP PUBLICATION.
func (p *parser) dropPublication() (ast.Statement, error) {
	d := &ast.DropPublication{Pos: p.pos()}
	p.i += 2
	var err error
	d.IfExists, d.Names, _, err = parseDropList(p, p.colID) // nothing depends on a publication
	return d, err
}

// replicaIdentity parses the REPLICA IDENTITY action of ALTER TABLE.
func (p *parser) replicaIdentity() (_ ast.AlterAction, err error) {
	a := &ast.SetReplicaIdentity{Pos: p.pos()}
	p.i += 2
	switch {
	case p.atAnyWord("default", "full", "nothing"):
		a.Kind = p.advance().Text
	case p.acceptWords("using", "index"):
		a.Kind = "index"
		a.Index, err = p.colID()
	default:
		err = p.syntaxError()
	}
	return a, err
}
