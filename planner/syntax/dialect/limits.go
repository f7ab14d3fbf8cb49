package dialect

import "github.com/ssmr/ssmr/internal/sql/pgerror"

// MaxParams is the highest allowed n in $n. A higher parameter number is reported as undefined (42P02).
const MaxParams = 65535

// statementTooComplex is the SQLSTATE that PostgreSQL uses for an exceeded stack depth.
const statementTooComplex = "54001"

func errTooComplex(position int) *pgerror.Error {
	return pgerror.New(statementTooComplex, "statement is too complex").
		WithHint("The statement has too many tables, queries, assignments or GROUP BY keys.").At(position)
}
