package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// lockedRelation is a union of subtables, or a security barrier around a table, whose rows must be locked. It reads without
// locks, and outputs the table, the key and the revision of each row. A plan.LockRows stage locks the row, and compares the
// revision.
type lockedRelation struct {
	*logical.RowLocks
	base logical.ColumnID
}

// lockedRelation returns l as a lockedRelation, or nil if it is anything else.
func (l *relationLeaf) lockedRelation() *lockedRelation {
	switch r := l.rel.(type) {
	case *logical.SetOperation:
		if r.Locks != nil {
			return &lockedRelation{r.Locks, r.Base}
		}
	case *logical.Subquery:
		if r.Locks != nil {
			return &lockedRelation{r.Locks, r.Base}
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

// revisionColumns is like identifyingColumns for the rows that a relation has from one table. The OID of the table comes last.
func revisionColumns(r *lockedRelation, in plan.StoredIn) (columns []*expr.Column) {
	for _, k := range in.Table.PrimaryKey {
		c := &in.Table.Columns[k]
		columns = append(columns, expr.NewColumn(r.base+in.Positions[k], c.Type, c.Name))
	}
	revision := &catalog.SystemColumns[catalog.RevisionColumn]
	return append(columns, expr.NewColumn(r.base+r.Revision, revision.Type, revision.Name), expr.NewColumn(r.base+r.TableOID, datum.OID, "tableoid"))
}

// lockingColumns returns the columns that are needed to lock the rows of l.
func (l *relationLeaf) lockingColumns() (columns []*expr.Column) {
	r := l.lockedRelation()
	if r == nil {
		return identifyingColumns(l.rel.(*logical.Table))
	}
	for _, in := range r.Tables {
		columns = append(columns, revisionColumns(r, in)...)
	}
	return columns
}

// lockByRevision adds the tables of a relation to out.
func (j *joinPlanner) lockByRevision(r *lockedRelation, rows *subplan, out *pendingRowLocks) error {
	for _, in := range r.Tables {
		t := &logical.Table{Table: in.Table, Lock: r.Lock}
		scan, err := j.planner.scan(t, nil)
		if err != nil {
			return err
		}
		var joined []expr.Expr
		for _, c := range revisionColumns(r, in) {
			joined = append(joined, c.At(rows.position(c.Index)))
		}
		for i, position := range append(slices.Clone(in.Table.PrimaryKey), len(in.Table.Columns)+catalog.RevisionColumn) {
			scan.Program.Project = append(scan.Program.Project, joined[i].(*expr.Column).At(position))
		}
		scan.Columns = len(scan.Program.Project)
		out.stage.Tables, out.columns = append(out.stage.Tables, plan.LockedTable{Scan: scan, Subtable: true}), append(out.columns, joined)
	}
	return nil
}
