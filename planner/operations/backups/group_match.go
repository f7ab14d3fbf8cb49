package backups

import (
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// tableMatch pairs a table of the session's database with the restored table of the same name.
type tableMatch struct {
	*catalog.Table
	restored *catalog.Table
	// columns lists the columns of Table that take restored values. sources has their positions in the restored table.
	columns, sources []int
}

// convert returns the row of m.Table for a restored row. The value columns of indexes are NULL.
func (m *tableMatch) convert(restored []datum.Datum) []datum.Datum {
	row := make([]datum.Datum, len(m.Columns))
	for i, c := range m.columns {
		row[c] = restored[m.sources[i]]
	}
	return row
}

// currentGroup finds a placement group in the session's database.
func (r *restoreRun) currentGroup(snap *catalog.Snapshot, req *GroupRequest) (*group, error) {
	img, database := newImage(snap, r.session.InitialDatabase), catalog.DatabaseOrInitial(r.session.Settings.Database)
	at := slices.IndexFunc(img.Databases, func(d *catalog.Definition) bool { return d.OID == database })
	if at < 0 {
		return nil, pgerror.New(pgerror.InvalidCatalogName, "database was dropped concurrently")
	}
	return img.only(img.Databases[at]).group(req, r.session.Settings.Format)
}

// matchTables pairs the tables of the current placement group with those of the restored one. It fails if the restored rows do not
// fit the tables. Indexes and constraints may differ, because the writes maintain and check them.
func (r *restoreRun) matchTables(snap *catalog.Snapshot, current, restored *group) ([]tableMatch, error) {
	changed := func(format string, args ...any) error {
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot restore %s in place because its tables differ from those %s", current.label, r.describeSource()).
			WithDetail(format, args...).WithHint("Add AS new_name to restore it into a new database, and copy the rows from there.")
	}
	unmatched := make(map[string]*catalog.Table)
	for _, t := range restored.tables {
		unmatched[restored.img.tableName(t)] = t
	}
	var matches []tableMatch
	for _, t := range current.tables {
		name := current.img.tableName(t)
		m := tableMatch{Table: snap.TableByOID(t.OID), restored: unmatched[name]} // the image omits unfinished builds
		if m.restored == nil {
			return nil, changed("Table %s has joined the placement group.", name)
		}
		delete(unmatched, name)
		if why := m.matchColumns(snap, restored.img); why != "" {
			return nil, changed("In table %s, %s.", name, why)
		}
		if current.img.describeKeys(t) != restored.img.describeKeys(m.restored) {
			return nil, changed("Table %s has another primary key or placement.", name)
		}
		matches = append(matches, m)
	}
	for _, t := range restored.tables {
		if name := restored.img.tableName(t); unmatched[name] != nil {
			return nil, changed("Table %s is no longer in the placement group.", name)
		}
	}
	return matches, nil
}

// matchColumns sets m.columns and m.sources. It describes the first difference, or returns "" if there is none.
func (m *tableMatch) matchColumns(snap *catalog.Snapshot, img *image) string {
	// A user's column may have the same name as a hidden copy of a placement group column.
	position := func(t *catalog.Table, of *catalog.Column) int {
		return slices.IndexFunc(t.Columns, func(c catalog.Column) bool { return holdsData(&c) && c.Name == of.Name && c.GroupCopy == of.GroupCopy })
	}
	for _, c := range m.restored.Columns {
		if holdsData(&c) && position(m.Table, &c) < 0 {
			return fmt.Sprintf("column \"%s\" was dropped or renamed", c.Name)
		}
	}
	for i, c := range m.Columns {
		if !holdsData(&c) {
			continue
		}
		source := position(m.restored, &c)
		if source < 0 {
			return fmt.Sprintf("column \"%s\" was added", c.Name)
		}
		foreignOIDs := expr.ValuesHoldOIDs(c.Type) && m.OID != m.restored.OID
		if m.restored.Columns[source].Type != c.Type || foreignOIDs || !img.valuesFit(snap, c.Type) {
			return fmt.Sprintf("the type of column \"%s\" has changed", c.Name)
		}
		m.columns = append(m.columns, i)
		m.sources = append(m.sources, source)
	}
	return ""
}

func holdsData(c *catalog.Column) bool { return !c.Dropped && !c.IndexValue }

// valuesFit reports whether the image's values of a type are valid in snap. Stored values include the labels of enums and the fields
// of composite types.
func (img *image) valuesFit(snap *catalog.Snapshot, typ datum.Type) bool {
	sameField := func(a, b catalog.Column) bool { return a.Name == b.Name && a.Type == b.Type }
	for id, now := range snap.TypesWithin(typ) {
		then := img.typeDefinition(id)
		if then == nil || (then.Enum == nil) != (now.Enum == nil) || (then.Composite == nil) != (now.Composite == nil) {
			return false
		}
		if now.Enum != nil && slices.ContainsFunc(then.Enum.Values, func(v catalog.EnumValue) bool { return !slices.Contains(now.Enum.Values, v) }) {
			return false
		}
		if now.Composite != nil && !slices.EqualFunc(then.Composite.Attributes, now.Composite.Attributes, sameField) {
			return false
		}
	}
	return true
}

// typeDefinition returns the definition for a result of catalog.UserTypeOID, or nil if there is none.
func (img *image) typeDefinition(id object.OID) *catalog.Definition {
	if t := img.table(id); t != nil {
		return t.RowDefinition()
	}
	if at := slices.IndexFunc(img.Definitions, func(d *catalog.Definition) bool { return d.OID == id }); at >= 0 {
		return img.Definitions[at]
	}
	return nil
}

// describeKeys returns a text that is equal for two tables if their rows have the same IDs and join the same placement groups.
func (img *image) describeKeys(t *catalog.Table) string {
	text := fmt.Sprintf("%q %q", columnNames(t, t.PrimaryKey), groupColumns(t))
	if k := t.FollowedKey(); k != nil {
		parent := img.table(k.Parent)
		text += fmt.Sprintf(" %q %s %q", columnNames(t, k.Columns), img.tableName(parent), columnNames(parent, k.ParentColumns))
	}
	return text
}
