package dialect

import (
	"errors"
	"sort"
	"strconv"

	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
	"github.com/ssmr/ssmr/planner/syntax/dialect/vitess"
)

// skeleton builds a vitess.Skeleton while it parses the clauses of a SELECT, VALUES, INSERT, UPDATE or DELETE.
type skeleton struct {
	*parser
	vitess.Skeleton
	mappings []sourceMapping
}

// sourceMapping records that the skeleton text starting at offset was generated from the token with the given
// index.
type sourceMapping struct {
	offset int
	token  int
}

// queryParts adds to vitess.QueryParts the state that is needed only while the query is parsed.
type queryParts struct {
	vitess.QueryParts
	distinct bool
	ordered  bool
	limited  bool // true if LIMIT or FETCH is present, even as LIMIT ALL
}

// newSkeleton returns an empty skeleton that continues parsing at p's current token.
func newSkeleton(p *parser) *skeleton {
	return &skeleton{parser: p, Skeleton: vitess.Skeleton{Text: make([]byte, 0, 128)}, mappings: make([]sourceMapping, 0, 16)}
}

// emit appends text to the skeleton and maps it to the current token.
func (s *skeleton) emit(text string) {
	s.mappings = append(s.mappings, sourceMapping{offset: len(s.Text), token: s.i})
	s.Text = append(s.Text, text...)
}

// placeholder appends an expression placeholder, such as :e3.
func (s *skeleton) placeholder(kind byte, n int) {
	s.mappings = append(s.mappings, sourceMapping{offset: len(s.Text), token: s.i})
	s.Text = append(s.Text, ':', kind)
	s.Text = strconv.AppendInt(s.Text, int64(n), 10)
}

// namePlaceholder appends an identifier placeholder, such as `t3`.
func (s *skeleton) namePlaceholder(kind byte, n int) {
	s.mappings = append(s.mappings, sourceMapping{offset: len(s.Text), token: s.i})
	s.Text = append(s.Text, '`', kind)
	s.Text = strconv.AppendInt(s.Text, int64(n), 10)
	s.Text = append(s.Text, '`')
}

// tokenAt returns the source token for a byte offset in the skeleton text.
func (s *skeleton) tokenAt(offset int) *lexer.Token {
	n := sort.Search(len(s.mappings), func(i int) bool { return s.mappings[i].offset >= offset })
	if n == 0 {
		return &s.toks[0]
	}
	return &s.toks[s.mappings[n-1].token]
}

// expression appends a placeholder for e.
func (s *skeleton) expression(e ast.Expr) {
	s.placeholder('e', len(s.Exprs))
	s.Exprs = append(s.Exprs, e)
}

// condition parses an expression. It appends the given keyword to the skeleton, followed by a placeholder for the
// expression.
func (s *skeleton) condition(keyword string) error {
	s.emit(keyword)
	e, err := s.expr()
	if err != nil {
		return err
	}
	s.expression(e)
	return nil
}

// finish ends a query by appending a LIMIT placeholder that refers to q.
func (s *skeleton) finish(q queryParts) {
	s.emit(" limit ")
	s.placeholder('q', len(s.Queries))
	s.Queries = append(s.Queries, q.QueryParts)
}

// buildSelect returns the query that the skeleton describes.
func (s *skeleton) buildSelect() (*ast.Select, error) {
	q, err := s.BuildSelect()
	return q, s.clientError(err)
}

// clientError converts an error about the skeleton text into an error about the client's text. It returns other
// errors, and nil, unchanged.
func (s *skeleton) clientError(err error) error {
	if err == nil {
		return nil
	}
	var syntax *vitess.SyntaxError
	switch {
	case errors.Is(err, vitess.ErrTooLong):
		return errTooComplex(int(s.toks[0].Char))
	case !errors.As(err, &syntax):
		return err
	case syntax.HasOffset:
		return s.syntaxErrorAt(s.tokenAt(syntax.Offset))
	}
	return s.syntaxError()
}
