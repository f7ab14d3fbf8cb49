package dialect

import (
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// createAggregate parses the part of CREATE AGGREGATE after the name.
func (p *parser) createAggregate(c *ast.CreateAggregate) (_ ast.Statement, err error) {
	if c.OldSyntax = p.atSymbol("(") && p.peek(2).IsSymbol("="); !c.OldSyntax {
		if c.Args, err = p.aggregateArgs(); err != nil {
			return nil, err
		}
	}
	c.Attributes, err = p.definitionAttributes()
	return c, err
}

// aggregateArgs parses the arguments of an aggregate. The list (*) is empty.
func (p *parser) aggregateArgs() ([]ast.RoutineArg, error) {
	if p.atSymbol("(") && p.peek(1).IsSymbol(")") {
		return nil, p.syntaxErrorAt(p.peek(1))
	}
	if p.atSymbol("(") && p.peek(1).IsSymbol("*") {
		p.i += 2
		return nil, p.expectSymbol(")")
	}
	return p.routineArgs(func() (a ast.RoutineArg, err error) {
		if !p.atWord("order") {
			a, err = p.routineArg()
		}
		switch {
		case p.atWord("order"):
			err = p.unsupported(p.pos(), "a user-defined ordered-set aggregate")
		case a.Mode == "out" || a.Mode == "inout":
			err = pgerror.New(pgerror.FeatureNotSupported, "aggregates cannot have output arguments").At(a.Position())
		}
		return a, err
	})
}

// definitionAttributes parses (name [= value], ...) (gram.y: definition).
func (p *parser) definitionAttributes() ([]ast.Attribute, error) {
	if err := p.expectSymbol("("); err != nil {
		return nil, err
	}
	list, err := listOf(p, p.definitionAttribute)
	if err != nil {
		return nil, err
	}
	return list, p.expectSymbol(")")
}

func (p *parser) definitionAttribute() (a ast.Attribute, err error) {
	if a.Ident, err = p.label(); err != nil || !p.acceptSymbol("=") {
		return a, err
	}
	sign := ""
	if next := p.peek(1).Kind; (p.atSymbol("-") || p.atSymbol("+")) && (next == lexer.KindInteger || next == lexer.KindNumeric) {
		sign = p.advance().Text
	}
	switch t := p.tok(); {
	case t.Kind == lexer.KindString, t.Kind == lexer.KindInteger, t.Kind == lexer.KindNumeric, t.Kind == lexer.KindKeyword && t.IsReserved():
		text := sign + p.advance().Text
		a.Text = &text
	case isOperatorToken(t), t.IsWord("operator") && p.peek(1).IsSymbol("("):
		err = readInto(&a.Operator, p.operatorName)
	default:
		err = readInto(&a.Type, p.routineType)
	}
	return a, err
}

func isOperatorToken(t *lexer.Token) bool {
	return t.Kind == lexer.KindOp || t.Kind == lexer.KindSymbol && lexer.IsOperatorChar(t.Text[0]) && t.Text != "=>"
}

// atOperatorAfter reports whether the keyword OPERATOR is n tokens ahead, and is not a part of OPERATOR CLASS or
// OPERATOR FAMILY.
func (p *parser) atOperatorAfter(n int) bool {
	next := p.peek(n + 1)
	return p.peek(n).IsWord("operator") && (!next.IsWord("class") && !next.IsWord("family") || p.peek(n+2).IsSymbol("."))
}

// qualifiedOperator parses [schema.]operator.
func (p *parser) qualifiedOperator() (op ast.Operator, err error) {
	if op.Pos = p.pos(); p.tok().IsColID() {
		op.Schema = p.advance().Text
		if err := p.expectSymbol("."); err != nil {
			return op, err
		}
	}
	if !isOperatorToken(p.tok()) {
		return op, p.syntaxError()
	}
	op.Name = p.advance().Text
	return op, nil
}

// operatorWithTypes parses the name of an existing operator, with its operand types.
func (p *parser) operatorWithTypes() (n ast.OperatorName, err error) {
	if n.Operator, err = p.qualifiedOperator(); err == nil {
		err = p.expectSymbol("(")
	}
	if err == nil && !p.acceptWord("none") {
		err = readInto(&n.Left, p.typeName)
	}
	if err == nil && p.atSymbol(")") {
		return n, pgerror.New(pgerror.SyntaxError, "missing argument").
			WithHint("Use NONE to denote the missing argument of a unary operator.").At(p.pos().Position())
	}
	if err == nil {
		err = p.expectSymbol(",")
	}
	if err == nil && (n.Left == nil || !p.acceptWord("none")) {
		err = readInto(&n.Right, p.typeName)
	}
	if err != nil {
		return n, err
	}
	return n, p.expectSymbol(")")
}

// createOperator parses CREATE OPERATOR.
func (p *parser) createOperator() (_ ast.Statement, err error) {
	c := &ast.CreateOperator{Pos: p.pos()}
	p.i += 2
	if c.Name, err = p.qualifiedOperator(); err == nil {
		c.Attributes, err = p.definitionAttributes()
	}
	return c, err
}

// alterOperator parses ALTER OPERATOR.
func (p *parser) alterOperator() (_ ast.Statement, err error) {
	a := &ast.AlterOperator{Pos: p.pos()}
	p.i += 2
	if a.Operator, err = p.operatorWithTypes(); err != nil {
		return nil, err
	}
	if p.atWord("set") && p.peek(1).IsSymbol("(") {
		return nil, p.unsupported(p.pos(), "changing the estimators of an operator")
	}
	if !p.atWord("rename") {
		if found, err := p.alterObject(&a.AlterObject); found {
			return a, err
		}
	}
	return nil, p.syntaxError()
}

// dropOperator parses DROP OPERATOR.
func (p *parser) dropOperator() (_ ast.Statement, err error) {
	d := &ast.DropOperator{Pos: p.pos()}
	p.i += 2
	d.IfExists, d.Operators, d.Cascade, err = parseDropList(p, p.operatorWithTypes)
	return d, err
}
