package define

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// noteReferenced records that a new foreign key references columns of t. If t is divided, all its subtables must have the key.
func (b *binder) noteReferenced(t *catalog.Table, columns []int) error {
	b.referenced = append(b.referenced, t)
	current := b.Config.Catalog.TableByOID(t.OID)
	if _, existed := current.UniqueKey(columns); !existed { // the statement adds it, to the subtables too
		return nil
	}
	for _, sub := range b.Config.Catalog.Descendants(current) {
		if _, unique := sub.UniqueKey(subtable.Renumber(columns, subtable.Columns(current, sub))); !unique && t.Division != nil {
			return pgerror.New(pgerror.InvalidForeignKey, "there is no unique constraint matching given keys for referenced table %q", t.Name)
		}
	}
	return nil
}

// renewReferencedSubtables gives new versions to the subtables of the divided tables that have gained a foreign key. A write to one
// of them would otherwise not wait for the key, or could miss it.
func (b *binder) renewReferencedSubtables(p *plan.Plan) {
	a, _ := p.Root.(*plan.AlterTable)
	seen := make(map[*catalog.Table]bool)
	for _, referenced := range b.referenced {
		if referenced.Division == nil || seen[referenced] {
			continue
		}
		if create, ok := p.Root.(*plan.CreateTable); ok {
			create.Parent = cmp.Or(create.Parent, &plan.AlterTable{NoOp: true})
			a = create.Parent
		}
		seen[referenced] = true
		for _, t := range b.Config.Catalog.Descendants(referenced) {
			isAltered := t.ID == a.Spec.Base.ID || slices.ContainsFunc(a.Altered, func(c catalog.TableChange) bool { return c.Base.ID == t.ID })
			if !isAltered {
				b.Names.DependOnTable(t)
				a.Altered = append(a.Altered, catalog.TableChange{Base: tableRefOf(t), Table: cloneTable(t)})
			}
		}
	}
}

// recheckReferences validates the foreign keys to the table and to those above it again, after it has lost a subtable.
func (a *tableAlterer) recheckReferences(ctx context.Context) error {
	snap := a.binder.Config.Catalog
	for _, t := range snap.Lineage(a.base) {
		again := newTableAlterer(a.binder, t)
		for _, r := range snap.ReferencingKeys(t) {
			if r.Key.NotValid {
				return pgerror.NotSupported("DETACH PARTITION while the NOT VALID foreign key %q references table %q", r.Key.Name, t.Name).
					WithHint("Validate or drop the foreign key first.")
			}
			again.plan.Recheck = append(again.plan.Recheck, r.Key.OID)
		}
		if again.changed = again.plan.Recheck != nil; !again.changed {
			continue
		}
		a.binder.Names.DependOnTable(t)
		if err := again.finish(ctx); err != nil {
			return err
		}
		a.plan.Following = append(a.plan.Following, again.plan)
	}
	return nil
}

// checkNotReferenced fails if a remaining foreign key references a remaining table above the dropped subtable t. snap is the
// catalog after the drop.
func (d *dropBuilder) checkNotReferenced(snap *catalog.Snapshot, t *catalog.Table, cascade bool) error {
	keys := subtable.InheritedReferences(snap, t)
	if len(keys) == 0 {
		return nil
	}
	const hint = "Detach the partition first, which checks that no row references it."
	if cascade {
		return pgerror.NotSupported("DROP ... CASCADE for a partition of a table that foreign key %q references", keys[0].Key.Name).WithHint(hint)
	}
	return pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop table %s because other objects depend on it", d.Names.DisplayTableName(t)).
		WithDetail("%s depends on table %s", d.foreignKeyDependent(keys[0]).name, d.Names.DisplayTableName(t)).WithHint(hint)
}
