package expr

import (
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// This file has the text of each kind of node. format.go has the printer that they share.

func (e *Const) format(p *printer) {
	if e.Value.IsNull() {
		p.put("NULL")
		if e.Typ != datum.Unknown {
			p.put("::", p.sqlType(e.Typ))
		}
		return
	}
	typ := e.Typ
	if p.definition {
		typ = base(typ)
	}
	switch base(e.Typ) {
	case datum.Bool:
		p.put(strconv.FormatBool(e.Value.Bool()))
		return
	case datum.Int4, datum.Numeric:
		text := sqlfn.ShortText(nil, e.Value, e.Typ)
		dotted := strings.ContainsRune(text, '.')
		if text[0] != '-' && text[0] != 'N' && text[0] != 'I' && (e.Typ == datum.Int4 || dotted) {
			p.put(text)
			return
		}
		if p.definition && text[0] >= '0' && text[0] <= '9' { // the user wrote it as an integer
			p.open()
			p.put(text)
			p.close()
			p.put("::numeric")
			return
		}
	case datum.Unknown:
		p.put(sqlquote.Literal(e.Value.Text()))
		return
	}
	p.put(sqlquote.Literal(sqlfn.ShortText(&sqlfn.Env{Format: &datum.Format{Names: p.names}}, e.Shown(), typ)), "::", p.sqlType(typ))
}

func (e *Column) format(p *printer) {
	if strings.HasPrefix(e.Relation, verbatim) {
		p.put(e.Name)
		return
	}
	if e.Name == "" {
		p.put("#", strconv.Itoa(e.Index))
		return
	}
	if name, ok := strings.CutPrefix(e.Name, "excluded."); ok && p.names == nil { // in EXPLAIN, the row that ON CONFLICT did not insert
		p.put("excluded.", QuoteIdent(name))
		return
	}
	if e.Name == DomainValue {
		p.put("VALUE")
		return
	}
	if e.Relation != "" {
		p.put(QuoteIdent(e.Relation), ".")
	}
	p.put(QuoteIdent(e.Name))
}

func (e *Param) format(p *printer) { p.put("$", strconv.Itoa(e.Index+1)) }

func (e *CaseTest) format(p *printer) { p.put("CASE_TEST_EXPR") }

func (c *Call) format(p *printer) {
	switch {
	case c.Op != "" && len(c.Args) == 2:
		p.open()
		p.operand(c.Args[0], c)
		p.put(" ", p.operator(c.Op, c.Fn), " ")
		p.operand(c.Args[1], c)
		p.close()
	case c.Op != "" && len(c.Args) == 1:
		p.open()
		p.put(p.operator(c.Op, c.Fn), " ")
		p.operand(c.Args[0], c)
		p.close()
	case isCollationCall(c):
		p.collation(c)
	case c.Fn.Name == "normalize" && hasKeywordForm(c):
		p.put("NORMALIZE(")
		if p.expr(c.Args[0]); len(c.Args) > 1 {
			p.put(", ", c.Args[1].(*Const).Value.Text())
		}
		p.put(")")
	case c.Fn.Name == "is_normalized" && hasKeywordForm(c):
		p.put("(")
		p.operand(c.Args[0], c)
		if p.put(" IS "); len(c.Args) > 1 {
			p.put(c.Args[1].(*Const).Value.Text(), " ")
		}
		p.put("NORMALIZED)")
	case isKeywordFunction(c.Fn.Name) && len(c.Args) == 0:
		p.put(strings.ToUpper(c.Fn.Name))
	case c.Fn.Name == "extract" && len(c.Args) == 2 && isConst(c.Args[0]):
		p.put("EXTRACT(", QuoteIdent(c.Args[0].(*Const).Value.Text()), " FROM ")
		p.expr(c.Args[1])
		p.put(")")
	case p.definition && c.Fn.Session && len(c.Args) == 1 && c.Fn.Name == "nextval" && isConst(c.Args[0]) && c.Args[0].Type().IsString():
		// The name is resolved by each call. A regclass literal would be resolved when a dump is restored, and fail.
		p.put("nextval((", sqlquote.Literal(sqlfn.ShortText(nil, c.Args[0].(*Const).Value, datum.Text)), "::text)::regclass)")
	default:
		p.put(p.functionName(c.Fn.Name), "(")
		p.list(c.Args, ", ")
		p.put(")")
	}
}

// hasKeywordForm reports whether the normalization form of a call is absent or can be written as a keyword.
func hasKeywordForm(c *Call) bool {
	return len(c.Args) == 1 || isConst(c.Args[1]) && slices.Contains([]string{"NFC", "NFD", "NFKC", "NFKD"}, c.Args[1].(*Const).Value.Text())
}

// ExtensionNames is an optional interface of datum.CatalogNames. It qualifies the functions and operators of extensions
// with their schemas.
type ExtensionNames interface {
	// FunctionName returns the name to print for a function. It is schema-qualified if the function would not be
	// found otherwise.
	FunctionName(name string) string
	// OperatorName is like FunctionName for an operator of an extension.
	OperatorName(extension, name string) string
}

func (p *printer) functionName(name string) string {
	if names, ok := p.names.(ExtensionNames); ok {
		return names.FunctionName(name)
	}
	return QuoteIdent(name)
}

// operator returns the name to print for the operator that fn implements.
func (p *printer) operator(name string, fn *Overload) string {
	names, ok := p.names.(ExtensionNames)
	switch {
	case !ok || fn == nil:
		return name
	case fn.Args[0].IsCIText():
		return names.OperatorName("citext", name)
	}
	return names.OperatorName(bundled.OfFunction(fn.Name), name)
}

func isConst(e Expr) bool {
	c, ok := e.(*Const)
	return ok && !c.Value.IsNull()
}

// isKeywordFunction reports whether a function is written as a keyword, without parentheses.
func isKeywordFunction(name string) bool {
	switch name {
	case "current_date", "current_timestamp", "current_time", "localtime", "localtimestamp",
		"current_user", "session_user", "user", "current_role", "current_catalog", "current_schema":
		return true
	}
	return false
}

func (e *And) format(p *printer) {
	p.open()
	p.operands(e.Args, " AND ", e)
	p.close()
}

func (e *Or) format(p *printer) {
	p.open()
	p.operands(e.Args, " OR ", e)
	p.close()
}

func (e *Not) format(p *printer) {
	p.open()
	p.put("NOT ")
	p.operand(e.Arg, e)
	p.close()
}

func (e *IsNull) format(p *printer) { p.is(e, e.Arg, e.Not, "NULL") }

func (e *BoolTest) format(p *printer) { p.is(e, e.Arg, e.Not, e.Truth.String()) }

func (p *printer) is(e, arg Expr, not bool, what string) {
	p.open()
	p.operand(arg, e)
	p.put(" IS ", stringIf(not, "NOT "), what)
	p.close()
}

func stringIf(b bool, s string) string {
	if b {
		return s
	}
	return ""
}

func (e *IsDistinct) format(p *printer) {
	p.open()
	p.operand(e.Left, e)
	p.put(" IS ", stringIf(e.Not, "NOT "), "DISTINCT FROM ")
	p.operand(e.Right, e)
	p.close()
}

func (e *Case) format(p *printer) {
	p.put("CASE")
	if e.Operand != nil {
		p.put(" ")
		p.expr(e.Operand)
	}
	for _, w := range e.Whens {
		p.put(" WHEN ")
		p.expr(whenValue(e, w))
		p.put(" THEN ")
		p.expr(w.Then)
	}
	p.put(" ELSE ")
	p.expr(e.Else)
	p.put(" END")
}

// whenValue returns the expression to print after WHEN: the value that the CASE operand is compared with, or the
// condition if there is no operand.
func whenValue(e *Case, w When) Expr {
	if c, ok := w.Cond.(*Call); ok && e.Operand != nil && len(c.Args) == 2 {
		return c.Args[1]
	}
	return w.Cond
}

func (e *Coalesce) format(p *printer) {
	p.put("COALESCE(")
	p.list(e.Args, ", ")
	p.put(")")
}

func (e *NullIf) format(p *printer) {
	p.put("NULLIF(")
	p.list([]Expr{e.Left, e.Right}, ", ")
	p.put(")")
}

func (e *MinMax) format(p *printer) {
	if e.Greatest {
		p.put("GREATEST(")
	} else {
		p.put("LEAST(")
	}
	p.list(e.Args, ", ")
	p.put(")")
}

func (e *In) format(p *printer) {
	if p.definition && len(e.List) == 1 { // PostgreSQL stores a plain comparison
		operator := "="
		if e.Not {
			operator = "<>"
		}
		p.open()
		p.operand(e.Left, e)
		p.put(" ", p.operator(operator, e.Eq), " ")
		p.operand(e.List[0], e)
		p.close()
		return
	}
	if p.definition { // PostgreSQL stores IN as a comparison with an array
		p.open()
		p.operand(e.Left, e)
		if e.Not {
			p.put(" ", p.operator("<>", e.Eq), " ALL (")
		} else {
			p.put(" ", p.operator("=", e.Eq), " ANY (")
		}
		if list := e.varchars(); list != nil {
			p.open()
			p.expr(&ArrayExpr{Elems: list})
			p.close()
			p.put("::text[]")
		} else {
			p.expr(&ArrayExpr{Elems: e.List})
		}
		p.put(")")
		p.close()
		return
	}
	p.put("(")
	p.expr(e.Left)
	p.put(" ", stringIf(e.Not, "NOT "), "IN (")
	p.list(e.List, ", ")
	p.put("))")
}

// varchars returns e.List with its text literals retyped as varchar, which is the type that PostgreSQL gives them if
// the left operand is a varchar. It returns nil unless the left operand is a varchar and every element is a text
// literal.
func (e *In) varchars() (list []Expr) {
	if base(stripImplicitCasts(e.Left).Type()) != datum.Varchar {
		return nil
	}
	for _, x := range e.List {
		c, ok := x.(*Const)
		if !ok || c.Typ != datum.Text {
			return nil
		}
		list = append(list, NewConst(c.Value, datum.Varchar))
	}
	return list
}

func (e *AnyAll) format(p *printer) {
	p.open()
	p.operand(e.Left, e)
	word := " ANY ("
	if e.All {
		word = " ALL ("
	}
	p.put(" ", p.operator(e.Op, e.Fn), word)
	p.expr(e.Array)
	p.put(")")
	p.close()
}

func (e *ArrayExpr) format(p *printer) {
	p.put("ARRAY[")
	p.list(e.Elems, ", ")
	p.put("]")
	if len(e.Elems) == 0 {
		p.put("::", p.sqlType(e.Typ))
	}
}

// subscripted writes the array expression that precedes a subscript.
func (p *printer) subscripted(e Expr) {
	c, bare := e.(*Column)
	bare = bare && p.definition && VerbatimKind(c.Relation) != VerbatimCall && VerbatimKind(c.Relation) != VerbatimQuery
	p.put(stringIf(!bare, "("))
	p.expr(e)
	p.put(stringIf(!bare, ")"))
}

func (e *Subscript) format(p *printer) {
	p.subscripted(e.Array)
	for _, i := range e.Indexes {
		p.put("[")
		p.expr(i)
		p.put("]")
	}
}

func (e *Slice) format(p *printer) {
	p.subscripted(e.Array)
	for i, x := range e.Bounds {
		p.put([...]string{"[", ":"}[i%2])
		if x != nil {
			p.expr(x)
		}
		p.put([...]string{"", "]"}[i%2])
	}
}

func (e *Cast) format(p *printer) {
	if e.Context == Implicit && e.relabel && !p.definition {
		p.expr(e.Arg)
		return
	}
	p.open()
	p.operand(e.Arg, e)
	p.close()
	p.put("::", p.sqlType(e.Typ))
}

func (e *RowCompare) format(p *printer) {
	p.put("(ROW(")
	p.list(e.Left, ", ")
	p.put(") ", e.Op, " ROW(")
	p.list(e.Right, ", ")
	p.put("))")
}
