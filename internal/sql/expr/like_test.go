package expr

import (
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// matchLike is a naive reference implementation of LIKE. It tries every possible match for each %.
func matchLike(s, p []rune) (bool, error) {
	if len(p) == 0 {
		return len(s) == 0, nil
	}
	switch {
	case p[0] == '%':
		for i := 0; i <= len(s); i++ {
			if ok, err := matchLike(s[i:], p[1:]); ok || err != nil {
				return ok, err
			}
		}
		return false, nil
	case len(s) == 0:
		return false, nil
	case p[0] == '_':
		return matchLike(s[1:], p[1:])
	case p[0] == '\\' && len(p) == 1:
		return false, pgerror.New(pgerror.InvalidEscapeSequence, "")
	case p[0] == '\\':
		p = p[1:]
	}
	if s[0] != p[0] {
		return false, nil
	}
	return matchLike(s[1:], p[1:])
}

func TestLikeMatchesReferenceImplementation(t *testing.T) {
	rnd := rand.New(rand.NewPCG(3, 4))
	random := func(letters string, n int) string {
		r := []rune(letters)
		out := make([]rune, rnd.IntN(n))
		for i := range out {
			out[i] = r[rnd.IntN(len(r))]
		}
		return string(out)
	}
	env := &Env{Row: make([]datum.Datum, 1), Params: make([]datum.Datum, 1)}
	var conds [2]Expr
	for i, op := range []string{"~~", "!~~"} {
		var err error
		if conds[i], err = NewOperator(op, NewColumn(0, datum.Text, "s"), NewParam(0, datum.Text)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 200_000 {
		s, p := random("aabé%", 9), random(`aabé%%_\`, 7)
		if i%2 == 0 {
			p = "%" + random("ab", 3) + "%"
		}
		got, err := textfn.MatchLike(&sqlfn.Env{}, s, p)
		want, wantErr := matchLike([]rune(s), []rune(p))
		if got != want || (err == nil) != (wantErr == nil) {
			t.Fatalf("%q LIKE %q: %v %v, want %v %v", s, p, got, err, want, wantErr)
		}
		env.Row[0], env.Params[0] = datum.NewText(s), datum.NewText(p)
		for i, cond := range conds {
			got, _, err := EvalBool(cond, env)
			if (err == nil) != (wantErr == nil) || err == nil && got != (want == (i == 0)) {
				t.Fatalf("as condition %d: %q LIKE %q: %v %v, want %v %v", i, s, p, got, err, want, wantErr)
			}
		}
	}
}
