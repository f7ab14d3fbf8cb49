package planner

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// cursorKey implements WHERE CURRENT OF. It returns one primary key column of the table row that the cursor is
// positioned on.
func (s *Session) cursorKey(name, table string, oid uint32, column int) (datum.Datum, error) {
	p := s.portals[name]
	if p == nil {
		return datum.Null, errNoCursor(name)
	}
	refuse := func(format string, args ...any) (datum.Datum, error) {
		return datum.Null, pgerror.New(pgerror.InvalidCursorState, "cursor \"%s\" "+format, append([]any{name}, args...)...)
	}
	switch {
	case p.description.Columns == nil:
		return refuse("is not a SELECT query")
	case p.detached:
		return refuse("is held from a previous transaction")
	}
	at, count := positionIn(p.run.plan, object.OID(oid))
	switch {
	case count > 1:
		return refuse("has multiple FOR UPDATE/SHARE references to table \"%s\"", table)
	case count == 0 && p.run.plan != nil && lockOf(p.run.plan) != nil:
		return refuse("does not have a FOR UPDATE/SHARE reference to table \"%s\"", table)
	case count == 0:
		return refuse("is not a simply updatable scan of table \"%s\"", table)
	}
	row := p.run.currentRow
	if c := p.scroll; c != nil {
		if row = nil; c.onRow() {
			row = c.rows[c.position-1]
		}
	}
	if row == nil {
		return refuse("is not positioned on a row")
	}
	return row[at.Column+column], nil
}

// positionIn looks up a table among those that WHERE CURRENT OF can update through a cursor's plan. count is the
// number of times that the table occurs.
func positionIn(p *plan.Plan, table object.OID) (at plan.CursorPosition, count int) {
	if p == nil {
		return at, 0
	}
	q, ok := p.Root.(*plan.Query)
	if !ok {
		return at, 0
	}
	for _, one := range q.Positions {
		if one.Table == table {
			at, count = one, count+1
		}
	}
	return at, count
}
