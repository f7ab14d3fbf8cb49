// Package analyzer turns text into the values of package textsearch, as PostgreSQL's default parser and built-in
// dictionaries do.
//
// [Tokens] splits text into tokens. A [Config] chooses a [Dictionary] for each type of token, which drops stop
// words and reduces the other words to lexemes:
//
//	english := analyzer.ConfigByOID(oid)
//	v, err := english.ToVector(budget, "The fat rats") // 'fat':2 'rat':3
//	q, err := english.WebSearchQuery(budget, "fat -cat") // 'fat' & !'cat'
//
// Results depend on the versions of the stemmers and of Go's Unicode tables. They must therefore never be computed
// while a log entry is applied; expr.BoundedCost rejects every function that uses this package. Stored vectors keep
// their lexemes, so upgrade the stemmers only together with a way to rebuild them.
package analyzer
