package execute

import (
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/move"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
)

// move executes MOVE.
func (wr *writer) move(ctx context.Context, m *plan.Move) error {
	e := wr.e
	result, err := e.x.moves.Move(ctx, e.moveStatement(), m)
	if wr.affected = result.Moved; err != nil {
		return err
	}
	if result.Fallback != "" {
		e.warnOfFallback(m.Table, result.Fallback)
	}
	if result.Pinned > 0 {
		what := "one object was not moved because it is pinned by an earlier manual move"
		if result.Pinned > 1 {
			what = fmt.Sprintf("%d objects were not moved because they are pinned by an earlier manual move", result.Pinned)
		}
		e.settings.notice(plan.Notice{Code: "00000", Message: what})
	}
	return nil
}

func (e *Execution) moveStatement() *move.Statement {
	return &move.Statement{
		Source: moveSource{e}, Env: &e.env, Stats: e.stats, Memory: e.settings.Memory,
		User: e.settings.user(), Hint: e.settings.Hint, Rate: e.settings.MoveRate, LockTimeout: e.settings.LockTimeout,
	}
}

// relocationStatement returns the statement under which a batch of updated objects is relocated. It has no session.
func (x *Executor) relocationStatement(ctx context.Context) *move.Statement {
	return x.execution(ctx, &plan.Plan{}, &Settings{}, nil).moveStatement()
}

// moveSource implements move.Source.
type moveSource struct{ e *Execution }

func (s moveSource) ReleaseSnapshot() { s.e.scanner.releaseSnapshot() }

func (s moveSource) Read(m *plan.Move, objects plan.ResolvedKeys, parts []object.PartitionID, layout object.PartitionID, held *memory.Reservation) (operator.Rows, error) {
	e, t, p := s.e, m.Table, m.Program.PushdownExpr
	c := &catalog.SystemColumns[catalog.PartitionColumn]
	p.Project = append(slices.Clip(p.Project), expr.NewColumn(len(t.Columns)+catalog.PartitionColumn, c.Type, c.Name))
	read := command.Read{
		Table: t.ID, Schema: t.Version, PushdownExpr: command.EncodePushdownExpr(&p),
		Context: e.context(&m.Program), Limit: -1, ChunkBytes: e.x.cfg.ChunkBytes,
	}
	from := e.scanner.snapshot
	if from != nil { // read the same snapshot as the subqueries
		objects = e.scanner.idsAsRanges(t, objects)
		parts = slices.DeleteFunc(parts, func(id object.PartitionID) bool { return !slices.Contains(from.parts, id) })
		layout = min(layout, slices.Max(from.parts))
	}
	if objects.Spans == nil {
		if len(objects.IDs) == 0 {
			return operator.EmptyRows{}, nil
		}
		r := &pointReadRows{read: read, width: len(p.Project), held: held}
		if err := r.begin(e.env.Interrupt, e.x, e.stats, nil, t, objects.IDs); err != nil {
			return nil, err
		}
		return r, nil
	}
	read.Spans, read.Layout = objects.Spans, layout
	e.stats.RecordPartitions(parts)
	scan := e.scanner.scan(t, read, len(p.Project), nil, parts)
	scan.useSnapshot(from)
	return scan, nil
}
