package calls

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/routines/plpgsql"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/routines/sqlroutine"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// CheckRoutine implements bind.Config.CheckRoutine. It runs nothing. The routine's SET clauses are in effect, because
// they may change the meaning of the names in its body.
func (cs *Stack) CheckRoutine(ctx context.Context, snap *catalog.Snapshot, d *catalog.Definition) error {
	cs.Frame.Push(ctx)
	defer cs.Settings.ReportPostponed()
	defer cs.Frame.Pop()
	restore, err := cs.Settings.ApplyClauses(d.Routine.Settings)
	defer restore()
	if err != nil {
		return err
	}
	p, err := parseRoutine(ctx, d, cs.signatureOf(d))
	if err != nil {
		return withoutPosition(inQuery(err, "", d.Routine.Source))
	}
	switch p := p.(type) {
	case *plpgsql.Program:
		if err := p.CheckShadowing(&routineHost{stack: cs}); err != nil {
			return err
		}
		return p.Check(ctx, func(ctx context.Context, name string) (routine.Type, error) { return cs.resolveType(ctx, snap, name) })
	case *sqlroutine.Program:
		fields := func(t datum.Type) *datum.RowType { return sessionenv.FieldsIn(snap, t) }
		return p.Check(fields, func(src *routine.Statement, vars routine.Variables) (*datum.RowType, error) {
			st, err := parseNested(ctx, src.SQL)
			if err != nil || !ast.ClassOf(st.Tree).BindsEarly {
				return nil, withoutPosition(inQuery(err, "", src.SQL))
			}
			st.Scope = &bind.RoutineScope{Variables: vars, Conflict: src.Conflict, Stored: src.Stored, ValidateOnly: true}
			described, err := cs.Planner.BindTo(ctx, st, snap)
			if err != nil {
				return nil, withoutPosition(inQuery(err, "", src.SQL))
			}
			return RowTypeOf(described.Columns), nil
		})
	}
	return nil
}
