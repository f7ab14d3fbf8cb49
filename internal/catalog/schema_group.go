package catalog

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// SchemaPlacement makes a schema one placement group, called a schema group. That placement group has no columns and no
// name, so its ID has an empty key. The zero value means that each table has its own placement. oracle/DESIGN.md lists the
// invariants.
type SchemaPlacement struct {
	// Options is the SQL text of the option list of ALTER SCHEMA ... SET, without the parentheses.
	Options string `json:"options"`
	// Policy, IsPlugin and Static are as in Placement. They are stored so that CREATE TABLE need not call the policy.
	Policy   string `json:"policy"`
	IsPlugin bool   `json:"plugin,omitempty"`
	Static   bool   `json:"static,omitempty"`
	// Name is the name that the schema had when it became a placement group, and Slot is the hash slot of that name.
	Name string          `json:"name"`
	Slot object.HashSlot `json:"slot"`
}

const (
	// SchemaPlacementSetting is the parameter that gives new schemas a placement.
	SchemaPlacementSetting = "ssmr.schema_placement"
	// SchemaColumn is the only column that a placement policy sees of a schema group. Its value is the schema's name.
	SchemaColumn = "schema"
)

// IsGroup reports whether the schema is one placement group.
func (s *Schema) IsGroup() bool { return s.Placement.Policy != "" }

// InSchemaGroup reports whether all rows and index entries of the table are in the placement group of its schema. Unlike
// Grouped, it is also valid before the oracle has set PlacementGroup.ID.
func (t *Table) InSchemaGroup() bool { return t.Placement.Schema.Policy != "" }

// Admits reports whether the placement of t agrees with that of its schema s.
func (s *Schema) Admits(t *Table) bool { return t.IsView() || t.Placement.Schema == s.Placement }

// SchemaSlot returns the hash slot that a schema gets when it becomes a placement group.
func (s *Snapshot) SchemaSlot(schema *Schema) object.HashSlot {
	return (s.DatabaseSlot(schema.Database) + HashSlot(schema.Name)) % object.NumHashSlots
}

// StoredTablesIn is like TablesIn, but omits the views that are not materialized.
func (o *Objects) StoredTablesIn(schema object.OID) []*Table {
	return slices.DeleteFunc(o.TablesIn(schema), (*Table).IsView)
}

// OldestStoredTable returns the first of StoredTablesIn that satisfies a condition, or nil if there is none. It sorts nothing.
func (o *Objects) OldestStoredTable(schema object.OID, match func(*Table) bool) (oldest *Table) {
	for t := range o.eachTableWith(term{kind: inSchema, oid: schema}) {
		if (oldest == nil || t.OID < oldest.OID) && !t.IsView() && match(t) {
			oldest = t
		}
	}
	return oldest
}

// HasStoredTables reports whether StoredTablesIn would return a table.
func (o *Objects) HasStoredTables(schema object.OID) bool {
	for t := range o.eachTableWith(term{kind: inSchema, oid: schema}) {
		if !t.IsView() {
			return true
		}
	}
	return false
}

// SchemaGroupKey returns the value of SchemaColumn for a table in a schema group. The schema need not be committed yet.
func (s *Snapshot) SchemaGroupKey(t *Table) string {
	return cmp.Or(s.SchemaName(t.Schema), t.Placement.Schema.Name)
}

// ForPolicy returns the descriptor that a placement policy sees. That is t itself unless t is in a schema group. All tables of
// a schema group appear as one table that is grouped by SchemaColumn, so no migration can affect the policy.
func (t *Table) ForPolicy() *Table {
	if !t.InSchemaGroup() {
		return t
	}
	shown := &Table{
		ID: t.ID, OID: t.OID, Schema: t.Schema, Version: t.Version, Name: t.Name, Placement: t.Placement, Rules: t.Rules,
		Columns: []Column{{Name: SchemaColumn, Type: datum.Text, NotNull: true}}, PrimaryKey: []int{0},
	}
	shown.Placement.Group.Name, shown.Placement.Group.Columns = SchemaColumn, 1
	return shown
}
