package catalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// View is the part of a table descriptor that makes it a view. A plain view stores no rows. A materialized view
// stores the result of its query as of the last refresh.
type View struct {
	// Text holds the pieces of the query that lie between its references to catalog objects. Uses[i] describes the
	// reference that follows Text[i].
	Text []string        `json:"text"`
	Uses []NameReference `json:"uses,omitempty"`
	// Names lists the tables that the query reads, under the names that Text uses for them and their columns. The
	// first element is the view itself.
	Names []ReferencedTable `json:"names"`
	// Bound means that Text is canonical: it was printed from the bound query, so no setting affects its meaning. Without
	// it, the query predates format.BoundDefinitions. Its literals are then read with Zone, DateOrder and IntervalStyle.
	Bound         bool                `json:"bound,omitempty"`
	Zone          string              `json:"zone,omitempty"`
	DateOrder     datum.DateOrder     `json:"dateOrder,omitempty"`
	IntervalStyle datum.IntervalStyle `json:"intervalStyle,omitempty"`

	// Writable lists the columns that INSERT and UPDATE can set. It is nil if the view is not updatable.
	Writable []int `json:"writable,omitempty"`

	Materialized bool `json:"materialized,omitempty"`
	Populated    bool `json:"populated,omitempty"` // the materialized view has been filled with data
	// Invoker is the security_invoker option. Privileges on the underlying tables are checked for the current role
	// instead of the view's owner.
	Invoker bool        `json:"invoker,omitempty"`
	Barrier bool        `json:"barrier,omitempty"` // security_barrier
	Check   CheckOption `json:"check,omitempty"`
}

// CheckOption is a view's WITH CHECK OPTION setting. It selects the conditions that rows written through the view
// must satisfy. The values are stored on disk, so only append new ones.
type CheckOption uint8

// The check options.
const (
	NoCheck       CheckOption = iota
	LocalCheck                // only the view's own condition
	CascadedCheck             // also the conditions of all underlying views
)

// String returns the option as it is spelled in WITH (check_option = ...).
func (c CheckOption) String() string { return [...]string{"none", "local", "cascaded"}[c%3] }

// RelationName returns the name of the table, view or sequence with the given OID. ok is false if the database has
// no such relation.
func (s *Snapshot) RelationName(id object.OID) (name QualifiedName, ok bool) {
	if t := s.TableByOID(id); t != nil {
		name = t.FullName()
	} else if d := s.Definitions.Get(id); d != nil && d.Sequence != nil {
		name = d.FullName()
	} else {
		return name, false
	}
	return name, s.SchemaByID(name.Schema) != nil
}

// Reads reports whether the view depends on the given column of a table. If column is negative, it reports whether
// the view depends on the table at all.
func (v *View) Reads(table object.OID, column int) bool {
	return v != nil && slices.ContainsFunc(v.Names[1:], func(n ReferencedTable) bool {
		return n.Table == table && (column < 0 || slices.Contains(n.Used, column))
	})
}

// NeedsKey reports whether the view depends on the primary key of the given table.
func (v *View) NeedsKey(table object.OID) bool {
	return v != nil && slices.ContainsFunc(v.Names[1:], func(n ReferencedTable) bool { return n.Table == table && n.GroupedByKey })
}

// IsView reports whether t is a plain view, which stores no rows.
func (t *Table) IsView() bool { return t.View != nil && !t.View.Materialized }

// Kind returns the kind of relation as used in messages: "table", "view" or "materialized view".
func (t *Table) Kind() string {
	switch {
	case t.View == nil:
		return "table"
	case t.View.Materialized:
		return "materialized view"
	}
	return "view"
}

// ViewsOf returns the views that read a table, sorted by OID.
func (s *Snapshot) ViewsOf(table object.OID) []*Table {
	return slices.DeleteFunc(s.TablesUsing(table), func(t *Table) bool { return !t.View.Reads(table, -1) })
}
