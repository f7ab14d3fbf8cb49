package expr

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/collatefn"
)

// CollatedText is a string together with the locale that orders it.
type CollatedText struct {
	Text   Expr
	Locale string
}

// IndexKey returns the sort key of the string in the form that indexes store, for the given collation version.
func (c CollatedText) IndexKey(version string) (Expr, error) {
	return NewFunction("collation_index_key", c.Text, textConst(c.Locale), textConst(version))
}

// Column returns the column that the string consists of, ignoring a cast to text. It returns -1 for any other expression.
func (c CollatedText) Column() int {
	x := c.Text
	if cast, ok := x.(*Cast); ok && cast.Typ.Is(datum.Text) {
		x = cast.Arg
	}
	if column, ok := x.(*Column); ok {
		return column.Index
	}
	return -1
}

// OfSortKey returns the operands of a result of NewSortKey for a string. ok is false for any other expression.
func OfSortKey(x Expr) (_ CollatedText, ok bool) { return collatedText(x, collatefn.KeyOID) }

// OfIndexKey is like OfSortKey for a result of CollatedText.IndexKey.
func OfIndexKey(x Expr) (_ CollatedText, ok bool) { return collatedText(x, collatefn.IndexKeyOID) }

// IsFrozenKey reports whether x is the result of CollatedText.IndexKey for collatefn.FrozenVersion.
func IsFrozenKey(x Expr) bool {
	call, ok := x.(*Call)
	return ok && call.Fn.ID == collatefn.IndexKeyOID && isConst(call.Args[2]) && call.Args[2].(*Const).Value.Text() == collatefn.FrozenVersion
}

func collatedText(x Expr, function uint32) (CollatedText, bool) {
	call, ok := x.(*Call)
	if !ok || call.Fn.ID != function {
		return CollatedText{}, false
	}
	locale := call.Args[1]
	if pinned, ok := locale.(*Call); ok && pinned.Fn.ID == collatefn.LocaleOID {
		locale = pinned.Args[0]
	}
	if !isConst(locale) {
		return CollatedText{}, false
	}
	return CollatedText{call.Args[0], locale.(*Const).Value.Text()}, true
}

// IsSortKey reports whether x is a result of NewSortKey.
func IsSortKey(x Expr) bool {
	c, ok := x.(*Call)
	return ok && isSortKey(c)
}

// HasSortKey reports whether x contains a result of NewSortKey.
func HasSortKey(x Expr) (found bool) {
	Walk(x, func(x Expr) bool {
		found = found || IsSortKey(x)
		return !found
	})
	return found
}

// PinCollationVersion makes the sort keys in x fail on a node whose collation version differs from this binary's.
func PinCollationVersion(stop Interrupter, x Expr) (Expr, error) {
	return RewriteInterruptible(stop, x, func(x Expr) (Expr, error) {
		c, ok := x.(*Call)
		if !ok || !isSortKey(c) || !isConst(c.Args[1]) {
			return x, nil
		}
		locale, err := NewFunction("collation_locale", c.Args[1], textConst(collatefn.Version()))
		if err != nil {
			return nil, err
		}
		return c.withChildren(stop, []Expr{c.Args[0], locale})
	})
}

// OfCollateClause returns the collation of a result of NewCollateClause. ok is false for any other expression.
func OfCollateClause(x Expr) (_ Collation, ok bool) {
	switch c, ok := x.(*Call); {
	case !ok || len(c.Args) != 2 || !isConst(c.Args[1]):
	case c.Fn.ID == collatefn.ClauseOID:
		return Collation{Name: c.Args[1].(*Const).Value.Text()}, true
	case c.Fn.ID == collatefn.UserClauseOID:
		return Collation{OID: uint32(c.Args[1].(*Const).Value.Int())}, true
	}
	return Collation{}, false
}

func textConst(s string) Expr { return NewConst(datum.NewText(s), datum.Text) }
