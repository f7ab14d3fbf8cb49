package dialect

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// constraintName parses an optional CONSTRAINT name.
func (p *parser) constraintName() (string, error) {
	if !p.acceptWord("constraint") {
		return "", nil
	}
	name, err := p.colID()
	return name.Name, err
}

// columnConstraint parses a constraint of a column, if one comes next.
func (p *parser) columnConstraint() (c ast.Constraint, ok bool, err error) {
	c.Pos = p.pos()
	if c.Name, err = p.constraintName(); err != nil {
		return c, false, err
	}
	switch {
	case p.acceptWords("not", "null"):
		c.Kind = ast.NotNullConstraint
	case p.acceptWord("null"):
		c.Kind = ast.NullConstraint
	case p.acceptWord("default"):
		c.Kind = ast.DefaultConstraint
		start := p.i
		c.Expr, err = p.basicExpr()
		c.Text = p.textSince(start)
	case p.acceptWord("unique"):
		c.Kind = ast.UniqueConstraint
		err = p.indexClauses(&c)
	case p.acceptWords("primary", "key"):
		c.Kind = ast.PrimaryKeyConstraint
		err = p.indexClauses(&c)
	case p.acceptWord("check"):
		c.Kind = ast.CheckConstraint
		err = p.checkExpr(&c)
	case p.acceptWord("generated"):
		err = p.generated(&c)
	case p.atWord("references"):
		c.Kind = ast.ForeignKeyConstraint
		err = p.references(&c)
	default:
		if c.Name != "" {
			return c, false, p.syntaxError()
		}
		return c, false, nil
	}
	return c, true, err
}

// constraintAttributes parses DEFERRABLE or a similar attribute and applies it to the last column constraint in
// list. It reports whether it found an attribute.
func (p *parser) constraintAttributes(list []ast.Constraint) bool {
	return len(list) > 0 && p.deferrable(&list[len(list)-1])
}

// deferrable parses one of [NOT] DEFERRABLE, INITIALLY DEFERRED and INITIALLY IMMEDIATE. It returns false if none
// of them comes next.
func (p *parser) deferrable(c *ast.Constraint) bool {
	switch {
	case p.acceptWord("deferrable"):
		c.Deferrable = true
	case p.acceptWords("initially", "deferred"):
		c.Deferrable, c.Deferred = true, true
	case p.acceptWords("not", "deferrable"), p.acceptWords("initially", "immediate"):
	default:
		return false
	}
	return true
}

// checkExpr parses (condition) [NO INHERIT].
func (p *parser) checkExpr(c *ast.Constraint) error {
	if err := p.expectSymbol("("); err != nil {
		return err
	}
	start := p.i
	var err error
	if c.Expr, err = p.expr(); err != nil {
		return err
	}
	c.Text = p.textSince(start)
	if err := p.expectSymbol(")"); err != nil {
		return err
	}
	c.NoInherit = p.acceptWords("no", "inherit")
	return nil
}

// generated parses an identity or generated column clause, starting after GENERATED.
func (p *parser) generated(c *ast.Constraint) error {
	when := p.pos()
	switch {
	case p.acceptWord("always"):
		c.Always = true
	case p.acceptWords("by", "default"):
	default:
		return p.syntaxError()
	}
	if err := p.expectWord("as"); err != nil {
		return err
	}
	if p.acceptWord("identity") {
		c.Kind = ast.IdentityConstraint
		if !p.acceptSymbol("(") {
			return nil
		}
		if err := p.sequenceOptions(&c.Sequence); err != nil {
			return err
		}
		return p.expectSymbol(")")
	}
	if !c.Always {
		if p.atSymbol("(") {
			return p.errorf(when, "for a generated column, GENERATED ALWAYS must be specified")
		}
		return p.syntaxError()
	}
	c.Kind = ast.GeneratedConstraint
	if err := p.checkExpr(c); err != nil {
		return err
	}
	return p.expectWord("stored")
}

// indexClauses parses the optional index clauses after UNIQUE or PRIMARY KEY.
func (p *parser) indexClauses(c *ast.Constraint) error {
	if c.Kind == ast.UniqueConstraint && p.atWord("nulls") {
		if err := p.nullsDistinct(&c.NullsNotDistinct); err != nil {
			return err
		}
	}
	if p.atWord("with") && p.peek(1).IsSymbol("(") {
		p.i++
		options, err := p.options()
		if err = cmp.Or(err, p.checkIndexOptions(options)); err != nil {
			return err
		}
		options = slices.DeleteFunc(options, func(o ast.Option) bool { return o.Name == "scope" })
		if c.Exclusion != nil {
			c.Exclusion.Options = options
		} else {
			c.Options = options
		}
	}
	if position := p.pos(); p.acceptWords("using", "index") && !p.acceptWordAndName("tablespace", defaultTablespace) {
		return p.unsupported(position, "USING INDEX")
	}
	return nil
}

// nullsDistinct parses NULLS [NOT] DISTINCT, if it comes next.
func (p *parser) nullsDistinct(not *bool) error {
	switch {
	case p.acceptWords("nulls", "distinct"):
	case p.acceptWords("nulls", "not", "distinct"):
		*not = true
	case p.atWord("nulls"):
		return p.syntaxError()
	}
	return nil
}

// references parses REFERENCES table [(columns)] and its actions.
func (p *parser) references(c *ast.Constraint) error {
	p.i++
	name, err := p.qualifiedName()
	if err != nil {
		return err
	}
	c.References = &name
	if p.atSymbol("(") {
		if c.RefColumns, err = p.colIDs(); err != nil {
			return err
		}
	}
	if p.acceptWord("match") {
		if p.atWord("partial") {
			return p.unsupported(p.pos(), "MATCH PARTIAL")
		}
		if c.MatchFull = p.acceptWord("full"); !c.MatchFull {
			if err := p.expectWord("simple"); err != nil {
				return err
			}
		}
	}
	for position := p.pos(); p.acceptWord("on"); position = p.pos() {
		switch {
		case p.acceptWord("delete"):
			c.OnDelete, c.Sets, err = p.referentialAction()
		case p.acceptWord("update"):
			var sets []ast.Ident
			if c.OnUpdate, sets, err = p.referentialAction(); sets != nil {
				return pgerror.New(pgerror.FeatureNotSupported, "a column list with %s is only supported for ON DELETE actions", upper(c.OnUpdate)).At(position.Position())
			}
		default:
			return p.syntaxError()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// referentialAction parses the action after ON DELETE or ON UPDATE, and the optional column list of SET NULL or SET
// DEFAULT.
func (p *parser) referentialAction() (action string, sets []ast.Ident, err error) {
	switch {
	case p.acceptWord("cascade"):
		return "cascade", nil, nil
	case p.acceptWord("restrict"):
		return "restrict", nil, nil
	case p.acceptWords("no", "action"):
		return "no action", nil, nil
	case p.acceptWords("set", "null"):
		action = "set null"
	case p.acceptWords("set", "default"):
		action = "set default"
	default:
		return "", nil, p.syntaxError()
	}
	if p.atSymbol("(") {
		sets, err = p.colIDs()
	}
	return action, sets, err
}

// atTableConstraint reports whether a constraint of a table comes next.
func (p *parser) atTableConstraint() bool {
	return p.atAnyWord("constraint", "check", "unique", "primary", "foreign") ||
		p.atWord("exclude") && (p.peek(1).IsWord("using") || p.peek(1).IsSymbol("("))
}

// atNotNullElement reports whether a table constraint of the form [CONSTRAINT name] NOT NULL column comes next.
func (p *parser) atNotNullElement() bool {
	return p.atWord("not") || p.atWord("constraint") && p.peek(2).IsWord("not")
}

// notNullElement parses that constraint. A dump of PostgreSQL 18 has it for an inherited column, such as the key of a child table.
func (p *parser) notNullElement() (c ast.Constraint, err error) {
	c = ast.Constraint{Pos: p.pos(), Kind: ast.NotNullConstraint}
	if c.Name, err = p.constraintName(); err != nil {
		return c, err
	}
	if err := p.expectWord("not", "null"); err != nil {
		return c, err
	}
	column, err := p.colID()
	c.Columns = []ast.Ident{column}
	return c, err
}

// tableConstraint parses a constraint of a table.
func (p *parser) tableConstraint() (c ast.Constraint, err error) {
	c.Pos = p.pos()
	if c.Name, err = p.constraintName(); err != nil {
		return c, err
	}
	switch {
	case p.acceptWord("check"):
		c.Kind = ast.CheckConstraint
		err = p.checkExpr(&c)
	case p.acceptWord("unique"):
		c.Kind = ast.UniqueConstraint
		err = p.keyColumns(&c)
	case p.acceptWords("primary", "key"):
		c.Kind = ast.PrimaryKeyConstraint
		err = p.keyColumns(&c)
	case p.acceptWords("foreign", "key"):
		c.Kind = ast.ForeignKeyConstraint
		if c.Columns, err = p.colIDs(); err == nil {
			if !p.atWord("references") {
				return c, p.syntaxError()
			}
			err = p.references(&c)
		}
	case p.acceptWord("exclude"):
		c.Kind = ast.ExcludeConstraint
		err = p.exclusion(&c)
	default:
		return c, p.syntaxError()
	}
	if err != nil {
		return c, err
	}
	for {
		switch {
		case p.acceptWords("not", "valid"):
			c.NotValid = true
		case p.acceptWords("no", "inherit"):
			c.NoInherit = true
		case p.deferrable(&c):
		default:
			return c, nil
		}
	}
}

// keyColumns parses the columns of UNIQUE and PRIMARY KEY.
func (p *parser) keyColumns(c *ast.Constraint) error {
	if p.acceptWords("using", "index") {
		name, err := p.colID()
		c.Index = name.Name
		return err
	}
	if c.Kind == ast.UniqueConstraint {
		if err := p.nullsDistinct(&c.NullsNotDistinct); err != nil {
			return err
		}
	}
	var err error
	if c.Columns, err = p.colIDs(); err != nil {
		return err
	}
	if p.acceptWord("include") {
		if c.Include, err = p.colIDs(); err != nil {
			return err
		}
	}
	return p.indexClauses(c)
}
