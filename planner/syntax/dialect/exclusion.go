package dialect

import "github.com/ssmr/ssmr/planner/syntax/ast"

// exclusion parses an exclusion constraint, after the word EXCLUDE.
func (p *parser) exclusion(c *ast.Constraint) (err error) {
	x := &ast.CreateIndex{Pos: c.Pos}
	c.Exclusion = x
	if p.acceptWord("using") {
		method, err := p.colID()
		if err != nil {
			return err
		}
		x.Method = method.Name
	}
	if err := p.expectSymbol("("); err != nil {
		return err
	}
	if x.Keys, err = listOf(p, p.exclusionKey); err != nil {
		return err
	}
	if err := p.expectSymbol(")"); err != nil {
		return err
	}
	if p.acceptWord("include") {
		if x.Include, err = p.colIDs(); err != nil {
			return err
		}
	}
	if err := p.indexClauses(c); err != nil || !p.acceptWord("where") {
		return err
	}
	var predicate ast.Constraint
	err = p.checkExpr(&predicate)
	x.Where, x.WhereText = predicate.Expr, predicate.Text
	return err
}

// exclusionKey parses an index key with its operator.
func (p *parser) exclusionKey() (ast.IndexKey, error) {
	k, err := p.indexKey()
	if err == nil {
		err = p.expectWord("with")
	}
	if err != nil {
		return k, err
	}
	parse := p.qualifiedOperator
	if p.atWord("operator") && p.peek(1).IsSymbol("(") {
		parse = p.operatorName
	}
	op, err := parse()
	if k.Excludes = op.Name; err == nil && op.Schema != "" && op.Schema != "pg_catalog" {
		return k, p.unsupported(op.Pos, "a user-defined operator in an exclusion constraint")
	}
	return k, err
}
