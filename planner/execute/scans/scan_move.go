package scans

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// ReadForMove opens the objects that MOVE selects. With Statement.ReleaseSnapshot, it implements move.Source.
func (sc *Scanner) ReadForMove(m *plan.Move, objects plan.ResolvedKeys, except object.PartitionID, held *memory.Reservation) (operator.Rows, error) {
	t, p := m.Table, m.Program.PushdownExpr
	c := &catalog.SystemColumns[catalog.PartitionColumn]
	p.Project = append(slices.Clip(p.Project), expr.NewColumn(len(t.Columns)+catalog.PartitionColumn, c.Type, c.Name))
	evalContext, err := sc.EvalContext(&m.Program)
	if err != nil {
		return nil, err
	}
	read := command.Read{
		Table: t.ID, Schema: t.Version, PushdownExpr: command.EncodePushdownExpr(&p),
		Context: evalContext, Limit: -1, ChunkBytes: sc.svc.cfg.ChunkBytes,
	}
	if sc.Snapshot != nil { // read the same snapshot as the subqueries
		objects = sc.idsAsRanges(t, objects)
	}
	if objects.Spans == nil {
		if len(objects.IDs) == 0 {
			return operator.EmptyRows{}, nil
		}
		r := &pointReadRows{read: read, width: len(p.Project), held: held}
		if err := r.begin(sc.Env.Interrupt, sc.svc, sc.Stats, nil, t, objects.IDs); err != nil {
			return nil, err
		}
		return r, nil
	}
	parts, layout, err := sc.partitionsOf(t)
	if err != nil {
		return nil, err
	}
	if len(parts) > 1 { // a table's only partition is always asked, because it rejects an outdated list
		parts = slices.DeleteFunc(slices.Clone(parts), func(p object.PartitionID) bool { return p == except })
	}
	read.Spans, read.Layout = objects.Spans, layout
	sc.Stats.RecordPartitions(parts)
	return sc.ScanPartitions(t, read, len(p.Project), nil, parts), nil
}
