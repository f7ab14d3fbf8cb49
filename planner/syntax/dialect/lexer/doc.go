// Package lexer splits SQL text into tokens. It follows PostgreSQL's scan.l for nested comments, string syntaxes,
// case folding of identifiers and operator boundaries. It also decodes literals.
//
// ScanStatement, ScanBlock and Tokens return the tokens of a text. The following functions work on tokens alone, so
// they are cheaper than parsing and also accept statements with syntax errors:
//
//   - Split divides a query string into statements.
//   - TakeFingerprint extracts the literals, so that similar statements can share a plan.
//   - Normalize and Redact prepare a statement for statistics and logs.
//   - Reprint prints a stored definition for a dump.
//   - EstimateMemory predicts the memory needed to parse and plan a statement.
//
// All functions are pure and safe for concurrent use. Those that take a context return soon after it is canceled,
// even within a long token. Errors in the text are of type *pgerror.Error. Their positions are 1-based character
// positions in the text that was passed in.
package lexer
