package deparse

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
)

// Names formats object names, qualified as the session's search path requires.
type Names interface {
	catalog.NameFormatter
	datum.CatalogNames
	expr.RoutineNames
}

// View returns the text of a view's query, without a semicolon. It reports false if the query contains a construct
// that this package cannot format, or if ctx is done.
func View(ctx context.Context, view *catalog.Table, c bind.Config, names Names) (string, bool) {
	var columns []string
	for i := range view.Columns {
		if !view.Columns[i].Hidden {
			columns = append(columns, view.Columns[i].Name)
		}
	}
	bound, err := bind.BindViewQuery(ctx, view, c)
	if err != nil {
		return "", false
	}
	text, err := write(bound, columns, names)
	if err != nil {
		return "", false
	}
	read, err := bind.BindQueryText(ctx, text, c)
	if err != nil {
		return "", false
	}
	_, want := bound.Output(bound.Query)
	_, got := read.Output(read.Query)
	again, err := write(read, columns, names)
	return text, err == nil && withoutTextCasts.Replace(again) == withoutTextCasts.Replace(text) && slices.Equal(got, want)
}

// withoutTextCasts removes casts to text types. View checks its output by parsing and formatting it again, and
// compares the two texts without these casts. As in PostgreSQL, the casts change position when a list of varchar
// values is parsed again.
var withoutTextCasts = strings.NewReplacer("::character varying", "", "::text[]", "", "::text", "")

// lineBreak is a placeholder for a newline while the text is being built. Spaces before it are removed at the end.
// A literal cannot contain it.
const lineBreak = "\x00"

var lineBreaks = regexp.MustCompile(" *" + lineBreak)

func write(m *bind.QueryBindings, columns []string, names Names) (string, error) {
	w := &queryWriter{m: m, names: names, aliases: map[ast.TableExpr]string{}}
	text := w.query(m.Query, columns)
	return lineBreaks.ReplaceAllString(text, "\n"), w.err
}

var errUnsupported = errors.New("deparse: query contains an unsupported construct")

// maxBytes limits the total size of all intermediate strings. The text of an inner part is copied once for each
// enclosing part.
const maxBytes = 8 << 20

// queryWriter formats one query. Once err is set, the strings that it returns are meaningless.
type queryWriter struct {
	m              *bind.QueryBindings
	names          Names
	indent         int
	aliases        map[ast.TableExpr]string // the alias assigned to each FROM item
	aliasesInScope []string                 // aliases of the current query and the enclosing queries
	unnamed        *ast.Select              // the current subquery or right side of a set operation, whose column names are not visible
	columns, parts int                      // numbers of column references and verbatim parts written so far
	bytes          int
	err            error
}

func (w *queryWriter) fail(err error) string {
	if w.err == nil {
		w.err = err
	}
	return ""
}

// limitSize counts text toward maxBytes and returns it. It fails if the limit is exceeded.
func (w *queryWriter) limitSize(text string) string {
	if w.bytes += len(text); w.bytes > maxBytes {
		return w.fail(errUnsupported)
	}
	return text
}

// queryIndent is the number of spaces by which a query is indented, and itemIndent is the number for a list item or
// a CASE branch. Beyond deepIndent spaces, indentation grows more slowly and wraps around.
const (
	queryIndent = 8
	itemIndent  = 4
	deepIndent  = 40
)

// line returns a line break followed by the current indentation and the given number of extra spaces.
func (w *queryWriter) line(more int) string {
	n := max(w.indent, 0)
	if n >= deepIndent {
		n = (deepIndent + (n-deepIndent)/itemIndent) % deepIndent
	}
	return lineBreak + strings.Repeat(" ", n+more)
}

// clause returns a line break followed by text. The new line has the indentation of the current query's clauses,
// plus the given number of extra spaces.
func (w *queryWriter) clause(more int, text string) string {
	w.indent -= queryIndent
	defer func() { w.indent += queryIndent }()
	return w.line(more) + text
}

// list joins the items of a select list or FROM clause, one per line.
func (w *queryWriter) list(items []string) string {
	for i := 1; i < len(items); i++ {
		if !strings.HasPrefix(items[i], lineBreak) {
			items[i] = w.clause(itemIndent, items[i])
		}
	}
	return strings.Join(items, ",")
}

// joinFormatted formats each element of a list and joins the results with commas.
func joinFormatted[T any](list []T, write func(T) string) string {
	texts := make([]string, len(list))
	for i, x := range list {
		texts[i] = write(x)
	}
	return strings.Join(texts, ", ")
}

func when(holds bool, text string) string {
	if holds {
		return text
	}
	return ""
}

// query formats a query with the given output column names. If columns is nil, it uses the query's own names.
func (w *queryWriter) query(s *ast.Select, columns []string) string {
	defer func(indent int, taken []string) { w.indent, w.aliasesInScope = indent, taken }(w.indent, slices.Clip(w.aliasesInScope))
	names, types := w.m.Output(s)
	if w.err != nil || len(s.Locking) > 0 || columns != nil && len(columns) != len(names) {
		return w.fail(errUnsupported)
	}
	for _, e := range s.From {
		w.assignAliases(e)
	}
	text, out := w.with(s.With), &selectList{names: names}
	switch {
	case s.Op != ast.NoSetOp:
		text += w.setOperation(s, columns)
	case s.Values != nil:
		w.indent += queryIndent
		text += " VALUES " + joinFormatted(s.Values, func(row []ast.Expr) string {
			texts := make([]string, len(row))
			for i := range min(len(row), len(types)) {
				texts[i] = w.converted(row[i], types[i])
			}
			return "(" + strings.Join(texts, ",") + ")"
		})
	default:
		w.indent += queryIndent
		if columns == nil {
			columns = names
		}
		text += w.simpleSelect(s, out, columns, types)
	}
	if len(s.OrderBy) > 0 {
		text += w.clause(1, " ORDER BY ") + w.order(s.OrderBy, out)
	}
	if s.Offset != nil {
		text += w.clause(0, " OFFSET ") + w.value(s.Offset)
	}
	switch {
	case s.WithTies:
		text += w.clause(0, " FETCH FIRST ") + "(" + w.value(s.Limit) + ") ROWS WITH TIES"
	case s.Limit != nil:
		text += w.clause(0, " LIMIT ") + w.value(s.Limit)
	}
	return w.limitSize(text)
}

func (w *queryWriter) with(with *ast.With) string {
	if with == nil {
		return ""
	}
	w.indent += queryIndent
	text := " WITH " + when(with.Recursive, "RECURSIVE ") + joinFormatted(with.Tables, func(t ast.CTE) string {
		s, ok := t.Query.(*ast.Select)
		if !ok || t.Search != nil || t.Cycle != nil {
			return w.fail(errUnsupported)
		}
		return expr.QuoteIdent(t.Name) + when(t.Columns != nil, "("+joinFormatted(t.Columns, quoted)+")") + " AS " +
			[...]string{"", "MATERIALIZED ", "NOT MATERIALIZED "}[t.Materialized] + "(" + w.line(0) + w.query(s, nil) + w.line(0) + ")"
	})
	w.indent -= queryIndent
	return text + w.line(0)
}

func quoted(name ast.Ident) string { return expr.QuoteIdent(name.Name) }

// setOperation formats UNION, INTERSECT and EXCEPT.
func (w *queryWriter) setOperation(s *ast.Select, columns []string) string {
	side := func(q *ast.Select, chained bool) string {
		defer func(around *ast.Select) { w.unnamed = around }(w.unnamed)
		if q == s.Right || s == w.unnamed {
			w.unnamed = q
		}
		switch {
		case q.With != nil || q.OrderBy != nil || q.Limit != nil || q.Offset != nil:
			return "(" + w.query(q, columns) + ")"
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

// selectList holds the output columns of a query, or the arguments of an aggregate, for clauses such as ORDER BY
// that refer to them.
type selectList struct {
	casts map[string]string // maps the text of an aggregate argument to its text with casts
	names []string
	items []func() (text string, name bool) // formats each column and reports whether it is a plain column name; nil for set operations and VALUES
}

func (w *queryWriter) simpleSelect(s *ast.Select, out *selectList, columns []string, types []datum.Type) string {
	var items []string
	add := func(own string, write func() (string, bool)) {
		if len(items) == len(columns) {
			w.fail(errUnsupported)
			return
		}
		text, _ := write()
		name := columns[len(items)]
		items, out.items = append(items, text+when(name != own, " AS "+expr.QuoteIdent(name))), append(out.items, write)
	}
	for _, it := range s.Items {
		ref, _ := it.Expr.(*ast.ColumnRef)
		for _, r := range w.m.Columns[ref] {
			add(r.Name, func() (string, bool) { return w.column(r), true })
		}
		if at := len(items); w.m.Columns[ref] == nil && at < len(types) {
			add(when(s == w.unnamed, "?column?"), func() (string, bool) { return w.item(it.Expr, types[at]), false })
		}
	}
	if len(items) != len(columns) {
		return w.fail(errUnsupported)
	}
	text := " SELECT" + when(s.Distinct, " DISTINCT")
	if s.DistinctOn != nil {
		text += " ON (" + joinFormatted(s.DistinctOn, func(e ast.Expr) string { return w.key(e, out) }) + ")"
	}
	text += " " + w.list(items)
	if s.From != nil {
		from := make([]string, len(s.From))
		for i, e := range s.From {
			from[i] = w.from(e)
		}
		text += w.clause(2, " FROM ") + w.list(from)
	}
	if s.Where != nil {
		text += w.clause(1, " WHERE ") + w.condition(s.Where)
	}
	if s.GroupBy != nil {
		text += w.clause(1, " GROUP BY ") + when(s.GroupDistinct, "DISTINCT ") + joinFormatted(s.GroupBy, func(e ast.Expr) string { return w.group(e, out) })
	}
	if s.Having != nil {
		text += w.clause(0, " HAVING ") + w.condition(s.Having)
	}
	if s.Windows != nil {
		text += w.clause(1, " WINDOW ") + joinFormatted(s.Windows, func(x ast.Window) string { return expr.QuoteIdent(x.Name) + " AS " + w.window(&x) })
	}
	return text
}

// key formats a grouping or sort key, which may refer to an output column. out is nil if the key cannot refer to
// output columns.
func (w *queryWriter) key(e ast.Expr, out *selectList) string {
	at := -1
	if l, ok := e.(*ast.Literal); ok && l.Kind == ast.Integer && out != nil && out.casts == nil {
		at, _ = strconv.Atoi(l.Text)
		at--
	}
	ref, isName := e.(*ast.ColumnRef)
	if isName && out != nil && len(ref.Parts) == 1 && (w.m.Bound[e] == nil || out.items == nil) {
		at = slices.Index(out.names, ref.Parts[0])
	}
	var text string
	switch {
	case at >= 0 && at < len(out.items):
		text, isName = out.items[at]()
	case at >= 0:
		return strconv.Itoa(at + 1)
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

func (w *queryWriter) order(list []ast.SortItem, out *selectList) string {
	return joinFormatted(list, func(o ast.SortItem) string {
		if o.Using.Name != "" {
			return w.fail(errUnsupported)
		}
		return w.key(o.Expr, out) + when(o.Desc, " DESC") +
			when(o.Nulls == ast.NullsFirst && !o.Desc, " NULLS FIRST") + when(o.Nulls == ast.NullsLast && o.Desc, " NULLS LAST")
	})
}

func (w *queryWriter) group(e ast.Expr, out *selectList) string {
	group := func(e ast.Expr) string { return w.group(e, out) }
	switch e := e.(type) {
	case *ast.Row:
		if !e.Explicit {
			return "(" + joinFormatted(e.Args, group) + ")"
		}
	case *ast.GroupingSet:
		if e.Kind != ast.Sets {
			return [...]string{"", "ROLLUP", "CUBE"}[e.Kind] + "(" + joinFormatted(e.Args, group) + ")"
		}
		return "GROUPING SETS (" + joinFormatted(e.Args, func(set ast.Expr) string {
			switch set.(type) {
			case *ast.Row, *ast.GroupingSet:
				return group(set)
			}
			return "(" + group(set) + ")"
		}) + ")"
	}
	return w.key(e, out)
}
