package terms

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/textsearch"
)

const (
	// maxClauses limits the clauses of one condition. Omitting a clause only adds candidates.
	maxClauses = 32
	// maxAlternatives limits the terms of one clause. A larger clause is omitted.
	maxAlternatives = 1024
)

// Clauses returns the clauses that a row satisfies if "key op operand" is true, where key is the index key at the given
// position. The result is empty if the index cannot narrow the search, as for LIKE '%a%'. threshold is the
// minimum similarity, and only Similar uses it.
func Clauses(key int, c Class, op Operator, operand datum.Datum, threshold float64) []command.TermClause {
	q := query{key: key}
	switch {
	case operand.IsNull():
		q.requireAny(nil)
	case c.extension() != nil:
		q.extension(c.extension(), op, operand)
	case c == Scalar:
		if term, ok := valueTerm(operand); ok {
			q.require(term)
		}
	case c == Range:
		q.ranges("", op, operand)
	case c == Array:
		q.array(op, operand.Array().Elems)
	case c == JSONB || c == JSONBPaths:
		q.jsonb(c, op, operand)
	case c == TextSearch:
		q.textSearch(textsearch.Query(operand.ByteString()))
	case c == Trigram && op == Similar:
		q.similar(operand.Text(), threshold)
	case c == Trigram:
		q.pattern(op, operand.Text())
	}
	return q.clauses
}

// query collects the clauses of one condition.
type query struct {
	key     int
	clauses []command.TermClause
}

func (q *query) term(term string) command.Term {
	return command.Term{Key: string(appendTerm(nil, q.key, term))}
}

// require adds a clause with one term, and reports whether more clauses may follow.
func (q *query) require(term string) bool {
	q.requireAny([]string{term})
	return len(q.clauses) < maxClauses
}

// requireAny adds a clause that one of the terms satisfies.
func (q *query) requireAny(terms []string) {
	if len(terms) > maxAlternatives {
		return
	}
	c := command.TermClause{Min: 1}
	for _, term := range terms {
		c.Terms = append(c.Terms, q.term(term))
	}
	q.clauses = append(q.clauses, c)
}

func (q *query) array(op Operator, elems []datum.Datum) {
	if op == Equal || op == Contains {
		elementTerms(elems, func(term string) bool { return (op == Equal || term != noElements) && q.require(term) })
		return
	}
	var list []string
	if op == ContainedBy {
		list = append(list, noElements)
	}
	if elementTerms(elems, func(term string) bool {
		if term != noElements {
			list = append(list, term)
		}
		return len(list) <= maxAlternatives
	}) {
		q.requireAny(list)
	}
}

func (q *query) jsonb(c Class, op Operator, operand datum.Datum) {
	if op == Equal || op == Contains {
		jsonTerms(operand.Text(), false, q.require)
		if len(q.clauses) == 0 && c == JSONB { // without scalars, only the top-level keys remain
			jsonTerms(operand.Text(), true, q.require)
		}
		return
	}
	keys := []datum.Datum{operand}
	if op != HasKey {
		keys = operand.Array().Elems
	}
	var list []string
	for _, k := range keys {
		if k.IsNull() {
			continue
		}
		if len(list) == maxAlternatives || len(k.Text()) > maxValueBytes {
			return
		}
		list = append(list, keyTerm(datum.QuoteJSON(k.Text())))
	}
	if op == HasAnyKey {
		q.requireAny(list)
		return
	}
	for _, term := range list[:min(len(list), maxClauses)] {
		q.require(term)
	}
}
