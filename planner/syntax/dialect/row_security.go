package dialect

import (
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// createRowPolicy parses the rest of CREATE POLICY name ON table, starting at ON.
func (p *parser) createRowPolicy(pos ast.Pos, name ast.Ident) (ast.Statement, error) {
	c := &ast.CreateRowSecurityPolicy{Pos: pos, Name: name, Command: "all"}
	var err error
	if c.Table, err = p.onTable(); err != nil {
		return nil, err
	}
	if p.acceptWord("as") {
		how, err := p.colID()
		if err != nil {
			return nil, err
		}
		if c.Restrictive = how.Name == "restrictive"; !c.Restrictive && how.Name != "permissive" {
			return nil, pgerror.New(pgerror.SyntaxError, "unrecognized row security option \"%s\"", how.Name).
				WithHint("Only PERMISSIVE or RESTRICTIVE policies are supported currently.").At(how.Position())
		}
	}
	if p.acceptWord("for") {
		if !p.atAnyWord("all", "select", "insert", "update", "delete") {
			return nil, p.syntaxError()
		}
		c.Command = p.advance().Text
	}
	c.Roles, c.Using, c.Check, err = p.policyRules()
	return c, err
}

// onTable parses ON table.
func (p *parser) onTable() (ast.TableName, error) {
	if err := p.expectWord("on"); err != nil {
		return ast.TableName{}, err
	}
	return p.qualifiedName()
}

// policyRules parses [TO role, ...] [USING (...)] [WITH CHECK (...)].
func (p *parser) policyRules() (roles []ast.RoleName, using, check *ast.Condition, err error) {
	if p.acceptWord("to") {
		if roles, err = p.roleNames(); err != nil {
			return nil, nil, nil, err
		}
	}
	if p.acceptWord("using") {
		if using, err = p.condition(); err != nil {
			return nil, nil, nil, err
		}
	}
	if p.acceptWords("with", "check") {
		check, err = p.condition()
	}
	return roles, using, check, err
}

// condition parses (expression).
func (p *parser) condition() (*ast.Condition, error) {
	if err := p.expectSymbol("("); err != nil {
		return nil, err
	}
	c, start := &ast.Condition{}, p.i
	var err error
	if c.Expr, err = p.expr(); err != nil {
		return nil, err
	}
	end := p.i
	for p.toks[start].IsSymbol("(") && int(p.toks[start].Match) == p.i-1 { // strip outer parentheses, or each dump would add a pair
		start, p.i = start+1, p.i-1
	}
	c.Pos, c.Text, p.i = at(&p.toks[start]), p.textSince(start), end
	return c, p.expectSymbol(")")
}

// alterRowPolicy parses the rest of ALTER POLICY name ON table, starting at ON. PostgreSQL accepts IF EXISTS with
// RENAME but ignores it.
func (p *parser) alterRowPolicy(pos ast.Pos, name ast.Ident, ifExists bool) (ast.Statement, error) {
	a := &ast.AlterRowSecurityPolicy{Pos: pos, Name: name}
	var err error
	if a.Table, err = p.onTable(); err != nil {
		return nil, err
	}
	if p.acceptWords("rename", "to") {
		return a, readInto(&a.Rename, p.colID)
	}
	if ifExists {
		return nil, p.syntaxError()
	}
	a.Roles, a.Using, a.Check, err = p.policyRules()
	return a, err
}

// dropRowPolicy parses the rest of DROP POLICY name ON table, starting at ON.
func (p *parser) dropRowPolicy(pos ast.Pos, name ast.Ident, ifExists bool) (ast.Statement, error) {
	d := &ast.DropRowSecurityPolicy{Pos: pos, Name: name, IfExists: ifExists}
	var err error
	d.Table, err = p.onTable()
	p.dropBehavior()
	return d, err
}

// rowSecurity parses ENABLE, DISABLE, FORCE or NO FORCE ROW LEVEL SECURITY, if it comes next.
func (p *parser) rowSecurity() *ast.SetRowSecurity {
	a := &ast.SetRowSecurity{Pos: p.pos()}
	switch {
	case p.acceptWords("enable", "row", "level", "security"):
		a.On = true
	case p.acceptWords("disable", "row", "level", "security"):
	case p.acceptWords("force", "row", "level", "security"):
		a.Force, a.On = true, true
	case p.acceptWords("no", "force", "row", "level", "security"):
		a.Force = true
	default:
		return nil
	}
	return a
}
