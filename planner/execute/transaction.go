package execute

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/notify"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/plan"
)

// TransactionOptions configures a transaction.
type TransactionOptions struct {
	// ReadOnly rejects statements that write or lock, with SQLSTATE 25006. All statements then read one snapshot,
	// which is taken by the first statement that reads a table.
	ReadOnly bool
	// ReadCommitted makes each statement read a fresh, consistent state. Reads are not validated later.
	ReadCommitted bool
	// Replay is true if the transaction is being executed again after a conflict. It then locks all rows that it
	// writes.
	Replay bool
	// MaxBytes limits the size of the read/write set on this node. Exceeding it gives SQLSTATE 54000. 0 means
	// Config.TransactionBytes.
	MaxBytes int64
	// Memory is the session's account, which is charged for the read/write set. If it is nil, there is no limit.
	Memory *memory.Account
	// Actor is the same as in Settings. Errors include key values only if this role may read them.
	Actor func() *catalog.Actor
	// Database is the session's database, as in catalog.Schema. Schema changes in other databases do not delay the
	// snapshot of a transaction that reads the system relations.
	Database object.OID
}

// Transaction is a session's transaction. Pass it to Start with each statement, and end it with Commit or Rollback.
// It and its executions must be used by one goroutine, and no execution may be read after the transaction has
// ended.
//
// Except under READ COMMITTED, all reads see one consistent state. In a read-write transaction, a statement fails
// with 40001 if data that was read earlier has changed. Every later call except Rollback then fails with the same
// error, even after a rollback to a savepoint. Other statement errors leave the transaction as it was before the
// statement. It is up to the session to require a ROLLBACK or ROLLBACK TO after them.
type Transaction struct {
	x            *Executor
	opts         TransactionOptions
	readWriteSet *rwset.ReadWriteSet
	// failed is the error that prevents the transaction from continuing, or nil. ended is true after commit or
	// rollback.
	failed error
	ended  bool
	// conflicted is true if the transaction failed because data that it read has changed.
	conflicted bool
	// singleStatement is true if the transaction consists of one statement, so the client has not seen any of its
	// reads.
	singleStatement bool
	// autocommit is true if a statement has started the transaction for itself, at any isolation level.
	autocommit bool

	reads     readView
	locks     rowLocks
	schema    txnSchema
	deferred  deferredChecks
	triggers  txnTriggers
	bulkLoads bulkLoadSet
	copies    referenceWrites
	events    notify.EventBuffer
	locality  locality
	routines  routineState
	keys      KeyHistory

	// rekeyedIDs holds the new ids of rows whose primary key changed, including changes that were rolled back to a
	// savepoint. A new id may have inherited a pin, and thus a directory entry. When the transaction ends, the
	// oracle is asked to drop the entries of the ids that have no row.
	rekeyedIDs   []object.ID
	rekeyedBytes int64

	recording txnRecording
	held      memory.Reservation // memory charged for readWriteSet
}

// Events returns the LISTEN and NOTIFY actions that take effect when the transaction commits.
func (t *Transaction) Events() *notify.EventBuffer { return &t.events }

// Begin starts a transaction. It sends no requests.
func (x *Executor) Begin(opts TransactionOptions) *Transaction {
	opts.MaxBytes = cmp.Or(opts.MaxBytes, x.cfg.TransactionBytes)
	t := &Transaction{x: x, opts: opts, readWriteSet: rwset.New(opts.MaxBytes),
		held: memory.Reservation{Account: opts.Memory}, events: notify.EventBuffer{Memory: memory.Reservation{Account: opts.Memory}}}
	t.reads = readView{tx: t, neverWrites: opts.ReadOnly, catalogVersion: x.deps.Catalog.Catalog().Version}
	t.locks.tx, t.schema.tx, t.deferred.tx, t.bulkLoads.tx, t.copies.tx, t.triggers.tx = t, t, t, t, t, t
	return t
}

// maxSavepoints limits the number of savepoints that a transaction can have at one time.
const maxSavepoints = 10000

// Rollback ends the transaction without effect. It does not wait. Calling it
// again, or after Commit, is harmless.
func (t *Transaction) Rollback() {
	if !t.ended {
		t.end()
	}
}

// ID returns the id by which waiting transactions refer to this one.
func (t *Transaction) ID() object.TransactionID { return t.locks.ownerID() }

// Unlock releases the locks of a transaction that cannot continue.
func (t *Transaction) Unlock() { t.locks.unlockAll() }

// end releases all resources of the transaction.
func (t *Transaction) end() {
	t.ended = true
	if t.schema.catalogTxn != nil {
		t.schema.catalogTxn.Rollback()
		t.schema.catalogTxn = nil
	}
	if t.reads.snapshot != nil {
		t.reads.snapshot.unref()
		t.reads.snapshot = nil
	}
	t.Unlock()
	if len(t.rekeyedIDs) > 0 { // the oracle keeps the entries of objects that exist
		t.x.deps.Directory.Release(t.rekeyedIDs)
		t.rekeyedIDs, t.rekeyedBytes = nil, 0
	}
	t.readWriteSet, t.recording = rwset.New(t.opts.MaxBytes), txnRecording{}
	t.deferred.pending, t.deferred.checked, t.deferred.bytes = nil, nil, 0
	t.triggers.deferred = trigger.Deferred{}
	t.bulkLoads.close()
	t.copies.changed, t.keys = nil, KeyHistory{}
	t.held.Release()
	t.events.Memory.Release()
}

// Savepoint creates a savepoint, which hides any earlier one with the same name. It fails with 54000 if there are
// too many.
func (t *Transaction) Savepoint(name string) error {
	if t.readWriteSet.Savepoints() >= maxSavepoints {
		return pgerror.New(pgerror.ProgramLimitExceeded, "a transaction can have at most %d savepoints", maxSavepoints)
	}
	t.mark(name)
	return nil
}

func (t *Transaction) mark(name string) {
	t.readWriteSet.Savepoint(name)
	t.locks.savepoint()
	t.deferred.savepoint()
	t.triggers.deferred.Savepoint()
	t.schema.savepoint()
	t.events.Savepoint()
	t.keys.savepoint()
}

// withSavepoint calls write and rolls back its changes if it fails, so that a restarted statement does not see its
// own rows.
func (t *Transaction) withSavepoint(write func() error) error {
	const name = "\x00" // clients cannot use this name
	t.mark(name)
	err := write()
	if err != nil {
		_ = t.RollbackTo(name)
	}
	_ = t.Release(name)
	return err
}

// RollbackTo undoes the writes since the latest savepoint with the given name, releases the locks taken since, and
// removes later savepoints. The savepoint itself remains, and so does the read set. It fails with 3B001 if the
// savepoint does not exist.
func (t *Transaction) RollbackTo(name string) error {
	if !t.readWriteSet.RollbackTo(name) {
		return errNoSavepoint(name)
	}
	savepoints := t.readWriteSet.Savepoints()
	t.locks.rollbackTo(savepoints)
	t.bulkLoads.rollbackTo(savepoints)
	t.deferred.rollbackTo(savepoints)
	t.triggers.deferred.RollbackTo(savepoints)
	t.schema.rollbackTo(savepoints)
	t.events.RollbackTo(savepoints)
	t.keys.rollbackTo(savepoints)
	return nil
}

// Release removes the latest savepoint with the given name and all later ones, keeping their writes. It fails with
// 3B001 if the savepoint does not exist.
func (t *Transaction) Release(name string) error {
	if !t.readWriteSet.Release(name) {
		return errNoSavepoint(name)
	}
	savepoints := t.readWriteSet.Savepoints()
	t.locks.release(savepoints)
	t.bulkLoads.release(savepoints)
	t.deferred.release(savepoints)
	t.triggers.deferred.Release(savepoints)
	t.schema.release(savepoints)
	t.events.Release(savepoints)
	t.keys.release(savepoints)
	return nil
}

func errNoSavepoint(name string) error {
	return pgerror.New("3B001", "savepoint \"%s\" does not exist", name)
}

// Empty reports whether the transaction has not read, written or locked anything yet, so that SET TRANSACTION is
// still allowed.
func (t *Transaction) Empty() bool {
	return t.readWriteSet.Empty() && t.bulkLoads.none() && len(t.locks.grants) == 0 && t.reads.snapshot == nil && t.schema.catalogTxn == nil
}

// SetReadOnly sets whether the transaction is read-only from now on. If there is a savepoint, a rollback to it may
// undo the change, so the transaction is not treated as permanently read-only.
func (t *Transaction) SetReadOnly(on bool) {
	t.opts.ReadOnly = on
	if t.readWriteSet.Savepoints() == 0 {
		t.reads.neverWrites = on
	}
}

// enter prepares the transaction for a new statement and registers the use of the statement's tables.
func (t *Transaction) enter(ctx context.Context, p *plan.Plan, settings *Settings) error {
	switch {
	case t.failed != nil:
		return t.failed
	case t.ended:
		return internalError("cannot execute a statement in a transaction that has ended")
	}
	if t.schema.catalogTxn != nil && t.schema.catalogTxn.Failed() != nil {
		return t.fail(t.schema.catalogTxn.Failed())
	}
	t.reads.catalogVersion = t.x.deps.Catalog.Catalog().Version
	t.locks.timeout, t.locks.keptFromLastAttempt, t.locks.keptForRestart = settings.LockTimeout, t.locks.keptForRestart, 0
	for _, table := range p.Tables {
		if !t.readWriteSet.CanUseTable(table) {
			return t.fail(errTableChanged(table.Name))
		}
	}
	if len(p.Tables) == 0 || ChangesSchema(p.Root) {
		return nil
	}
	ctx, stop := routing.WithLockTimeout(ctx, t.locks.timeout)
	defer stop()
	return t.useTables(ctx, p.Tables...)
}

// fail marks the transaction as failed and returns its first failure. Its locks are held until it is rolled back.
func (t *Transaction) fail(err error) error {
	if t.failed == nil {
		t.failed = err
		if t.singleStatement {
			t.failed = routing.MarkRestartable(err)
		}
	}
	return t.failed
}

// conflict fails the transaction because of a concurrent change. A READ COMMITTED transaction validates only rows
// that it has locked and written, so its conflicts are reported as lost locks.
func (t *Transaction) conflict(c *command.Conflict) error {
	if t.opts.ReadCommitted {
		return t.LocksLost()
	}
	table := t.readWriteSet.Table(c.Table)
	if table == nil && c.ID != "" {
		table = t.readWriteSet.Table(c.ID.Table())
	}
	if table != nil && !mayRead(t.opts.Actor, table, table.PrimaryKey) {
		c = &command.Conflict{Table: c.Table}
	}
	t.conflicted = t.conflicted || t.failed == nil
	return t.fail(errConflict(table, c))
}

// chargeMemory updates the memory charged for the transaction's state. It fails if a limit is exceeded.
func (t *Transaction) chargeMemory(ctx context.Context) error {
	if err := t.checkSize(); err != nil {
		return err
	}
	needed, indexes := t.bytes()+t.locks.bytes(), t.readWriteSet.IndexBytes()
	err := t.held.Set(ctx, needed+indexes)
	if err != nil && indexes > 0 && ctx.Err() == nil { // the transaction can do without them
		t.readWriteSet.DisableIndexes()
		err = t.held.Set(ctx, needed)
	}
	return err
}

// bytes returns the approximate memory size of the transaction's state.
func (t *Transaction) bytes() int64 {
	bytes := t.readWriteSet.Bytes() + t.deferred.bytes + t.triggers.deferred.Bytes() + t.rekeyedBytes + t.keys.bytes + t.bulkLoads.bytes
	if t.schema.catalogTxn != nil {
		bytes += t.schema.catalogTxn.Bytes()
	}
	return bytes
}

func (t *Transaction) checkSize() error {
	if t.bytes() > t.readWriteSet.Max() {
		return errTooLarge("the transaction", t.readWriteSet.Max())
	}
	return nil
}

// writes returns the read/write set, or nil if t is nil.
func (t *Transaction) writes() *rwset.ReadWriteSet {
	if t == nil {
		return nil
	}
	return t.readWriteSet
}
