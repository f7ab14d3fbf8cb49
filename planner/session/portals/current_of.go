package portals

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn/keyhistory"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/txnblock"
)

// CursorKey implements WHERE CURRENT OF. It returns one primary key column of the table row that the cursor is
// positioned on. It follows the transaction's own changes of the key, and returns NULL if the transaction has deleted
// the row. column may also be plan.CursorRowID or plan.CursorRevision.
func (set *Set) CursorKey(name, table string, oid uint32, column int) (datum.Datum, error) {
	p := set.Get(name)
	if p == nil {
		return datum.Null, errNoCursor(name)
	}
	reject := func(format string, args ...any) (datum.Datum, error) {
		return datum.Null, pgerror.New(pgerror.InvalidCursorState, "cursor \"%s\" "+format, append([]any{name}, args...)...)
	}
	switch {
	case p.Description.Columns == nil:
		return reject("is not a SELECT query")
	case p.detached:
		return reject("is held from a previous transaction")
	}
	position := p.Run.Position()
	at, count := positionIn(position.Plan, object.OID(oid))
	switch {
	case count > 1:
		return reject("has multiple FOR UPDATE/SHARE references to table \"%s\"", table)
	case count == 0 && position.Plan != nil && position.Plan.RowLock() != nil:
		return reject("does not have a FOR UPDATE/SHARE reference to table \"%s\"", table)
	case count == 0:
		return reject("is not a simply updatable scan of table \"%s\"", table)
	}
	row := position.Row
	if c := p.scroll; c != nil {
		row = nil
		if c.onRow() {
			row = c.rows[c.position-1]
		}
	}
	if row == nil {
		return reject("is not positioned on a row")
	}
	t := position.Plan.Tables[slices.IndexFunc(position.Plan.Tables, func(t *catalog.Table) bool { return t.OID == at.Table })]
	if column < 0 {
		return rowAsRead(t, at, row, column)
	}
	key, err := set.Tx.Ensure().Keys.Follow(t, row[at.Column:][:len(t.OwnKey())], position.OpenedAt)
	if key == nil {
		return datum.Null, err
	}
	return key[column], nil
}

// rowAsRead returns the id or the revision that a cursor has read, or NULL if the cursor has locked the row.
func rowAsRead(t *catalog.Table, at plan.CursorPosition, row []datum.Datum, part int) (datum.Datum, error) {
	if !at.Unlocked {
		return datum.Null, nil
	}
	row = row[at.Column:]
	own, all := len(t.OwnKey()), len(t.PrimaryKey)
	if part == plan.CursorRevision {
		return row[all], nil
	}
	id, err := plan.KeyOf(t, slices.Concat(row[own:all], row[:own]))
	return datum.NewBytes([]byte(id)), err
}

// TrackCursorKeys makes the transaction record what becomes of the rows that can be updated through a cursor with the
// given plan. It returns the point in that record at which the cursor reads its rows.
func TrackCursorKeys(tx *txnblock.Block, p *plan.Plan) (now keyhistory.Mark) {
	if q, ok := p.Root.(*plan.Query); ok && (tx.Txn != nil || !tx.OutsideBlock()) {
		for _, at := range q.Positions {
			now = tx.Ensure().Keys.Track(at.Table)
		}
	}
	return now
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
