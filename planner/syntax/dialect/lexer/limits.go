package lexer

import "github.com/ssmr/ssmr/internal/sql/pgerror"

// Limits on a statement. Exceeding MaxDepth fails with SQLSTATE 54001, and exceeding MaxText or MaxTokens fails
// with 54000.
const (
	// MaxText is the maximum length of a query string, in bytes.
	MaxText = 64 << 20
	// MaxTokens is the maximum number of tokens (words, literals and punctuation marks) in a statement.
	MaxTokens = 2_000_000
	// MaxDepth is the maximum depth of a syntax tree. Parentheses, chained operators and nested queries all count
	// toward it.
	MaxDepth = 1500
)

// maxIdent is the maximum length of an identifier, in bytes. Longer identifiers are truncated, as in PostgreSQL.
const maxIdent = 63

// statementTooComplex is the SQLSTATE that PostgreSQL uses for an exceeded stack depth.
const statementTooComplex = "54001"

// TooDeepError returns the error for a statement that exceeds MaxDepth at the given character position.
func TooDeepError(position int) *pgerror.Error {
	return pgerror.New(statementTooComplex, "stack depth limit exceeded").
		WithHint("Expressions and queries can be nested at most %d levels deep.", MaxDepth).At(position)
}

func errTooLong(what string, limit int) *pgerror.Error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "statement is too long").
		WithDetail("A statement can have at most %d %s.", limit, what)
}
