package dialect

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// parser is a recursive-descent parser over the tokens of one statement.
type parser struct {
	src  string
	toks []lexer.Token // the last token has kind lexer.KindEnd
	i    int
	// depth is the depth in the syntax tree of the node being parsed.
	depth     int
	canceler  cancelChecker
	intoTable intoClause
}

// newParser tokenizes text and returns a parser positioned at the first token.
func newParser(ctx context.Context, text string) (*parser, error) {
	toks, err := lexer.ScanStatement(ctx, text)
	if err != nil {
		return nil, err
	}
	return &parser{src: text, toks: toks, canceler: cancelChecker{ctx: ctx}}, nil
}

// cancelChecker lets long-running work check periodically whether its context was canceled.
type cancelChecker struct {
	ctx   context.Context
	steps int
	err   error // the cause of the cancellation, once it was detected
}

func (p *cancelChecker) check() error {
	if p.err == nil && p.ctx.Err() != nil {
		p.err = context.Cause(p.ctx)
	}
	return p.err
}

func (p *cancelChecker) step() error {
	if p.steps++; p.steps&1023 == 0 {
		return p.check()
	}
	return nil
}

func (p *parser) tok() *lexer.Token { return &p.toks[p.i] }

// peek returns the token n positions after the current one, or the end token if fewer remain.
func (p *parser) peek(n int) *lexer.Token {
	if p.i+n < len(p.toks) {
		return &p.toks[p.i+n]
	}
	return &p.toks[len(p.toks)-1]
}

// advance consumes the current token and returns it. It never moves past the end token.
func (p *parser) advance() *lexer.Token {
	t := &p.toks[p.i]
	if t.Kind != lexer.KindEnd {
		p.i++
	}
	return t
}

func (p *parser) pos() ast.Pos { return ast.Pos(p.toks[p.i].Char) }

func at(t *lexer.Token) ast.Pos { return ast.Pos(t.Char) }

// atWord and atSymbol report whether the given keyword or symbol comes next. acceptWord and acceptSymbol also
// consume it.

func (p *parser) atWord(w string) bool   { return p.tok().IsWord(w) }
func (p *parser) atSymbol(s string) bool { return p.tok().IsSymbol(s) }

func (p *parser) acceptWord(w string) bool {
	if p.atWord(w) {
		p.i++
		return true
	}
	return false
}

func (p *parser) acceptSymbol(s string) bool {
	if p.atSymbol(s) {
		p.i++
		return true
	}
	return false
}

// atWords reports whether the given keywords come next, in this order.
func (p *parser) atWords(words ...string) bool {
	for n, w := range words {
		if !p.peek(n).IsWord(w) {
			return false
		}
	}
	return true
}

// acceptWords consumes the given keywords if they all come next, and reports whether they did.
func (p *parser) acceptWords(words ...string) bool {
	if !p.atWords(words...) {
		return false
	}
	p.i += len(words)
	return true
}

// atAnyWord reports whether one of the given keywords comes next.
func (p *parser) atAnyWord(words ...string) bool {
	t := p.tok()
	if t.Kind != lexer.KindKeyword {
		return false
	}
	return slices.Contains(words, t.Text)
}

func (p *parser) expectWord(words ...string) error {
	for _, w := range words {
		if !p.acceptWord(w) {
			return p.syntaxError()
		}
	}
	return nil
}

func (p *parser) expectSymbol(s string) error {
	if !p.acceptSymbol(s) {
		return p.syntaxError()
	}
	return nil
}

// expectEnd returns a syntax error if any tokens remain.
func (p *parser) expectEnd() error {
	if p.tok().Kind != lexer.KindEnd {
		return p.syntaxError()
	}
	return nil
}

// syntaxError returns a syntax error at the current token.
func (p *parser) syntaxError() error { return p.syntaxErrorAt(p.tok()) }

func (p *parser) syntaxErrorAt(t *lexer.Token) error {
	if t.Kind == lexer.KindEnd && t.Start == t.End {
		return pgerror.New(pgerror.SyntaxError, "syntax error at end of input").At(int(t.Char))
	}
	return pgerror.New(pgerror.SyntaxError, "syntax error at or near \"%s\"", p.src[t.Start:t.End]).At(int(t.Char))
}

// errorf returns a syntax error (42601) with a specific message.
func (p *parser) errorf(position ast.Pos, format string, args ...any) error {
	return pgerror.New(pgerror.SyntaxError, format, args...).At(position.Position())
}

// unsupported returns an error (0A000) for a PostgreSQL feature that ssmr does not support.
func (p *parser) unsupported(position ast.Pos, format string, args ...any) error {
	return pgerror.NotSupported(format, args...).At(position.Position())
}

// enter descends n levels in the syntax tree. It fails if the depth exceeds MaxDepth or the context was canceled.
// The caller leaves the levels with p.depth -= n.
func (p *parser) enter(n int) error {
	if err := p.canceler.step(); err != nil {
		return err
	}
	if p.depth += n; p.depth > lexer.MaxDepth {
		return lexer.TooDeepError(int(p.tok().Char))
	}
	return nil
}

// colID parses the name of a column, table, cursor or similar object (gram.y: ColId).
func (p *parser) colID() (ast.Ident, error) {
	t := p.tok()
	if !t.IsColID() {
		return ast.Ident{}, p.syntaxError()
	}
	p.i++
	return ast.Ident{Pos: at(t), Name: t.Text}, nil
}

// label parses a name in a position that allows any keyword (gram.y: ColLabel).
func (p *parser) label() (ast.Ident, error) {
	t := p.tok()
	if !t.IsLabel() {
		return ast.Ident{}, p.syntaxError()
	}
	p.i++
	return ast.Ident{Pos: at(t), Name: t.Text}, nil
}

// colIDs parses a parenthesized, comma-separated list of names.
func (p *parser) colIDs() ([]ast.Ident, error) {
	if err := p.expectSymbol("("); err != nil {
		return nil, err
	}
	names, err := listOf(p, p.colID)
	if err != nil {
		return nil, err
	}
	return names, p.expectSymbol(")")
}

// qualifiedName parses [[catalog.]schema.]name.
func (p *parser) qualifiedName() (ast.TableName, error) {
	first, err := p.colID()
	if err = cmp.Or(err, p.canceler.step()); err != nil {
		return ast.TableName{}, err
	}
	name := ast.TableName{Pos: first.Pos, Name: first.Name}
	for n := 1; p.acceptSymbol("."); n++ {
		next, err := p.label()
		if err != nil {
			return name, err
		}
		if n == 3 {
			return name, p.tooManyNames(first.Pos, name.String(), next.Name)
		}
		name.Catalog, name.Schema, name.Name = name.Schema, name.Name, next.Name
	}
	return name, nil
}

func (p *parser) tooManyNames(position ast.Pos, parts ...string) error {
	return p.errorf(position, "improper qualified name (too many dotted names): %s", strings.Join(parts, "."))
}

// listOf parses a non-empty, comma-separated list. It calls one() to parse each item.
func listOf[T any](p *parser, one func() (T, error)) (list []T, err error) {
	for {
		item, err := one()
		if err = cmp.Or(err, p.canceler.step()); err != nil {
			return nil, err
		}
		if list = append(list, item); !p.acceptSymbol(",") {
			return list, nil
		}
	}
}

// qualifiedNames parses a comma-separated list of possibly qualified names.
func (p *parser) qualifiedNames() ([]ast.TableName, error) { return listOf(p, p.qualifiedName) }

// integer parses an integer that fits in 32 bits and is not negative.
func (p *parser) integer() (int32, error) {
	t := p.tok()
	if t.Kind != lexer.KindInteger {
		return 0, p.syntaxError()
	}
	n, err := strconv.ParseInt(t.Text, 10, 32)
	if err != nil {
		return 0, p.syntaxError()
	}
	p.i++
	return int32(n), nil
}

// stringLiteral parses a plain string.
func (p *parser) stringLiteral() (string, error) {
	t := p.tok()
	if t.Kind != lexer.KindString {
		return "", p.syntaxError()
	}
	p.i++
	return t.Text, nil
}

// dropBehavior parses an optional CASCADE or RESTRICT and reports whether it was CASCADE.
func (p *parser) dropBehavior() bool {
	if p.acceptWord("cascade") {
		return true
	}
	p.acceptWord("restrict")
	return false
}

// readInto calls read and stores a pointer to its result in *to.
func readInto[T any](to **T, read func() (T, error)) error {
	v, err := read()
	*to = &v
	return err
}

// parseDropList parses the part of a DROP statement after the object kind: [IF EXISTS] names [CASCADE | RESTRICT].
func parseDropList[N any](p *parser, name func() (N, error)) (ifExists bool, names []N, cascade bool, err error) {
	ifExists = p.ifExists()
	names, err = listOf(p, name)
	return ifExists, names, err == nil && p.dropBehavior(), err
}

// ifExists parses an optional IF EXISTS.
func (p *parser) ifExists() bool { return p.acceptWords("if", "exists") }

// ifNotExists parses IF NOT EXISTS, if that comes next.
func (p *parser) ifNotExists() (bool, error) {
	if !p.atWords("if", "not") {
		return false, nil
	}
	return true, p.expectWord("if", "not", "exists")
}

// textSince returns the source text from p.toks[from] through the last consumed token.
func (p *parser) textSince(from int) string {
	if from >= p.i {
		return ""
	}
	return lexer.DetachedSubstring(p.src, int(p.toks[from].Start), int(p.toks[p.i-1].End))
}

// appendDoubling appends to a list that may get long. It doubles the capacity, whereas append grows a large slice
// by only a quarter.
func appendDoubling[T any](list []T, x T) []T {
	if len(list) == cap(list) {
		list = slices.Grow(list, max(len(list), 1))
	}
	return append(list, x)
}
