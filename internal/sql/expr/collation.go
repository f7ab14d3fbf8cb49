package expr

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/collatefn"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
)

// Collation identifies a predefined collation by its name, or another one by its OID. The zero value is the default
// collation of the database.
type Collation struct {
	Name string
	OID  uint32
}

// NewSortKey returns an expression whose byte order is the order of x in a locale, which is a result of
// collatefn.ParseLocale. For rows, locale may be a comma-separated list with an element for each field. The key of a
// string is a text, and any other key has the type of x. Only an index on CollatedText.IndexKey supplies that order.
func NewSortKey(x Expr, locale string) (Expr, error) {
	function := "collation_keys"
	if t := x.Type(); t.IsString() || t == datum.Unknown {
		function = "collation_key"
	}
	return NewFunction(function, x, NewConst(datum.NewText(locale), datum.Text))
}

// SortKeyValue is the inverse of NewSortKey, except for rows. It returns a value of type t.
func SortKeyValue(key Expr, t datum.Type) (Expr, error) {
	function := "collation_values"
	if key.Type().IsString() {
		function = "collation_value"
	}
	x, err := NewFunction(function, key)
	if err != nil {
		return nil, err
	}
	return Coerce(x, t, Assignment)
}

// WithCaseRules returns the variant of a call that applies the given rules. It returns x itself unless they affect the function
// that x calls.
func WithCaseRules(x Expr, rules textfn.CaseRules) (Expr, error) {
	if rules == textfn.UnicodeCase {
		return x, nil
	}
	variantOf := func(fn *Overload) *Overload {
		if textfn.CaseRulesOf(fn.ID) != textfn.UnicodeCase {
			return nil
		}
		return builtins().byID[rules.Variant(fn.ID)]
	}
	switch c := x.(type) {
	case *Call:
		if variant := variantOf(c.Fn); variant != nil {
			return newCall(variant, c.Args, c.Typ, c.Op)
		}
	case *AnyAll:
		if variant := variantOf(c.Fn); variant != nil {
			return makeAnyAll(variant, c.Op, c.Left, c.Array, c.All)
		}
	}
	return x, nil
}

// WithoutCollateClauses removes the results of NewCollateClause from a stored expression, so that it equals the same
// expression in a query.
func WithoutCollateClauses(x Expr) (Expr, error) {
	return Rewrite(x, func(x Expr) (Expr, error) {
		if c, ok := x.(*Call); ok && (c.Fn.ID == collatefn.ClauseOID || c.Fn.ID == collatefn.UserClauseOID) {
			return c.Args[0], nil
		}
		return x, nil
	})
}

// WithoutSortKey returns the operand of a result of NewSortKey or SortKeyValue, and any other expression unchanged.
func WithoutSortKey(x Expr) Expr {
	if c, ok := x.(*Call); ok && (isSortKey(c) || c.Fn.ID == collatefn.ValueOID || c.Fn.ID == collatefn.ValuesOID) {
		return c.Args[0]
	}
	return x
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
	return ok && c.Fn.ID >= collatefn.KeyOID && c.Fn.ID <= collatefn.LocaleOID
}

func isSortKey(c *Call) bool { return c.Fn.ID == collatefn.KeyOID || c.Fn.ID == collatefn.KeysOID }

// isSortKeyOf reports whether key is a result of NewSortKey for x.
func isSortKeyOf(key, x Expr) bool {
	c, ok := key.(*Call)
	if !ok || !isSortKey(c) {
		return false
	}
	cast, _ := c.Args[0].(*Cast)
	return Equal(c.Args[0], x) || cast != nil && Equal(cast.Arg, x)
}

// collation prints a call for which isCollationCall is true. A definition omits sort keys, because the binder derives
// them again from its text.
func (p *printer) collation(c *Call) {
	last := c.Args[min(1, len(c.Args)-1)]
	if pinned, ok := last.(*Call); ok && pinned.Fn.ID == collatefn.LocaleOID {
		last = pinned.Args[0]
	}
	arg, constant := last.(*Const)
	if len(c.Args) == 1 || !constant || isSortKey(c) && p.definition {
		p.expr(c.Args[0])
		return
	}
	name := QuoteIdent(collatefn.NameOf(arg.Value.Text()))
	if c.Fn.ID == collatefn.UserClauseOID {
		name = datum.TextOf(arg.Value, datum.RegCollation, &datum.Format{Names: p.names})
	}
	p.put("(")
	p.expr(c.Args[0])
	p.put(" COLLATE ", name, ")")
}
