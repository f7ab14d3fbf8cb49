package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// StoredText is SQL text in the catalog, together with the object that it belongs to. It is the query of a view, a row security
// condition with subqueries, or a statement of a standard body. Package deparse produces and prints it.
type StoredText struct {
	*View
	Table   *Table   // the view, or the table of the condition
	Routine *Routine // set instead of Table
}

// IsCondition reports whether the text is a condition over the rows of its table.
func (s StoredText) IsCondition() bool { return s.Table != nil && s.Table.View == nil }

// Texts returns the query of a view, or the row security conditions with subqueries of a table.
func (t *Table) Texts() (list []StoredText) {
	if t.View != nil {
		return []StoredText{{View: t.View, Table: t}}
	}
	for i := range t.Security.Policies {
		for _, c := range t.Security.Policies[i].Conditions() {
			if c.Names != nil {
				list = append(list, StoredText{View: c.Source(), Table: t})
			}
		}
	}
	return list
}

// Texts returns the statements of the standard body of r, which may be nil.
func (r *Routine) Texts() (list []StoredText) {
	if r == nil {
		return nil
	}
	for _, v := range r.Body.Each() {
		list = append(list, StoredText{View: v, Routine: r})
	}
	return list
}

// NameReference is a place in stored text that refers to a catalog object. It refers to a table in View.Names unless one of the
// fields from Type to Value is set.
type NameReference struct {
	Text string `json:"text"` // the reference when it was stored
	Name int    `json:"name"` // index into View.Names
	// Type is the OID of the referenced type, and Function is the unqualified name of a function of an extension.
	Type     object.OID `json:"type,omitempty"`
	Function string     `json:"function,omitempty"`
	// Routine is the OID of a user-defined function, aggregate or operator.
	Routine object.OID `json:"routine,omitempty"`
	// Argument is the name of an argument in a StandardBody. Only texts without View.Bound have it.
	Argument string `json:"argument,omitempty"`
	// Collation is the OID of the referenced collation, if CREATE COLLATION has made it.
	Collation object.OID `json:"collation,omitempty"`
	// Class is a sequence in a FROM clause if InFrom is set. Otherwise it is the relation of a regclass literal in a text
	// without View.Bound.
	Class  object.OID `json:"class,omitempty"`
	InFrom bool       `json:"in_from,omitempty"`
	// Arbiter identifies the constraint in ON CONFLICT ON CONSTRAINT, by the OID of its index. For a primary key it is the
	// OID of the table. Name is the table in both cases.
	Arbiter object.OID `json:"arbiter,omitempty"`
	// Value is the encoded expr.Const of a literal whose text contains names, such as a regclass or a value of an enum.
	// Type is set too if the literal has a user-defined type.
	Value []byte `json:"value,omitempty"`
	// Alias is the name by which the rest of the text refers to a relation that has no alias of its own.
	Alias string `json:"called,omitempty"`
}

// Query returns the text for binding. Its names refer to the same objects as when it was stored, provided that the caller
// resolves the names of tables and columns through View.Names.
func (v *View) Query(s *Snapshot) string {
	return v.text(func(u NameReference) string { return u.InQuery(s, v.Names) })
}

// AsStored returns the text with the names that it was stored with.
func (v *View) AsStored() string { return v.text(func(u NameReference) string { return u.Text }) }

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

// InQuery returns the text that View.Query puts in the place of u.
func (u NameReference) InQuery(s *Snapshot, tables []ReferencedTable) string {
	qualified := func(schema object.OID, name string) string {
		return expr.QuoteIdent(s.SchemaName(schema)) + "." + expr.QuoteIdent(name)
	}
	if c := u.Constant(); c != nil {
		return sqlquote.Literal(datum.TextOf(s.CurrentValue(c.Value, c.Typ), c.Typ, &datum.Format{Labels: s}))
	}
	if u.Arbiter != 0 {
		return expr.QuoteIdent(s.TableByOID(tables[u.Name].Table).ArbiterName(u.Arbiter))
	}
	if d := cmp.Or(s.Type(datum.Type{OID: uint32(u.Type), Mod: -1}), s.Definitions.Get(u.Collation)); d != nil {
		return qualified(d.Schema, d.Name)
	}
	if d := s.Definitions.Get(u.Routine); d != nil && d.Routine != nil {
		return qualified(d.Schema, d.Routine.Name)
	} else if d != nil {
		return "OPERATOR(" + expr.QuoteIdent(s.SchemaName(d.Schema)) + "." + d.Operator.Name + ")"
	}
	switch name, ok := s.RelationName(u.Class); {
	case !ok:
		return cmp.Or(u.Function, u.Text)
	case !u.InFrom:
		return sqlquote.Literal(qualified(name.Schema, name.Name))
	case u.Alias != "" && u.Alias != expr.QuoteIdent(name.Name):
		return qualified(name.Schema, name.Name) + " AS " + u.Alias
	default:
		return qualified(name.Schema, name.Name)
	}
}

// Constant returns the decoded Value, or nil if u has none.
func (u NameReference) Constant() *expr.Const {
	if u.Value == nil {
		return nil
	}
	x, _ := expr.Decode(u.Value) // it was checked when it was stored
	c, _ := x.(*expr.Const)
	return c
}

// ArbiterName returns the name of the constraint that a NameReference.Arbiter identifies, or "" if there is none. t may be nil.
func (t *Table) ArbiterName(id object.OID) string {
	if t == nil {
		return ""
	}
	i := slices.IndexFunc(t.Indexes, func(x Index) bool { return x.OID == id || x.Primary && id == t.OID })
	switch {
	case i >= 0:
		return t.Indexes[i].Name
	case id == t.OID:
		return t.KeyName
	}
	return ""
}

// ValuesHoldNames reports whether the text of a value of type t can change with the catalog.
func ValuesHoldNames(t datum.Type) bool { return t.IsEnum() || expr.ValuesHoldOIDs(t) }

// CurrentValue returns a stored value of type t with the stored labels that its enums have now. A composite value gets NULL for each field
// that its type has gained.
func (s *Snapshot) CurrentValue(v datum.Datum, t datum.Type) datum.Datum {
	switch d := s.Type(t); {
	case d == nil || v.IsNull():
	case d.Enum != nil:
		v, _ = d.Enum.Relabel(v)
	case v.Kind() == datum.KindArray:
		a := v.Array()
		elems := make([]datum.Datum, len(a.Elems))
		for i, x := range a.Elems {
			elems[i] = s.CurrentValue(x, a.Elem)
		}
		return datum.NewArrayDims(a.Elem, a.Dims, elems)
	case v.Kind() == datum.KindRecord:
		row := &s.Composite(t).RowType
		_, stored := v.Record()
		fields := make([]datum.Datum, len(row.Types))
		for i := range min(len(stored), len(fields)) {
			fields[i] = s.CurrentValue(stored[i], row.Types[i])
		}
		if current, err := datum.NewRecord(row, fields); err == nil {
			return current
		}
	}
	return v
}
