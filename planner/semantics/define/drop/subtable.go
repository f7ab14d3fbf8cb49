package drop

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// releaseSubtables returns the changes of the tables that lose subtables, but are not dropped themselves.
func (d *Builder) releaseSubtables(all []depend.Object, cascade bool) (changes []*plan.AlterTable, _ error) {
	snap := *d.Config.Catalog
	var parents []object.OID
	for _, x := range all {
		if x.Table != nil {
			snap.RemoveTable(x.Table)
		}
		if x.Table != nil && x.Table.Subtable != nil && !slices.Contains(parents, x.Table.Subtable.Parent) {
			parents = append(parents, x.Table.Subtable.Parent)
		}
	}
	for _, x := range all {
		if x.Table == nil {
			continue
		}
		if err := d.checkNotReferenced(&snap, x.Table, cascade); err != nil {
			return nil, d.Privileges.ErrorOr(err)
		}
	}
	for _, oid := range parents {
		parent := snap.TableByOID(oid)
		if parent == nil {
			continue
		}
		d.Names.DependOnTable(parent)
		a := tables.NewAlterer(d.Binder, parent)
		if err := cmp.Or(a.ChangeSubtables(d.Context, &snap, true, false), a.Finish(d.Context)); err != nil {
			return nil, err
		}
		changes = append(changes, a.Plan)
	}
	return changes, nil
}

// checkNotReferenced fails if a remaining foreign key references a remaining table above the dropped subtable t. snap is the
// catalog after the drop.
func (d *Builder) checkNotReferenced(snap *catalog.Snapshot, t *catalog.Table, cascade bool) error {
	keys := subtable.InheritedReferences(snap, t)
	if len(keys) == 0 {
		return nil
	}
	const hint = "Detach the partition first, which checks that no row references it."
	if cascade {
		return pgerror.NotSupported("DROP ... CASCADE for a partition of a table that foreign key %q references", keys[0].Key.Name).WithHint(hint)
	}
	return pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop table %s because other objects depend on it", d.Names.DisplayTableName(t)).
		WithDetail("%s depends on table %s", depend.ForeignKey(d.Binder, keys[0]).Name, d.Names.DisplayTableName(t)).WithHint(hint)
}
