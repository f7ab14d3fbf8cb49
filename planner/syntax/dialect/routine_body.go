package dialect

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// ParseVariableType parses the type in the declaration of a variable.
func ParseVariableType(ctx context.Context, text string) (t ast.VariableType, err error) {
	p, err := newParser(ctx, text)
	if err != nil {
		return t, err
	}
	if n := len(p.toks); n < 4 || !p.toks[n-3].IsSymbol("%") {
		t.Name, err = p.typeName()
		if err == nil && p.acceptWord("collate") {
			err = readInto(&t.Collation, p.qualifiedName)
		}
		return t, cmp.Or(err, p.expectEnd())
	}
	for t.Of == nil || p.acceptSymbol(".") {
		part, err := p.label()
		if err != nil {
			return t, err
		}
		t.Of = append(t.Of, part.Name)
	}
	if err := p.expectSymbol("%"); err != nil {
		return t, err
	}
	if t.Row = p.tok().Text == "rowtype"; !t.Row && p.tok().Text != "type" {
		return t, p.syntaxError()
	}
	return t, nil
}

// callStatement parses CALL name(arguments).
func (p *parser) callStatement() (ast.Statement, error) {
	st := &ast.CallStatement{Pos: at(p.advance())}
	position := p.pos()
	name, err := p.qualifiedName()
	if err != nil {
		return nil, err
	}
	st.Call = &ast.Call{Pos: position, Catalog: name.Catalog, Schema: name.Schema, Name: name.Name}
	if err := p.expectSymbol("("); err != nil {
		return nil, err
	}
	return st, p.arguments(st.Call)
}
