package deparse

import (
	"context"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// writer formats one definition. Once err is set, the strings that it returns are meaningless.
type writer struct {
	ctx context.Context
	m   *bind.Bindings
	// Exactly one of names and stored is set.
	names  Names
	stored *canonicalText
	pretty bool // see Pretty
	naming

	indent  int
	depth   int         // the number of enclosing queries
	unnamed *ast.Select // the current subquery or right side of a set operation, whose column names are not visible
	parts   int         // the number of verbatim parts so far
	err     error
}

func newWriter(ctx context.Context, m *bind.Bindings, names Names) *writer {
	return &writer{ctx: ctx, m: m, names: names, naming: newNaming()}
}

func (w *writer) fail(err error) string {
	if w.err == nil {
		w.err = err
	}
	return ""
}

// unknown fails because the binder has accepted a node that this package does not know.
func (w *writer) unknown(n ast.Node) string {
	return w.fail(pgerror.New(pgerror.InternalError, "could not print node %T of a definition", n).At(n.Position()))
}

// maxBytes limits the size of the text. The expansion of stars can multiply it at each level of nesting.
const maxBytes = 8 << 20

// checkSize fails if a part of the text has more than maxBytes, or if the statement was canceled.
func (w *writer) checkSize(bytes int) {
	if bytes > maxBytes {
		w.fail(pgerror.New(pgerror.ProgramLimitExceeded, "the definition is too large").WithDetail("Its text has more than %d bytes.", maxBytes))
	} else if w.ctx.Err() != nil {
		w.fail(context.Cause(w.ctx))
	}
}

// limitSize returns text, unless checkSize fails for it.
func (w *writer) limitSize(text string) string {
	if w.checkSize(len(text)); w.err != nil {
		return ""
	}
	return text
}

// formatAll formats each element of a list.
func formatAll[T any](w *writer, list []T, format func(T) string) []string {
	texts, bytes := make([]string, len(list)), 0
	for i := 0; i < len(list) && w.err == nil; i++ {
		texts[i] = format(list[i])
		bytes += len(texts[i])
		w.checkSize(bytes)
	}
	return texts
}

// commaList formats each element of a list and joins the results with commas.
func commaList[T any](w *writer, list []T, format func(T) string) string {
	return strings.Join(formatAll(w, list, format), ", ")
}

func when(holds bool, text string) string {
	if holds {
		return text
	}
	return ""
}

func quoted(name ast.Ident) string { return expr.QuoteIdent(name.Name) }

// lineBreak is a placeholder for a newline while the text is being built. Spaces before it are removed at the end.
// A literal cannot contain it.
const lineBreak = "\x00"

// queryIndent is the number of spaces by which a query is indented, and itemIndent is the number for a list item or
// a CASE branch. Beyond deepIndent spaces, indentation grows more slowly and wraps around.
const (
	queryIndent = 8
	itemIndent  = 4
	deepIndent  = 40
)

// line returns a line break followed by the current indentation and the given number of extra spaces. Stored text has only
// one line.
func (w *writer) line(more int) string {
	if w.stored != nil {
		return " "
	}
	n := max(w.indent, 0)
	if n >= deepIndent {
		n = (deepIndent + (n-deepIndent)/itemIndent) % deepIndent
	}
	return lineBreak + strings.Repeat(" ", n+more)
}

// clause returns a line break followed by text. The new line has the indentation of the current query's clauses,
// plus the given number of extra spaces.
func (w *writer) clause(more int, text string) string {
	if w.stored != nil {
		return " " + strings.TrimLeft(text, " ")
	}
	w.indent -= queryIndent
	defer func() { w.indent += queryIndent }()
	return w.line(more) + text
}

// list joins the items of a select list or FROM clause, one per line.
func (w *writer) list(items []string) string {
	for i := 1; i < len(items); i++ {
		if !strings.HasPrefix(items[i], lineBreak) {
			items[i] = w.clause(itemIndent, items[i])
		}
	}
	return strings.Join(items, ",")
}
