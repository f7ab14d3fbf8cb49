package catalog

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// View is the part of a table descriptor that makes it a view. A plain view stores no rows. A materialized view
// stores the result of its query as of the last refresh.
type View struct {
	// Text holds the pieces of the query's source text that lie between references to catalog objects. The
	// references are table names, user-defined type names, extension function names and regclass literals. Uses[i]
	// describes the reference that follows Text[i].
	Text []string        `json:"text"`
	Uses []NameReference `json:"uses,omitempty"`
	// Names lists the tables that the query reads, under the names that they had when the view was created. The
	// first element is the view itself.
	Names []ReferencedTable `json:"names"`
	// Zone, DateOrder and IntervalStyle are the session settings under which the query's literals were written.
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

// NameReference is an occurrence of a table, type or function name, or of a regclass literal, in a view's query.
type NameReference struct {
	Text string `json:"text"` // original source text
	Name int    `json:"name"` // index into View.Names
	// Type is the OID of the referenced type, and Function is the unqualified name of the referenced function. Both
	// are zero for a table.
	Type     object.OID `json:"type,omitempty"`
	Function string     `json:"function,omitempty"`
	// Routine is the OID of a user-defined function, aggregate or operator. Qualifying an operator may change its
	// precedence, so the text around it has the parentheses that this requires.
	Routine object.OID `json:"routine,omitempty"`
	// Argument is the quoted name of an argument in a StandardBody, followed by any field names.
	Argument string `json:"argument,omitempty"`
	// Collation is the OID of the referenced collation, if CREATE COLLATION has made it.
	Collation object.OID `json:"collation,omitempty"`
	// Class is the table, view or sequence that a regclass literal refers to. If InFrom is set, it is instead a
	// sequence that is named in a FROM clause.
	Class  object.OID `json:"class,omitempty"`
	InFrom bool       `json:"in_from,omitempty"`
	// Alias is the name by which the rest of the query refers to the table. If the table is renamed, this name is
	// printed in an AS clause. Alias is empty if the query text already gives the table an explicit alias.
	Alias string `json:"called,omitempty"`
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

// Query returns the view's query text for binding. Its names refer to the same objects as when the view was
// created, provided that the caller resolves table names through View.Names. quote quotes an identifier.
func (v *View) Query(s *Snapshot, quote func(string) string) string {
	return v.text(func(u NameReference) string { return u.inQuery(s, quote) })
}

// AsWritten returns the query with the names that it was created with.
func (v *View) AsWritten() string { return v.text(func(u NameReference) string { return u.Text }) }

func (u NameReference) inQuery(s *Snapshot, quote func(string) string) string {
	if d := cmp.Or(u.typeIn(s), s.Definitions.Get(u.Collation)); d != nil {
		return quote(s.SchemaName(d.Schema)) + "." + quote(d.Name)
	}
	if d := s.Definitions.Get(u.Routine); d != nil && d.Routine != nil {
		return quote(s.SchemaName(d.Schema)) + "." + quote(d.Routine.Name)
	} else if d != nil {
		return "OPERATOR(" + quote(s.SchemaName(d.Schema)) + "." + d.Operator.Name + ")"
	}
	if name, ok := s.RelationName(u.Class); ok {
		return u.class(quote(s.SchemaName(name.Schema))+"."+quote(name.Name), quote(name.Name))
	}
	return cmp.Or(u.Function, u.Text)
}

// class returns the query text that refers to u.Class: a regclass literal, or a FROM item if u.InFrom is set. The
// arguments are the relation's current name, with and without its schema.
func (u NameReference) class(name, bare string) string {
	switch {
	case !u.InFrom:
		return sqlquote.Literal(name)
	case u.Alias != "" && u.Alias != bare:
		return name + " AS " + u.Alias
	}
	return name
}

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

// Replace replaces a substring of the view's query. The position is 1-based and counts characters in the text that
// Query returns. The old string must not contain a NameReference. Replace returns false if the old string is not at
// that position.
func (v *View) Replace(s *Snapshot, quote func(string) string, at int, old, new string) bool {
	for i, part := range v.Text {
		chars := []rune(part)
		if 1 <= at && at <= len(chars) {
			rest, found := strings.CutPrefix(string(chars[at-1:]), old)
			if found {
				v.Text = slices.Clone(v.Text)
				v.Text[i] = string(chars[:at-1]) + new + rest
			}
			return found
		}
		if at -= len(chars); i < len(v.Uses) {
			at -= utf8.RuneCountInString(v.Uses[i].inQuery(s, quote))
		}
	}
	return false
}

// typeIn returns the type that u refers to, or nil if u does not refer to a type.
func (u NameReference) typeIn(s *Snapshot) *Definition {
	if u.Type == 0 {
		return nil
	}
	return s.Type(datum.Type{OID: uint32(u.Type), Mod: -1})
}

// NameFormatter formats names for a session. It adds the schema if the session's search path would not find the
// object.
type NameFormatter interface {
	TableName(*Table) string
	TypeName(*Definition) string
	FunctionName(string) string
	ClassName(object.OID) string // empty if the relation does not exist
	// OverloadVisible reports whether the search path finds a routine or an operator.
	OverloadVisible(*Definition) bool
}

func (v *View) text(name func(NameReference) string) string {
	var b strings.Builder
	for i, part := range v.Text {
		b.WriteString(part)
		if i < len(v.Uses) {
			b.WriteString(name(v.Uses[i]))
		}
	}
	return b.String()
}

// Definition returns the view's query for display, using the current names of the referenced objects. quote quotes
// a column name.
func (v *View) Definition(s *Snapshot, names NameFormatter, quote func(string) string) string {
	return v.text(func(u NameReference) string {
		switch d := u.typeIn(s); {
		case d != nil:
			return names.TypeName(d)
		case u.Collation != 0:
			return u.inQuery(s, quote)
		case u.Type != 0, u.Argument != "":
			return u.Text
		case u.Routine != 0:
			if d := s.Definitions.Get(u.Routine); d != nil && names.OverloadVisible(d) {
				if d.Routine != nil {
					return quote(d.Routine.Name)
				} else if u.Text == d.Operator.Name {
					return u.Text
				}
			}
			return u.inQuery(s, quote)
		case u.Function != "":
			return names.FunctionName(u.Function)
		case u.Class != 0:
			if name := names.ClassName(u.Class); name != "" {
				now, _ := s.RelationName(u.Class)
				return u.class(name, quote(now.Name))
			}
			return u.Text
		}
		was := &v.Names[u.Name]
		t := s.TableByOID(was.Table)
		if t == nil {
			return u.Text
		}
		text, renamed := names.TableName(t), false
		columns := make([]string, 0, len(was.Columns))
		for i, column := range was.Columns {
			switch c := &t.Columns[i]; {
			case c.Dropped || c.Hidden || was.Written:
			case c.Name == column:
				columns = append(columns, quote(column))
			default:
				renamed = true
				columns = append(columns, quote(c.Name)+" AS "+quote(column))
			}
		}
		if renamed {
			text = "(SELECT " + strings.Join(columns, ", ") + " FROM " + text + ")"
		}
		if u.Alias != "" && (renamed || u.Alias != quote(t.Name)) {
			text += " AS " + u.Alias
		}
		return text
	})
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
