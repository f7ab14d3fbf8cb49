// Package dialect parses PostgreSQL's SQL dialect. lexer.Split divides a query string into statements, and Parse
// turns one statement into a syntax tree of package ast.
//
//	texts, err := lexer.Split(ctx, query)         // "select 1; select 2" yields two
//	stmt, err := dialect.Parse(ctx, texts[0].SQL) // *ast.Select
//
// A statement either means the same as in PostgreSQL 15 or is rejected. If PostgreSQL's grammar rejects it, the
// error is 42601, at the same position as in PostgreSQL. If it is valid in PostgreSQL but ssmr does not support it,
// the error is 0A000. MySQL syntax (backquotes, LIMIT 1, 2, <=>, DIV, # comments, INSERT IGNORE, ...) is an
// ordinary syntax error. If a whole statement type is unsupported, Parse returns an *ast.Unsupported instead of an
// error, so that the caller can reject it at the point where it also checks the transaction state.
//
// Parse is pure and safe for concurrent use. Errors in the text are of type *pgerror.Error. Their positions are
// 1-based character positions in the text that was passed in, so the caller must add the Offset that Split returned.
// Parse checks only one statement. PostgreSQL rejects a whole query string if any statement in it has a syntax
// error; to do the same, a caller must parse all the statements before it executes the first.
//
// # Parser structure
//
// The lexer (package lexer) and nearly all of the parser are written by hand. A recursive-descent parser handles all
// expressions, type names, DDL and utility statements, with one file for each family of statements. Expressions are
// parsed by precedence climbing, with the precedences of PostgreSQL's gram.y.
//
// Package vitess is the only importer of the Vitess parser, whose role is small. Vitess never sees the client's text.
// It only assembles the clause tree of SELECT, VALUES, INSERT, UPDATE and DELETE (and the source of MERGE), from an
// outline that the hand-written code has already parsed. There are three steps:
//
//   - The hand-written parser walks the clauses of the statement and writes a skeleton (skeleton.go). The skeleton
//     is an outline in Vitess's syntax in which every expression, name and table is a numbered placeholder. The
//     parsed parts are stored in side tables.
//   - Vitess parses the skeleton. Its tree attaches the clauses to their queries and nests the joins and set
//     operations.
//   - Package vitess turns that tree into an ast tree and replaces each placeholder with its parsed part.
//
// For example, "SELECT c FROM t WHERE id = $1" reaches Vitess as
//
//	select :i0 from `t0` where :e0 limit :q0
//
// A select list, or all the rows of a VALUES, is one placeholder regardless of its length. Expressions stay out of
// the skeleton because Vitess's trees have no positions, and because its precedences, its literals and about sixty
// of its reserved words differ from PostgreSQL's. Passing more to Vitess would bring in MySQL's semantics. The
// skeleton also leaves out the following:
//
//   - Every join is written as LEFT JOIN ... ON :j0. The side table entry for :j0 has the real join type and
//     condition.
//   - Every set operation is written as UNION ALL. The real operation is in a side table, and the hand-written code
//     adds the parentheses that give INTERSECT its precedence.
//   - Every query ends in LIMIT :q0. The side table entry for :q0 has the clauses that Vitess's grammar cannot
//     express: DISTINCT ON, LIMIT and OFFSET in either order, FETCH FIRST, FOR UPDATE and WINDOW.
//   - WITH, RETURNING and ON CONFLICT are parsed by hand. Each query in a WITH clause or in an expression gets a
//     separate skeleton.
//
// If Vitess reports a syntax error, its position in the skeleton is mapped back to a token of the client's text.
// New syntax is added to the hand-written parser and needs no change to Vitess.
//
// # Limits
//
// MaxParams and the lexer's MaxText, MaxTokens and MaxDepth limit a statement; their documentation lists the errors.
// Parsing time is linear in the length of the text, except that each parenthesis may cost up to MaxDepth steps. Parse
// returns soon after its context is canceled. The Vitess parser cannot be interrupted, so the size of its input is
// limited.
//
// # A warning
//
// Importing the Vitess parser registers glog's flags on flag.CommandLine. A command that links this package must
// therefore use its own FlagSet.
package dialect
