package planner

import (
	"context"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/execute/txn/keyhistory"
	"github.com/ssmr/ssmr/planner/plan"
)

// declare executes DECLARE. It creates a portal and starts its query immediately, so the cursor shows the state
// that the transaction sees now, regardless of later changes.
func (r *statementRun) declare(ctx context.Context, d *ast.DeclareCursor) error {
	s := r.s
	switch {
	case d.Scroll && d.NoScroll:
		return pgerror.New(pgerror.InvalidCursorDefinition, "cannot specify both SCROLL and NO SCROLL")
	case len(d.Query.Locking) > 0 && (d.Hold || d.Scroll):
		return errCursorLocks(d)
	case s.tx.outsideBlock() && !d.Hold:
		return errOnlyInTransaction("DECLARE CURSOR")
	case s.portals.get(d.Name) != nil:
		return errPortalExists(d.Name)
	}
	st := &statement{text: d.Text, declared: r.st.declared, fromSQL: true, cursor: true}
	if err := s.planner.analyzeTree(ctx, st, d.Query); err != nil {
		return err
	}
	if len(st.description.Params) > len(r.params) {
		return pgerror.New(pgerror.UndefinedParameter, "there is no parameter $%d", len(st.description.Params))
	}
	if err := s.statements.retain(ctx, st, r.st.text); err != nil {
		return err
	}
	p, err := s.portals.create(d.Name)
	if err != nil {
		s.statements.release(st)
		return err
	}
	p.begun, p.hold = true, d.Hold
	if d.Scroll {
		p.scroll = &scrollBuffer{p: p}
	}
	p.description.Columns, p.description.Formats = st.description.Columns, nil
	if p.binary = d.Binary; p.binary {
		p.description.Columns = slices.Clone(p.description.Columns)
		for i := range p.description.Columns {
			p.description.Columns[i].Binary = true
		}
	}
	p.run = statementRun{s: s, st: st, params: slices.Clone(r.params), columns: st.description.Columns}
	if err = p.held.Add(ctx, parameterBytes(r.params)); err == nil {
		err = p.startRun(ctx)
	}
	if err == nil {
		err = p.run.peek(ctx) // computing the first row fixes the cursor's snapshot
	}
	if err != nil {
		s.portals.drop(p)
	}
	return err
}

// describeCursorParameters gives a DECLARE the parameters of its query. It ignores other statements.
func (pl *statementPlanner) describeCursorParameters(ctx context.Context, st *statement) error {
	d, ok := st.tree.(*ast.DeclareCursor)
	if !ok {
		return nil
	}
	query := &statement{text: d.Text, declared: st.declared, cursor: true}
	err := pl.analyzeTree(ctx, query, d.Query)
	st.declared, st.description.Params = query.declared, query.description.Params
	return err
}

// errCursorLocks returns the error for a locking clause such as FOR UPDATE in a WITH HOLD or SCROLL cursor.
func errCursorLocks(d *ast.DeclareCursor) error {
	what, kind := "CURSOR WITH HOLD", "Holdable"
	if !d.Hold {
		what, kind = "SCROLL CURSOR", "Scrollable"
	}
	strength := [...]string{"FOR KEY SHARE", "FOR SHARE", "FOR NO KEY UPDATE", "FOR UPDATE"}[d.Query.Locking[0].Strength]
	return pgerror.New(pgerror.FeatureNotSupported, "DECLARE %s ... %s is not supported", what, strength).
		WithDetail("%s cursors must be READ ONLY.", kind)
}

// checkNoCursor fails if the statement alters, indexes, truncates or drops a table that an open cursor of the
// transaction reads.
func (set *portalSet) checkNoCursor(p *plan.Plan, tree ast.Statement) error {
	for _, ref := range redefinedTables(p, tree) {
		for _, c := range set.byName {
			if r := &c.run; r.plan != nil && r.st.cursor && !c.detached && slices.ContainsFunc(r.plan.Tables, storesRowsOf(ref)) {
				return errTableInUse(p, ref)
			}
		}
	}
	return nil
}

// redefinedTables returns the tables that must not be in use while a plan runs.
func redefinedTables(p *plan.Plan, tree ast.Statement) []catalog.TableRef {
	switch root := p.Root.(type) {
	case *plan.Truncate:
		return root.Spec.Tables
	case *plan.Drop:
		return root.Spec.Tables
	case *plan.ChangeSchema:
		refs := make([]catalog.TableRef, len(root.Tables))
		for i, a := range root.Tables {
			refs[i] = a.Spec.Base
		}
		return refs
	case *plan.AlterTable:
		if conflictsWithCursor(tree) || len(root.Following) > 0 && root.Following[0].Spec.Base == root.Spec.Base { // SET SCHEMA may rewrite
			return []catalog.TableRef{root.Spec.Base}
		}
	}
	return nil
}

func storesRowsOf(ref catalog.TableRef) func(*catalog.Table) bool {
	return func(t *catalog.Table) bool { return t.ID == ref.ID && !t.IsView() }
}

func errTableInUse(p *plan.Plan, ref catalog.TableRef) error {
	return pgerror.New(pgerror.ObjectInUse, "cannot %s \"%s\" because it is being used by active queries in this session", strings.Replace(p.Tag, "TRUNCATE TABLE", "TRUNCATE", 1), ref.Name)
}

// conflictsWithCursor reports whether a statement that changes a table's descriptor must be rejected while a cursor
// reads the table. Renames and changes to policies are allowed.
func conflictsWithCursor(tree ast.Statement) bool {
	if alter, ok := tree.(*ast.AlterTable); ok {
		switch alter.Actions[0].(type) {
		case *ast.RenameTable, *ast.RenameColumn, *ast.RenameConstraint, *ast.SetSchema:
			return false
		}
		return true
	}
	_, indexes := tree.(*ast.CreateIndex)
	return indexes
}

// closeCursor executes CLOSE.
func (set *portalSet) closeCursor(st *ast.CloseCursor) (string, error) {
	if st.All {
		set.frame.effects.noteCursors(cursorEffects{oldestUsed: 1})
		set.closeAll()
		return "CLOSE CURSOR ALL", nil
	}
	p := set.get(st.Name)
	if p == nil || set.isRunning(p) {
		return "", errNoCursor(st.Name)
	}
	set.frame.effects.noteCursors(cursorEffects{oldestUsed: p.serial})
	set.drop(p)
	return "CLOSE CURSOR", nil
}

func errNoCursor(name string) error {
	return pgerror.New(pgerror.InvalidCursorName, "cursor \"%s\" does not exist", name)
}

// fetch executes FETCH or the cursor form of MOVE.
func (r *statementRun) fetch(ctx context.Context, f *ast.Fetch) error {
	s := r.s
	p := s.portals.get(f.Cursor)
	if p == nil {
		return errNoCursor(f.Cursor)
	}
	if s.portals.isRunning(p) || p.description.Columns == nil || p.done && p.tag == "" && p.scroll == nil {
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "portal \"%s\" cannot be run", f.Cursor)
	}
	s.frame.effects.noteCursors(cursorEffects{oldestUsed: p.serial})
	if !p.begun {
		if err := p.start(ctx); err != nil {
			return err
		}
	}
	if p.scroll != nil {
		return r.fetchScrollable(ctx, p, f)
	}
	if f.Move && f.Count == 0 && !f.All && f.Direction != ast.Absolute { // MOVE 0 reports whether the cursor is on a row
		n := 0
		if p.onRow() {
			n = 1
		}
		r.result, r.columns = &staticResult{tag: "MOVE " + strconv.Itoa(n)}, nil
		return nil
	}
	skip, want, err := p.forwardRange(f)
	if err != nil {
		return err
	}
	rows := &fetchResult{s: s, name: f.Cursor, serial: p.serial, remaining: want}
	if err := rows.skip(ctx, skip); err != nil {
		return err
	}
	if !f.Move {
		r.result, r.columns = rows, p.description.Columns
		return nil
	}
	moved := int64(0)
	for {
		_, ok, err := rows.Next(ctx)
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		moved++
	}
	r.result, r.columns = &staticResult{tag: "MOVE " + strconv.FormatInt(moved, 10)}, nil
	return nil
}

// fetchScrollable executes FETCH or MOVE for a SCROLL cursor.
func (r *statementRun) fetchScrollable(ctx context.Context, p *portal, f *ast.Fetch) error {
	rows, err := p.scroll.fetch(ctx, f)
	if err != nil {
		return err
	}
	count := strconv.Itoa(len(rows))
	if f.Move {
		r.result, r.columns = &staticResult{tag: "MOVE " + count}, nil
	} else {
		r.result, r.columns = &staticResult{tag: "FETCH " + count, rows: rows, width: len(p.description.Columns)}, p.description.Columns
	}
	return nil
}

// onRow reports whether the portal is positioned on a row, rather than before the first row or after the last.
func (p *portal) onRow() bool { return p.run.rowCount > 0 && !p.done }

// forwardRange converts a FETCH on a forward-only cursor to the number of rows to skip and the number to return. It
// fails with 55000 if the FETCH would move backward or return the current row again.
func (p *portal) forwardRange(f *ast.Fetch) (skip, want int64, err error) {
	back := pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cursor can only scan forward").
		WithHint("Declare it with SCROLL option to enable backward scan.")
	switch f.Direction {
	case ast.Forward, ast.Relative:
		switch {
		case f.All:
			return 0, math.MaxInt64, nil
		case f.Count < 0 || f.Count == 0 && p.onRow():
			return 0, 0, back
		case f.Count == 0:
			return 0, 0, nil
		case f.Direction == ast.Relative:
			return f.Count - 1, 1, nil
		}
		return 0, f.Count, nil
	case ast.Absolute:
		switch at := p.run.rowCount; {
		case f.Count == 0 && at == 0 && !p.done:
			return 0, 0, nil
		case f.Count <= at || p.done:
			return 0, 0, back
		default:
			return f.Count - at - 1, 1, nil
		}
	case ast.Backward:
		if !f.All && f.Count < 0 {
			return 0, -f.Count, nil
		}
		if !f.All && f.Count == 0 && !p.onRow() {
			return 0, 0, nil
		}
	}
	return 0, 0, back
}

// fetchResult is the result of a FETCH. It pulls its rows from the cursor's portal.
type fetchResult struct {
	s         *Session
	name      string
	serial    uint64
	remaining int64
}

// Next returns the portal's next row.
func (f *fetchResult) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if f.remaining <= 0 {
		return nil, false, nil
	}
	p := f.s.portals.get(f.name)
	if p == nil || p.serial != f.serial {
		return nil, false, errNoCursor(f.name)
	}
	if p.done {
		return nil, false, nil
	}
	row, ok, err := p.run.next(ctx)
	if err != nil || !ok {
		p.done = true
		if err == nil {
			p.tag = p.run.result.Tag(0)
		}
		p.run.close()
		return nil, false, err
	}
	f.remaining--
	return row[:len(p.description.Columns)], true, nil
}

// skip discards the next n rows.
func (f *fetchResult) skip(ctx context.Context, n int64) error {
	left := f.remaining
	f.remaining = n
	for {
		_, ok, err := f.Next(ctx)
		if err != nil {
			return err
		}
		if !ok {
			break
		}
	}
	f.remaining = left
	return nil
}

// Tag returns the command tag with the row count.
func (f *fetchResult) Tag(rows int64) string { return "FETCH " + strconv.FormatInt(rows, 10) }

// Close does nothing. The portal stays open at its current position.
func (f *fetchResult) Close() {}

// cursorKey implements WHERE CURRENT OF. It returns one primary key column of the table row that the cursor is
// positioned on. It follows the transaction's own changes of the key, and returns NULL if the transaction has deleted
// the row.
func (set *portalSet) cursorKey(name, table string, oid uint32, column int) (datum.Datum, error) {
	p := set.get(name)
	if p == nil {
		return datum.Null, errNoCursor(name)
	}
	reject := func(format string, args ...any) (datum.Datum, error) {
		return datum.Null, pgerror.New(pgerror.InvalidCursorState, "cursor \"%s\" "+format, append([]any{name}, args...)...)
	}
	switch {
	case p.description.Columns == nil:
		return reject("is not a SELECT query")
	case p.detached:
		return reject("is held from a previous transaction")
	}
	at, count := positionIn(p.run.plan, object.OID(oid))
	switch {
	case count > 1:
		return reject("has multiple FOR UPDATE/SHARE references to table \"%s\"", table)
	case count == 0 && p.run.plan != nil && lockOf(p.run.plan) != nil:
		return reject("does not have a FOR UPDATE/SHARE reference to table \"%s\"", table)
	case count == 0:
		return reject("is not a simply updatable scan of table \"%s\"", table)
	}
	row := p.run.currentRow
	if c := p.scroll; c != nil {
		if row = nil; c.onRow() {
			row = c.rows[c.position-1]
		}
	}
	if row == nil {
		return reject("is not positioned on a row")
	}
	t := p.run.plan.Tables[slices.IndexFunc(p.run.plan.Tables, func(t *catalog.Table) bool { return t.OID == at.Table })]
	key, err := set.tx.ensure().Keys.Follow(t, row[at.Column:][:len(t.OwnKey())], p.run.openedAt)
	if key == nil {
		return datum.Null, err
	}
	return key[column], nil
}

// trackCursorKeys makes the transaction record what becomes of the rows that can be updated through a cursor with the
// given plan. It returns the point in that record at which the cursor reads its rows.
func (tx *transaction) trackCursorKeys(p *plan.Plan) (now keyhistory.Mark) {
	if q, ok := p.Root.(*plan.Query); ok && (tx.txn != nil || !tx.outsideBlock()) {
		for _, at := range q.Positions {
			now = tx.ensure().Keys.Track(at.Table)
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
