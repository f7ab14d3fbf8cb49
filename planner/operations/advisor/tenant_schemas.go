package advisor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// minTenantSchemas is the number of schemas with the same tables from which they count as tenants. Two are often just a
// schema and its archive.
const minTenantSchemas = 3

// tenantSchemas returns the tables of each schema that should become a placement group, ordered by the schema's name. Such a
// schema has the same table names as several others, and all of its tables have the default placement. continues is true
// if for each of them, one of those others is a placement group already.
func (s *schema) tenantSchemas() (tenants [][]*table, continues bool) {
	bySchema := make(map[object.OID][]*table)
	for _, t := range s.tables {
		bySchema[t.Schema] = append(bySchema[t.Schema], t)
	}
	alike := make(map[string][][]*table)
	for _, tables := range bySchema {
		names := make([]string, len(tables))
		for i, t := range tables {
			names[i] = t.Name
		}
		slices.Sort(names)
		key := strings.Join(names, "\x00")
		alike[key] = append(alike[key], tables)
	}
	continues = true
	for _, schemas := range alike {
		begun := slices.ContainsFunc(schemas, func(tables []*table) bool { return tables[0].InSchemaGroup() })
		for _, tables := range schemas {
			if len(schemas) >= minTenantSchemas && len(tables) == len(s.catalog.StoredTablesIn(tables[0].Schema)) &&
				!slices.ContainsFunc(tables, func(t *table) bool { return !t.hasDefaultPlacement() }) {
				tenants, continues = append(tenants, tables), continues && begun
			}
		}
	}
	slices.SortFunc(tenants, func(a, b []*table) int { return strings.Compare(a[0].schemaName, b[0].schemaName) })
	return tenants, continues
}

// adviseSchemaGroups returns the advice for an application with a schema per tenant. It returns nil if there are no such
// schemas, or if there are enough samples and they show no gain. A few new tenants among placed ones could not show a gain, so they
// need none.
func (r *report) adviseSchemaGroups() *Advice {
	s := r.schema
	tenants, continues := s.tenantSchemas()
	if len(tenants) == 0 {
		return nil
	}
	a, l := &Advice{Summary: "Several schemas have the same tables. These statements make each of them one placement group."}, s.currentLayout()
	for _, tables := range tenants {
		name := tables[0].schemaName
		change := Change{
			Statement: fmt.Sprintf("ALTER SCHEMA %s SET (placement = 'hash');", expr.QuoteIdent(name)), Kind: Schema,
			Reason: fmt.Sprintf("Schema %q seems to belong to one tenant, so all of its rows are stored in one partition.", name),
		}
		home := s.catalog.SlotPartition(s.catalog.SchemaSlot(s.catalog.Schema(name)))
		for _, t := range tables {
			l[t.position] = choice{method: withSchema, home: home}
			change.RewriteBytes += t.size.Bytes
		}
		a.Changes = append(a.Changes, change)
	}
	if r.predicts() {
		if !continues && !s.gains(l, r.history.transactions) {
			return nil
		}
		r.addPrediction(a, s.keepAutoTables(l))
	}
	a.Notes = append(r.sampleNotes(), applyNote,
		"To place new schemas in the same way, use ALTER DATABASE ... SET "+catalog.SchemaPlacementSetting+" = 'hash'.")
	return a
}
