package define

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// A column can hold the rows of another table. Such values contain the names and types of that table's columns, so
// those cannot change while the column exists. A view stores no values and prevents no change.

// checkColumnType rejects a type for a column of holder if it contains the row of holder itself, or of a table that
// could disappear first.
func (b *binder) checkColumnType(holder *catalog.Table, t datum.Type) error {
	if !t.IsUserDefined() {
		return nil
	}
	snap := b.Config.Catalog
	isTemporary := func(t *catalog.Table) bool {
		return strings.HasPrefix(snap.SchemaName(t.Schema), catalog.TemporaryPrefix)
	}
	for id := range snap.TypesWithin(t) {
		switch table := snap.TableByOID(id); {
		case table == nil:
		case id == holder.OID:
			return pgerror.New(pgerror.InvalidTableDefinition, "composite type %s cannot be made a member of itself", holder.Name)
		case isTemporary(table) && table.Schema != holder.Schema:
			return pgerror.NotSupported("the row of a temporary table in a permanent relation")
		default:
			b.Names.DependOnTable(table)
		}
	}
	return nil
}

// checkRowTypeChange fails if a table's row type differs between two descriptors while a column stores such rows.
func (b *binder) checkRowTypeChange(old, next *catalog.Table) error {
	fields := func(t *catalog.Table) []catalog.Column {
		return slices.DeleteFunc(slices.Clone(t.Columns), func(c catalog.Column) bool { return c.Dropped || c.Hidden })
	}
	if slices.EqualFunc(fields(old), fields(next), func(a, b catalog.Column) bool { return a.Name == b.Name && a.Type == b.Type }) {
		return nil
	}
	column, err := b.columnStoringRows(func(t *catalog.Table) bool { return t.OID == old.OID })
	if column == "" {
		return err
	}
	return b.Privileges.ErrorOr(pgerror.New(pgerror.FeatureNotSupported, "cannot alter table %q because column %q uses its row type", old.Name, column).
		WithHint("Convert that column to jsonb first, or drop it."))
}

// columnStoringRows returns the qualified name of a column whose values contain the rows of a table that matches, or ""
// if there is none.
func (b *binder) columnStoringRows(matches func(*catalog.Table) bool) (name string, err error) {
	snap := b.Config.Catalog
	verdicts := make(map[object.OID]bool) // by column type
	for _, t := range snap.Tables {
		for i := 0; i < len(t.Columns) && !t.IsView(); i++ {
			c := &t.Columns[i]
			typ := catalog.UserTypeOID(c.Type)
			if typ == 0 || c.Dropped {
				continue
			}
			if _, known := verdicts[typ]; !known {
				if err := b.Budget.Interrupted(); err != nil {
					return "", err
				}
				verdicts[typ] = false
				for id := range snap.TypesWithin(c.Type) {
					if table := snap.TableByOID(id); table != nil && matches(table) {
						verdicts[typ] = true
					}
				}
			}
			if own := t.Name + "." + c.Name; verdicts[typ] {
				name = min(cmp.Or(name, own), own)
			}
		}
	}
	return name, nil
}
