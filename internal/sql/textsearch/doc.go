// Package textsearch implements the values of full text search, tsvector ([Vector]) and tsquery ([Query]), with their
// input and output, matching and ranking. It knows no natural language. Package analyzer turns documents into these
// values.
//
// Both types are strings that hold the stored encoding, so a datum wraps them without a copy. The encodings are
// canonical, and their bytewise order is PostgreSQL's order of the values. They are part of the stored format (see
// docs/formats.md).
//
//	v, err := textsearch.ParseVector(budget, "cat:2 fat:1")
//	q, err := textsearch.ParseQuery(budget, "fat <-> cat", nil)
//	ok, err := textsearch.Match(budget, v, q)
//
// An inverted index stores [Vector.Lexemes], and derives its lookups from [Query.Tree].
//
// The behavior follows chapters 8.11 and 12 of the PostgreSQL 15 manual. Errors are *pgerror.Error, or come from the
// [Budget].
package textsearch
