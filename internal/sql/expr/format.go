package expr

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Format returns the SQL text of an expression in the style of PostgreSQL's pg_get_expr. It is used for DEFAULT and
// CHECK expressions, and the result can be parsed again.
func Format(e Expr) string { return FormatWithNames(e, nil) }

// FormatWithNames is like Format, but takes the names of user-defined objects from names.
func FormatWithNames(e Expr, names datum.CatalogNames) string {
	p := &printer{names: names}
	p.expr(e)
	return p.b.String()
}

// excerptBytes is the approximate maximum length of an Excerpt.
const excerptBytes = 64 << 10

// Excerpt is like Format, but for display only. It truncates a very long text and ends it with "...".
func Excerpt(e Expr) string {
	p := &printer{excerpt: true}
	p.expr(e)
	return p.b.String()
}

// Definition returns the text of an expression in a table definition, as PostgreSQL 15's pg_get_expr does. If
// pretty is true, it omits unnecessary parentheses, as psql's \d requests. names supplies the names of user-defined
// types.
func Definition(e Expr, pretty bool, names datum.CatalogNames) string {
	p := &printer{definition: true, pretty: pretty, names: names}
	p.expr(stripImplicitCasts(e))
	return p.b.String()
}

// DefinitionWithCasts is like Definition with pretty set, but it also prints the implicit casts around the
// expression.
func DefinitionWithCasts(e Expr, names datum.CatalogNames) string {
	p := &printer{definition: true, pretty: true, names: names}
	p.expr(e)
	return p.b.String()
}

// VerbatimKind classifies preformatted SQL text (see NewVerbatim). The kind determines when the text needs
// parentheses. It is stored in Column.Relation, as a string that cannot be the name of a real relation.
type VerbatimKind string

// The kinds of preformatted text.
const (
	VerbatimColumn VerbatimKind = verbatim + "column" // never needs parentheses
	VerbatimCall   VerbatimKind = verbatim + "call"   // needs parentheses before a subscript
	VerbatimQuery  VerbatimKind = verbatim + "query"  // needs parentheses before a subscript and as an operand

	verbatim = "\x00"
)

// NewVerbatim returns a column reference that is printed as text, without quoting.
func NewVerbatim(index int, t datum.Type, text string, kind VerbatimKind) Expr {
	e := NewColumn(index, t, text)
	e.Relation = string(kind)
	return e
}

// stripImplicitCasts removes the outermost casts that the user did not write, such as the cast to a target column's
// type.
func stripImplicitCasts(e Expr) Expr {
	for {
		c, ok := e.(*Cast)
		if !ok || c.Context >= Explicit {
			return e
		}
		e = c.Arg
	}
}

type printer struct {
	b                  strings.Builder
	definition, pretty bool
	excerpt, cut       bool               // whether the text may be truncated, and whether it has been
	names              datum.CatalogNames // if nil, user-defined types are printed as numbers
}

// open and close write the parentheses around an operation. They write nothing in pretty mode, in which the parent
// adds parentheses if they are needed (see operand).
func (p *printer) open() {
	if !p.pretty {
		p.put("(")
	}
}

func (p *printer) close() {
	if !p.pretty {
		p.put(")")
	}
}

// operand writes e as an operand of the parent expression in.
func (p *printer) operand(e, in Expr) {
	if !p.pretty || standsAlone(e, in) {
		p.expr(e)
		return
	}
	p.put("(")
	p.expr(e)
	p.put(")")
}

func (p *printer) operands(list []Expr, between string, in Expr) {
	for i, e := range list {
		if p.cut {
			return
		}
		if i > 0 {
			p.put(between)
		}
		p.operand(e, in)
	}
}

// standsAlone reports whether PostgreSQL prints e without parentheses when e is an operand of the given parent
// expression.
func standsAlone(e, in Expr) bool {
	logic := func(e Expr) bool {
		switch e.(type) {
		case *And, *Or, *Not:
			return true
		}
		return false
	}
	switch e := e.(type) {
	case *Cast:
		return e.Context == Implicit && e.relabel && standsAlone(e.Arg, in) || standsAlone(e.Arg, e)
	case *And, *Not:
		return logic(in) && !isNot(in)
	case *Or:
		_, or := in.(*Or)
		return or
	case *IsNull, *BoolTest, *IsDistinct, *Between, *RowCompare:
		return logic(in)
	case *Column:
		return VerbatimKind(e.Relation) != VerbatimQuery || logic(in)
	case *In, *AnyAll:
		return false
	case *Call:
		if e.Op == "" {
			return true
		}
		parent, ok := in.(*Call)
		if !ok || parent.Op == "" {
			return logic(in)
		}
		inner, outer := operatorPrecedence(e), operatorPrecedence(parent)
		return inner > 0 && outer > 0 && (inner > outer || inner == outer && parent.Args[0] == Expr(e))
	}
	return true
}

func isNot(e Expr) bool { _, not := e.(*Not); return not }

// operatorPrecedence returns 1 for + and -, 2 for *, / and %, and 0 for other operators.
func operatorPrecedence(c *Call) int {
	if len(c.Args) != 2 || len(c.Op) != 1 {
		return 0
	}
	switch c.Op[0] {
	case '+', '-':
		return 1
	case '*', '/', '%':
		return 2
	}
	return 0
}

func (p *printer) put(parts ...string) {
	if p.cut {
		return
	}
	for _, s := range parts {
		p.b.WriteString(s)
	}
}

func (p *printer) expr(e Expr) {
	if e == nil {
		p.put("NULL")
		return
	}
	if p.excerpt && !p.cut && (p.b.Len() > excerptBytes || isConst(e) && Size(e) > excerptBytes/constantBytes) {
		p.put("...")
		p.cut = true
	}
	if !p.cut {
		e.format(p)
	}
}

func (p *printer) list(list []Expr, between string) {
	for i, e := range list {
		if p.cut {
			return
		}
		if i > 0 {
			p.put(between)
		}
		p.expr(e)
	}
}

// TypeText returns the name of a type in a form that parses back to the same type. names may be nil if t is built in.
func TypeText(t datum.Type, names datum.CatalogNames) string {
	return (&printer{names: names}).sqlType(t)
}

// OperatorText returns the text of the built-in operator for the given operands, of which left is nil for a prefix operator. The
// operator of an extension is qualified as names requires. If there is no such operator, it returns name and false.
func OperatorText(name string, left, right Expr, names datum.CatalogNames) (text string, exists bool) {
	x, err := NewOperator(name, left, right)
	if c, ok := x.(*Call); ok {
		return (&printer{names: names}).operator(name, c.Fn), true
	}
	return name, err == nil
}

// sqlType returns the name of a type in a form that parses back to the same type.
func (p *printer) sqlType(t datum.Type) string {
	if p.names != nil && t.IsUserDefined() {
		return t.AddModifier(p.names.NameOf(datum.RegType, t.OID))
	}
	switch t {
	case datum.Char:
		return "bpchar"
	case datum.CharArray:
		return "bpchar[]"
	case datum.Bit:
		return `"bit"` // unquoted bit means bit(1)
	case datum.BitArray:
		return `"bit"[]`
	}
	return t.String()
}
