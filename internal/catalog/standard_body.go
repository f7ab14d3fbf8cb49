package catalog

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// StandardBody is the body of a routine that is written as RETURN ... or BEGIN ATOMIC ... END. Each statement is stored
// like the query of a view, so that its names keep their meaning. The first of its Names has only the name that the
// routine had when it was created.
type StandardBody struct {
	Atomic     bool    `json:"atomic,omitempty"`
	Statements []*View `json:"statements,omitempty"`
}

// Each returns the statements of b, which may be nil.
func (b *StandardBody) Each() []*View {
	if b == nil {
		return nil
	}
	return b.Statements
}

// AsQuery replaces the keyword RETURN at the start of a statement with SELECT. Positions in the text do not change.
func AsQuery(statement string) string {
	const keyword = "RETURN"
	if len(statement) > len(keyword) && strings.EqualFold(statement[:len(keyword)], keyword) {
		return "SELECT" + statement[len(keyword):]
	}
	return statement
}

// Definition returns the body of the named routine for display. show prints one statement.
func (b *StandardBody) Definition(routine string, show func(*View) string) string {
	var text strings.Builder
	for _, stored := range b.Statements {
		v := *stored
		v.Uses = slices.Clone(v.Uses)
		for i, u := range v.Uses {
			if u.Argument != "" {
				v.Uses[i].Text = expr.QuoteIdent(routine) + "." + u.Argument
			}
		}
		if !b.Atomic {
			return show(&v)
		}
		text.WriteString(" " + show(&v) + ";\n")
	}
	return "BEGIN ATOMIC\n" + text.String() + "END"
}

// Reads reports whether the body reads or writes the given column of a table. A negative column matches any use of the
// table. b may be nil.
func (b *StandardBody) Reads(table object.OID, column int) bool {
	return slices.ContainsFunc(b.Each(), func(v *View) bool { return v.Reads(table, column) })
}

// NeedsKey is like View.NeedsKey. b may be nil.
func (b *StandardBody) NeedsKey(table object.OID) bool {
	return slices.ContainsFunc(b.Each(), func(v *View) bool { return v.NeedsKey(table) })
}

// NeedsColumnName reports whether a statement that writes to a table uses the given column. Definition could not show
// such a statement after the column was renamed.
func (b *StandardBody) NeedsColumnName(table object.OID, column int) bool {
	return slices.ContainsFunc(b.Each(), func(v *View) bool {
		return v.Reads(table, column) && slices.ContainsFunc(v.Names, func(n ReferencedTable) bool { return n.Table == table && n.Written })
	})
}

// RoutinesUsing returns the routines whose standard body uses a column of a table, sorted by OID. A negative column
// matches any use of the table.
func (s *Snapshot) RoutinesUsing(table object.OID, column int) []*Definition {
	return slices.DeleteFunc(s.DefinitionsUsing(table), func(d *Definition) bool { return d.Routine == nil || !d.Routine.Body.Reads(table, column) })
}
