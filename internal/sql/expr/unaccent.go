package expr

import "github.com/ssmr/ssmr/internal/sql/expr/searchfn"

// WithAllAccents returns the variant of a call that has all rules of the dictionary unaccent. It returns x itself if there is none.
func WithAllAccents(x Expr) (Expr, error) {
	if c, ok := x.(*Call); ok && searchfn.AllAccentsVariant(c.Fn.ID) != 0 {
		return newCall(builtins().byID[searchfn.AllAccentsVariant(c.Fn.ID)], c.Args, c.Typ, c.Op)
	}
	return x, nil
}
