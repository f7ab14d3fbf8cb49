package backups

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// A row whose followed key is NULL can be outside a placement group and still belong to its tenant, as a document does that is
// in a folder instead of a project. An excerpt would lack that row, so it is rejected.

// otherParent is a foreign key into the group's tables, from a table whose followed key is nullable.
type otherParent struct {
	*scans.ParentKeyResolver
	// keys has the values of the rows that are outside the group and have no followed key.
	keys map[object.ID]bool
}

// findOtherParents sets otherParents and tenantColumns in the parts of the group's tables.
func (x *excerpt) findOtherParents() error {
	for _, t := range x.group.tables {
		followed := t.FollowedKey()
		if followed == nil || !slices.ContainsFunc(followed.Columns, func(c int) bool { return !t.Columns[c].NotNull }) {
			continue
		}
		x.parts[t.OID].tenantColumns = tenantColumns(t)
		for i := range t.ForeignKeys {
			k := &t.ForeignKeys[i]
			parent := x.parts[k.Parent]
			if parent == nil || k.OID == followed.OID {
				continue
			}
			resolver, err := scans.ResolverOfKey(t, k, parent.stored, &x.env)
			if err != nil {
				return err
			}
			x.parts[t.OID].otherParents = append(x.parts[t.OID].otherParents, otherParent{resolver, make(map[object.ID]bool)})
		}
	}
	return nil
}

// tenantColumns returns the columns of t that are named like tenant_id and can hold the key of its placement groups.
func tenantColumns(t *catalog.Table) (columns []int) {
	g, key := &t.Placement.Group, t.Columns[t.PrimaryKey[0]].Type
	for i := range t.Columns {
		c := &t.Columns[i]
		if g.Columns == 1 && !c.Hidden && c.Type.Kind() == key.Kind() && c.NamesTenant(g.Name) {
			columns = append(columns, i)
		}
	}
	return columns
}

// mayHaveParentless reports whether rows of the part's table can belong to the group's tenant although they are outside the group.
func (p *excerptPart) mayHaveParentless() bool {
	return p.otherParents != nil || p.tenantColumns != nil
}

// noteIfParentless records the other parents of a row that is outside the group. It fails if the row has the tenant's key.
func (x *excerpt) noteIfParentless(ctx context.Context, part *excerptPart, row []datum.Datum) error {
	change := constraint.RowChange{New: row}
	if !part.mayHaveParentless() || constraint.ReferenceOf(change, part.stored.FollowedKey()).Values != nil {
		return nil
	}
	for _, c := range part.tenantColumns {
		if row[c].IsNull() {
			continue
		}
		group, err := plan.PlacementGroupID(part.stored, row[c:c+1])
		if err != nil {
			return err
		}
		if group == x.group.id {
			return x.errParentless(part.stored, part.stored.Columns[c].Name)
		}
	}
	for _, other := range part.otherParents {
		value := constraint.ReferenceOf(change, other.Key)
		if value.Values == nil {
			continue
		}
		x.settings.Values.Release()
		key, err := other.ID(value)
		if err != nil {
			return err
		}
		if key == "" || other.keys[key] {
			continue
		}
		other.keys[key] = true
		if err := x.held.Add(ctx, excerptIDBytes+int64(len(key))); err != nil {
			return err
		}
	}
	return nil
}

// checkParentless fails if one of the recorded parents is in the group.
func (x *excerpt) checkParentless(ctx context.Context) error {
	for _, t := range x.group.tables {
		for _, other := range x.parts[t.OID].otherParents {
			if len(other.keys) == 0 {
				continue
			}
			err := x.parts[other.Key.Parent].records.Each(ctx, func(r excerptRecord) error {
				if r.outside != "" {
					return nil
				}
				row, err := datum.DecodeTuple([]byte(r.tuple), nil)
				if err != nil {
					return err
				}
				x.settings.Values.Release()
				key, err := referencedKey(other.ParentKeyResolver, row)
				if err == nil && other.keys[key] {
					return x.errParentless(t, other.Key.Name)
				}
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// errParentless returns the error for a row of t that a key or a column ties to the tenant.
func (x *excerpt) errParentless(t *catalog.Table, through string) error {
	return pgerror.NotSupported("extracting a placement group that lacks some rows of its tenant").
		WithDetail("Rows of table %s reference %s through %q, but are outside it because their followed key %q is NULL.",
			x.group.img.tableName(t), x.group.label, through, t.FollowedKey().Name).
		WithHint("Use a backup of the whole database with RESTORE DATABASE name AS new_name, or let the table follow a key that every row has.")
}
