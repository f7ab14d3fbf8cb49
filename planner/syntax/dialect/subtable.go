package dialect

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// partitionBy parses what follows PARTITION BY.
func (p *parser) partitionBy() (by ast.PartitionBy, err error) {
	strategy, err := p.colID()
	if err != nil {
		return by, err
	}
	by.Pos, by.Strategy = strategy.Pos, strategy.Name
	by.Keys, err = inParentheses(p, p.indexKey)
	if i := slices.IndexFunc(by.Keys, func(k ast.IndexKey) bool { return k.Desc || k.Nulls != ast.NullsDefault }); i >= 0 {
		return by, p.errorf(by.Keys[i].Pos, "a partition key cannot have a sort order")
	}
	return by, err
}

// inParentheses parses a list that is enclosed in parentheses.
func inParentheses[T any](p *parser, item func() (T, error)) ([]T, error) {
	if err := p.expectSymbol("("); err != nil {
		return nil, err
	}
	list, err := listOf(p, item)
	if err != nil {
		return nil, err
	}
	return list, p.expectSymbol(")")
}

// inherits parses what follows INHERITS.
func (p *parser) inherits(c *ast.CreateTable) error {
	parents, err := inParentheses(p, p.qualifiedName)
	if err != nil {
		return err
	}
	if len(parents) > 1 {
		return pgerror.NotSupported("INHERITS with several tables").WithHint("Inherit from one table, and copy the columns of the others with LIKE.").
			At(parents[1].Position())
	}
	c.Parent = &parents[0]
	return nil
}

// partitionOf parses what follows CREATE TABLE ... PARTITION OF.
func (p *parser) partitionOf(c *ast.CreateTable) error {
	if err := readInto(&c.Parent, p.qualifiedName); err != nil {
		return err
	}
	c.Bound = &ast.PartitionBound{} // tells tableElements that columns have no types
	if p.atSymbol("(") {
		if err := p.tableElements(c); err != nil {
			return err
		}
	}
	if err := readInto(&c.Bound, p.partitionBound); err != nil {
		return err
	}
	return p.tableTail(c)
}

// columnOptions parses the constraints that PARTITION OF adds to a column.
func (p *parser) columnOptions() (ast.ColumnDef, error) {
	name, err := p.colID()
	if err != nil {
		return ast.ColumnDef{}, err
	}
	p.acceptWords("with", "options")
	return p.columnClauses(ast.ColumnDef{Pos: name.Pos, Name: name.Name})
}

// partitionBound parses FOR VALUES or DEFAULT.
func (p *parser) partitionBound() (b ast.PartitionBound, err error) {
	b.Pos = p.pos()
	if p.acceptWord("default") {
		return b, nil
	}
	if !p.acceptWords("for", "values") {
		return b, p.syntaxError()
	}
	b.Pos = p.pos()
	switch {
	case p.acceptWord("in"):
		b.Strategy = "list"
		b.In, err = inParentheses(p, p.expr)
	case p.acceptWord("from"):
		b.Strategy = "range"
		if b.From, err = inParentheses(p, p.expr); err != nil {
			return b, err
		}
		if err := p.expectWord("to"); err != nil {
			return b, err
		}
		b.To, err = inParentheses(p, p.expr)
	case p.acceptWord("with"):
		b.Strategy = "hash"
		err = p.hashBound(&b)
	default:
		err = p.syntaxError()
	}
	return b, err
}

// hashBound parses (MODULUS m, REMAINDER r), in either order.
func (p *parser) hashBound(b *ast.PartitionBound) error {
	missing := map[string]*int{"modulus": &b.Modulus, "remainder": &b.Remainder}
	_, err := inParentheses(p, func() (ast.Ident, error) {
		name, err := p.label()
		if err != nil {
			return name, err
		}
		n, err := strconv.ParseInt(p.tok().Text, 10, 32)
		switch {
		case p.tok().Kind != lexer.KindInteger || err != nil:
			return name, p.syntaxError()
		case name.Name != "modulus" && name.Name != "remainder":
			return name, p.errorf(name.Pos, "unrecognized hash partition bound specification %q", name.Name)
		case missing[name.Name] == nil:
			return name, pgerror.New(pgerror.DuplicateObject, "%s for hash partition provided more than once", name.Name).At(name.Position())
		}
		p.i++
		*missing[name.Name] = int(n)
		delete(missing, name.Name)
		return name, nil
	})
	for _, name := range []string{"modulus", "remainder"} {
		if err == nil && missing[name] != nil {
			err = pgerror.New(pgerror.SyntaxError, "%s for hash partition must be specified", name)
		}
	}
	return err
}

// attachPartition parses ATTACH PARTITION or DETACH PARTITION.
func (p *parser) attachPartition() (_ ast.AlterAction, err error) {
	a, attaches := &ast.AttachPartition{Pos: p.pos()}, p.atWord("attach")
	p.i += 2
	if a.Name, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	if attaches {
		return a, readInto(&a.Bound, p.partitionBound)
	}
	a.Concurrently = p.acceptWord("concurrently")
	a.Finalize = !a.Concurrently && p.acceptWord("finalize")
	return a, nil
}
