package define

import (
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Migrations often drop a foreign key and add it again later, so a table keeps following a key that DROP CONSTRAINT has dropped. Such a
// key must never make a statement fail. A statement that would conflict with it removes it, and the table then awaits its key. See
// "Dropped keys" in ../../execute/DESIGN.md.

// dropForeignKey handles DROP CONSTRAINT for the foreign key at index i.
func (a *tableAlterer) dropForeignKey(i int) {
	t := a.table
	k := t.ForeignKeys[i]
	a.changed = true
	if k.OID == 0 || k.OID != t.Placement.Follow || !a.binder.Config.Catalog.Cluster.Has(format.DroppedKeys) {
		t.ForeignKeys = slices.Delete(t.ForeignKeys, i, i+1)
		return
	}
	t.ForeignKeys[i] = catalog.ForeignKey{
		OID: k.OID, DroppedName: k.Name, Columns: k.Columns, Parent: k.Parent, ParentColumns: k.ParentColumns, NotValid: true, Orphans: k.Orphans,
	}
}

// removeForeignKey removes a key of the altered table, even if the table follows it.
func (a *tableAlterer) removeForeignKey(key object.OID) {
	a.table.ForeignKeys = slices.DeleteFunc(a.table.ForeignKeys, func(k catalog.ForeignKey) bool { return k.OID == key })
	a.changed = true
}

// replaceDroppedKey decides on a following table whose key was dropped. The table follows an equal key if there is one. It keeps the
// dropped key if an equal one may still come.
func (a *tableAlterer) replaceDroppedKey() {
	t, old := a.table, a.base.FollowedKey()
	if old == nil || t.FollowedKey() != nil && !t.FollowsDroppedKey() {
		return
	}
	if t.FollowEqualKey(old) {
		a.changed = true
		return
	}
	declared := t.DeclaredForeignKeys()
	isEqual := func(k catalog.ForeignKey) bool { return k.ReferencesSameRows(old) }
	supersedes := func(k catalog.ForeignKey) bool {
		return k.Name == old.LastName() || slices.Equal(k.Columns, old.Columns)
	}
	switch hasEqual := slices.ContainsFunc(declared, isEqual); {
	case !t.FollowsDroppedKey():
	case !t.AllowsOrphans(), !hasEqual && slices.ContainsFunc(declared, supersedes):
		a.removeForeignKey(old.OID)
	case !hasEqual && !old.Dropped() && !slices.Contains(a.plan.Recheck, old.OID):
		a.plan.Notices = append(a.plan.Notices, plan.Notice{Code: pgerror.SuccessfulCompletion,
			Message: fmt.Sprintf("table %q keeps its rows with their parents", t.Name),
			Detail:  "It will follow an equal foreign key without a rewrite. If a row lacks its parent before that, the table is placed by hash.",
			Hint:    fmt.Sprintf("If no such key will be added, use %s.", a.binder.alterStatement(t, resetFollow))})
	}
}

// releaseFollowers returns the changes of the tables that stay although they follow a truncated table by a dropped key.
func (b *binder) releaseFollowers(keys []catalog.ReferencingKey, truncated []catalog.TableRef) ([]*plan.AlterTable, error) {
	var list []dependentObject
	for _, r := range keys {
		list = append(list, b.foreignKeyDependent(r))
	}
	changes, err := (&dropBuilder{binder: b}).alterTables(list)
	for _, a := range changes {
		if i := slices.IndexFunc(truncated, func(t catalog.TableRef) bool { return altersFollowingTable(a, t.ID) }); i >= 0 {
			return nil, pgerror.NotSupported("truncating table %q together with the former parent of table %q", truncated[i].Name, a.Spec.Base.Name).
				WithHint("Truncate the tables in separate statements.")
		}
	}
	return changes, err
}
