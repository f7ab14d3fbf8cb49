package dml

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// PostgreSQL inserts rows one by one. An INSERT in a transaction gets the same results and the same waits from passes, each of
// which writes a prefix of the remaining rows. Usually one pass writes them all. See "Row locks" in ../DESIGN.md.

// errRetryPass means that a pass has had no effect, and must be repeated.
var errRetryPass = errors.New("dml: the pass of an INSERT must be repeated")

// insertPass describes an attempt to write rows.
type insertPass struct {
	rows  []plan.InsertedRow
	waits bool // the pass waits for locks, which requires that it has a single row
	whole bool // the pass must consume all of its rows
}

// writeInPasses writes the rows in newRows within a transaction.
func (in *insertExecution) writeInPasses(ctx context.Context, c *constraint.Set) error {
	if err := in.wr.Tx.CheckWritable(in.n.Table, command.Create.String()); err != nil && len(in.newRows) > 0 {
		return err
	}
	if in.n.Conflict != command.ConflictFails || in.n.Updates != nil {
		in.wr.Tx.Buffer.NoteUpsert(in.n.Table, in.wr.Settings.Restarts > 0)
	}
	rows := in.newRows
	waits := len(rows) == 1 && in.n.Conflict == command.ConflictUpdates // any other pass needs more reads if it may wait
	if _, err := in.tryPass(ctx, c, insertPass{rows: rows, waits: waits, whole: true}); !errors.Is(err, errRetryPass) {
		return err
	}
	return in.wr.Tx.WithSavepoint(func() error { return in.writeInSmallerPasses(ctx, c, rows) })
}

// writeInSmallerPasses shrinks the passes until they reach the row that must wait, and then lets them grow again. The wasted
// work therefore stays proportional to the progress.
func (in *insertExecution) writeInSmallerPasses(ctx context.Context, c *constraint.Set, rest []plan.InsertedRow) error {
	wr, n, sink := in.wr, in.n, in.sink
	if len(rest) > 1 && n.Conflict == command.ConflictUpdates {
		wr.Constraints.ExpectSeveralWrites()
		if !wr.Plan.HasModifyingCTE() && !in.batches.begun { // see rewritten
			defer wr.Tx.ReadWriteSet().BeginStatementSnapshot()()
			wr.Tx.ReadWriteSet().ReadLatest()
		}
	}
	var returned []operator.Rows
	affected := int64(0)
	for limit := len(rest) / 4; len(rest) > 0; {
		limit = min(max(limit, 1), len(rest))
		in.writeOperation, in.n = writeOperation{sink: sink}, n
		done, err := in.tryPass(ctx, c, insertPass{rows: rest[:limit], waits: limit == 1})
		if errors.Is(err, errRetryPass) {
			limit /= 4
			continue
		} else if err != nil {
			return err
		}
		if affected += wr.Affected; n.Returning {
			returned = append(returned, wr.Rows)
		}
		rest, limit = rest[done:], 2*done
	}
	if wr.Affected = affected; n.Returning {
		wr.Rows = operator.Concat(returned...)
	}
	return nil
}

// tryPass returns the number of rows that the pass has written or skipped. After errRetryPass it holds none of their locks.
func (in *insertExecution) tryPass(ctx context.Context, c *constraint.Set, p insertPass) (done int, err error) {
	wr, tx := in.wr, in.wr.Tx
	in.newRows, in.ascending, in.seen, in.chosen, in.groupFirstRow = p.rows, 0, nil, nil, nil
	if !p.waits {
		wr.lockWait = command.LockFails
		defer func() { wr.lockWait = command.LockWaits }()
	}
	locked, read := tx.Locks.Count(), tx.ReadWriteSet().Mark()
	switch done, err = in.selectRows(ctx, c); {
	case err != nil:
	case p.whole && done < len(p.rows):
		err = errRetryPass
	case len(in.newRows) > 1 && c != nil && len(c.Indexes) > 0: // the rows are buffered before their index entries are locked
		err = tx.WithSavepoint(func() error { return in.writePass(ctx, c) })
	default:
		err = in.writePass(ctx, c)
	}
	if err == nil {
		return done, in.unlockSkipped(ctx, locked)
	}
	if blocked := wr.lockWait == command.LockFails && locking.WouldWait(err); !blocked && !errors.Is(err, errRetryPass) {
		return 0, err
	}
	tx.ReadWriteSet().Forget(read)
	if err := tx.Locks.UnlockOthers(ctx, locked, nil); err != nil {
		return 0, err
	}
	return 0, errRetryPass
}

// selectRows reduces newRows to the rows that can be written together, and returns the number of rows that this consumes. If
// two rows conflict with the same row, the second one is left to the next pass, because writing the first may free the key.
func (in *insertExecution) selectRows(ctx context.Context, c *constraint.Set) (int, error) {
	wr, n, all := in.wr, in.n, in.newRows
	switch {
	case in.arbitrated:
		return in.arbitrate(ctx, c)
	case n.Updates != nil:
		for in.newRows = all[:0]; len(in.newRows) < len(all) && !in.repeated(all[len(in.newRows)].ID); {
			in.newRows = all[:len(in.newRows)+1]
		}
		return len(in.newRows), nil
	case n.NewKeys(), n.Conflict == command.ConflictUpdates, n.Conflict == command.ConflictFails && wr.lockWait == command.LockFails:
		return len(all), nil
	}
	existing, err := wr.Scanner.CheckKeys(ctx, n.Table, nil, idsOf(all), wr.lockWait)
	if err != nil || len(existing) == 0 {
		return len(all), err
	}
	if n.Conflict == command.ConflictFails { // a waiting pass has one row
		return 0, command.DuplicateKey(n.Table, projection.Expand(n.Table, nil, existing[all[0].ID]), wr.Env.Format)
	}
	in.newRows = slices.DeleteFunc(slices.Clone(all), func(row plan.InsertedRow) bool { return existing[row.ID] != nil })
	return len(all), wr.Scanner.RequireVisible(ctx, n.Table, slices.Collect(maps.Keys(existing)))
}

// unlockSkipped releases the keys that DO NOTHING has locked but not inserted. since is the number of locks before the pass.
func (in *insertExecution) unlockSkipped(ctx context.Context, since int) error {
	tx, t := in.wr.Tx, in.n.Table
	if in.n.Conflict != command.ConflictSkips {
		return nil
	}
	return tx.Locks.UnlockExcept(ctx, since, func(id object.ID) bool {
		_, written := tx.ReadWriteSet().OwnWrite(id)
		isEntry := slices.ContainsFunc(t.Indexes, func(x catalog.Index) bool { return x.HasGlobalEntries() && x.Entries == id.Table() })
		return written || id.Table() != t.ID && !isEntry
	})
}
