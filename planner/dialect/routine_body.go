package dialect

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
)

// SplitRoutineBody returns the statements of a routine in the language SQL. If standard is true, the body has the
// form RETURN ... or BEGIN ATOMIC ... END, and each RETURN becomes a SELECT.
func SplitRoutineBody(ctx context.Context, body string, standard bool) ([]string, error) {
	if standard {
		toks, err := lexer.Tokens(ctx, body)
		if err != nil {
			return nil, err
		}
		if last := len(toks) - 1; last >= 2 && toks[0].IsWord("begin") {
			body = body[toks[1].End:toks[last].Start]
		}
	}
	texts, err := lexer.Split(ctx, body)
	if err != nil {
		return nil, err
	}
	statements := make([]string, len(texts))
	for i, t := range texts {
		if statements[i] = t.SQL; standard {
			if toks, _ := lexer.Tokens(ctx, t.SQL); len(toks) > 0 && toks[0].IsWord("return") {
				statements[i] = "SELECT " + t.SQL[toks[0].End:]
			}
		}
	}
	return statements, nil
}

// ParseVariableType parses the type in the declaration of a variable.
func ParseVariableType(ctx context.Context, text string) (t ast.VariableType, err error) {
	p, err := newParser(ctx, text)
	if err != nil {
		return t, err
	}
	if n := len(p.toks); n < 4 || !p.toks[n-3].IsSymbol("%") {
		t.Name, err = p.typeName()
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
	if name.Catalog != "" {
		return nil, p.unsupported(position, "a procedure name with more than two parts")
	}
	st.Call = &ast.Call{Pos: position, Schema: name.Schema, Name: name.Name}
	if err := p.expectSymbol("("); err != nil {
		return nil, err
	}
	return st, p.arguments(st.Call)
}
