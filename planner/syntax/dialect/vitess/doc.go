// Package vitess assembles the clause tree of a query or DML statement with the Vitess parser. It is the only
// importer of Vitess, and no Vitess type appears in its API.
//
// The caller, package dialect, parses the names and expressions of a statement by PostgreSQL's rules and describes
// the statement in a Skeleton. The Build methods pass the skeleton's text to Vitess, convert the resulting tree to an
// ast tree, and replace each placeholder with its parsed part. They return ErrTooLong or a *SyntaxError if the text
// cannot be parsed. Any other error is an internal error (XX000).
//
// The documentation of package dialect explains which parts of a statement stay out of the skeleton, and why.
package vitess
