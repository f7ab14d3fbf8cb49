package dml

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// writeBatches collects the result of a statement that writes its rows in several steps. See "Large transactions" in
// ../DESIGN.md.
type writeBatches struct {
	begun    bool
	affected int64
	returned *operator.Buffer // nil until a batch has returned rows
	// lastBytes is the memory that the latest batch has needed.
	lastBytes int64
}

// write calls a function that writes one batch and sets the statement's result. It then releases the memory of the batch.
func (b *writeBatches) write(ctx context.Context, wr *Writer, write func() error) error {
	b.begun, wr.Rows, wr.Affected = true, nil, 0
	wr.Constraints.ExpectSeveralWrites()
	held, buffered := wr.Held.Bytes(), wr.Tx.ReadWriteSet().Bytes()
	if err := write(); err != nil {
		return err
	}
	wr.reportBatch(wr.Affected)
	used := max(wr.Held.Bytes()-held, 0)
	b.affected, b.lastBytes = b.affected+wr.Affected, used+max(wr.Tx.ReadWriteSet().Bytes()-buffered, 0)
	if err := b.keepReturned(ctx, wr); err != nil {
		return err
	}
	wr.release(used)
	return wr.Tx.Buffer.SpillIfLarge(ctx)
}

func (b *writeBatches) keepReturned(ctx context.Context, wr *Writer) error {
	rows := wr.Rows
	if wr.Rows = nil; rows == nil {
		return nil
	}
	defer rows.Close()
	if b.returned == nil {
		b.returned = wr.Run.NewBuffer()
	}
	for {
		row, ok, err := rows.Next(ctx)
		if !ok {
			return err
		}
		if err := b.returned.Add(ctx, row); err != nil {
			return err
		}
	}
}

// finish sets the statement's result to that of all batches.
func (b *writeBatches) finish(wr *Writer) {
	if wr.Affected = b.affected; b.returned != nil {
		wr.Rows = b.returned
	}
}

func (wr *Writer) reportBatch(rows int64) {
	if wr.WroteBatch != nil {
		wr.WroteBatch(rows)
	}
}

// release returns memory that was charged to the statement.
func (wr *Writer) release(bytes int64) {
	_ = wr.Held.Add(context.Background(), -bytes) // releasing memory cannot fail
}

// canSpill reports whether the statement's writes to t can go to disk.
func (wr *Writer) canSpill(t *catalog.Table) bool {
	return !t.Placement.Replicated && wr.Settings.Disk != nil && (wr.Tx == nil || wr.Tx.Memory.CanSpill())
}

// fillsBatch reports whether rows of t with the given size must be written before more are computed.
func (wr *Writer) fillsBatch(t *catalog.Table, bytes int64) bool {
	return bytes >= wr.svc.deps.Txns.BatchBytes() && wr.canSpill(t)
}

// beginAtomic makes the writes until end is called succeed or fail together. It uses a savepoint, or a transaction if the
// statement has none. end takes the error of the writes, and returns that of the statement.
func (wr *Writer) beginAtomic(ctx context.Context) (end func(error) error, _ error) {
	if wr.Tx != nil {
		wr.Tx.BeginAtomic()
		return wr.Tx.EndAtomic, nil
	}
	level := wr.Settings.Isolation
	if level == txn.RepeatableRead { // the statement reads only the rows that it writes
		level = txn.ReadCommitted
	}
	wr.BeginOwnTxn(level)
	end = func(err error) error {
		defer wr.EndOwnTxn()
		if err == nil {
			err = wr.Tx.Commit(ctx)
		}
		if wr.Tx.Err() != nil && routing.IsSerializationFailure(err) {
			err = routing.MarkRestartable(err)
		}
		return routing.RestartOnDeadlock(err)
	}
	if err := wr.Tx.Tables().Use(ctx, wr.Plan); err != nil {
		return nil, end(err)
	}
	return end, nil
}

// hideOwnWrites keeps the statement's reads from seeing its later writes, until end is called.
func (wr *Writer) hideOwnWrites() (end func()) {
	if wr.hidesOwnWrites {
		return func() {}
	}
	wr.hidesOwnWrites = true
	endSnapshot := wr.Tx.ReadWriteSet().BeginStatementSnapshot()
	return func() {
		endSnapshot()
		wr.hidesOwnWrites = false
	}
}
