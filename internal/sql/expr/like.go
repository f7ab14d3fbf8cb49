package expr

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
)

// matches is the fast path of EvalBool for LIKE and NOT LIKE on text.
func (c *Call) matches(env *Env) (isTrue, isNull bool, err error) {
	var left, right datum.Datum
	a, err := fetch(c.Args[0], env, &left)
	if err != nil {
		return false, false, err
	}
	b, err := fetch(c.Args[1], env, &right)
	if err != nil || a.IsNull() || b.IsNull() {
		return false, err == nil, err
	}
	s, pattern := a.Text(), b.Text()
	if env.isSubstringPattern(c, pattern) {
		isTrue = env.Find(s, pattern[1:len(pattern)-1]) >= 0
	} else if isTrue, err = textfn.MatchLike(&env.Env, s, pattern); err != nil {
		return false, false, err
	}
	return isTrue != (c.op == sqlfn.OpNotLike), false, env.Spend(sqlfn.CallWork + int64(len(s)+len(pattern)))
}

// isSubstringPattern reports whether the LIKE pattern of c has the form %text%, so that a plain substring search
// suffices. It analyzes only short patterns that come from a constant or a parameter, and caches the last one that
// qualified in e.
func (e *Env) isSubstringPattern(c *Call, pattern string) bool {
	const limit = 128
	n := len(pattern)
	if n < 2 || n > limit || pattern[0] != '%' || pattern[n-1] != '%' {
		return false
	}
	if pattern == e.substringPattern {
		return true
	}
	switch c.Args[1].(type) {
	case *Const, *Param:
		if !strings.ContainsAny(pattern[1:n-1], `%_\`) {
			e.substringPattern = strings.Clone(pattern)
			return true
		}
	}
	return false
}
