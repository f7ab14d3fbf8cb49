package execute

import (
	"context"
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/move"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Moves returns the service that moves and limits placement groups.
func (x *Executor) Moves() *move.Service { return x.moves }

// move executes MOVE and LIMIT GROUP.
func (e *Execution) move(ctx context.Context, m *plan.Move) error {
	st := moveStatement(&e.writer.Scanner)
	st.SetMovedTo = func(ctx context.Context, t *catalog.Table, parts []object.PartitionID) error {
		return e.x.ddl.SetMovedTo(ctx, &e.writer, t, parts)
	}
	result, err := e.x.moves.Move(ctx, st, m)
	if e.st.Affected = result.Moved; err != nil {
		return err
	}
	if result.Fallback != "" {
		e.st.WarnOfFallback(m.Table, result.Fallback)
	}
	if result.Pinned > 0 {
		what := "one object was not moved because it is pinned by an earlier manual move"
		if result.Pinned > 1 {
			what = fmt.Sprintf("%d objects were not moved because they are pinned by an earlier manual move", result.Pinned)
		}
		e.st.Settings.Notify(plan.Notice{Code: "00000", Message: what})
	}
	return nil
}

// moveStatement describes the statement of a scanner to package move.
func moveStatement(sc *scans.Scanner) *move.Statement {
	return &move.Statement{
		Source: sc, Env: &sc.Env, Stats: sc.Stats, Memory: sc.Settings.Memory,
		User: sc.Settings.User(), Hint: sc.Settings.Hint, Rate: sc.Settings.MoveRate, LockTimeout: sc.Settings.LockTimeout,
	}
}

// relocationStatement returns the statement under which a batch of updated objects is relocated. It has no session.
func (x *Executor) relocationStatement(ctx context.Context) *move.Statement {
	return moveStatement(x.scans.Open(ctx, stmt.Spec{Settings: &stmt.Settings{}}))
}
