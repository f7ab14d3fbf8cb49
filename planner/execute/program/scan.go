package program

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// goalGrowth is the factor by which a scan with a plan.RowGoal raises its limit if its rows did not suffice.
const goalGrowth = 4

// scanner is the state of a compiled scan.
type scanner struct {
	p       *Program
	plan    *plan.Scan
	expr    command.PushdownExpr
	request command.LocalScan
	// The current read skips its first rows, and ends after limit rows in all unless limit is negative. It has returned rows so far.
	skip, limit, rows int64
}

// scan compiles the work of both the partition and the node in a plan.Scan.
func (p *Program) scan(s *plan.Scan, out sink) step {
	if s.Joined != nil || s.Lock != nil || s.LockedBy != nil {
		return func() error { return command.ErrDeclined }
	}
	sc := &scanner{p: p, plan: s, expr: s.Program.Sent()}
	filter := command.PushdownExpr{Filter: sc.expr.Filter}
	sc.request = command.LocalScan{
		Expr: &sc.expr, Reverse: s.Reverse, Columns: sc.expr.Reads(), FilterColumns: filter.Reads(),
		Row: make([]datum.Datum, len(s.Table.Columns)+len(catalog.SystemColumns)),
	}
	rows := sc.projected
	order, cuts := sc.order()
	if order != nil {
		rows = func(out sink) step { return p.sort(sc.projected, s.Columns+len(s.Program.OrderKey), order, 0, out) }
	}
	bounds := func() (offset, count int64, _ error) {
		if sc.limit < 0 {
			return sc.skip, -1, nil
		}
		return sc.skip, sc.limit - sc.skip, nil
	}
	read := p.limit(rows, bounds, func(row []datum.Datum) error {
		sc.rows++
		return out(row[:s.Columns])
	})
	return func() (err error) {
		sc.skip, sc.limit, sc.rows = 0, -1, 0
		switch needed := cmp.Or(s.Limit, s.Offset); {
		case !cuts:
		case needed != nil:
			if sc.limit, err = needed.RowsNeeded(p.env); err != nil {
				return err
			}
		case s.Goal != nil && s.Order != nil:
			return sc.readInBatches(read)
		}
		return read()
	}
}

// order returns the sort that the rows need, if any, and whether a limit lets the scan omit objects.
func (sc *scanner) order() (order []command.SortKey, cuts bool) {
	s := sc.plan
	switch {
	case sc.aggregates():
		return s.Order, false
	case s.Order != nil && !s.Program.KeyOrder:
		return s.Order, !s.Program.Distinct
	case s.Order != nil || s.TableOrder == nil:
	case !s.TableOrder.Stored || s.Access.Entries != nil:
		return s.TableOrder.Keys, false
	}
	// Without Order, a later stage sorts the rows of a lookup by keys, and needs them all.
	return nil, !s.Program.Distinct && (s.Order != nil || len(s.Program.OrderBy) == 0)
}

func (sc *scanner) aggregates() bool { return len(sc.expr.Aggregates)+len(sc.expr.GroupBy) > 0 }

// readInBatches reads ever more of the first rows, until the stages above the scan stop it. No two rows tie, so each read begins
// with the rows of the previous one.
func (sc *scanner) readInBatches(read step) error {
	for sc.limit = sc.plan.Goal.Rows(sc.p.env); ; sc.limit *= goalGrowth {
		if err := read(); err != nil || sc.limit < 0 || sc.rows < sc.limit {
			return err
		}
		sc.skip = sc.rows
	}
}

// projected compiles the rows that a partition would return, without their order and limit. It leaves DISTINCT to the stage above.
func (sc *scanner) projected(out sink) step {
	if !sc.aggregates() {
		return sc.objects(sc.p.project(sc.expr.Project, out))
	}
	partial := &plan.Aggregate{Groups: sc.expr.GroupBy, GroupCount: len(sc.expr.GroupBy), Aggregates: sc.expr.Aggregates}
	if partial.GroupCount == 0 {
		return sc.p.aggregate(sc.objects, partial, true, out)
	}
	return sc.p.partialGroups(sc.objects, sc.request.Columns.End(), partial, out)
}

// objects compiles the rows of the table that pass the filter.
func (sc *scanner) objects(out sink) step {
	p, request := sc.p, &sc.request
	request.Visit = func() error {
		p.run.Values.Release()
		return out(request.Row)
	}
	return func() error {
		request.Env = p.env
		err := p.tables.Read(sc.plan, request, sc.limit)
		request.Env, request.LocalObjects = nil, command.LocalObjects{}
		clear(request.Row)
		return err
	}
}
