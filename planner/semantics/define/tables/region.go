package tables

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// The column that require_column names must be part of the key that the directory stores. The oracle can then enforce
// the region of each entry, and an update of the column moves the row in the same transaction.

func errRegionColumn(name string) *pgerror.Error {
	return pgerror.New(pgerror.InvalidParameterValue, "invalid value for option \"require_column\": %s", name)
}

// findRegionColumn returns the index of the column that require_column names, or -1 if the name is empty.
func findRegionColumn(t *catalog.Table, name string) (int, error) {
	i := slices.IndexFunc(t.Columns, func(c catalog.Column) bool { return c.Name == name && !c.Dropped && !c.Hidden })
	if i < 0 && name != "" {
		return -1, errRegionColumn(name).WithDetail("The table has no column %q.", name)
	}
	return i, nil
}

// setRegionColumn applies require_column to a table whose storage key is complete.
func setRegionColumn(t *catalog.Table, name string) error {
	column, err := findRegionColumn(t, name)
	if err != nil {
		return err
	}
	if t.Rules.RegionKey = slices.Index(t.PrimaryKey, column) + 1; t.Rules.RegionKey == 0 && column >= 0 {
		return errRegionOutsideKey(name)
	}
	return nil
}

func errRegionOutsideKey(name string) error {
	return errRegionColumn(name).WithDetail("The column must be one of the placement group's columns, or part of the primary key if the table has no placement groups.").
		WithHint("Add %q to option %q, together with the columns that identify a placement group.", name, catalog.GroupOption)
}

// checkRegionColumn validates the region column of a table whose placement is set.
func checkRegionColumn(t *catalog.Table) error {
	if t.Rules.RegionKey == 0 {
		return nil
	}
	switch c, group := &t.Columns[t.RegionColumn()], t.Placement.Group.Columns; {
	case t.Rules.Require[catalog.RegionLabel] != "":
		return pgerror.New(pgerror.InvalidParameterValue, "options \"require\" and \"require_column\" cannot both name the region")
	case c.Type.OID != datum.Text.OID && c.Type.OID != datum.Varchar.OID:
		return errRegionColumn(c.Name).WithDetail("The column has type %s, but must have type text or character varying.", c.Type)
	case group > 0 && t.Rules.RegionKey > group:
		return errRegionOutsideKey(c.Name)
	}
	return nil
}

// regionColumn returns the index of the column that require_column names, or -1. The altered table's RegionKey is
// outdated until applyRequirements has run, because the key may have changed.
func (a *Alterer) regionColumn() int {
	if a.newRegionColumn != nil {
		return *a.newRegionColumn
	}
	return a.Base.RegionColumn()
}

// applyRequirements adapts the altered table to its options require and require_column. If its rows must be in other
// regions than before, it schedules a rewrite, so that no row is misplaced once the statement has committed.
func (a *Alterer) applyRequirements() error {
	t, name := a.Table, ""
	if i := a.regionColumn(); i >= 0 {
		c := &t.Columns[i]
		if c.Dropped {
			return pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop the column that names the region of the rows of table %q", t.Name).
				WithHint("Use ALTER TABLE ... RESET (require_column) first.")
		}
		name = c.Name
	}
	if err := setRegionColumn(t, name); err != nil {
		return err
	}
	if t.Rules.Restricts() && t.Placement.Static {
		a.recheckPlacement = true
	}
	snap := a.Binder.Config.Catalog
	if !t.Rules.RequiresRegion() || t.Rules.SameRegions(&a.Base.Rules) || t.Rules.RegionKey == 0 && !snap.Cluster.HasRegions() {
		return nil
	}
	if g := &t.Placement.Group; g.ID != 0 && len(slices.DeleteFunc(snap.GroupTables(g.ID), (*catalog.Table).Follows)) > 1 {
		if shared := snap.Groups.Get(g.ID); shared == nil || !shared.Rules.SameRegions(&t.Rules) {
			return pgerror.NotSupported("changing the region of a table that shares its placement groups with other tables").
				WithHint("Set a new value for option %q in the same statement, and then do the same for each of the other tables.", catalog.GroupNameOption)
		}
	}
	a.ScheduleReinsert()
	return nil
}

const resetFollowAndRegion = "RESET ('" + catalog.FollowOption + "', require_column)"

// checkKeepsRegion rejects a statement that takes a following table's inherited require_column away as a side effect. The rewrite
// would spread the rows over all regions, which cannot be undone. A change of the parent has been checked for the parent.
func (a *Alterer) checkKeepsRegion() error {
	t := a.Table
	if !a.Base.Follows() || a.Base.Rules.RegionKey == 0 || t.Rules.RequiresRegion() || a.follow.resetRegion || a.follow.parent != nil {
		return nil
	}
	return pgerror.New(pgerror.DependentObjectsStillExist, "rows of table %q would leave their regions", t.Name).
		WithDetail("The table takes the region of each row from its parent.").
		WithHint("Set require or require_column in the same statement. To allow any region, use %s.", alterStatement(a.Binder, t, resetFollowAndRegion))
}

// checkKeepsSharedRegion is called if the table loses its placement groups as a side effect. It fails if the table is confined
// to a region only by another table of those placement groups.
func (a *Alterer) checkKeepsSharedRegion() error {
	if a.Binder.Config.Catalog.RegionTable(a.Base) == a.Base || a.Table.Rules.RequiresRegion() {
		return nil
	}
	return pgerror.New(pgerror.DependentObjectsStillExist, "rows of table %q would leave their regions", a.Table.Name).
		WithDetail("Another table of placement groups %q requires a region.", a.Base.Placement.Group.Name).
		WithHint("Set option \"require\" for all tables of the placement groups first, or reset it for all of them.")
}
