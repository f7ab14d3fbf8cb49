package dialect

import (
	"sort"
	"strconv"

	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
)

// skeleton is the outline of a SELECT, VALUES, INSERT, UPDATE or DELETE that is passed to the Vitess parser. Its
// text is in Vitess's syntax, and every expression and name is a numbered placeholder. The number is an index into
// one of the side tables, which hold the parts that were already parsed by PostgreSQL's rules:
//
//	:e3   expression 3
//	:i3   select list 3
//	:v3   the rows of VALUES list 3
//	:s3   ORDER BY list 3
//	:a3   assignment 3
//	:j3   the type and condition of join 3
//	:q3   the queryParts of query 3
//	`t3`  table or table function 3
//	`c3`  column name 3
type skeleton struct {
	*parser
	text     []byte
	mappings []sourceMapping

	exprs            []ast.Expr
	items            [][]ast.SelectItem
	values           [][][]ast.Expr
	sorts            [][]ast.SortItem
	assignments      []ast.Assignment
	tables           []ast.TableExpr
	columns          []ast.Ident
	columnSubscripts [][]ast.Index // parallel to columns; trailing entries without subscripts are omitted
	joins            []ast.Join
	queries          []queryParts
}

// sourceMapping records that the skeleton text starting at offset was generated from the token with the given
// index.
type sourceMapping struct {
	offset int
	token  int
}

// queryParts holds the parts of a query that are not expressed in the skeleton text.
type queryParts struct {
	position      ast.Pos
	with          *ast.With
	distinct      bool
	distinctOn    []ast.Expr
	noItems       bool
	groupDistinct bool
	windows       []ast.Window
	ordered       bool
	limit, offset ast.Expr
	limited       bool // true if LIMIT or FETCH is present, even as LIMIT ALL
	withTies      bool
	locking       []ast.Locking
	// op and all describe the set operation that combines this query with the query on its left.
	op  ast.SetOp
	all bool
}

// newSkeleton returns an empty skeleton that continues parsing at p's current token.
func newSkeleton(p *parser) *skeleton {
	return &skeleton{parser: p, text: make([]byte, 0, 128), mappings: make([]sourceMapping, 0, 16)}
}

// emit appends text to the skeleton and maps it to the current token.
func (s *skeleton) emit(text string) {
	s.mappings = append(s.mappings, sourceMapping{offset: len(s.text), token: s.i})
	s.text = append(s.text, text...)
}

// placeholder appends an expression placeholder, such as :e3.
func (s *skeleton) placeholder(kind byte, n int) {
	s.mappings = append(s.mappings, sourceMapping{offset: len(s.text), token: s.i})
	s.text = append(s.text, ':', kind)
	s.text = strconv.AppendInt(s.text, int64(n), 10)
}

// namePlaceholder appends an identifier placeholder, such as `t3`.
func (s *skeleton) namePlaceholder(kind byte, n int) {
	s.mappings = append(s.mappings, sourceMapping{offset: len(s.text), token: s.i})
	s.text = append(s.text, '`', kind)
	s.text = strconv.AppendInt(s.text, int64(n), 10)
	s.text = append(s.text, '`')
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
	s.placeholder('e', len(s.exprs))
	s.exprs = append(s.exprs, e)
}

// condition parses an expression and appends keyword and a placeholder for the expression.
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
	s.placeholder('q', len(s.queries))
	s.queries = append(s.queries, q)
}
