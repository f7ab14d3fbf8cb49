package dialect

import (
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// Operator precedence levels, from PostgreSQL's gram.y. A higher level binds more tightly.
const (
	levelOr = iota + 1
	levelAnd
	levelNot
	levelIs      // IS, ISNULL, NOTNULL: not associative
	levelCompare // < > = <= >= <>: not associative
	levelRange   // BETWEEN, IN, LIKE, ILIKE, SIMILAR: not associative
	levelOp      // every other operator
	levelAdd
	levelMultiply
	levelPower
	levelAt // AT TIME ZONE
	levelCollate
	levelSign
	levelCast
)

// expr parses an expression (gram.y: a_expr).
func (p *parser) expr() (ast.Expr, error) { return p.binary(levelOr, false) }

// basicExpr parses a b_expr: an expression without AND, OR, NOT, IS NULL, BETWEEN, IN, LIKE, AT and COLLATE outside
// of parentheses.
func (p *parser) basicExpr() (ast.Expr, error) { return p.binary(levelIs, true) }

// exprList parses a comma-separated list of expressions.
func (p *parser) exprList() ([]ast.Expr, error) {
	var list []ast.Expr
	for {
		e, err := p.expr()
		if err != nil {
			return nil, err
		}
		list = appendDoubling(list, e)
		if !p.acceptSymbol(",") {
			return list, nil
		}
	}
}

// exprOrDefault parses a value in INSERT or UPDATE, which is an expression or DEFAULT.
func (p *parser) exprOrDefault() (ast.Expr, error) {
	if t := p.tok(); t.IsWord("default") {
		p.i++
		return &ast.Default{Pos: at(t)}, nil
	}
	return p.expr()
}

func invalidParameter(position ast.Pos, message string) error {
	return pgerror.New(pgerror.InvalidParameterValue, "%s", message).At(position.Position())
}

// binary parses an operand and all following operators whose precedence level is minPrecedence or higher. If basic is set,
// it accepts only a b_expr (see basicExpr).
func (p *parser) binary(minPrecedence int, basic bool) (ast.Expr, error) {
	if err := p.enter(1); err != nil {
		return nil, err
	}
	outer := p.depth
	left, err := p.prefix(basic)
	for err == nil {
		level := p.infixLevel(basic)
		if level < minPrecedence {
			break
		}
		// Each operator in a chain adds one level to the tree.
		if err = p.enter(1); err == nil {
			left, err = p.infix(left, level, basic)
		}
	}
	p.depth = outer - 1
	return left, err
}

// prefix parses an operand together with its prefix operators.
func (p *parser) prefix(basic bool) (ast.Expr, error) {
	t := p.tok()
	switch {
	case t.Kind == lexer.KindSymbol && (t.Text == "+" || t.Text == "-"):
		p.i++
		x, err := p.binary(levelSign, basic)
		if err != nil {
			return nil, err
		}
		return applySign(t, x), nil
	case t.Kind == lexer.KindOp, t.IsWord("operator") && p.peek(1).IsSymbol("("):
		op, err := p.operatorName()
		if err != nil {
			return nil, err
		}
		x, err := p.binary(levelAdd, basic)
		return &ast.Unary{Pos: at(t), Op: op, X: x}, err
	case t.IsWord("not") && !basic:
		p.i++
		x, err := p.binary(levelNot, false)
		return &ast.Not{Pos: at(t), X: x}, err
	case t.IsWord("default"):
		return nil, p.errorf(at(t), "DEFAULT is not allowed in this context")
	}
	return p.primary()
}

// applySign applies a unary + or - to x. A minus sign is folded into a numeric literal, as in gram.y's doNegate.
func applySign(t *lexer.Token, x ast.Expr) ast.Expr {
	if l, ok := x.(*ast.Literal); ok && t.Text == "-" && (l.Kind == ast.Integer || l.Kind == ast.Numeric) {
		text := "-" + l.Text
		if l.Text[0] == '-' {
			text = l.Text[1:]
		}
		return &ast.Literal{Pos: at(t), Kind: l.Kind, Text: text}
	}
	return &ast.Unary{Pos: at(t), Op: ast.Operator{Pos: at(t), Name: t.Text}, X: x}
}

// infixLevel returns the precedence level of the next token, or 0 if the token is not an infix or postfix operator.
func (p *parser) infixLevel(basic bool) int {
	t := p.tok()
	switch t.Kind {
	case lexer.KindOp:
		return levelOp
	case lexer.KindSymbol:
		switch t.Text {
		case "+", "-":
			return levelAdd
		case "*", "/", "%":
			return levelMultiply
		case "^":
			return levelPower
		case "<", ">", "=", "<=", ">=", "<>":
			return levelCompare
		case "::":
			return levelCast
		}
	case lexer.KindKeyword:
		return p.infixWordLevel(t, basic)
	}
	return 0
}

func (p *parser) infixWordLevel(t *lexer.Token, basic bool) int {
	switch t.Text {
	case "operator":
		if p.peek(1).IsSymbol("(") {
			return levelOp
		}
		return 0
	case "is":
		return levelIs
	}
	if basic {
		return 0
	}
	switch t.Text {
	case "or":
		return levelOr
	case "and":
		return levelAnd
	case "isnull", "notnull":
		return levelIs
	case "between", "in", "like", "ilike", "overlaps":
		return levelRange
	case "similar":
		if p.peek(1).IsWord("to") {
			return levelRange
		}
	case "not":
		switch next := p.peek(1); {
		case next.IsWord("between"), next.IsWord("in"), next.IsWord("like"), next.IsWord("ilike"), next.IsWord("similar"):
			return levelRange
		}
	case "at":
		if p.peek(1).IsWord("time") {
			return levelAt
		}
	case "collate":
		return levelCollate
	}
	return 0
}

// infix parses the next operator and its right-hand side. The caller has already parsed the left operand.
func (p *parser) infix(left ast.Expr, level int, basic bool) (ast.Expr, error) {
	t := p.tok()
	switch level {
	case levelOr, levelAnd:
		return p.logical(left, t, level)
	case levelIs:
		return p.isTest(left, t, basic)
	case levelRange:
		return p.rangeTest(left, t)
	case levelAt:
		return p.atTimeZone(left, t)
	case levelCollate:
		p.i++
		name, err := p.qualifiedName()
		return &ast.Collate{Pos: at(t), X: left, Name: name}, err
	case levelCast:
		p.i++
		typ, err := p.typeName()
		return &ast.Cast{Pos: at(t), X: left, Type: typ}, err
	}
	op, err := p.operatorName()
	if err != nil {
		return nil, err
	}
	if !basic && p.atAnyAll() {
		return p.anyAll(left, op)
	}
	right, err := p.binary(level+1, basic)
	if err != nil {
		return nil, err
	}
	if level == levelCompare && p.infixLevel(basic) == levelCompare {
		return nil, p.syntaxError() // comparisons do not chain, as in a < b < c
	}
	return &ast.Binary{Pos: at(t), Op: op, L: left, R: right}, nil
}

// logical parses a chain of ANDs or of ORs into a single node.
func (p *parser) logical(left ast.Expr, t *lexer.Token, level int) (ast.Expr, error) {
	args := []ast.Expr{left}
	for p.acceptWord(t.Text) {
		right, err := p.binary(level+1, false)
		if err != nil {
			return nil, err
		}
		args = append(args, right)
	}
	// A parenthesized left operand is flattened as well, as in gram.y's makeAndExpr.
	if level == levelAnd {
		if l, ok := left.(*ast.And); ok {
			args = append(append(make([]ast.Expr, 0, len(l.Args)+len(args)-1), l.Args...), args[1:]...)
		}
		return &ast.And{Pos: at(t), Args: args}, nil
	}
	if l, ok := left.(*ast.Or); ok {
		args = append(append(make([]ast.Expr, 0, len(l.Args)+len(args)-1), l.Args...), args[1:]...)
	}
	return &ast.Or{Pos: at(t), Args: args}, nil
}

// operatorName parses an operator, either bare or as OPERATOR(schema.op).
func (p *parser) operatorName() (ast.Operator, error) {
	t := p.advance()
	op := ast.Operator{Pos: at(t), Name: t.Text}
	if !t.IsWord("operator") {
		return op, nil
	}
	if err := p.expectSymbol("("); err != nil {
		return op, err
	}
	for p.tok().IsColID() {
		if op.Schema != "" {
			return op, p.unsupported(op.Pos, "a three-part operator name")
		}
		op.Schema = p.advance().Text
		if err := p.expectSymbol("."); err != nil {
			return op, err
		}
	}
	name := p.tok()
	if name.Kind != lexer.KindOp && !(name.Kind == lexer.KindSymbol && lexer.IsOperatorChar(name.Text[0]) && name.Text != "=>") {
		return op, p.syntaxError()
	}
	p.i++
	op.Name = name.Text
	return op, p.expectSymbol(")")
}

// atTimeZone parses AT TIME ZONE.
func (p *parser) atTimeZone(left ast.Expr, t *lexer.Token) (ast.Expr, error) {
	p.i++
	if err := p.expectWord("time", "zone"); err != nil {
		return nil, err
	}
	zone, err := p.binary(levelAt+1, false)
	return &ast.Call{Pos: at(t), Name: "timezone", Args: []ast.Expr{zone, left}, Special: true}, err
}

// isTest parses a test that starts with IS, ISNULL or NOTNULL.
func (p *parser) isTest(left ast.Expr, t *lexer.Token, basic bool) (ast.Expr, error) {
	p.i++
	switch t.Text {
	case "isnull":
		return &ast.IsNull{Pos: at(t), X: left}, nil
	case "notnull":
		return &ast.IsNull{Pos: at(t), X: left, Not: true}, nil
	}
	not := p.acceptWord("not")
	if p.acceptWords("distinct", "from") {
		right, err := p.binary(levelIs+1, basic)
		if err != nil {
			return nil, err
		}
		if p.infixLevel(basic) == levelIs {
			return nil, p.syntaxError()
		}
		return &ast.IsDistinct{Pos: at(t), L: left, R: right, Not: not}, nil
	}
	if p.atAnyWord("document") {
		return nil, p.unsupported(at(t), "IS DOCUMENT")
	}
	if basic {
		return nil, p.syntaxError()
	}
	if form := p.normalForm(); form != nil || p.atAnyWord("normalized") {
		var test ast.Expr = &ast.Call{Pos: at(t), Name: "is_normalized", Args: append([]ast.Expr{left}, form...), Special: true}
		if not {
			test = &ast.Not{Pos: at(t), X: test}
		}
		return test, p.expectWord("normalized")
	}
	if p.acceptWord("null") {
		return &ast.IsNull{Pos: at(t), X: left, Not: not}, nil
	}
	truth := ast.True
	switch {
	case p.acceptWord("true"):
	case p.acceptWord("false"):
		truth = ast.False
	case p.acceptWord("unknown"):
		truth = ast.Unknown
	default:
		return nil, p.syntaxError()
	}
	return &ast.IsBool{Pos: at(t), X: left, What: truth, Not: not}, nil
}

// overlaps parses the second period of (start, end) OVERLAPS (start, end).
func (p *parser) overlaps(left ast.Expr, t *lexer.Token) (ast.Expr, error) {
	right, err := p.binary(levelRange+1, false)
	if err != nil {
		return nil, err
	}
	call := &ast.Call{Pos: at(t), Schema: "pg_catalog", Name: "overlaps"}
	for i, x := range []ast.Expr{left, right} {
		row, ok := x.(*ast.Row)
		if !ok {
			return nil, p.syntaxError()
		}
		if len(row.Args) != 2 {
			return nil, p.errorf(at(t), "wrong number of parameters on %s side of OVERLAPS expression", [...]string{"left", "right"}[i])
		}
		call.Args = append(call.Args, row.Args...)
	}
	return call, nil
}

// rangeTest parses [NOT] BETWEEN, IN, LIKE, ILIKE or SIMILAR TO.
func (p *parser) rangeTest(left ast.Expr, t *lexer.Token) (ast.Expr, error) {
	p.i++
	not := false
	what := t
	if t.IsWord("not") {
		not = true
		what = p.advance()
	}
	switch what.Text {
	case "overlaps":
		if not {
			return nil, p.syntaxError()
		}
		return p.overlaps(left, t)
	case "in":
		return p.in(left, t, not)
	case "between":
		return p.betweenTest(left, t, not)
	case "similar":
		if err := p.expectWord("to"); err != nil {
			return nil, err
		}
		return p.like(left, t, not, ast.SimilarMatch)
	case "ilike":
		return p.likeOrAny(left, t, not, ast.ILikeMatch)
	}
	return p.likeOrAny(left, t, not, ast.LikeMatch)
}

// likeOrAny parses the right side of LIKE and ILIKE, which may be ANY (...).
func (p *parser) likeOrAny(left ast.Expr, t *lexer.Token, not bool, kind ast.LikeKind) (ast.Expr, error) {
	if !p.atAnyAll() {
		return p.like(left, t, not, kind)
	}
	name := "~~"
	if kind == ast.ILikeMatch {
		name = "~~*"
	}
	if not {
		name = "!" + name
	}
	return p.anyAll(left, ast.Operator{Pos: at(t), Name: name})
}

// like parses a pattern and its ESCAPE.
func (p *parser) like(left ast.Expr, t *lexer.Token, not bool, kind ast.LikeKind) (ast.Expr, error) {
	pattern, err := p.binary(levelRange+1, false)
	if err != nil {
		return nil, err
	}
	e := &ast.Like{Pos: at(t), Kind: kind, X: left, Pattern: pattern, Not: not}
	if p.acceptWord("escape") {
		if e.Escape, err = p.binary(levelRange+1, false); err != nil {
			return nil, err
		}
	}
	return e, p.rejectChain(levelRange)
}

// rejectChain returns a syntax error if the next operator has the given precedence level. It is used for
// non-associative levels.
func (p *parser) rejectChain(level int) error {
	if p.infixLevel(false) == level {
		return p.syntaxError()
	}
	return nil
}

// betweenTest parses the bounds of BETWEEN.
func (p *parser) betweenTest(left ast.Expr, t *lexer.Token, not bool) (ast.Expr, error) {
	e := &ast.Between{Pos: at(t), X: left, Not: not}
	if p.acceptWord("symmetric") {
		e.Symmetric = true
	} else {
		p.acceptWord("asymmetric")
	}
	var err error
	if e.Lo, err = p.basicExpr(); err != nil {
		return nil, err
	}
	if err = p.expectWord("and"); err != nil {
		return nil, err
	}
	if e.Hi, err = p.binary(levelRange+1, false); err != nil {
		return nil, err
	}
	return e, p.rejectChain(levelRange)
}

// in parses the list or the query of IN.
func (p *parser) in(left ast.Expr, t *lexer.Token, not bool) (ast.Expr, error) {
	e := &ast.In{Pos: at(t), X: left, Not: not}
	if !p.atSymbol("(") {
		return nil, p.syntaxError()
	}
	var err error
	if p.atQuery(p.i) {
		e.Query, err = p.subquery()
		return e, err
	}
	p.i++
	if e.List, err = p.exprList(); err != nil {
		return nil, err
	}
	return e, p.expectSymbol(")")
}

// atAnyAll reports whether ANY, SOME or ALL comes next, followed by an opening parenthesis.
func (p *parser) atAnyAll() bool {
	return p.atAnyWord("any", "some", "all") && p.peek(1).IsSymbol("(")
}

// anyAll parses ANY (...), SOME (...) or ALL (...) after an operator.
func (p *parser) anyAll(left ast.Expr, op ast.Operator) (ast.Expr, error) {
	e := &ast.AnyAll{Pos: op.Pos, X: left, Op: op, All: p.advance().Text == "all"}
	var err error
	if p.atQuery(p.i) {
		e.Query, err = p.subquery()
		return e, err
	}
	p.i++
	if e.Array, err = p.expr(); err != nil {
		return nil, err
	}
	return e, p.expectSymbol(")")
}
