package constraint

import (
	"bytes"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// Keeps reports whether c is an update after which the given columns have the same bytes as before.
func (c RowChange) Keeps(columns []int) bool {
	var before, after [64]byte
	return c.Old != nil && c.New != nil && !slices.ContainsFunc(columns, func(i int) bool {
		return !bytes.Equal(datum.AppendDatum(before[:0], c.Old[i]), datum.AppendDatum(after[:0], c.New[i]))
	})
}

// CheckReplaced checks the foreign keys from and to changed rows of t, after the statement's last write. Every key counts as
// NO ACTION and is checked at once, even if it is deferred or if triggers are disabled. The commit checks the exclusion constraints.
//
// The caller must not have changed the placement group of a row, and must have put each row of a following table into the
// placement group of its parent.
func (ce *Enforcer) CheckReplaced(ctx context.Context, t *catalog.Table, changes []RowChange) error {
	ce.keepsGroups = true
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.IsExclusion() {
			if err := ce.noteExclusions(ctx, t, x, changes); err != nil {
				return err
			}
		}
	}
	for i := range t.ForeignKeys {
		if err := ce.FindParents(ctx, t, &t.ForeignKeys[i], changes); err != nil {
			return err
		}
	}
	var withOrphans Set
	for _, r := range subtable.ReferencingKeys(ce.Catalog(), t) {
		for b := range ce.keyBatches(t, r, removedParentKeys(t, changes, r.Key)) {
			if err := ce.rejectReferencingRows(ctx, b, catalog.NoAction); err != nil {
				return err
			}
		}
		if r.Key.Orphans && r.Followed() {
			withOrphans.adopted = append(withOrphans.adopted, r)
		}
	}
	return ce.adoptOrphans(ctx, &withOrphans, changes)
}
