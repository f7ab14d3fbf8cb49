package tables

import (
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Migrations often drop a foreign key and add it again later, so a table keeps following a key that DROP CONSTRAINT has dropped. Such a
// key must never make a statement fail. A statement that would conflict with it removes it, and the table then awaits its key. See
// "Dropped keys" in planner/execute/DESIGN.md.

// dropForeignKey handles DROP CONSTRAINT for the foreign key at index i.
func (a *Alterer) dropForeignKey(i int) {
	t := a.Table
	k := t.ForeignKeys[i]
	a.Changed = true
	if k.OID == 0 || k.OID != t.Placement.Follow {
		t.ForeignKeys = slices.Delete(t.ForeignKeys, i, i+1)
		return
	}
	t.ForeignKeys[i] = catalog.ForeignKey{
		OID: k.OID, DroppedName: k.Name, Columns: k.Columns, Parent: k.Parent, ParentColumns: k.ParentColumns, NotValid: true, Orphans: k.Orphans,
	}
}

// removeForeignKey removes a key of the altered table, even if the table follows it.
func (a *Alterer) removeForeignKey(key object.OID) {
	a.Table.ForeignKeys = slices.DeleteFunc(a.Table.ForeignKeys, func(k catalog.ForeignKey) bool { return k.OID == key })
	a.Changed = true
}

// replaceDroppedKey decides on a following table whose key was dropped. The table follows an equal key if there is one. It keeps the
// dropped key if an equal one may still come.
func (a *Alterer) replaceDroppedKey() {
	t, old := a.Table, a.Base.FollowedKey()
	if old == nil || t.FollowedKey() != nil && !t.FollowsDroppedKey() {
		return
	}
	if t.FollowEqualKey(old) {
		a.Changed = true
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
	case !hasEqual && !old.Dropped() && !slices.Contains(a.Plan.Recheck, old.OID):
		a.Plan.Notices = append(a.Plan.Notices, plan.Notice{Code: pgerror.SuccessfulCompletion,
			Message: fmt.Sprintf("table %q keeps its rows with their parents", t.Name),
			Detail:  "It will follow an equal foreign key without a rewrite. If a row lacks its parent before that, the table is placed by hash.",
			Hint:    fmt.Sprintf("If no such key will be added, use %s.", alterStatement(a.Binder, t, resetFollow))})
	}
}
