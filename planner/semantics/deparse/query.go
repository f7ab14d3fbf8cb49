package deparse

import (
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// enterQuery starts a query or a write, whose aliases are in scope until the returned function is called.
func (w *writer) enterQuery() (leave func()) {
	indent, taken := w.indent, slices.Clip(w.aliasesInScope)
	w.depth++
	return func() {
		w.indent, w.aliasesInScope = indent, taken
		w.depth--
	}
}

// query formats a query with the given output column names. If columns is nil, it uses the query's own names.
func (w *writer) query(s *ast.Select, columns []string) string {
	if w.err != nil {
		return ""
	}
	defer w.enterQuery()()
	w.nameFromList(s.From)
	text, out := w.with(s.With), &selectList{}
	switch {
	case s.Op != ast.NoSetOp:
		text += w.setOperation(s, columns)
	case s.Values != nil && columns != nil && !w.pretty && !hasNamesOfValues(columns):
		return w.namedValues(s, columns)
	case s.Values != nil:
		w.indent += queryIndent
		text += " VALUES " + w.valuesRows(s)
	default:
		w.indent += queryIndent
		text += w.simpleSelect(s, out, columns)
	}
	if len(s.OrderBy) > 0 {
		text += w.clause(1, " ORDER BY ") + w.order(s.OrderBy, out)
	}
	if s.Offset != nil {
		text += w.clause(0, " OFFSET ") + w.value(s.Offset)
	}
	switch {
	case s.Limit == nil:
	case s.WithTies:
		text += w.clause(0, " FETCH FIRST ") + "(" + w.value(s.Limit) + ") ROWS WITH TIES"
	default:
		text += w.clause(0, " LIMIT ") + w.value(s.Limit)
	}
	for _, l := range s.Locking {
		text += w.locking(l, s.From)
	}
	return w.limitSize(text)
}

// hasNamesOfValues reports whether the columns are named column1, column2 and so on.
func hasNamesOfValues(columns []string) bool {
	for i, name := range columns {
		if name != "column"+strconv.Itoa(i+1) {
			return false
		}
	}
	return true
}

// namedValues formats VALUES as the query of a view whose columns have other names.
func (w *writer) namedValues(s *ast.Select, columns []string) string {
	names := commaList(w, columns, expr.QuoteIdent)
	return " SELECT " + names + " FROM (" + w.query(s, nil) + `) "*VALUES*"(` + names + ")"
}

func (w *writer) valuesRows(s *ast.Select) string {
	types := w.m.OutputTypes(s)
	return commaList(w, s.Values, func(row []ast.Expr) string {
		if !w.pretty {
			return "(" + w.fieldList(row) + ")"
		}
		if len(row) != len(types) {
			return w.fail(errNotPretty)
		}
		texts := make([]string, len(row))
		for i := range row {
			texts[i] = w.converted(row[i], types[i])
		}
		return "(" + strings.Join(texts, ",") + ")"
	})
}

func (w *writer) locking(l ast.Locking, from []ast.TableExpr) string {
	text := w.clause(0, " FOR "+[...]string{"KEY SHARE", "SHARE", "NO KEY UPDATE", "UPDATE"}[l.Strength])
	if l.Of != nil {
		text += " OF " + commaList(w, l.Of, func(n ast.TableName) string { return expr.QuoteIdent(w.aliasOf(n.Name, from)) })
	}
	return text + [...]string{"", " NOWAIT", " SKIP LOCKED"}[l.Wait]
}

// aliasOf returns the alias of the item in from that the definition calls name, or "" if there is none.
func (w *writer) aliasOf(name string, from []ast.TableExpr) string {
	for _, e := range from {
		if item := w.m.Item(e); item != nil && item.Name == name {
			return w.aliases[item]
		}
		if join, ok := e.(*ast.Join); ok && join.Alias == "" {
			if alias := w.aliasOf(name, []ast.TableExpr{join.Left, join.Right}); alias != "" {
				return alias
			}
		}
	}
	return ""
}

func (w *writer) with(with *ast.With) string {
	if with == nil {
		return ""
	}
	for _, t := range with.Tables {
		w.withQueries[t.Name] = true
	}
	w.indent += queryIndent
	text := " WITH " + when(with.Recursive, "RECURSIVE ") + commaList(w, with.Tables, w.withQuery)
	w.indent -= queryIndent
	return text + w.line(0)
}

func (w *writer) withQuery(t ast.CTE) string {
	text := expr.QuoteIdent(t.Name) + when(t.Columns != nil, "("+commaList(w, t.Columns, quoted)+")") + " AS " +
		[...]string{"", "MATERIALIZED ", "NOT MATERIALIZED "}[t.Materialized] + "(" + w.line(0) + w.statement(t.Query) + w.line(0) + ")"
	if s := t.Search; s != nil {
		order := "DEPTH"
		if s.Breadth {
			order = "BREADTH"
		}
		text += " SEARCH " + order + " FIRST BY " + commaList(w, s.By, quoted) + " SET " + quoted(s.Set)
	}
	if c := t.Cycle; c != nil {
		text += " CYCLE " + commaList(w, c.Columns, quoted) + " SET " + quoted(c.Set)
		if c.To != nil {
			text += " TO " + w.cycleMark(c.To) + " DEFAULT " + w.cycleMark(c.Default)
		}
		text += " USING " + quoted(c.Using)
	}
	return text
}

// cycleMark formats a value of CYCLE. The grammar allows only a constant, whose type precedes it.
func (w *writer) cycleMark(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Literal:
		return w.bareLiteral(e)
	case *ast.Cast:
		return w.typeName(e.Type) + " " + w.castOperand(e, levelPrimary)
	}
	return w.exact(e)
}

// setOperation formats UNION, INTERSECT and EXCEPT.
func (w *writer) setOperation(s *ast.Select, columns []string) string {
	side := func(q *ast.Select, chained bool) string {
		defer func(around *ast.Select) { w.unnamed = around }(w.unnamed)
		if q == s.Right || s == w.unnamed {
			w.unnamed = q
		}
		switch {
		case q.With != nil || q.OrderBy != nil || q.Limit != nil || q.Offset != nil || q.Locking != nil:
			return "(" + w.query(q, columns) + ")"
		case q.Op == ast.NoSetOp && q.Values != nil && q == s.Right:
			return w.query(q, nil)
		case q.Op == ast.NoSetOp:
			return w.query(q, columns)
		case chained:
			return w.setOperation(q, columns)
		}
		w.indent += queryIndent
		text := "(" + w.line(0) + w.setOperation(q, columns)
		w.indent -= queryIndent
		return text + w.line(0) + ")"
	}
	left := side(s.Left, s.Left.Op == s.Op && s.Left.All == s.All)
	if strings.HasSuffix(left, w.line(0)+")") {
		left += " "
	} else {
		left += w.line(0)
	}
	right := side(s.Right, false)
	if !strings.HasPrefix(right, "("+lineBreak) {
		right = w.line(0) + right
	}
	return w.limitSize(left + [...]string{"", "UNION ", "INTERSECT ", "EXCEPT "}[s.Op] + when(s.All, "ALL ") + right)
}

// selectList holds the output columns of a query, or the arguments of an aggregate, for the clauses that refer to them. Only
// the pretty form repeats their text.
type selectList struct {
	casts map[string]string                 // maps the text of an aggregate argument to its text with casts
	items []func() (text string, name bool) // formats each column and reports whether it is a plain column name
}

// expanded returns a select list with its stars expanded.
func (w *writer) expanded(list []ast.SelectItem) (items []ast.SelectItem) {
	for _, it := range list {
		if columns, isStar := w.m.Stars[it.Expr]; isStar {
			items = append(items, columns...)
		} else {
			items = append(items, it)
		}
	}
	return items
}

// outputColumns formats a select list or a RETURNING list, and adds its items to out. s is nil for the latter.
func (w *writer) outputColumns(list []ast.SelectItem, s *ast.Select, out *selectList, names []string) string {
	items, types := w.expanded(list), w.m.OutputTypes(s)
	if w.pretty && len(types) != len(items) {
		return w.fail(errNotPretty)
	}
	return w.list(formatAll(w, items, func(it ast.SelectItem) string {
		i, name := len(out.items), it.Name()
		if i < len(names) {
			name = names[i]
		}
		typ := datum.Unknown
		if w.pretty {
			typ = types[i]
		}
		out.items = append(out.items, func() (string, bool) {
			text, own := w.outputColumn(it.Expr, typ)
			return text, own != ""
		})
		text, own := w.outputColumn(it.Expr, typ)
		if own == "" && s != nil && s == w.unnamed {
			own = "?column?"
		}
		return text + when(name != own, " AS "+expr.QuoteIdent(name))
	}))
}

// outputColumn formats the expression of an output column. If it is a plain column, name is that column's name.
func (w *writer) outputColumn(e ast.Expr, of datum.Type) (text, name string) {
	ref, _ := w.usual(e).(*ast.ColumnRef)
	switch c := w.m.Columns[ref]; {
	case c != nil && !c.IsRow():
		return w.column(c)
	case c != nil || !w.pretty:
		return w.listElement(e), ""
	}
	return w.prettyItem(e, of), ""
}

func (w *writer) simpleSelect(s *ast.Select, out *selectList, columns []string) string {
	items := w.outputColumns(s.Items, s, out, columns)
	text := " SELECT" + when(s.Distinct, " DISTINCT")
	if s.DistinctOn != nil {
		text += " ON (" + commaList(w, s.DistinctOn, func(e ast.Expr) string { return w.key(e, out) }) + ")"
	}
	text += " " + items
	if s.From != nil {
		text += w.clause(2, " FROM ") + w.fromList(s.From)
	}
	text += w.where(s.Where)
	if s.GroupBy != nil {
		text += w.clause(1, " GROUP BY ") + when(s.GroupDistinct, "DISTINCT ") + commaList(w, s.GroupBy, func(e ast.Expr) string { return w.group(e, out) })
	}
	if s.Having != nil {
		text += w.clause(0, " HAVING ") + w.condition(s.Having)
	}
	if s.Windows != nil {
		text += w.clause(1, " WINDOW ") + commaList(w, s.Windows, func(x ast.Window) string { return expr.QuoteIdent(x.Name) + " AS " + w.window(&x) })
	}
	return text
}

// where formats a WHERE clause, which may be nil.
func (w *writer) where(e ast.Expr) string {
	if e == nil {
		return ""
	}
	return w.clause(1, " WHERE ") + w.condition(e)
}

// key formats a grouping or sort key. out is nil if the key cannot refer to output columns.
func (w *writer) key(e ast.Expr, out *selectList) string {
	at, isOutput := w.m.Outputs[e]
	if l, ok := e.(*ast.Literal); ok && l.Kind == ast.Integer && out != nil && out.casts == nil {
		n, _ := strconv.Atoi(l.Text) // the binder has accepted it
		at, isOutput = n-1, true
	}
	_, isName := e.(*ast.ColumnRef)
	var text string
	switch {
	case isOutput && w.pretty && at < len(out.items):
		text, isName = out.items[at]()
	case isOutput:
		return strconv.Itoa(at + 1)
	case !w.pretty:
		return w.exact(e)
	default:
		if text = w.value(e); out != nil && out.casts[text] != "" && out.casts[text] != text {
			text, isName = out.casts[text], false
		}
	}
	if isName {
		return text
	}
	return "(" + text + ")"
}

func (w *writer) order(list []ast.SortItem, out *selectList) string {
	return commaList(w, list, func(o ast.SortItem) string {
		descending := o.Desc || o.Using.Name == ">" // the binder accepts only < and >
		return w.key(o.Expr, out) + when(descending, " DESC") +
			when(o.Nulls == ast.NullsFirst && !descending, " NULLS FIRST") + when(o.Nulls == ast.NullsLast && descending, " NULLS LAST")
	})
}

func (w *writer) group(e ast.Expr, out *selectList) string {
	group := func(e ast.Expr) string { return w.group(e, out) }
	switch e := e.(type) {
	case *ast.Row:
		if !e.Explicit {
			return "(" + commaList(w, e.Args, group) + ")"
		}
	case *ast.GroupingSet:
		if e.Kind != ast.Sets {
			return [...]string{"", "ROLLUP", "CUBE"}[e.Kind] + "(" + commaList(w, e.Args, group) + ")"
		}
		return "GROUPING SETS (" + commaList(w, e.Args, func(set ast.Expr) string {
			switch set.(type) {
			case *ast.Row, *ast.GroupingSet:
				return group(set)
			}
			return "(" + group(set) + ")"
		}) + ")"
	}
	return w.key(e, out)
}

// subquery formats a subquery within an expression.
func (w *writer) subquery(s *ast.Select) string {
	around := w.unnamed
	defer func() { w.unnamed = around }()
	w.unnamed = s
	return "(" + w.query(s, nil) + ")"
}

func (w *writer) window(x *ast.Window) string {
	var parts []string
	if x.Base != "" {
		parts = append(parts, expr.QuoteIdent(x.Base))
	}
	if x.PartitionBy != nil {
		parts = append(parts, "PARTITION BY "+commaList(w, x.PartitionBy, func(e ast.Expr) string { return w.key(e, nil) }))
	}
	if x.OrderBy != nil {
		parts = append(parts, "ORDER BY "+w.order(x.OrderBy, nil))
	}
	if x.Frame != ast.NoFrame {
		parts = append(parts, [...]string{"", "RANGE", "ROWS", "GROUPS"}[x.Frame]+" BETWEEN "+w.frameBound(x.Start)+" AND "+w.frameBound(x.End)+
			[...]string{"", " EXCLUDE CURRENT ROW", " EXCLUDE GROUP", " EXCLUDE TIES"}[x.Exclude])
	}
	return "(" + strings.Join(parts, " ") + ")"
}

// frameBound formats the start or end of a window frame.
func (w *writer) frameBound(b ast.Bound) string {
	words := [...]string{"UNBOUNDED PRECEDING", " PRECEDING", "CURRENT ROW", " FOLLOWING", "UNBOUNDED FOLLOWING"}[b.Kind]
	if b.Offset == nil {
		return words
	}
	return w.value(b.Offset) + words
}
