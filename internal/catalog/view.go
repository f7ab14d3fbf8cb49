package catalog

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
)

// View makes a table a view: it has no objects, and its rows are those of a query. A materialized one
// has the rows as objects that the query had when it was filled last.
type View struct {
	// Text is the query as it was written, cut at the names of tables, of types of users and of functions of
	// extensions, and at literals of regclass: behind Text[i] stands Uses[i].
	Text []string  `json:"text"`
	Uses []NameUse `json:"uses,omitempty"`
	// Names are the tables that the query reads, as they were called. The first one is the view itself.
	Names []NamedTable `json:"names"`
	// Zone, DateOrder and IntervalStyle are those that the literals of the query were written for.
	Zone          string              `json:"zone,omitempty"`
	DateOrder     datum.DateOrder     `json:"dateOrder,omitempty"`
	IntervalStyle datum.IntervalStyle `json:"intervalStyle,omitempty"`

	// Writable are the columns that INSERT and UPDATE can set; nil: it cannot be written through.
	Writable []int `json:"writable,omitempty"`

	Materialized bool `json:"materialized,omitempty"`
	Populated    bool `json:"populated,omitempty"` // a materialized one that has been filled
	// Invoker says that who reads the view needs the privileges on what it reads, and not its owner.
	Invoker bool        `json:"invoker,omitempty"`
	Barrier bool        `json:"barrier,omitempty"` // security_barrier
	Check   CheckOption `json:"check,omitempty"`
}

// NameUse is a place in a view's query that names a table, a type or a function, or is a literal of regclass.
type NameUse struct {
	Text string `json:"text"` // as it was written
	Name int    `json:"name"` // which of View.Names it is
	// Type is the number of the type that it names, and Function the bare name of the function; zero for a table.
	Type     object.OID `json:"type,omitempty"`
	Function string     `json:"function,omitempty"`
	// Class is the table, view or sequence that a literal of regclass names. If InFrom is set, it is a sequence that is
	// named in FROM instead.
	Class  object.OID `json:"class,omitempty"`
	InFrom bool       `json:"in_from,omitempty"`
	// Called is what the rest of the query calls the table by; empty where an alias follows.
	Called string `json:"called,omitempty"`
}

// CheckOption says which conditions rows must satisfy that are written through a view. On disk: append only.
type CheckOption uint8

// The options.
const (
	NoCheck       CheckOption = iota
	LocalCheck                // the view's own
	CascadedCheck             // those of the views below it, too
)

// String names the option as WITH (check_option = ..) does.
func (c CheckOption) String() string { return [...]string{"none", "local", "cascaded"}[c%3] }

// Query is the text of the view's query, in which names mean what they meant when it was written: those of tables by
// View.Names. quote writes a name.
func (v *View) Query(s *Snapshot, quote func(string) string) string {
	return v.text(func(u NameUse) string { return u.inQuery(s, quote) })
}

func (u NameUse) inQuery(s *Snapshot, quote func(string) string) string {
	if d := u.typeIn(s); d != nil {
		return quote(s.SchemaName(d.Schema)) + "." + quote(d.Name)
	}
	if name, ok := s.RelationName(u.Class); ok {
		return u.class(quote(s.SchemaName(name.Schema))+"."+quote(name.Name), quote(name.Name))
	}
	return cmp.Or(u.Function, u.Text)
}

// class writes the reference to u.Class. name is the relation's current name, and bare is that name without a schema.
func (u NameUse) class(name, bare string) string {
	switch {
	case !u.InFrom:
		return QuoteLiteral(name)
	case u.Called != "" && u.Called != bare:
		return name + " AS " + u.Called
	}
	return name
}

// QuoteLiteral writes a text as a literal in plain quotes.
func QuoteLiteral(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// RelationName is the name of the table, view or sequence of a number; false where the database has none.
func (s *Snapshot) RelationName(id object.OID) (name Name, ok bool) {
	if t := s.TableByOID(id); t != nil {
		name = t.FullName()
	} else if d := s.Definitions[id]; d != nil && d.Sequence != nil {
		name = d.FullName()
	} else {
		return name, false
	}
	return name, s.SchemaByID(name.Schema) != nil
}

// Replace replaces a piece of Query that has no names, and begins at a character (from 1); false where it does not stand there.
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

// typeIn is the type that the place names; nil if it names none.
func (u NameUse) typeIn(s *Snapshot) *Definition {
	if u.Type == 0 {
		return nil
	}
	return s.Type(datum.Type{OID: uint32(u.Type), Mod: -1})
}

// Namer writes names as a session has to: with their schemas where it would not find them without.
type Namer interface {
	TableName(*Table) string
	TypeName(*Definition) string
	FunctionName(string) string
	ClassName(object.OID) string // empty where there is no such relation
}

func (v *View) text(name func(NameUse) string) string {
	var b strings.Builder
	for i, part := range v.Text {
		b.WriteString(part)
		if i < len(v.Uses) {
			b.WriteString(name(v.Uses[i]))
		}
	}
	return b.String()
}

// Definition is the query with the names that things have now. quote writes that of a column.
func (v *View) Definition(s *Snapshot, names Namer, quote func(string) string) string {
	return v.text(func(u NameUse) string {
		switch d := u.typeIn(s); {
		case d != nil:
			return names.TypeName(d)
		case u.Type != 0:
			return u.Text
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
			case c.Dropped || c.Hidden:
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
		if u.Called != "" && (renamed || u.Called != quote(t.Name)) {
			text += " AS " + u.Called
		}
		return text
	})
}

// Reads reports whether the view depends on a column of a table; on the table at all where column is
// negative.
func (v *View) Reads(table object.OID, column int) bool {
	return v != nil && slices.ContainsFunc(v.Names[1:], func(n NamedTable) bool {
		return n.Table == table && (column < 0 || slices.Contains(n.Used, column))
	})
}

// NeedsKey reports whether a view needs a table to have its primary key.
func (v *View) NeedsKey(table object.OID) bool {
	return v != nil && slices.ContainsFunc(v.Names[1:], func(n NamedTable) bool { return n.Table == table && n.Keyed })
}

// IsView reports whether a table has no objects of its own: its rows are those of a query.
func (t *Table) IsView() bool { return t.View != nil && !t.View.Materialized }

// Kind is what messages call the table.
func (t *Table) Kind() string {
	switch {
	case t.View == nil:
		return "table"
	case t.View.Materialized:
		return "materialized view"
	}
	return "view"
}

// ViewsOf are the views that read a table, ascending by their numbers.
func (s *Snapshot) ViewsOf(table object.OID) (list []*Table) {
	for _, t := range s.Tables {
		if t.View.Reads(table, -1) {
			list = append(list, t)
		}
	}
	slices.SortFunc(list, func(a, b *Table) int { return int(int64(a.OID) - int64(b.OID)) })
	return list
}
