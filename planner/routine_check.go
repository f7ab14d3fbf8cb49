package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/plpgsql"
	"github.com/ssmr/ssmr/planner/routine"
	"github.com/ssmr/ssmr/planner/sqlroutine"
)

// checkRoutine implements bind.Config.CheckRoutine. It runs nothing. The routine's SET clauses are in effect, because
// they may change the meaning of the names in its body.
func (s *Session) checkRoutine(ctx context.Context, snap *catalog.Snapshot, d *catalog.Definition) error {
	s.frame.push(ctx)
	defer s.settings.reportPostponed()
	defer s.frame.pop()
	restore, err := s.settings.applyClauses(d.Routine.Settings)
	defer restore()
	if err != nil {
		return err
	}
	p, err := parseRoutine(ctx, d, s.signatureOf(d))
	if err != nil {
		return withoutPosition(inQuery(err, "", d.Routine.Source))
	}
	switch p := p.(type) {
	case *plpgsql.Program:
		return p.Check(ctx, func(ctx context.Context, name string) (routine.Type, error) { return s.resolveType(ctx, snap, name) })
	case *sqlroutine.Program:
		fields := func(t datum.Type) *datum.RowType { return fieldsIn(snap, t) }
		return p.Check(fields, func(src *routine.Statement, vars routine.Variables) (*datum.RowType, error) {
			st, err := parseNested(ctx, src.SQL)
			if err != nil || !ast.ClassOf(st.tree).BindsEarly {
				return nil, withoutPosition(inQuery(err, "", src.SQL))
			}
			st.scope = &bind.RoutineScope{Variables: vars, Conflict: src.Conflict, Stored: src.Stored}
			described, err := s.planner.bindTo(ctx, st, snap)
			if err != nil {
				return nil, withoutPosition(inQuery(err, "", src.SQL))
			}
			return rowTypeOf(described.Columns), nil
		})
	}
	return nil
}
