package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// lockByRevision adds the tables of a relation to out.
func (j *joinPlanner) lockByRevision(r *transform.LockedRelation, rows *subplan, out *pendingRowLocks) error {
	for _, in := range r.Tables {
		t := &logical.Table{Table: in.Table, Lock: r.Lock}
		scan, err := scan(j.Planner, t, nil)
		if err != nil {
			return err
		}
		var joined []expr.Expr
		for _, c := range transform.RevisionColumns(r, in) {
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
