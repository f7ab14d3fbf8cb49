package textsearch

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Normalizer converts an operand of a query to a tree of lexemes. It returns nil if the operand has only stop words.
type Normalizer func(operand Term) (*Node, error)

// operatorBytes are the bytes that start an operator or a parenthesis.
const operatorBytes = "!&|()<"

// maxNesting limits the depth of parentheses and negations.
const maxNesting = 1000

// subquery is a part of a query from which stop words have been removed. If stop words at its edges were joined by
// phrase operators, before and after are the distances that an enclosing phrase must add. If root is nil, both are
// the width of the removed part.
type subquery struct {
	root          *Node
	before, after int
}

func (x subquery) negated() subquery {
	if x.root != nil {
		x.root = &Node{Op: OpNot, Right: x.root}
	}
	return x
}

func (x subquery) join(op Op, distance int, y subquery) subquery {
	if op != OpPhrase {
		switch {
		case x.root == nil && y.root == nil:
			return subquery{nil, max(x.before, y.before), max(x.before, y.before)}
		case x.root == nil:
			return y
		case y.root == nil:
			return x
		}
		return subquery{root: Join(op, 0, x.root, y.root)}
	}
	gap := min(x.after+distance+y.before, MaxDistance)
	switch {
	case x.root == nil && y.root == nil:
		return subquery{nil, gap, gap}
	case x.root == nil:
		return subquery{y.root, gap, y.after}
	case y.root == nil:
		return subquery{x.root, x.before, gap}
	}
	return subquery{Join(op, gap, x.root, y.root), x.before, y.after}
}

type queryParser struct {
	scanner
	normalize Normalizer
	memory    Allocations
	terms     int
}

func newQueryParser(b Budget, text string, normalize Normalizer) *queryParser {
	return &queryParser{scanner: scanner{budget: b, typeName: "tsquery", input: text}, normalize: normalize, memory: Allocations{Budget: b}}
}

// ParseQuery parses the text form of a tsquery. If normalize is nil, the operands are lexemes already. text must be
// valid UTF-8 without zero bytes.
func ParseQuery(b Budget, text string, normalize Normalizer) (Query, error) {
	p := newQueryParser(b, text, normalize)
	if p.skipSpace(); p.peek() == 0 {
		return p.finish(subquery{})
	}
	x, err := p.binary(OpOr, 0)
	if err != nil {
		return "", err
	}
	if p.peek() != 0 {
		return "", p.syntaxError()
	}
	return p.finish(x)
}

func (p *queryParser) finish(x subquery) (Query, error) {
	if err := p.budget.Spend(0); err != nil {
		return "", err
	}
	return NewQuery(x.root)
}

// binary parses a sequence of operands that op separates.
func (p *queryParser) binary(op Op, depth int) (subquery, error) {
	operand := func() (subquery, error) {
		switch op {
		case OpOr:
			return p.binary(OpAnd, depth)
		case OpAnd:
			return p.binary(OpPhrase, depth)
		}
		return p.unary(depth)
	}
	x, err := operand()
	for err == nil {
		distance := 0
		switch p.skipSpace(); {
		case op == OpOr && p.accept('|'), op == OpAnd && p.accept('&'):
		case op == OpPhrase && p.accept('<'):
			if distance, err = p.distance(); err != nil {
				return x, err
			}
		default:
			return x, nil
		}
		var y subquery
		y, err = operand()
		x = x.join(op, distance, y)
	}
	return x, err
}

// distance parses the rest of <-> or <N>.
func (p *queryParser) distance() (int, error) {
	n, ok := 1, p.accept('-')
	if !ok {
		n, ok = p.number()
	}
	if err := CheckDistance(int64(n)); err != nil {
		return 0, err
	}
	if !ok || !p.accept('>') || p.peek() == 0 {
		return 0, p.syntaxError()
	}
	return n, nil
}

func errNesting() error {
	return pgerror.New("54001", "tsquery is nested too deeply")
}

func (p *queryParser) unary(depth int) (subquery, error) {
	switch p.skipSpace(); {
	case depth > maxNesting:
		return subquery{}, errNesting()
	case p.peek() == 0:
		return subquery{}, p.fail("no operand in tsquery: \"%s\"")
	case p.accept('!'):
		x, err := p.unary(depth + 1)
		if err == nil {
			err = p.memory.Add(NodeBytes)
		}
		return x.negated(), err
	case p.accept('('):
		x, err := p.binary(OpOr, depth+1)
		if err == nil && !p.accept(')') {
			err = p.syntaxError()
		}
		return x, err
	case strings.IndexByte(operatorBytes+":", p.peek()) >= 0:
		return subquery{}, p.syntaxError()
	}
	lexeme, err := p.word(operatorBytes + ":")
	if err != nil {
		return subquery{}, err
	}
	t := Term{Lexeme: lexeme}
	for more := p.accept(':'); more; {
		if w, ok := WeightOf(p.peek()); ok {
			t.Weights |= 1 << w
			p.advance(1)
		} else if more = p.accept('*'); more {
			t.Prefix = true
		}
	}
	return p.operand(t)
}

func (p *queryParser) operand(t Term) (x subquery, err error) {
	switch {
	case p.normalize != nil:
		x.root, err = p.normalize(t)
	case len(t.Lexeme) > MaxLexemeBytes:
		err = pgerror.New(pgerror.ProgramLimitExceeded, "word is too long in tsquery: \"%s\"", p.excerpt())
	default:
		x.root = &Node{Term: t}
	}
	if err != nil || x.root == nil {
		return x, err
	}
	if p.terms++; p.terms > MaxQueryNodes {
		return x, ErrQueryTooLarge()
	}
	return x, p.memory.Add(2*NodeBytes + 3*len(t.Lexeme))
}

// ParseWebSearch parses the syntax of websearch_to_tsquery: words, "quoted phrases", OR, and - for negation. It
// ignores other punctuation, and reports no syntax errors.
func ParseWebSearch(b Budget, text string, normalize Normalizer) (Query, error) {
	p := newQueryParser(b, text, normalize)
	var alternatives, conjunction subquery
	for {
		x, err := p.webOperand()
		if err != nil {
			return "", err
		}
		conjunction = conjunction.join(OpAnd, 0, x)
		if p.skipWebPunctuation(); p.peek() == 0 {
			return p.finish(alternatives.join(OpOr, 0, conjunction))
		}
		if p.acceptOr() {
			alternatives, conjunction = alternatives.join(OpOr, 0, conjunction), subquery{}
		}
	}
}

func (p *queryParser) skipWebPunctuation() {
	for p.skipSpace(); strings.IndexByte(operatorBytes, p.peek()) >= 0; p.skipSpace() {
		p.advance(1)
	}
}

func (p *queryParser) webOperand() (subquery, error) {
	negations := 0
	for p.skipWebPunctuation(); p.accept('-'); p.skipWebPunctuation() {
		if negations++; negations > maxNesting {
			return subquery{}, errNesting()
		}
	}
	quoted := p.accept('"')
	start := p.at
	for c := p.peek(); c != 0 && c != '"'; c = p.peek() {
		if !quoted && (p.spaceLen() > 0 || p.at > start && strings.IndexByte(operatorBytes+":", c) >= 0) {
			break
		}
		p.advance(1)
	}
	text := p.input[start:p.at]
	if quoted {
		p.accept('"')
	}
	x, err := p.operand(Term{Lexeme: text})
	if err != nil {
		return x, err
	}
	for range negations {
		x = x.negated()
	}
	return x, p.memory.Add(negations * NodeBytes)
}

// acceptOr reads the word OR, unless it starts a longer word or ends the input.
func (p *queryParser) acceptOr() bool {
	rest := p.input[p.at:]
	if len(rest) < 3 || !strings.EqualFold(rest[:2], "or") {
		return false
	}
	r, n := utf8.DecodeRuneInString(rest[2:])
	if r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r) {
		return false
	}
	ahead := p.scanner
	ahead.advance(2 + n)
	if ahead.skipSpace(); ahead.peek() == 0 {
		return false
	}
	p.advance(2)
	return true
}

// precedence is higher for operators that bind more tightly.
var precedence = [...]int{OpOr: 1, OpAnd: 2, OpPhrase: 3, OpNot: 4, OpTerm: 5}

// AppendText appends the text form of the tree, which may be nil.
func (n *Node) AppendText(dst []byte) []byte {
	if n == nil {
		return dst
	}
	outer := precedence[n.Op]
	switch n.Op {
	case OpTerm:
		return n.Term.appendText(dst)
	case OpNot:
		return n.Right.appendOperand(append(dst, '!'), outer)
	}
	dst = n.Left.appendOperand(dst, outer)
	switch {
	case n.Op == OpAnd:
		return n.Right.appendOperand(append(dst, " & "...), outer)
	case n.Op == OpOr:
		return n.Right.appendOperand(append(dst, " | "...), outer)
	case n.Distance == 1:
		dst = append(dst, " <-> "...)
	default:
		dst = append(strconv.AppendInt(append(dst, " <"...), int64(n.Distance), 10), "> "...)
	}
	return n.Right.appendOperand(dst, outer+1) // the phrase operator is not associative
}

func (n *Node) appendOperand(dst []byte, outer int) []byte {
	if precedence[n.Op] >= outer {
		return n.AppendText(dst)
	}
	return append(n.AppendText(append(dst, "( "...)), " )"...)
}

func (t Term) appendText(dst []byte) []byte {
	if dst = appendQuoted(dst, t.Lexeme); t.Prefix || t.Weights != 0 {
		dst = append(dst, ':')
	}
	if t.Prefix {
		dst = append(dst, '*')
	}
	for _, w := range [...]Weight{3, 2, 1, 0} {
		if t.Weights.Has(w) {
			dst = append(dst, w.letter())
		}
	}
	return dst
}
