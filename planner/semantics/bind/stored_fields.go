package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
)

// storedFieldNames returns the names that the current fields of a table's row type had when the text was stored. It omits
// the fields that were added since, which are the last ones. It returns nil if the current names apply.
func (r *Resolver) storedFieldNames(of datum.Type) (names []string) {
	if r.Stored == nil || r.Stored.Recording || !of.IsTableRow() {
		return nil
	}
	t := r.Config.Catalog.TableOfRow(of)
	for _, named := range r.Stored.Tables[1:] {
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
		name = r.Config.Catalog.Composite(of).Names[i]
	}
	r.NoteField(resolve.NamedField{Of: of, Name: name})
	return name
}

// addFields adds the columns of a function in FROM that returns the type of. In stored text, they keep the names that
// they had when it was stored.
func (r *Resolver) addFields(to *ScopeRelation, columns []ScopeColumn, of datum.Type) {
	for i := 0; r.Stored != nil && of.IsComposite() && i < len(columns); i++ {
		columns[i].field = &resolve.NamedField{Of: of, Name: columns[i].Name}
	}
	if names := r.storedFieldNames(of); names != nil && len(names) <= len(columns) {
		to.currentColumns = slices.Clone(columns)
		for i := range columns {
			if i < len(names) {
				columns[i].restoreName(names[i], false)
			} else {
				columns[i].restoreName(resolve.AddedColumnName(i), true)
			}
		}
	}
	to.Columns = append(to.Columns, columns...)
}
