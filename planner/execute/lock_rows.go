package execute

import (
	"bytes"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
)

// A join is computed without locks, and plan.LockRows locks the objects of the rows that come out. Where one has changed
// meanwhile the statement is started over: as a rule it keeps its locks, so these objects stay as they are, and the transaction
// forgets what the statement has read, of which the client has seen nothing.

// maxOptimistic is how often a statement is started before its scans lock all that they read, so that others cannot starve it.
const maxOptimistic = 4

// locksLater reports whether LockRows does the locking, and not the scans below it.
func (e *Execution) locksLater(skips bool) bool {
	return e.tx != nil && !e.tx.opts.ReadOnly && (skips || e.settings.Restarts < maxOptimistic)
}

// beginLocking is begin of a statement of a transaction that has a LockRows. All its locks are taken when it returns.
func (e *Execution) beginLocking(ctx context.Context) error {
	t, mark := e.tx, e.tx.print.Mark()
	since, again := len(t.locks.order)-t.locks.fromLast, false
	if t.locks.fromLast > 0 {
		var err error
		if t.locks.kept, err = idSet(ctx, t.locks.order[since:]); err != nil {
			return err
		}
		defer func() { t.locks.kept = nil }()
	}
	err := t.wholly(func() error {
		err := e.begin(ctx)
		if q, ok := e.plan.Root.(*plan.Query); ok && err == nil && !plan.LocksFirst(q.Stage) {
			e.rows, err = e.run.Gather(ctx, e.rows)
		}
		if again = serialization(err) && (e.outdated || t.conflicted && e.settings.Restarts < maxOptimistic); again {
			t.keepLocks()
		}
		return err
	})
	if !again || t.failed != nil && !t.conflicted {
		return err
	}
	if e.wantsOthers || e.settings.Restarts+1 >= maxOptimistic { // with these locks it could wait in a circle
		if err := t.unlockOthers(ctx, since, nil); err != nil {
			return err
		}
	}
	t.locks.forNext = len(t.locks.order) - since
	t.failed, t.conflicted = nil, false
	t.print.Forget(mark)
	if conflict := t.finishRead(ctx, e.facts, nil); conflict != nil { // of what earlier statements have read
		return conflict
	}
	return restarts(err)
}

// openLockRows locks all rows of a LockRows, and keeps them.
func (e *Execution) openLockRows(s *plan.LockRows) (operator.Rows, error) {
	if !e.locksLater(s.Skips()) {
		return e.run.Open(s.Input)
	}
	ctx := e.run.Context()
	needed, err := s.Limit.Needed(&e.env)
	if err != nil {
		return nil, err
	}
	e.wantsOthers = e.wantsOthers || s.Limit != nil && !e.tx.opts.ReadCommitted && !s.Tables[0].Scan.Access.Single()
	input, err := e.run.Open(s.Input)
	if err != nil {
		return nil, err
	}
	kept, err := e.run.Gather(ctx, &rowLocker{e: e, plan: s, input: input, needed: needed, memory: e.run.Memory("FOR UPDATE")})
	if err != nil {
		return nil, e.toldOfDrafts(ctx, err)
	}
	return &lockedRows{Rows: kept, tx: e.tx, tables: s.Tables[:s.Locked()], turn: e.tx.print.Turn()}, nil
}

// lockedRows are rows whose objects are locked. What the transaction writes while a cursor stands before it the cursor does not show.
type lockedRows struct {
	operator.Rows
	tx     *Transaction
	tables []plan.LockedTable
	turn   uint64 // of what the transaction had written when they were read
}

// Next implements operator.Rows.
func (r *lockedRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for {
		row, ok, err := r.Rows.Next(ctx)
		if !ok || r.tx.print.Turn() == r.turn {
			return row, ok, err
		}
		ids, err := idsOf(r.tables, row)
		if err != nil || !slices.ContainsFunc(ids, func(id object.ID) bool { return r.tx.print.WrittenSince(r.turn, id) }) {
			return row, err == nil, err
		}
	}
}

// idsOf are the ids of the objects that a row of a join is made of.
func idsOf(tables []plan.LockedTable, row []datum.Datum) (ids []object.ID, err error) {
	ids = make([]object.ID, len(tables))
	for i := 0; i < len(tables) && err == nil; i++ {
		ids[i], err = plan.KeyOf(tables[i].Scan.Table, tables[i].Row(row))
	}
	return ids, err
}

// maxLockBatch bounds the rows of a join that are locked together.
const maxLockBatch = 8192

// rowLocker gives the rows of its input whose objects it has locked. It locks no more than are needed.
type rowLocker struct {
	e       *Execution
	plan    *plan.LockRows
	input   operator.Rows
	ended   bool
	needed  int64 // beside those that were locked; negative: all
	batch   []joinedRow
	memory  operator.Memory // of batch
	changed *catalog.Table  // of an object that is not what it was; the others are locked, too, before the statement is started over
}

// joinedRow is a row of a join, with the id of its object of each table.
type joinedRow struct {
	values []datum.Datum
	ids    []object.ID
}

// Next implements operator.Rows.
func (r *rowLocker) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for len(r.batch) == 0 {
		if done := r.ended || r.needed == 0; done && r.changed != nil {
			r.e.outdated = true
			return nil, false, restarts(errConflict(r.changed, &command.Conflict{}))
		} else if done {
			return nil, false, nil
		}
		if err := r.read(ctx); err != nil {
			return nil, false, err
		}
		if err := r.take(ctx); err != nil {
			return nil, false, err
		}
		r.needed -= int64(len(r.batch))
	}
	row := r.batch[0].values
	r.batch = r.batch[1:]
	return row, true, nil
}

// Close implements operator.Rows.
func (r *rowLocker) Close() {
	r.input.Close()
	r.memory.Release()
}

// read reads the next batch.
func (r *rowLocker) read(ctx context.Context) error {
	r.memory.Release()
	for len(r.batch) < maxLockBatch && int64(len(r.batch)) != r.needed {
		values, ok, err := r.input.Next(ctx)
		if r.ended = !ok; r.ended {
			return err
		}
		ids, err := idsOf(r.plan.Tables, values)
		if err != nil {
			return err
		}
		if err := r.memory.Need(ctx, operator.RowBytes(values)); err != nil {
			return err
		}
		r.batch = append(r.batch, joinedRow{operator.Clone(values), ids})
	}
	return nil
}

// take locks the objects of the batch, table by table, and leaves the rows of which it gets all.
func (r *rowLocker) take(ctx context.Context) error {
	tx := r.e.tx
	locked, read, all := len(tx.locks.order), tx.print.Mark(), len(r.batch)
	for i := range r.plan.Tables {
		lock := r.plan.Tables[i].Scan.Lock
		if len(r.batch) == 0 || lock == nil && tx.opts.ReadCommitted {
			break
		}
		if lock != nil {
			tx.relyOn(lock)
		}
		if err := r.takeOf(ctx, i); err != nil {
			return err
		}
	}
	if len(r.batch) == all {
		return nil
	}
	returned := make(map[object.ID]bool)
	for i, row := range r.batch {
		if err := look(ctx, i); err != nil {
			return err
		}
		for _, id := range row.ids {
			returned[id] = true
		}
	}
	keep := func(id object.ID) bool { return returned[id] }
	tx.print.ForgetObjects(read, keep)
	return tx.unlockBut(ctx, locked, keep)
}

// takeOf locks the objects of one table, and reads them again. It leaves out the rows of those that SKIP LOCKED does not get, and
// where the next ones will do, of those that others have taken meanwhile.
func (r *rowLocker) takeOf(ctx context.Context, table int) error {
	e, t, rows := r.e, &r.plan.Tables[table], r.batch
	s := t.Scan
	var ids []object.ID
	seen := make(map[object.ID]bool, len(rows))
	for i := range rows {
		if id := rows[i].ids[table]; !seen[id] {
			ids, seen[id] = append(ids, id), true
		}
	}
	read := command.Read{Table: s.Table.ID, Schema: s.Table.Version, Program: s.Program.Encoded, Context: e.context(&s.Program),
		Limit: -1, ChunkBytes: e.x.cfg.ChunkBytes}
	found, err := e.readLocked(ctx, e.tx, s, ids, read, s.Columns, 0)
	if err != nil {
		return err
	}
	r.batch = rows[:0]
	var was, is []byte
	for _, row := range rows {
		if err := e.env.Spend(lockWork); err != nil {
			return err
		}
		now, there := found[row.ids[table]]
		if !there && (s.Lock.Skips() || r.plan.Limit != nil && e.tx.opts.ReadCommitted) {
			continue
		}
		if was, err = datum.AppendTupleLong(ctx, was[:0], t.Row(row.values)); err == nil {
			is, err = datum.AppendTupleLong(ctx, is[:0], now)
		}
		if err != nil {
			return interrupted(ctx, err)
		}
		if _, own := e.tx.print.Own(row.ids[table]); !own && !bytes.Equal(was, is) {
			r.changed = s.Table
		}
		r.batch = append(r.batch, row)
	}
	return nil
}

// draftRead is what a stream has read that the transaction was not told of.
type draftRead struct {
	table  *catalog.Table
	stream *stream
}

// toldOfDrafts returns the error of a LockRows. It may tell the client something of rows that were read as drafts: they count
// as read then.
func (e *Execution) toldOfDrafts(ctx context.Context, err error) error {
	drafts := e.drafts
	if p := pgerror.As(err); len(drafts) == 0 || p == nil || serialization(err) || ctx.Err() != nil {
		return err
	}
	e.drafts = nil
	for _, d := range drafts {
		if !e.tx.noteRange(d.table, d.stream.noted, true) {
			return e.tx.conflict(&command.Conflict{Table: d.table.ID})
		}
	}
	if conflict := e.tx.finishRead(ctx, e.facts, nil); conflict != nil {
		return conflict
	}
	return err
}
