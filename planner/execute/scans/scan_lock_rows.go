package scans

import (
	"bytes"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// BeginLocking calls begin, which executes or opens a statement that has a LockRows stage, inside a transaction. All of the
// statement's locks are held when it returns, unless it takes them on fetch.
func (sc *Scanner) BeginLocking(ctx context.Context, begin func(context.Context) error) error {
	return sc.Tx.AttemptLocking(ctx, sc.Stats, func() (txn.Retry, error) {
		err := begin(ctx)
		if q, ok := sc.Plan.Root.(*plan.Query); ok && err == nil && !plan.LocksFirst(q.Stage) {
			err = sc.MaterializeRows(ctx)
		}
		return sc.locking.retryAfter(&sc.Statement, err), err
	})
}

// WriteRowByRow makes an UPDATE or DELETE compute and lock each row only after it has written the previous one.
func (sc *Scanner) WriteRowByRow() { sc.locking.writesRowByRow = true }

// openLockRows locks and materializes all rows of a LockRows stage, unless it takes its locks on fetch or row by row.
func (sc *Scanner) openLockRows(s *plan.LockRows) (operator.Rows, error) {
	if !locksLater(&sc.Statement, s) {
		return sc.Run.Open(s.Input)
	}
	ctx := sc.Run.Context()
	needed, err := s.Limit.RowsNeeded(&sc.Env)
	if err == nil {
		needed, err = s.Demand.RowsNeeded(&sc.Env, needed)
	}
	if err != nil {
		return nil, err
	}
	sc.locking.noteStage(&sc.Statement, s)
	input, err := sc.Run.Open(s.Input)
	if err != nil {
		return nil, err
	}
	locker := &rowLocker{sc: sc, plan: s, input: input, needed: needed, memory: sc.Run.Memory("FOR UPDATE")}
	if sc.locking.writesRowByRow && s.Tables[0].Scan.Lock.Implied {
		locker.rowByRow = true
		return rowByRowLocker{locker}, nil
	}
	var kept operator.Rows
	if sc.Settings.FetchLocks == s || s.Demand != nil && needed < 0 && s.SkipsLocked() {
		kept, err = sc.lockRowsOnFetch(ctx, locker)
	} else {
		kept, err = sc.Run.Materialize(ctx, locker)
	}
	if err != nil {
		return nil, sc.locking.recordProvisionalReads(ctx, &sc.Statement, err)
	}
	if sc.checksWrittenRows(s.Tables[0].Scan.Lock) {
		return kept, nil
	}
	return &lockedRows{Rows: kept, tx: sc.Tx, tables: s.Tables[:s.NumLocked()], writeSeq: sc.Tx.ReadWriteSet().WriteSeq()}, nil
}

// rowByRowLocker returns the rows of a write whose functions must see the rows that it has written so far.
type rowByRowLocker struct{ *rowLocker }

// Next implements operator.Rows. After a row has changed, it only locks the others, because the statement will be restarted.
func (r rowByRowLocker) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for {
		row, ok, err := r.rowLocker.Next(ctx)
		if !ok {
			return nil, false, r.sc.locking.recordProvisionalReads(ctx, &r.sc.Statement, err)
		}
		if r.changed == nil {
			return row, true, nil
		}
	}
}

// lockedRows returns rows whose objects are already locked. The rows were all read in advance, so it skips any row
// that the transaction has modified between that read and the fetch of the row.
type lockedRows struct {
	operator.Rows
	tx       *txn.Transaction
	tables   []plan.LockedTable
	writeSeq uint64 // the transaction's write counter when the rows were read
}

// Next implements operator.Rows.
func (r *lockedRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for {
		row, ok, err := r.Rows.Next(ctx)
		if !ok || r.tx.ReadWriteSet().WriteSeq() == r.writeSeq {
			return row, ok, err
		}
		ids, err := idsOf(r.tables, row)
		if err != nil || !slices.ContainsFunc(ids, func(id object.ID) bool { return id != "" && r.tx.ReadWriteSet().WrittenSince(r.writeSeq, id) }) {
			return row, err == nil, err
		}
	}
}

// idsOf returns the ids of the objects that make up a joined row. The id of a subtable that has no part in it is empty.
func idsOf(tables []plan.LockedTable, row []datum.Datum) (ids []object.ID, err error) {
	ids = make([]object.ID, len(tables))
	for i := 0; i < len(tables) && err == nil; i++ {
		if tables[i].Supplies(row) {
			ids[i], err = plan.KeyOf(tables[i].Scan.Table, tables[i].Row(row))
		}
	}
	return ids, err
}

// rowLocker locks the objects behind its input rows and returns the rows that it could lock. It locks no more rows
// than are needed.
type rowLocker struct {
	sc      *Scanner
	plan    *plan.LockRows
	input   operator.Rows
	ended   bool
	needed  int64 // number of rows still needed; negative means all
	batch   []joinedRow
	memory  operator.Memory // memory of batch
	changed *catalog.Table  // table of a changed row; the statement restarts after locking the rest
	// onFetch means that the rows are locked as they are fetched. The statement cannot restart then. It has SKIP LOCKED, so it
	// skips a changed row, as it would have done a moment earlier, while the writer held the lock.
	onFetch  bool
	rowByRow bool // see rowByRowLocker
}

// joinedRow is a row of a join, with one object id per table.
type joinedRow struct {
	values []datum.Datum
	ids    []object.ID
}

// Next implements operator.Rows.
func (r *rowLocker) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for len(r.batch) == 0 {
		if done := r.ended || r.needed == 0; done && r.changed != nil {
			r.sc.locking.outdated = true
			if r.rowByRow {
				r.sc.Tx.Locks.KeepPastSavepoint() // the rollback of the written rows must not release them
			}
			return nil, false, routing.MarkRestartable(txn.ErrConflict(r.changed, &command.Conflict{}))
		} else if done {
			return nil, false, nil
		}
		if err := r.read(ctx); err != nil {
			return nil, false, err
		}
		if err := r.lockBatch(ctx); err != nil {
			return nil, false, err
		}
		if err := r.sc.Tx.Locks.Escalate(ctx); err != nil {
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

// read reads the next batch of input rows.
func (r *rowLocker) read(ctx context.Context) error {
	r.memory.Release()
	for total := int64(0); !fillsLockBatch(r.sc.Tx, len(r.batch), total) && int64(len(r.batch)) != r.needed; {
		if r.onFetch && len(r.batch) == r.sc.fetchBatchRows(r.plan.Demand, r.needed) || r.rowByRow && r.changed == nil && len(r.batch) == 1 {
			break
		}
		values, ok, err := r.input.Next(ctx)
		if r.ended = !ok; r.ended {
			return err
		}
		ids, err := idsOf(r.plan.Tables, values)
		if err != nil {
			return err
		}
		size := operator.RowBytes(values)
		total += size
		if err := r.memory.Reserve(ctx, size); err != nil {
			return err
		}
		r.batch = append(r.batch, joinedRow{operator.Clone(values), ids})
	}
	return nil
}

// lockBatch locks the objects of the batch, table by table, and keeps only the rows whose objects were all locked.
func (r *rowLocker) lockBatch(ctx context.Context) error {
	tx := r.sc.Tx
	locked, read, all := tx.Locks.Count(), tx.ReadWriteSet().Mark(), len(r.batch)
	if err := r.lockRowByRow(ctx); err != nil {
		return err
	}
	for i := range r.plan.Tables {
		lock := r.plan.Tables[i].Scan.Lock
		if len(r.batch) == 0 || lock == nil && tx.BelowSerializable() {
			break
		}
		if lock != nil {
			tx.Locks.RelyOn(lock)
		}
		if err := r.lockTableRows(ctx, i); err != nil {
			return err
		}
	}
	if len(r.batch) == all {
		return nil
	}
	returned := make(map[object.ID]bool)
	for i, row := range r.batch {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		for _, id := range row.ids {
			returned[id] = true
		}
	}
	keep := func(id object.ID) bool { return returned[id] }
	tx.ReadWriteSet().ForgetObjects(read, keep)
	return tx.Locks.UnlockExcept(ctx, locked, keep)
}

// lockRowByRow locks all objects of each joined row before those of the next, if the query sorts and waits for several tables.
func (r *rowLocker) lockRowByRow(ctx context.Context) error {
	tables, locks := r.plan.Tables[:r.plan.NumLocked()], &r.sc.Tx.Locks
	if !r.plan.Ordered || len(tables) < 2 || slices.ContainsFunc(tables, func(t plan.LockedTable) bool { return t.Scan.Lock.Wait != command.LockWaits }) {
		return nil
	}
	var ids []object.ID
	scanOf := make(map[object.ID]*plan.Scan)
	for _, row := range r.batch {
		for i, id := range row.ids[:len(tables)] {
			if id != "" && scanOf[id] == nil {
				ids, scanOf[id] = append(ids, id), tables[i].Scan
			}
		}
	}
	objectsOf := func(s *plan.Scan, ids []object.ID) []object.ID {
		return slices.DeleteFunc(slices.Clone(ids), func(id object.ID) bool { return scanOf[id] != s })
	}
	for _, t := range tables {
		if err := r.sc.failBeforeWaiting(ctx, t.Scan.Table, objectsOf(t.Scan, ids), locks.ModeOf(t.Scan.Lock)); err != nil {
			return err
		}
	}
	return locks.InOrder(ctx, ids, func(ids []object.ID, wait command.LockWaitPolicy) (skipped []object.ID, _ error) {
		for _, t := range tables {
			lock := plan.Lock{Mode: locks.ModeOf(t.Scan.Lock), Wait: wait}
			others, err := r.sc.lockInOrderStep(ctx, r.sc.Tx, t.Scan.Table, objectsOf(t.Scan, ids), nil, lock)
			if err != nil {
				return nil, err
			}
			skipped = append(skipped, others...)
		}
		return skipped, nil
	})
}

// lockTableRows locks the batch's objects of one table and reads them again. It drops rows that SKIP LOCKED skips.
// Under READ COMMITTED with a LIMIT, it also drops rows that no longer match, because later rows can replace them.
func (r *rowLocker) lockTableRows(ctx context.Context, table int) error {
	sc, t, rows := r.sc, &r.plan.Tables[table], r.batch
	s := t.Scan
	var ids []object.ID
	seen := make(map[object.ID]bool, len(rows))
	for i := range rows {
		if id := rows[i].ids[table]; id != "" && !seen[id] {
			ids, seen[id] = append(ids, id), true
		}
	}
	if len(ids) == 0 {
		return nil
	}
	evalContext, err := sc.EvalContext(&s.Program)
	if err != nil {
		return err
	}
	read := command.Read{Table: s.Table.ID, Schema: s.Table.Version, PushdownExpr: s.Program.Encoded, Context: evalContext,
		Limit: -1, ChunkBytes: sc.svc.cfg.ChunkBytes}
	found, err := sc.readLocked(ctx, sc.Tx, s, ids, nil, read, s.Columns, 0)
	if err != nil {
		return err
	}
	r.batch = rows[:0]
	var was, is []byte
	for _, row := range rows {
		if err := sc.Env.Spend(lockWork); err != nil {
			return err
		}
		if row.ids[table] == "" {
			r.batch = append(r.batch, row)
			continue
		}
		now, exists := found[row.ids[table]]
		if !exists && (s.Lock.SkipsLocked() || r.plan.Limit != nil && sc.Tx.BelowSerializable() && !sc.WatchesRegrouping(s.Table)) {
			continue
		}
		if was, err = datum.AppendTupleCancelable(ctx, was[:0], t.Row(row.values)); err == nil {
			is, err = datum.AppendTupleCancelable(ctx, is[:0], now)
		}
		if err != nil {
			return interrupt.Cause(ctx, err)
		}
		if _, own := sc.Tx.ReadWriteSet().OwnWrite(row.ids[table]); !own && !bytes.Equal(was, is) {
			if r.onFetch || sc.Tx.BelowSerializable() && s.Lock.SkipsChanged {
				continue
			}
			r.changed = s.Table
		}
		r.batch = append(r.batch, row)
	}
	return nil
}
