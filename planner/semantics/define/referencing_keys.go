package define

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// dropReferencingKeys drops and returns the foreign keys that reference the table and for which the callback returns
// true. The last argument describes the part of the table that those keys depend on, for use in messages.
func (a *tableAlterer) dropReferencingKeys(needs func(k *catalog.ForeignKey) bool, on string) (list []dependentObject) {
	for _, r := range a.binder.Config.Catalog.ReferencingKeys(a.base) {
		same := func(k catalog.ForeignKey) bool { return k.OID == r.Key.OID }
		if !needs(r.Key) || !a.foreignKeyRemains(r) {
			continue
		}
		if !r.Key.Dropped() {
			x := a.binder.foreignKeyDependent(r)
			x.dependsOn = on
			list = append(list, x)
		}
		child := a.mutableTable(r.Table)
		child.ForeignKeys = slices.DeleteFunc(child.ForeignKeys, same)
	}
	return list
}

// foreignKeyRemains reports whether the statement has not yet dropped the foreign key.
func (a *tableAlterer) foreignKeyRemains(r catalog.ReferencingKey) bool {
	return slices.ContainsFunc(a.currentTable(r.Table).ForeignKeys, func(k catalog.ForeignKey) bool { return k.OID == r.Key.OID })
}

// needsIndex reports whether a foreign key looks up its parent rows through the index, either in the original table
// or in the table as altered so far.
func (a *tableAlterer) needsIndex(k *catalog.ForeignKey, index object.OID) bool {
	return slices.ContainsFunc([]*catalog.Table{a.base, withIndexesBuilt(a.table)}, func(t *catalog.Table) bool {
		x, _ := t.UniqueKey(k.ParentColumns)
		return x != nil && x.OID == index
	})
}

// mutableTable returns a copy of t's descriptor that the statement may modify. If t is not the table being altered,
// the copy is added to the plan.
func (a *tableAlterer) mutableTable(t *catalog.Table) *catalog.Table {
	now := a.currentTable(t)
	if now == t {
		a.binder.Names.DependOnTable(t)
		now = cloneTable(t)
		a.plan.Altered = append(a.plan.Altered, catalog.TableChange{Base: tableRefOf(t), Table: now})
	}
	return now
}

// currentTable returns t with the changes that the statement has made so far.
func (a *tableAlterer) currentTable(t *catalog.Table) *catalog.Table {
	if t.OID == a.base.OID {
		return a.table
	}
	for i := range a.plan.Altered {
		if a.plan.Altered[i].Base.ID == t.ID {
			return a.plan.Altered[i].Table
		}
	}
	return t
}
