package define

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// dropReferrers drops the foreign keys that need a part of the table, and lists them. on is that part as messages have it.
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

// keeps reports whether the statement has not dropped a foreign key so far.
func (a *alterer) keeps(r catalog.Referrer) bool {
	return slices.ContainsFunc(a.now(r.Table).ForeignKeys, func(k catalog.ForeignKey) bool { return k.OID == r.Key.OID })
}

// needsIndex reports whether a foreign key finds its parents by an index: before the statement, or by what that has left so far.
func (a *alterer) needsIndex(k *catalog.ForeignKey, index object.OID) bool {
	return slices.ContainsFunc([]*catalog.Table{a.base, asBuilt(a.table)}, func(t *catalog.Table) bool {
		x, _ := t.UniqueKey(k.To)
		return x != nil && x.OID == index
	})
}

// changing is a table for the statement to change: its own, or another one that it then changes, too.
func (a *alterer) changing(t *catalog.Table) *catalog.Table {
	now := a.now(t)
	if now == t {
		a.binder.Use(t)
		now = clone(t)
		a.plan.Altered = append(a.plan.Altered, catalog.Change{Base: refOf(t), Table: now})
	}
	return now
}

// now is a table as the statement has changed it so far.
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
