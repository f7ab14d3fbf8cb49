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
)

// A row whose followed key is NULL can be outside a placement group and still belong to its tenant, as a document does that is
// in a folder instead of a project. An excerpt would lack that row, so it is rejected.

// otherParent is a foreign key into the group's tables, from a table whose followed key is nullable.
type otherParent struct {
	*scans.ParentKeyResolver
	// keys has the values of the rows that are outside the group and have no followed key.
	keys map[object.ID]bool
}

// findOtherParents sets otherParents in the parts of the group's tables.
func (x *excerpt) findOtherParents() error {
	for _, t := range x.group.tables {
		followed := t.FollowedKey()
		if followed == nil || !slices.ContainsFunc(followed.Columns, func(c int) bool { return !t.Columns[c].NotNull }) {
			continue
		}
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

// noteIfParentless records the other parents of a row that is outside the group.
func (x *excerpt) noteIfParentless(ctx context.Context, part *excerptPart, row []datum.Datum) error {
	change := constraint.RowChange{New: row}
	if part.otherParents == nil || constraint.ReferenceOf(change, part.stored.FollowedKey()).Values != nil {
		return nil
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
					return x.errParentless(t, other.Key)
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

func (x *excerpt) errParentless(t *catalog.Table, k *catalog.ForeignKey) error {
	return pgerror.NotSupported("extracting a placement group that lacks some rows of its tenant").
		WithDetail("Rows of table %s reference %s through %q, but are outside it because their followed key %q is NULL.",
			x.group.img.tableName(t), x.group.label, k.Name, t.FollowedKey().Name).
		WithHint("Use a backup of the whole database with RESTORE DATABASE name AS new_name, or let the table follow a key that every row has.")
}
