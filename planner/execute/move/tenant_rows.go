package move

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// ReadTenants reads some columns of the rows that placement groups have in their catalog.TenantTable. It passes each row that
// exists to visit, which must not keep it. It stops at the first error.
func (svc *Service) ReadTenants(ctx context.Context, t *catalog.Table, columns []int, groups []object.ID, visit func(object.ID, []datum.Datum) error) (err error) {
	defer svc.deps.Router.RecoverPanic(&err)
	m := &plan.Move{Table: t}
	for _, c := range slices.Concat(t.PrimaryKey, columns) {
		m.Program.Project = append(m.Program.Project, expr.NewColumn(c, t.Columns[c].Type, t.Columns[c].Name))
	}
	ids := make([]object.ID, len(groups))
	for i, group := range groups {
		ids[i] = object.NewID(t.ID, []byte(group.Key()))
	}
	slices.Sort(ids)
	s, err := svc.newSearch(svc.deps.Background(ctx), m)
	if err != nil {
		return err
	}
	rows, err := s.st.Source.ReadForMove(m, plan.ResolvedKeys{IDs: ids}, 0, &s.memory)
	if err != nil {
		return err
	}
	defer rows.Close()
	for {
		row, ok, err := rows.Next(ctx)
		if !ok {
			return err
		}
		group, err := plan.PlacementGroupID(t, row)
		if err != nil {
			return err
		}
		if err := visit(group, row[len(t.PrimaryKey):][:len(columns)]); err != nil {
			return err
		}
	}
}
