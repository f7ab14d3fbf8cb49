package bind

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Stored text can use the columns of a table without reading the table, through a value of its row type. The table is then
// recorded as a catalog.ReferencedTable without a name.

// namedField identifies a field of a composite type or of a table's row type.
type namedField struct {
	of   datum.Type
	name string
}

// noteField records that the text being bound selects a field.
func (r *Resolver) noteField(f namedField) {
	n := r.stored
	if n == nil || !f.of.IsComposite() {
		return
	}
	if n.onField != nil {
		n.onField(f)
	}
	t := r.config.Catalog.TableOfRow(f.of)
	if !n.recording || t == nil || t.IsView() && t.OID == n.tables[0].Table {
		return
	}
	at := 1 + slices.IndexFunc(n.tables[1:], func(named catalog.ReferencedTable) bool { return named.Table == t.OID })
	if at == 0 {
		at, n.tables = len(n.tables), append(n.tables, NewNamedTable("", t))
	}
	column := slices.IndexFunc(t.Columns, func(c catalog.Column) bool { return c.HasName(f.name) })
	if i, known := slices.BinarySearch(n.tables[at].Used, column); column >= 0 && !known {
		n.tables[at].Used = slices.Insert(n.tables[at].Used, i, column)
	}
}

// noteAllFields records that the text being bound has a literal of type t. Such a literal gives its fields by position.
func (r *Resolver) noteAllFields(t datum.Type) {
	if elem, ok := t.Elem(); ok {
		t = elem
	}
	if row := r.config.Catalog.Composite(t); row != nil {
		for i, name := range row.Names {
			r.noteField(namedField{t, name})
			r.noteAllFields(row.Types[i])
		}
	}
}

// storedFieldNames returns the names that the current fields of a table's row type had when the text was stored. It omits
// the fields that were added since, which are the last ones. It returns nil if the current names apply.
func (r *Resolver) storedFieldNames(of datum.Type) (names []string) {
	if r.stored == nil || r.stored.recording || !of.IsTableRow() {
		return nil
	}
	t := r.config.Catalog.TableOfRow(of)
	for _, named := range r.stored.tables[1:] {
		if t == nil || named.Table != t.OID {
			continue
		}
		for i, name := range named.Columns[:min(len(named.Columns), len(t.Columns))] {
			if c := &t.Columns[i]; !c.Dropped && !c.Hidden {
				names = append(names, name)
			}
		}
		break
	}
	return names
}

// currentFieldName returns the present name of a field that the text being bound selects, and records its use.
func (r *Resolver) currentFieldName(of datum.Type, name string) string {
	if i := slices.Index(r.storedFieldNames(of), name); i >= 0 {
		name = r.config.Catalog.Composite(of).Names[i]
	}
	r.noteField(namedField{of, name})
	return name
}

// addFields adds the columns of a function in FROM that returns the type of. In stored text, they keep the names that
// they had when it was stored.
func (r *Resolver) addFields(to *scopeRelation, columns []scopeColumn, of datum.Type) {
	for i := 0; r.stored != nil && of.IsComposite() && i < len(columns); i++ {
		columns[i].field = &namedField{of, columns[i].name}
	}
	if names := r.storedFieldNames(of); names != nil && len(names) <= len(columns) {
		to.currentColumns = slices.Clone(columns)
		for i := range columns {
			if i < len(names) {
				columns[i].restoreName(names[i], false)
			} else {
				columns[i].restoreName(addedColumnName(i), true)
			}
		}
	}
	to.columns = append(to.columns, columns...)
}

// SelectsField reports whether a stored text selects a field of the composite type of.
func SelectsField(ctx context.Context, text catalog.StoredText, c Config, of datum.Type, name string) (selects bool) {
	onField := func(f namedField) { selects = selects || f.of.Is(of) && f.name == name }
	_, _ = describe(ctx, text, c, onField) // a text that is invalid already must not prevent a change
	return selects
}
