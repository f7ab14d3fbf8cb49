package fuzzyfn

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// levenshtein implements levenshtein(source, target [, insertion, deletion, substitution]). As in PostgreSQL, sums of costs
// wrap around, and the length is not limited if one string is empty.
func levenshtein(env *sqlfn.Env, _ sqlfn.Call, args []datum.Datum) (datum.Datum, error) {
	var insertion, deletion, substitution int32 = 1, 1, 1
	if len(args) > 2 {
		insertion, deletion, substitution = int32(args[2].Int()), int32(args[3].Int()), int32(args[4].Int())
	}
	m, n := env.RuneCount(args[0].Text()), env.RuneCount(args[1].Text())
	if m == 0 || n == 0 {
		return datum.NewInt(int64(int32(m)*deletion + int32(n)*insertion)), env.Spend(sqlfn.CallWork)
	}
	if max(m, n) > maxLength {
		return datum.Datum{}, pgerror.New(pgerror.InvalidParameterValue, "levenshtein argument exceeds maximum length of %d characters", maxLength)
	}
	if err := env.Spend(sqlfn.CallWork + 2*m*n); err != nil {
		return datum.Datum{}, err
	}
	source := []rune(args[0].Text())
	var costs [maxLength + 1]int32 // of turning each prefix of the source into the part of the target that was read
	for i := range source {
		costs[i+1] = costs[i] + deletion
	}
	for _, wanted := range args[1].Text() {
		diagonal := costs[0]
		costs[0] += insertion
		for i, r := range source {
			if r != wanted {
				diagonal += substitution
			}
			diagonal, costs[i+1] = costs[i+1], min(diagonal, costs[i+1]+insertion, costs[i]+deletion)
		}
	}
	return datum.NewInt(int64(costs[len(source)])), nil
}

// levenshteinLessEqual takes a limit as its last argument. For a larger distance, PostgreSQL promises only some result
// above the limit. A negative limit has no effect.
func levenshteinLessEqual(env *sqlfn.Env, c sqlfn.Call, args []datum.Datum) (datum.Datum, error) {
	limit := args[len(args)-1].Int()
	distance, err := levenshtein(env, c, args[:len(args)-1])
	if err != nil || limit < 0 || args[0].Text() == "" || args[1].Text() == "" {
		return distance, err
	}
	return datum.NewInt(min(distance.Int(), limit+1)), nil
}
