package dialect

import (
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// createSequence parses the rest of CREATE SEQUENCE. The caller has consumed both keywords and any TEMPORARY or
// UNLOGGED between them.
func (p *parser) createSequence(pos ast.Pos, persistence ast.Persistence) (ast.Statement, error) {
	c := &ast.CreateSequence{Pos: pos, Persistence: persistence}
	var err error
	if c.IfNotExists, err = p.ifNotExists(); err != nil {
		return nil, err
	}
	if c.Name, err = p.qualifiedName(); err != nil || p.tok().Kind == lexer.KindEnd {
		return c, err
	}
	return c, p.sequenceOptions(&c.Options)
}

// alterSequence parses ALTER SEQUENCE.
func (p *parser) alterSequence() (ast.Statement, error) {
	a := &ast.AlterSequence{Pos: p.pos()}
	p.i += 2
	a.IfExists = p.ifExists()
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
	case p.atWord("reset"), p.atWord("set") && p.peek(1).IsSymbol("("):
		a.Parameters = &ast.SetOptions{Pos: p.pos()}
		a.Parameters.Reset, a.Parameters.Options, err = p.setOrReset()
	case p.atWord("set"):
		return nil, p.unsupported(p.pos(), "ALTER SEQUENCE ... SET")
	default:
		a.Options = &ast.SequenceOptions{}
		err = p.sequenceOptions(a.Options)
	}
	return a, err
}

// securityLabel parses SECURITY LABEL FOR ssmr ON SEQUENCE, with which pg_dump restores the parameter of a sequence. It
// returns the equivalent ALTER SEQUENCE. The only other supported label is that of schemaLabel.
func (p *parser) securityLabel() (ast.Statement, error) {
	start := p.i
	a := &ast.AlterSequence{Pos: p.pos()}
	ours := p.acceptWords("security", "label", "for") && p.advance().Text == "ssmr"
	if ours && p.acceptWords("on", "schema") {
		return p.schemaLabel(a.Pos)
	}
	if !ours || !p.acceptWords("on", "sequence") {
		p.i = start
		return p.unsupportedStatement()
	}
	var err error
	if a.Name, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	if err := p.expectWord("is"); err != nil {
		return nil, err
	}
	pos := p.pos()
	if p.acceptWord("null") {
		a.Parameters = &ast.SetOptions{Pos: pos, Reset: true, Options: []ast.Option{{Pos: pos, Name: "local_to_group"}, {Pos: pos, Name: "ordered"}}}
		return a, nil
	}
	name, err := p.stringLiteral()
	a.Parameters = &ast.SetOptions{Pos: pos, Options: []ast.Option{{Pos: pos, Name: name}}}
	return a, err
}

// dropSequence parses DROP SEQUENCE.
func (p *parser) dropSequence() (ast.Statement, error) {
	d := &ast.DropSequence{Pos: p.pos()}
	p.i += 2
	var err error
	d.IfExists, d.Names, d.Cascade, err = parseDropList(p, p.qualifiedName)
	return d, err
}

// sequenceOptions parses one or more sequence options, such as START WITH n.
func (p *parser) sequenceOptions(into *ast.SequenceOptions) error {
	for first := true; ; first = false {
		if ok, err := p.sequenceOption(into); err != nil || !ok {
			if err == nil && first {
				err = p.syntaxError()
			}
			return err
		}
	}
}

// sequenceOption parses one sequence option, if one comes next.
func (p *parser) sequenceOption(into *ast.SequenceOptions) (ok bool, err error) {
	t := p.tok()
	o := ast.Option{Pos: at(t), Name: t.Text}
	number := true
	switch {
	case p.acceptWord("start"):
		p.acceptWord("with")
	case p.acceptWord("increment"):
		p.acceptWord("by")
	case p.acceptWord("restart"):
		number = p.acceptWord("with") || p.tok().Kind == lexer.KindInteger || p.atSymbol("-") || p.atSymbol("+")
	case p.acceptWord("maxvalue"), p.acceptWord("minvalue"), p.acceptWord("cache"):
	case p.acceptWord("cycle"):
		number = false
	case p.acceptWord("no"):
		if !p.atAnyWord("maxvalue", "minvalue", "cycle") {
			return false, p.syntaxError()
		}
		o.Name = "no " + p.advance().Text
		number = false
	case p.acceptWord("as"):
		typ, err := p.typeName()
		into.Type = &typ
		return true, err
	case p.acceptWords("owned", "by"):
		into.Owner = []ast.Ident{}
		if p.acceptWord("none") {
			return true, nil
		}
		into.Owner, err = p.dottedNames()
		return true, err
	case p.atWord("with") && p.peek(1).IsSymbol("("):
		p.i++
		list, err := p.options()
		into.Parameters = append(into.Parameters, list...)
		return true, err
	case p.acceptWords("sequence", "name"):
		name, err := p.qualifiedName()
		into.Name = &name
		return true, err
	default:
		return false, nil
	}
	if number {
		if o.Value, err = p.signedNumber(); err != nil {
			return false, err
		}
	}
	into.Values = append(into.Values, o)
	return true, nil
}

// dottedNames parses a dot-separated list of names.
func (p *parser) dottedNames() (names []ast.Ident, err error) {
	for {
		name, err := p.label()
		if err != nil {
			return nil, err
		}
		if names = append(names, name); !p.acceptSymbol(".") {
			return names, nil
		}
	}
}

// alterIdentity parses ADD GENERATED, DROP IDENTITY, DROP EXPRESSION, or changes to the sequence of an identity
// column. It returns false if none of them comes next.
func (p *parser) alterIdentity(a *ast.AlterColumn) (ok bool, err error) {
	at := p.pos()
	switch {
	case p.acceptWords("add", "generated"):
		a.Change, a.Identity.Pos = ast.AddIdentity, at
		if err = p.generated(&a.Identity); err == nil && a.Identity.Kind != ast.IdentityConstraint {
			err = p.syntaxError()
		}
		return true, err
	case p.acceptWords("drop", "identity"):
		a.Change, a.IfExists = ast.DropIdentity, p.ifExists()
		return true, nil
	case p.acceptWords("drop", "expression"):
		a.Change, a.IfExists = ast.DropExpression, p.ifExists()
		return true, nil
	}
	a.Change, a.Identity.Pos = ast.SetIdentity, at
	for {
		switch {
		case p.acceptWords("set", "generated"):
			if a.Identity.Always = p.acceptWord("always"); !a.Identity.Always && !p.acceptWords("by", "default") {
				return false, p.syntaxError()
			}
			a.Identity.Kind, ok = ast.IdentityConstraint, true
			continue
		case p.atWord("set") && p.peek(1).IsWord("default"), p.atWord("set") && p.peek(1).IsWord("data"), p.atWord("set") && p.peek(1).IsWord("not"):
			return ok, nil
		case p.atWord("set"):
			p.i++
		case !p.atWord("restart"):
			return ok, nil
		}
		one, err := p.sequenceOption(&a.Identity.Sequence)
		if err != nil {
			return false, err
		}
		if !one { // another kind of SET, such as SET STATISTICS
			p.i--
			return ok, nil
		}
		ok = true
	}
}
