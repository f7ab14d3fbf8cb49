package ltree

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/extension"
)

// A path has one term that stands for itself, and one for each subtree that contains it, apart from the whole tree. An array
// has the terms of its elements.

func (p path) exactTerm() string { return "=" + string(p) }

func (p path) subtreeTerm() string { return "<" + string(p) }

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
	return ok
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
	requireDescendant(q, fixedPrefixOf(query).datum())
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
