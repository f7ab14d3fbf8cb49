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

// NewCollateClause returns x COLLATE name, which evaluates to x. It keeps the clause in the text of a stored
// expression. name must be quoted as necessary.
func NewCollateClause(x Expr, name string) (Expr, error) {
	return NewFunction("collation_clause", x, NewConst(datum.NewText(name), datum.Text))
}

func isCollationCall(e Expr) bool {
	c, ok := e.(*Call)
	return ok && (c.Fn.ID == collatefn.KeyOID || c.Fn.ID == collatefn.ValueOID || c.Fn.ID == collatefn.ClauseOID)
}

// collation prints a call for which isCollationCall is true. A definition omits sort keys, because the binder derives
// them again from its text.
func (p *printer) collation(c *Call) {
	name, named := c.Args[len(c.Args)-1].(*Const)
	switch {
	case c.Fn.ID == collatefn.ValueOID || !named || c.Fn.ID == collatefn.KeyOID && p.definition:
		p.expr(c.Args[0])
	case c.Fn.ID == collatefn.KeyOID:
		p.put("(")
		p.expr(c.Args[0])
		p.put(" COLLATE ", QuoteIdent(name.Value.Text()), ")")
	default:
		p.put("(")
		p.expr(c.Args[0])
		p.put(" COLLATE ", name.Value.Text(), ")")
	}
}
