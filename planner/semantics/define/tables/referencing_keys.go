package tables

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
)

// dropReferencingKeys drops and returns the foreign keys that reference the table and for which the callback returns
// true. The last argument describes the part of the table that those keys depend on, for use in messages.
func (a *Alterer) dropReferencingKeys(needs func(k *catalog.ForeignKey) bool, on string) (list []depend.Object) {
	for _, r := range a.Binder.Config.Catalog.ReferencingKeys(a.Base) {
		same := func(k catalog.ForeignKey) bool { return k.OID == r.Key.OID }
		if !needs(r.Key) || !a.foreignKeyRemains(r) {
			continue
		}
		if !r.Key.Dropped() {
			x := depend.ForeignKey(a.Binder, r)
			x.DependsOn = on
			list = append(list, x)
		}
		child := a.mutableTable(r.Table)
		child.ForeignKeys = slices.DeleteFunc(child.ForeignKeys, same)
	}
	return list
}

// foreignKeyRemains reports whether the statement has not yet dropped the foreign key.
func (a *Alterer) foreignKeyRemains(r catalog.ReferencingKey) bool {
	return slices.ContainsFunc(a.currentTable(r.Table).ForeignKeys, func(k catalog.ForeignKey) bool { return k.OID == r.Key.OID })
}

// needsIndex reports whether a foreign key looks up its parent rows through the index, either in the original table
// or in the table as altered so far.
func (a *Alterer) needsIndex(k *catalog.ForeignKey, index object.OID) bool {
	return slices.ContainsFunc([]*catalog.Table{a.Base, withIndexesBuilt(a.Table)}, func(t *catalog.Table) bool {
		x, _ := t.UniqueKey(k.ParentColumns)
		return x != nil && x.OID == index
	})
}

// mutableTable returns a copy of t's descriptor that the statement may modify. If t is not the table being altered,
// the copy is added to the plan.
func (a *Alterer) mutableTable(t *catalog.Table) *catalog.Table {
	now := a.currentTable(t)
	if now == t {
		a.Binder.Names.DependOnTable(t)
		now = CloneTable(t)
		a.Plan.Altered = append(a.Plan.Altered, catalog.TableChange{Base: core.TableRefOf(t), Table: now})
	}
	return now
}

// currentTable returns t with the changes that the statement has made so far.
func (a *Alterer) currentTable(t *catalog.Table) *catalog.Table {
	if t.OID == a.Base.OID {
		return a.Table
	}
	for i := range a.Plan.Altered {
		if a.Plan.Altered[i].Base.ID == t.ID {
			return a.Plan.Altered[i].Table
		}
	}
	return t
}
