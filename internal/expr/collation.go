package expr

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr/collatefn"
)

// NewSortKey returns a text expression whose byte order is the order of the string x in a locale, which is a result of
// collatefn.ParseLocale. Indexes and partition keys cannot match the result, so they never supply that order.
func NewSortKey(x Expr, locale string) (Expr, error) {
	return NewFunction("collation_key", x, NewConst(datum.NewText(locale), datum.Text))
}

// SortKeyValue is the inverse of NewSortKey. It returns the string as a value of type t.
func SortKeyValue(key Expr, t datum.Type) (Expr, error) {
	x, err := NewFunction("collation_value", key)
	if err != nil {
		return nil, err
	}
	return Coerce(x, t, Assignment)
}

// NewCollateClause returns x COLLATE collation, which evaluates to x. It keeps the clause in the text of a stored
// expression. The collation is predefined and has the given name, unless oid is not 0.
func NewCollateClause(x Expr, name string, oid uint32) (Expr, error) {
	if oid != 0 {
		return NewFunction("collation_clause", x, NewConst(datum.NewInt(int64(oid)), datum.RegCollation))
	}
	return NewFunction("collation_clause", x, NewConst(datum.NewText(name), datum.Text))
}

func isCollationCall(e Expr) bool {
	c, ok := e.(*Call)
	return ok && c.Fn.ID >= collatefn.KeyOID && c.Fn.ID <= collatefn.UserClauseOID
}

// isSortKeyOf reports whether key is a result of NewSortKey for x.
func isSortKeyOf(key, x Expr) bool {
	c, ok := key.(*Call)
	if !ok || c.Fn.ID != collatefn.KeyOID {
		return false
	}
	cast, _ := c.Args[0].(*Cast)
	return Equal(c.Args[0], x) || cast != nil && Equal(cast.Arg, x)
}

// collation prints a call for which isCollationCall is true. A definition omits sort keys, because the binder derives
// them again from its text.
func (p *printer) collation(c *Call) {
	arg, constant := c.Args[len(c.Args)-1].(*Const)
	if c.Fn.ID == collatefn.ValueOID || !constant || c.Fn.ID == collatefn.KeyOID && p.definition {
		p.expr(c.Args[0])
		return
	}
	name := QuoteIdent(arg.Value.Text())
	if c.Fn.ID == collatefn.UserClauseOID {
		name = datum.TextOf(arg.Value, datum.RegCollation, &datum.Format{Names: p.names})
	}
	p.put("(")
	p.expr(c.Args[0])
	p.put(" COLLATE ", name, ")")
}
