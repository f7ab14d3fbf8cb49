package catalog

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
)

// StandardBody is the body of a routine that is written as RETURN ... or BEGIN ATOMIC ... END. Each statement is stored
// like the query of a view, so that its names keep their meaning. The first of its Names has only the name that
// qualifies the routine's arguments.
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

// Reads reports whether the body reads or writes the given column of a table. A negative column matches any use of the
// table. b may be nil.
func (b *StandardBody) Reads(table object.OID, column int) bool {
	return slices.ContainsFunc(b.Each(), func(v *View) bool { return v.Reads(table, column) })
}

// NeedsKey is like View.NeedsKey. b may be nil.
func (b *StandardBody) NeedsKey(table object.OID) bool {
	return slices.ContainsFunc(b.Each(), func(v *View) bool { return v.NeedsKey(table) })
}

// NeedsArbiter reports whether the body names a constraint in ON CONFLICT. See NameReference.Arbiter. b may be nil.
func (b *StandardBody) NeedsArbiter(id object.OID) bool {
	return slices.ContainsFunc(b.Each(), func(v *View) bool {
		return slices.ContainsFunc(v.Uses, func(u NameReference) bool { return u.Arbiter == id })
	})
}

// RoutinesUsing returns the routines whose standard body uses a column of a table, sorted by OID. A negative column
// matches any use of the table.
func (s *Snapshot) RoutinesUsing(table object.OID, column int) []*Definition {
	return slices.DeleteFunc(s.DefinitionsUsing(table), func(d *Definition) bool { return d.Routine == nil || !d.Routine.Body.Reads(table, column) })
}
