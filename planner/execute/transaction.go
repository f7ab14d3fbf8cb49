package execute

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/notify"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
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
	// catalogVersion is the version of the node's catalog when the latest statement began.
	catalogVersion uint64
	// failed is the error that prevents the transaction from continuing, or nil. ended is true after commit or
	// rollback.
	failed error
	ended  bool
	// conflicted is true if the transaction failed because data that it read has changed.
	conflicted bool
	// singleStatement is true if the transaction consists of one statement, so the client has not seen any of its
	// reads.
	singleStatement bool
	// neverWrites is true if the transaction cannot become writable again. It then reads snapshot, starting with
	// its first statement.
	neverWrites bool
	snapshot    *SharedSnapshot
	// readsNewest is true once a statement has started without a snapshot. That statement may be a cursor that has
	// not read anything yet.
	readsNewest bool

	locks       rowLocks
	lockTimeout time.Duration // lock_timeout of the latest statement

	catalogTxn CatalogTxn // nil until the transaction changes the schema
	marks      []int      // position of catalogTxn at each savepoint
	// installed holds, for each table that catalogTxn has changed, the descriptor version that all partitions have
	// received.
	installed map[object.TableID]object.SchemaVersion

	deferred      map[object.OID]*deferredConstraint // constraint checks pending until COMMIT
	checked       []checkedConstraint                // checks that passed after a savepoint, oldest first
	deferredBytes int64                              // memory size of deferred and checked
	deferredBy    *Settings                          // settings of the first statement that deferred a check
	modes         constraintModes
	savedModes    []constraintModes // value of modes at each savepoint

	bulkLoads bulkLoadSet
	// rekeyedIDs holds the new ids of rows whose primary key changed, because these ids may have inherited pins. It
	// includes changes that were rolled back to a savepoint.
	rekeyedIDs   []object.ID
	rekeyedBytes int64

	touches []ObjectAccess     // accesses to report to Dependencies.Trace
	held    memory.Reservation // memory charged for readWriteSet
	events  notify.EventBuffer
}

// Events returns the LISTEN and NOTIFY actions that take effect when the transaction commits.
func (t *Transaction) Events() *notify.EventBuffer { return &t.events }

// Begin starts a transaction. It sends no requests.
func (x *Executor) Begin(opts TransactionOptions) *Transaction {
	setDefault(&opts.MaxBytes, x.cfg.TransactionBytes)
	return &Transaction{x: x, opts: opts, readWriteSet: rwset.New(opts.MaxBytes), neverWrites: opts.ReadOnly, catalogVersion: x.deps.Catalog.Catalog().Version,
		held: memory.Reservation{Account: opts.Memory}, events: notify.EventBuffer{Memory: memory.Reservation{Account: opts.Memory}}}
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
func (t *Transaction) ID() object.TransactionID { return t.owner() }

// Unlock releases the locks of a transaction that cannot continue.
func (t *Transaction) Unlock() {
	if !t.locks.owner.IsZero() {
		t.x.deps.Partitions.Unlock(t.locks.owner)
		t.x.tableLocks.Release(t.locks.owner)
		t.locks = rowLocks{savepoints: make([]int, len(t.locks.savepoints)), clientRelies: t.locks.clientRelies, foreignKeyRelies: t.locks.foreignKeyRelies, lost: true}
	}
}

// end releases all resources of the transaction.
func (t *Transaction) end() {
	t.ended = true
	if t.catalogTxn != nil {
		t.catalogTxn.Rollback()
		t.catalogTxn = nil
	}
	if t.snapshot != nil {
		t.snapshot.unref()
		t.snapshot = nil
	}
	t.Unlock()
	if len(t.rekeyedIDs) > 0 { // the oracle keeps the entries of objects that exist
		t.x.deps.Directory.Release(t.rekeyedIDs)
		t.rekeyedIDs, t.rekeyedBytes = nil, 0
	}
	t.readWriteSet, t.touches = rwset.New(t.opts.MaxBytes), nil
	t.deferred, t.checked, t.deferredBytes = nil, nil, 0
	t.bulkLoads.close()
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
	t.locks.savepoints = append(t.locks.savepoints, len(t.locks.order))
	t.savedModes = append(t.savedModes, t.modes)
	t.markSchema()
	t.events.Savepoint()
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
	t.unlockSince(t.readWriteSet.Savepoints())
	t.bulkLoads.rollbackTo(t.readWriteSet.Savepoints())
	t.deferAgain(t.readWriteSet.Savepoints())
	t.savedModes = t.savedModes[:t.readWriteSet.Savepoints()]
	t.modes = t.savedModes[len(t.savedModes)-1]
	t.rollBackSchemaToSavepoint()
	t.events.RollbackTo(t.readWriteSet.Savepoints())
	return nil
}

// Release removes the latest savepoint with the given name and all later ones, keeping their writes. It fails with
// 3B001 if the savepoint does not exist.
func (t *Transaction) Release(name string) error {
	if !t.readWriteSet.Release(name) {
		return errNoSavepoint(name)
	}
	t.locks.savepoints = t.locks.savepoints[:t.readWriteSet.Savepoints()]
	t.marks = t.marks[:t.readWriteSet.Savepoints()]
	t.bulkLoads.release(t.readWriteSet.Savepoints())
	t.releaseChecked(t.readWriteSet.Savepoints())
	t.savedModes = t.savedModes[:t.readWriteSet.Savepoints()]
	t.events.Release(t.readWriteSet.Savepoints())
	return nil
}

func errNoSavepoint(name string) error {
	return pgerror.New("3B001", "savepoint \"%s\" does not exist", name)
}

// Empty reports whether the transaction has not read, written or locked anything yet, so that SET TRANSACTION is
// still allowed.
func (t *Transaction) Empty() bool {
	return t.readWriteSet.Empty() && t.bulkLoads.none() && len(t.locks.grants) == 0 && t.snapshot == nil && t.catalogTxn == nil
}

// ReadOnly reports whether the transaction is currently read-only.
func (t *Transaction) ReadOnly() bool { return t.opts.ReadOnly }

// SetReadOnly sets whether the transaction is read-only from now on. If there is a savepoint, the change may be
// rolled back later.
func (t *Transaction) SetReadOnly(on bool) {
	t.opts.ReadOnly = on
	if t.readWriteSet.Savepoints() == 0 {
		t.neverWrites = on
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
	if t.catalogTxn != nil && t.catalogTxn.Failed() != nil {
		return t.fail(t.catalogTxn.Failed())
	}
	t.catalogVersion = t.x.deps.Catalog.Catalog().Version
	t.lockTimeout, t.locks.keptFromLastAttempt, t.locks.keptForRestart = settings.LockTimeout, t.locks.keptForRestart, 0
	for _, table := range p.Tables {
		if !t.readWriteSet.CanUseTable(table) {
			return t.fail(errTableChanged(table.Name))
		}
	}
	if len(p.Tables) == 0 || ChangesSchema(p.Root) {
		return nil
	}
	ctx, stop := routing.WithLockTimeout(ctx, t.lockTimeout)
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

// conflict fails the transaction because of a concurrent change. READ COMMITTED validates only rows that it has
// locked and written, so there a conflict means that the locks were lost.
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
	return t.held.Set(ctx, t.bytes()+t.locks.bytes())
}

// bytes returns the approximate memory size of the transaction's state.
func (t *Transaction) bytes() int64 {
	bytes := t.readWriteSet.Bytes() + t.deferredBytes + t.rekeyedBytes + t.bulkLoads.bytes
	if t.catalogTxn != nil {
		bytes += t.catalogTxn.Bytes()
	}
	return bytes
}

func (t *Transaction) checkSize() error {
	if t.bytes() > t.readWriteSet.Max() {
		return errTooLarge("the transaction", t.readWriteSet.Max())
	}
	return nil
}

// viewOf returns the View for reading a batch: the transaction's own writes and the earlier reads to validate. All
// batches of a partition are read from one snapshot, so only the last one carries the validation.
func (t *Transaction) viewOf(ctx context.Context, batch routing.Batch, targets []command.Target) (v command.StateView, err error) {
	v = command.StateView{Overlay: t.readWriteSet.OverlayOf(targets), Track: !t.opts.ReadCommitted}
	switch {
	case !v.Track:
	case batch.More:
		t.readWriteSet.MarkPending(batch.Partition, targets)
	default:
		v.Checks, v.Since, err = t.readWriteSet.ChecksForObjects(ctx, batch.Partition, targets)
	}
	return v, err
}

// rangeView returns the View for reading key ranges in partition p: the transaction's own writes and the earlier
// reads to validate. If home is true, the view includes all own writes in spans, regardless of their presumed
// location. objects is true if the caller will call noteRead for the objects in the ranges.
func (t *Transaction) rangeView(ctx context.Context, p object.PartitionID, table *catalog.Table, spans []command.Span, home, objects bool) (v command.StateView, err error) {
	shownIn := p
	if home {
		shownIn = 0
	}
	if v.Overlay, err = t.readWriteSet.Overlay(ctx, table.ID, spans, shownIn); err == nil && !t.opts.ReadCommitted {
		v.Track = true
		v.Checks, v.Since, err = t.readWriteSet.ChecksForRanges(ctx, p, objects)
	}
	return v, err
}

// recordChanges processes a partition's report of the changes that may affect the transaction's earlier reads
// there.
func (t *Transaction) recordChanges(p object.PartitionID, changes *command.ChangeList) {
	if !t.opts.ReadCommitted {
		t.readWriteSet.RecordChanges(p, changes)
	}
}

// noteRead adds an object, and the columns of it that were used, to the read set.
func (t *Transaction) noteRead(table *catalog.Table, it *routing.Item, revision object.Revision, used command.UsedColumns) error {
	if it.OwnWrite {
		return nil
	}
	if !t.readWriteSet.UseTable(table) {
		return t.fail(errTableChanged(table.Name))
	}
	if t.opts.ReadCommitted {
		t.readWriteSet.Reread(it.ID, it.Place(), revision)
	} else if !t.readWriteSet.Read(it.ID, it.Place(), revision, used) {
		return t.conflict(&command.Conflict{ID: it.ID, Table: table.ID})
	}
	return t.checkSize()
}

// noteRange adds key ranges to the read set. It returns false if they were read before and have changed.
func (t *Transaction) noteRange(table *catalog.Table, r *rwset.TrackedRange, whole bool) bool {
	return t.opts.ReadCommitted || t.readWriteSet.UseTable(table) && t.readWriteSet.AddRange(r, whole)
}

// finishRead validates, after a read, that all reads of the transaction are from one consistent state. parts lists
// the partitions that are up to date as of this read, because they reported their changes or are known to have
// none.
func (t *Transaction) finishRead(ctx context.Context, stats *routing.Stats, parts []object.PartitionID) error {
	_, err := t.advanceReadView(ctx, stats, parts)
	return err
}

// advanceReadView is like finishRead, for a caller that keeps reading at the same instant. later is true if the
// reads could only be validated at a later instant, so earlier reads may have been different at the caller's
// instant.
func (t *Transaction) advanceReadView(ctx context.Context, stats *routing.Stats, parts []object.PartitionID) (later bool, err error) {
	if err := t.chargeMemory(ctx); err != nil || t.opts.ReadCommitted {
		return false, err
	}
	t.readWriteSet.AdvanceReadView()
	if later, err = t.validate(ctx, stats, parts); err == nil {
		t.readWriteSet.MarkConsistent(t.catalogVersion)
	}
	return later, err
}

// finishPointRead is like finishRead, for objects that were read by id. It also adds the ids without a location to
// the read set. Other partitions are not contacted if a single partition answered and its data is no newer than the
// transaction's read view. For standing, see fullyLockedPartitions.
func (t *Transaction) finishPointRead(ctx context.Context, tr *routing.Tracker, batches []routing.Batch, standing command.LockGrant) error {
	for i := range tr.Items {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		if it := &tr.Items[i]; it.NoLocation {
			if err := t.noteRead(tr.Table, it, 0, command.UsedColumns{}); err != nil {
				return err
			}
		}
	}
	if len(batches) == 1 && t.readWriteSet.IsConsistent(t.x.deps.Catalog.Catalog().Version) {
		return t.chargeMemory(ctx)
	}
	return t.finishRead(ctx, tr.Stats, append(routing.PartitionsOf(batches), t.fullyLockedPartitions(standing)...))
}

// writes returns the read/write set, or nil if t is nil.
func (t *Transaction) writes() *rwset.ReadWriteSet {
	if t == nil {
		return nil
	}
	return t.readWriteSet
}
