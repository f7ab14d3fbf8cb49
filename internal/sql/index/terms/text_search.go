package terms

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/textsearch"
)

// maxQueryBytes limits the size of a tsquery that is translated into clauses.
const maxQueryBytes = 16 << 10

// lexemeTerms passes the terms of a tsvector to add. Positions and weights are left to the recheck.
func lexemeTerms(v textsearch.Vector, add func(string) bool) bool {
	for lexeme := range v.Lexemes() {
		if !add(lexeme) {
			return false
		}
	}
	return true
}

// textSearch adds the clauses for Matches.
func (q *query) textSearch(operand textsearch.Query) {
	if len(operand) > maxQueryBytes {
		return
	}
	root := operand.Tree()
	if root == nil { // the empty query matches nothing
		q.requireAny(nil)
		return
	}
	for _, terms := range q.normalForm(root) {
		q.clauses = append(q.clauses, command.TermClause{Terms: terms, Min: 1})
	}
}

// normalForm returns clauses of the conjunctive normal form of n. It omits those with a negation, and those that exceed
// the limits.
func (q *query) normalForm(n *textsearch.Node) (clauses [][]command.Term) {
	switch t := n.Term; {
	case n.Op == textsearch.OpNot:
		return nil
	case n.Op == textsearch.OpTerm && t.Prefix:
		return [][]command.Term{{{Key: string(appendPrefix(nil, q.key, t.Lexeme[:min(len(t.Lexeme), keptBytes)])), Prefix: true}}}
	case n.Op == textsearch.OpTerm:
		return [][]command.Term{{q.term(t.Lexeme)}}
	}
	left, right := q.normalForm(n.Left), q.normalForm(n.Right)
	if n.Op != textsearch.OpOr {
		return append(left, right[:min(len(right), maxClauses-len(left))]...)
	}
	terms := 0
	for _, a := range left {
		for _, b := range right {
			if terms += len(a) + len(b); terms > maxAlternatives || len(clauses) == maxClauses {
				return clauses
			}
			clauses = append(clauses, slices.Concat(a, b))
		}
	}
	return clauses
}
