package dialect

import (
	"strings"

	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// isSoftKeyword reports whether t is the soft keyword w. A soft keyword is an ssmr-specific word that the lexer
// treats as an identifier, so it remains usable as a name everywhere else.
func (p *parser) isSoftKeyword(t *lexer.Token, w string) bool {
	return t.Kind == lexer.KindIdent && strings.EqualFold(p.src[t.Start:t.End], w)
}

// acceptSoftKeyword consumes the soft keyword w if it comes next, and reports whether it did.
func (p *parser) acceptSoftKeyword(w string) bool {
	if !p.isSoftKeyword(p.tok(), w) {
		return false
	}
	p.i++
	return true
}

// atPolicy reports whether the current word (CREATE, ALTER or DROP) is followed by [PLACEMENT] POLICY.
func (p *parser) atPolicy() bool {
	return p.peek(1).IsWord("policy") || p.isSoftKeyword(p.peek(1), "placement") && p.peek(2).IsWord("policy")
}

// policyKeywords consumes {CREATE | ALTER | DROP} [PLACEMENT] POLICY and reports whether PLACEMENT
// was present. Without it, the statement refers to a row security policy if ON follows the name,
// and to a placement policy otherwise.
func (p *parser) policyKeywords() (placement bool) {
	p.i++
	placement = p.acceptSoftKeyword("placement")
	p.i++
	return placement
}

// policyHeader parses {ALTER | DROP} [PLACEMENT] POLICY [IF EXISTS] name. rowSecurity is true for a row
// security policy.
func (p *parser) policyHeader() (name ast.Ident, ifExists, rowSecurity bool, err error) {
	placement := p.policyKeywords()
	ifExists = p.ifExists()
	name, err = p.colID()
	return name, ifExists, err == nil && !placement && p.atWord("on"), err
}

// createPolicy parses CREATE [PLACEMENT] POLICY.
func (p *parser) createPolicy() (ast.Statement, error) {
	c := &ast.CreatePlacementPolicy{Pos: p.pos()}
	placement := p.policyKeywords()
	name, err := p.colID()
	switch {
	case err != nil:
		return nil, err
	case !placement && p.atWord("on"):
		return p.createRowPolicy(c.Pos, name)
	}
	c.Name = name
	if err := p.expectWord("from"); err != nil {
		return nil, err
	}
	if c.Program, err = p.pluginName(); err != nil {
		return nil, err
	}
	if p.acceptWord("with") {
		c.Options, err = p.options()
	}
	return c, err
}

// pluginName parses the string that names the plugin of a placement policy.
func (p *parser) pluginName() (ast.Literal, error) {
	l := ast.Literal{Pos: p.pos(), Kind: ast.String}
	var err error
	l.Text, err = p.stringLiteral()
	return l, err
}

// alterPolicy parses ALTER [PLACEMENT] POLICY.
func (p *parser) alterPolicy() (ast.Statement, error) {
	a := &ast.AlterPlacementPolicy{Pos: p.pos()}
	name, ifExists, rowSecurity, err := p.policyHeader()
	switch {
	case err != nil:
		return nil, err
	case rowSecurity:
		return p.alterRowPolicy(a.Pos, name, ifExists)
	case ifExists:
		return nil, p.syntaxError()
	}
	a.Name = name
	if !p.acceptWord("using") {
		a.Reset, a.Options, err = p.setOrReset()
		return a, err
	}
	program, err := p.pluginName()
	if err != nil {
		return nil, err
	}
	a.Program = &program
	if p.acceptWord("with") {
		a.Options, err = p.options()
	}
	return a, err
}

// alterPlacementGroup parses ALTER PLACEMENT GROUP.
func (p *parser) alterPlacementGroup() (_ ast.Statement, err error) {
	a := &ast.AlterPlacementGroup{Pos: p.pos()}
	p.i += 3
	if a.Name, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	a.Reset, a.Options, err = p.setOrReset()
	return a, err
}

// limitGroups parses LIMIT GROUP, LIMIT SCHEMA and LIMIT ALL SCHEMAS.
func (p *parser) limitGroups() (_ ast.Statement, err error) {
	s, limit := &ast.LimitGroups{Pos: p.pos()}, p.advance()
	switch {
	case p.acceptWord("group"):
		if s.Name, err = p.qualifiedName(); err == nil && p.acceptWord("where") {
			s.Where, err = p.expr()
		}
	case p.acceptWord("schema"):
		var name ast.Ident
		name, err = p.colID()
		s.Schema, s.Name = true, ast.TableName{Pos: name.Pos, Name: name.Name}
	case p.acceptWords("all", "schemas"):
		s.Schema = true
	default: // as in PostgreSQL
		err = p.syntaxErrorAt(limit)
	}
	if err != nil {
		return nil, err
	}
	s.Reset, s.Options, err = p.setOrReset()
	return s, err
}

// setOrReset parses SET (name = value, ...) or RESET (name, ...).
func (p *parser) setOrReset() (reset bool, options []ast.Option, err error) {
	if reset = p.acceptWord("reset"); !reset && !p.acceptWord("set") {
		return false, nil, p.syntaxError()
	}
	if options, err = p.options(); err != nil || !reset {
		return reset, options, err
	}
	for _, o := range options {
		if o.Value != nil {
			return reset, nil, p.errorf(o.Pos, "RESET must not include values for parameters")
		}
	}
	return reset, options, nil
}

// dropPolicy parses DROP [PLACEMENT] POLICY.
func (p *parser) dropPolicy() (ast.Statement, error) {
	d := &ast.DropPlacementPolicy{Pos: p.pos()}
	name, ifExists, rowSecurity, err := p.policyHeader()
	switch {
	case err != nil:
		return nil, err
	case rowSecurity:
		return p.dropRowPolicy(d.Pos, name, ifExists)
	}
	d.Name, d.IfExists = name, ifExists
	if p.atWord("cascade") {
		return nil, p.unsupported(p.pos(), "DROP PLACEMENT POLICY ... CASCADE")
	}
	p.acceptWord("restrict")
	return d, nil
}

// alterPartition parses ALTER PARTITION.
func (p *parser) alterPartition() (ast.Statement, error) {
	a := &ast.AlterPartition{Pos: p.pos()}
	p.i += 2
	t := p.tok()
	if t.Kind != lexer.KindInteger {
		return nil, p.syntaxError()
	}
	p.i++
	a.Partition = ast.Literal{Pos: at(t), Kind: ast.Integer, Text: t.Text}
	var err error
	a.Reset, a.Options, err = p.setOrReset()
	return a, err
}

// placementHistory parses the rest of SHOW PLACEMENT HISTORY.
func (p *parser) placementHistory(t *lexer.Token) (ast.Statement, error) {
	if err := p.expectWord("for"); err != nil {
		return nil, err
	}
	s := &ast.ShowPlacementHistory{Pos: at(t)}
	table, err := p.modifiedTable()
	if err != nil {
		return nil, err
	}
	s.Table = *table
	if err := p.expectWord("where"); err != nil {
		return nil, err
	}
	s.Where, err = p.expr()
	return s, err
}

// placementAdvice parses the rest of SHOW PLACEMENT ADVICE.
func (p *parser) placementAdvice(t *lexer.Token) (_ ast.Statement, err error) {
	s := &ast.ShowPlacementAdvice{Pos: at(t), StatementsOnly: p.isSoftKeyword(p.tok(), "statements")}
	if s.StatementsOnly {
		p.i++
	}
	s.Tenant, err = p.tenantClause()
	return s, err
}

// applyPlacementAdvice parses APPLY PLACEMENT ADVICE.
func (p *parser) applyPlacementAdvice() (_ ast.Statement, err error) {
	s := &ast.ApplyPlacementAdvice{Pos: at(p.advance())}
	if !p.acceptSoftKeyword("placement") || !p.acceptSoftKeyword("advice") {
		return nil, p.syntaxError()
	}
	s.Tenant, err = p.tenantClause()
	return s, err
}

func (p *parser) tenantClause() (*ast.TableName, error) {
	if !p.acceptWord("for") {
		return nil, nil
	}
	name, err := p.qualifiedName()
	return &name, err
}
