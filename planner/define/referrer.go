package define

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// dropReferencingKeys drops and returns the foreign keys that reference the table and for which needs returns true.
// on describes, for messages, the part of the table that they depend on.
func (a *alterer) dropReferrers(needs func(k *catalog.ForeignKey) bool, on string) (list []dependent) {
	for _, r := range a.binder.Config.Catalog.Referrers(a.base) {
		same := func(k catalog.ForeignKey) bool { return k.OID == r.Key.OID }
		if !needs(r.Key) || !a.keeps(r) {
			continue
		}
		x := a.binder.referrerDependent(r)
		x.on = on
		list = append(list, x)
		child := a.changing(r.Table)
		child.ForeignKeys = slices.DeleteFunc(child.ForeignKeys, same)
	}
	return list
}

// foreignKeyRemains reports whether the statement has not yet dropped the foreign key.
func (a *alterer) keeps(r catalog.Referrer) bool {
	return slices.ContainsFunc(a.now(r.Table).ForeignKeys, func(k catalog.ForeignKey) bool { return k.OID == r.Key.OID })
}

// needsIndex reports whether a foreign key looks up its parent rows through the index, either in the original table
// or in the table as altered so far.
func (a *alterer) needsIndex(k *catalog.ForeignKey, index object.OID) bool {
	return slices.ContainsFunc([]*catalog.Table{a.base, asBuilt(a.table)}, func(t *catalog.Table) bool {
		x, _ := t.UniqueKey(k.To)
		return x != nil && x.OID == index
	})
}

// mutableTable returns a copy of t's descriptor that the statement may modify. If t is not the table being altered,
// the copy is added to the plan.
func (a *alterer) changing(t *catalog.Table) *catalog.Table {
	now := a.now(t)
	if now == t {
		a.binder.Use(t)
		now = clone(t)
		a.plan.Altered = append(a.plan.Altered, catalog.Change{Base: refOf(t), Table: now})
	}
	return now
}

// currentTable returns t with the changes that the statement has made so far.
func (a *alterer) now(t *catalog.Table) *catalog.Table {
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
