package expr

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/contribfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// SimilarityThreshold returns the session's threshold for the function of an operator of pg_trgm, such as %. It returns
// the default if s is nil, and 0 for any other function.
func SimilarityThreshold(function string, s *sqlfn.Session) float64 {
	if test, ok := contribfn.SimilarityTestOf(function); ok {
		return test.Threshold(s)
	}
	return 0
}

func isSimilarityTest(fn *Overload) bool {
	_, ok := contribfn.SimilarityTestOf(fn.Name)
	return ok
}

// withExplicitThreshold rewrites a call for which isSimilarityTest is true, because a partition does not have the
// session's settings. For example, a % b becomes similarity(a, b) >= current_setting('pg_trgm.similarity_threshold').
func withExplicitThreshold(c *Call) (Expr, error) {
	test, _ := contribfn.SimilarityTestOf(c.Fn.Name)
	a, b := c.Args[0], c.Args[1]
	if test.Commuted {
		a, b = b, a
	}
	measure, err := NewFunction(test.Measure, a, b)
	if err != nil {
		return nil, err
	}
	threshold, err := NewFunction("current_setting", NewConst(datum.NewText(test.Setting), datum.Text))
	if err == nil {
		threshold, err = NewCast(threshold, datum.Float8)
	}
	if err != nil {
		return nil, err
	}
	return NewOperator(">=", measure, threshold)
}
