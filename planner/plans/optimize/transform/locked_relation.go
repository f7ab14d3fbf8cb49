package transform

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// LockedRelation is a union of subtables, or a security barrier around a table, whose rows must be locked. It reads without
// locks, and outputs the table, the key and the revision of each row. A plan.LockRows stage locks the row, and compares the
// revision.
type LockedRelation struct {
	*logical.RowLocks
	base logical.ColumnID
}

// LockedRelation returns l as a lockedRelation, or nil if it is anything else.
func (l *Leaf) LockedRelation() *LockedRelation {
	switch r := l.Rel.(type) {
	case *logical.SetOperation:
		if r.Locks != nil {
			return &LockedRelation{r.Locks, r.Base}
		}
	case *logical.Subquery:
		if r.Locks != nil {
			return &LockedRelation{r.Locks, r.Base}
		}
	}
	return nil
}

// locksByRevision reports whether a join tree that is built from r could have a lockedRelation.
func locksByRevision(r logical.Relation) bool {
	switch r := r.(type) {
	case *logical.Table:
		return r.Lock != nil && FiltersOnCoordinator(r.RowSecurityFilter)
	case *logical.Subquery:
		return r.Locks != nil || locksByRevision(r.Query.From)
	case *logical.SetOperation:
		return r.Locks != nil
	case *logical.Join:
		return locksByRevision(r.Left) || locksByRevision(r.Right)
	}
	return false
}

// RevisionColumns is like IdentifyingColumns for the rows that a relation has from one table. The OID of the table comes last.
func RevisionColumns(r *LockedRelation, in plan.StoredIn) (columns []*expr.Column) {
	for _, k := range in.Table.PrimaryKey {
		c := &in.Table.Columns[k]
		columns = append(columns, expr.NewColumn(r.base+in.Positions[k], c.Type, c.Name))
	}
	revision := &catalog.SystemColumns[catalog.RevisionColumn]
	return append(columns, expr.NewColumn(r.base+r.Revision, revision.Type, revision.Name), expr.NewColumn(r.base+r.TableOID, datum.OID, "tableoid"))
}

// LockingColumns returns the columns that are needed to lock the rows of l.
func (l *Leaf) LockingColumns() (columns []*expr.Column) {
	r := l.LockedRelation()
	if r == nil {
		return IdentifyingColumns(l.Rel.(*logical.Table))
	}
	for _, in := range r.Tables {
		columns = append(columns, RevisionColumns(r, in)...)
	}
	return columns
}

// IdentifyingColumns returns the columns needed to read a row again. These are its key and, if the whole row must
// be unchanged, its revision.
func IdentifyingColumns(t *logical.Table) (columns []*expr.Column) {
	for _, k := range t.Table.PrimaryKey {
		c := &t.Table.Columns[k]
		columns = append(columns, expr.NewColumn(t.Base+k, c.Type, c.Name))
	}
	if t.Lock != nil && t.Lock.RequiresUnchanged {
		c := &catalog.SystemColumns[catalog.RevisionColumn]
		columns = append(columns, expr.NewColumn(t.Base+len(t.Table.Columns)+catalog.RevisionColumn, c.Type, c.Name))
	}
	return columns
}
