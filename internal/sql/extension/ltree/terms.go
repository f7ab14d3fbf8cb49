package ltree

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/extension"
)

// A path has one term that stands for itself, one for each subtree that contains it, apart from the whole tree, and one for
// each label. An array has the terms of its elements.

func (p path) exactTerm() string { return "=" + string(p) }

func (p path) subtreeTerm() string { return "<" + string(p) }

func labelTerm(label string) string { return "." + label }

// maxLabelClauses limits the clauses that a query has for its labels. Omitting one only adds candidates.
const maxLabelClauses = 16

func termsOf(v datum.Datum, add func(string) bool) bool {
	if v.Kind() == datum.KindArray {
		for _, e := range v.Array().Elems {
			if !termsOf(e, add) {
				return false
			}
		}
		return true
	}
	ok := add(pathOf(v).exactTerm())
	pathOf(v).ancestors(func(a path) bool {
		ok = ok && (a == "" || add(a.subtreeTerm()))
		return ok
	})
	if !ok {
		return false
	}
	for label := range pathOf(v).labels() {
		if !add(labelTerm(label)) {
			return false
		}
	}
	return true
}

func requireAncestor(q extension.Query, of datum.Datum) {
	q.RequireAny(func(yield func(string) bool) {
		pathOf(of).ancestors(func(a path) bool { return yield(a.exactTerm()) })
	})
}

func requireDescendant(q extension.Query, of datum.Datum) {
	if root := pathOf(of); root != "" {
		q.Require(root.subtreeTerm())
	}
}

func fixedPrefixOf(query datum.Datum) path {
	p, _ := parsePattern(query.ByteString()) // without a pattern, the prefix is empty
	return p.fixedPrefix()
}

func requirePattern(q extension.Query, query datum.Datum) {
	p, _ := parsePattern(query.ByteString())
	root := p.fixedPrefix()
	requireDescendant(q, root.datum())
	var clauses [][]string
	for _, it := range p[root.levels():] {
		if terms := it.labelTerms(); terms != nil && len(clauses) < maxLabelClauses {
			clauses = append(clauses, terms)
		}
	}
	requireClauses(q, clauses)
}

// labelTerms returns terms of which every path that matches the item has one, or nil if there are no such terms.
func (it item) labelTerms() (terms []string) {
	if it.negated || it.low == 0 {
		return nil
	}
	for _, w := range it.words {
		if !w.isPlain() {
			return nil
		}
		terms = append(terms, labelTerm(w.text))
	}
	return terms
}

func requireTextQuery(q extension.Query, query datum.Datum) {
	if parsed, err := parseTextQuery(query.ByteString()); err == nil {
		requireClauses(q, parsed.labelClauses())
	}
}

// labelClauses returns lists of terms. A path that matches t has a term of each list.
func (t *textQuery) labelClauses() [][]string {
	switch {
	case t.operator == 0 && t.word.isPlain():
		return [][]string{{labelTerm(t.word.text)}}
	case t.operator == '&':
		clauses := append(t.left.labelClauses(), t.right.labelClauses()...)
		return clauses[:min(len(clauses), maxLabelClauses)]
	case t.operator == '|':
		if left, right := t.left.labelClauses(), t.right.labelClauses(); left != nil && right != nil {
			return [][]string{append(left[0], right[0]...)}
		}
	}
	return nil
}

func requireClauses(q extension.Query, clauses [][]string) {
	for _, terms := range clauses {
		q.RequireAny(slices.Values(terms))
	}
}

func requireAnyPattern(q extension.Query, queries datum.Datum) {
	const maxPatterns = 256
	list := queries.Array().Elems
	if len(list) > maxPatterns {
		return
	}
	var terms []string
	for _, query := range list {
		root := fixedPrefixOf(query)
		if root == "" {
			return
		}
		terms = append(terms, root.subtreeTerm())
	}
	q.RequireAny(slices.Values(terms))
}
