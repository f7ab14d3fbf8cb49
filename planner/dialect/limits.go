package dialect

import "github.com/ssmr/ssmr/internal/pgerror"

// MaxParams is the highest allowed n in $n. A higher parameter number is reported as undefined (42P02).
const MaxParams = 65535

// maxSkeleton is the maximum length of a statement's skeleton, in bytes. The limit exists because the Vitess parser
// cannot be interrupted. A VALUES list, select list or expression takes only one placeholder, regardless of its
// length.
const maxSkeleton = 256 << 10

// statementTooComplex is the SQLSTATE that PostgreSQL uses for an exceeded stack depth.
const statementTooComplex = "54001"

func errTooComplex(position int) *pgerror.Error {
	return pgerror.New(statementTooComplex, "statement is too complex").
		WithHint("The statement has too many tables, queries, assignments or GROUP BY keys.").At(position)
}
