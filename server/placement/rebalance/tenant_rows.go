package rebalance

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/plugins/placement"
)

const (
	// maxRowBytes limits the tenants' rows in one round. valueBytes is the memory of a placement.Value without its text.
	maxRowBytes, valueBytes = 32 << 20, 24
	// rowBatch and rowTimeout limit one read of such rows.
	rowBatch   = 256
	rowTimeout = 2 * time.Second
)

var errTooManyRows = errors.New("the rows are too large")

// tenantRows holds the rows that placement groups have in their tenant table.
type tenantRows struct {
	table *placement.Table
	// rows is nil if the plugin needs no rows. Otherwise it has an entry for each group that was read, which is nil if the group
	// has no row.
	rows  map[object.ID][]placement.Value
	bytes int
}

// readTenants reads the rows of located groups for a plugin. It reads one partition at a time, which needs no snapshot, and
// skips those that fail.
func (r *round) readTenants(ctx context.Context, groups []status.PlacementGroup) *tenantRows {
	if !r.table.Placement.IsPlugin || r.table.InSchemaGroup() {
		return new(tenantRows)
	}
	members := r.deps.Oracle.Catalog().GroupTables(r.id)
	t := catalog.TenantTable(slices.DeleteFunc(members, func(t *catalog.Table) bool { return t.Shadow }))
	if t == nil {
		return new(tenantRows)
	}
	table, columns, err := r.deps.Policies.Describe(t)
	if err == nil && len(columns) == 0 {
		return &tenantRows{table: table}
	}
	out := &tenantRows{table: table, rows: make(map[object.ID][]placement.Value)}
	if err != nil { // the registry has logged it
		return out
	}
	in := make(map[object.PartitionID][]object.ID)
	for _, g := range groups {
		in[g.Placed.To] = append(in[g.Placed.To], g.ID)
	}
	for _, p := range slices.Sorted(maps.Keys(in)) {
		for batch := range slices.Chunk(in[p], rowBatch) {
			if err := out.read(ctx, r.deps.Tenants, r.deps.Oracle.Catalog(), t, columns, batch); err != nil {
				r.log.Debug("could not read the rows of tenants", "partition", p, "reason", err)
				break
			}
		}
	}
	return out
}

func (tr *tenantRows) read(ctx context.Context, from Tenants, labels datum.Labels, t *catalog.Table, columns []int, groups []object.ID) error {
	ctx, cancel := context.WithTimeout(ctx, rowTimeout)
	defer cancel()
	err := from.ReadTenants(ctx, t, columns, groups, func(group object.ID, values []datum.Datum) error {
		row := slices.Repeat([]placement.Value{{Null: true}}, len(t.Columns))
		tr.bytes += valueBytes * len(row)
		for i, c := range columns {
			if !values[i].IsNull() {
				row[c] = placement.Value{Text: datum.TextOf(values[i], t.Columns[c].Type, &datum.Format{Labels: labels})}
				tr.bytes += len(row[c].Text)
			}
		}
		if tr.bytes > maxRowBytes {
			return errTooManyRows
		}
		tr.rows[group] = row
		return nil
	})
	for _, group := range groups {
		if _, found := tr.rows[group]; !found && err == nil {
			tr.rows[group] = nil
		}
	}
	return err
}

// addTo adds the rows to b, which describes groups.
func (tr *tenantRows) addTo(b *placement.Balance, groups []status.PlacementGroup) {
	b.TenantTable = tr.table
	for i := range groups {
		b.Groups[i].Row = tr.rows[groups[i].ID]
	}
}

// informedTerms removes the terms of the groups whose rows could not be read. Otherwise an outage would look like the deletion
// of these tenants, and cost them their nodes.
func (tr *tenantRows) informedTerms(terms []placement.Terms, groups []status.PlacementGroup) []placement.Terms {
	return slices.DeleteFunc(terms, func(t placement.Terms) bool {
		_, read := tr.rows[groups[t.Group].ID]
		return tr.rows != nil && !read
	})
}
