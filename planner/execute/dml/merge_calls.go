package dml

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/routines/routine"
)

// mergeGuard rejects a MERGE whose volatile functions would miss the rows that it has written. The source and the WHEN conditions
// are shared stages, which the actions read ahead. That is wrong only if one of their calls uses the target for a second row.
type mergeGuard struct {
	wr       *Writer
	target   *catalog.Table
	streamed []*expr.RoutineCall        // these see the earlier rows
	used     map[*expr.RoutineCall]bool // the other calls that have used the target
}

// guardMergeCalls installs a mergeGuard for a MERGE.
func (wr *Writer) guardMergeCalls() {
	g := &mergeGuard{wr: wr, used: make(map[*expr.RoutineCall]bool)}
	actions := 0
	for _, s := range wr.Plan.Shared {
		action, ok := s.(*plan.ModifyingCTE)
		if !ok {
			continue
		}
		actions++
		switch root := action.Root.(type) {
		case *plan.Insert:
			g.target, g.streamed = root.Table, wr.Plan.StreamedCalls(root.Source)
		case *plan.ModifyRows:
			g.target = root.Table
		}
	}
	if actions > 1 { // one action reads all rows before the next begins
		g.streamed = nil
	}
	call, callSet := wr.Env.Routine, wr.Run.CallSet
	if g.target == nil || call == nil {
		return
	}
	wr.Env.Routine = func(x *expr.RoutineCall, args []datum.Datum) (datum.Datum, error) {
		check := g.watch(x)
		result, err := call(x, args)
		return result, check(err)
	}
	wr.Run.CallSet = func(x *expr.RoutineCall, args []datum.Datum) (routine.Rows, error) {
		check := g.watch(x)
		rows, err := callSet(x, args)
		failure := check(err)
		if err == nil && failure != nil {
			rows.Close()
		}
		return rows, failure
	}
}

// watch begins a call. check takes the error of the call, and returns that of the statement.
func (g *mergeGuard) watch(x *expr.RoutineCall) (check func(error) error) {
	stage := g.wr.Run.Computing
	_, inAction := stage.(*plan.ModifyingCTE)
	if stage == nil || inAction || x.Volatility != expr.Volatile || slices.Contains(g.streamed, x) {
		return func(err error) error { return err }
	}
	uses := false
	stop := g.wr.Tx.ObserveStatements(func(p *plan.Plan) {
		uses = uses || slices.ContainsFunc(p.Tables, func(t *catalog.Table) bool { return t.OID == g.target.OID })
	})
	return func(err error) error {
		stop()
		if err == nil && uses && g.used[x] {
			return pgerror.NotSupported("a volatile function that uses the target of MERGE in its source or in a WHEN condition").
				WithDetail("Function %s would not see the rows that the statement has already written to table %q.", x.Name, g.target.Name).
				WithHint("Declare the function STABLE if it need not see them. Otherwise use separate UPDATE, DELETE and INSERT statements.")
		}
		g.used[x] = g.used[x] || uses
		return err
	}
}
