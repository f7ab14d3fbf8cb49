package tables

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// noteReferenced records that a new foreign key references columns of t. If t is divided, all its subtables must have the key.
func noteReferenced(b *core.Binder, t *catalog.Table, columns []int) error {
	b.Referenced = append(b.Referenced, t)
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

// RenewReferencedSubtables gives new versions to the subtables of the divided tables that have gained a foreign key. A write to one
// of them would otherwise not wait for the key, or could miss it.
func RenewReferencedSubtables(b *core.Binder, p *plan.Plan) {
	a, _ := p.Root.(*plan.AlterTable)
	seen := make(map[*catalog.Table]bool)
	for _, referenced := range b.Referenced {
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
				a.Altered = append(a.Altered, catalog.TableChange{Base: core.TableRefOf(t), Table: CloneTable(t)})
			}
		}
	}
}

// recheckReferences validates the foreign keys to the table and to those above it again, after it has lost a subtable.
func (a *Alterer) recheckReferences(ctx context.Context) error {
	snap := a.Binder.Config.Catalog
	for _, t := range snap.Lineage(a.Base) {
		again := NewAlterer(a.Binder, t)
		for _, r := range snap.ReferencingKeys(t) {
			if r.Key.NotValid {
				return pgerror.NotSupported("DETACH PARTITION while the NOT VALID foreign key %q references table %q", r.Key.Name, t.Name).
					WithHint("Validate or drop the foreign key first.")
			}
			again.Plan.Recheck = append(again.Plan.Recheck, r.Key.OID)
		}
		if again.Changed = again.Plan.Recheck != nil; !again.Changed {
			continue
		}
		a.Binder.Names.DependOnTable(t)
		if err := again.Finish(ctx); err != nil {
			return err
		}
		a.Plan.Following = append(a.Plan.Following, again.Plan)
	}
	return nil
}
