package txn

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/notify"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/queue"
	"github.com/ssmr/ssmr/planner/execute/recording"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
	"github.com/ssmr/ssmr/planner/plan"
)

// Isolation is an isolation level.
type Isolation uint8

const (
	// Serializable validates all reads, which therefore see one consistent state.
	Serializable Isolation = iota
	// RepeatableRead is snapshot isolation. All statements read one snapshot, and fail if they write or lock a row that has
	// changed since.
	RepeatableRead
	// ReadCommitted makes each statement read a fresh, consistent state.
	ReadCommitted
)

// Options configures a transaction.
type Options struct {
	// ReadOnly rejects statements that write or lock, with SQLSTATE 25006. All statements then read one snapshot,
	// which is taken by the first statement that reads a table.
	ReadOnly bool
	// Isolation is Serializable by default.
	Isolation Isolation
	// Replay is true if the transaction is being executed again after a conflict. It then locks all rows that it
	// writes.
	Replay bool
	// MaxBytes limits the size of the read/write set on this node. Exceeding it gives SQLSTATE 54000. 0 means
	// execute.Config.TransactionBytes.
	MaxBytes int64
	// Memory is the session's account, which is charged for the read/write set. If it is nil, there is no limit.
	Memory *memory.Account
	// Disk is the session's account for temporary files. If it is nil, the transaction must fit into memory.
	Disk *spill.Account
	// Actor is the same as in stmt.Settings. Errors include key values only if this role may read them.
	Actor func() *catalog.Actor
	// Database is the session's database, as in catalog.Schema. Schema changes in other databases do not delay the
	// snapshot of a transaction that reads the system relations.
	Database object.OID
	// HoldsAdvisoryLocks reports whether the session holds an advisory lock. It is nil unless a session begins the transaction.
	HoldsAdvisoryLocks func() bool

	// Autocommit is true if a statement starts the transaction for itself. If it is serializable, a conflict then
	// restarts the statement, because the client has not seen any of its reads.
	Autocommit bool
	// LosesDeadlocks makes the transaction the preferred victim of a deadlock. See ShouldLoseDeadlocks.
	LosesDeadlocks bool
	// Recording receives the accesses of an Autocommit transaction. It may be nil.
	Recording *recording.Transaction
	// LockTimeout limits lock waits until BeginStatement replaces it. 0 means no limit.
	LockTimeout time.Duration
	// UnlimitedReference exempts the transaction from execute.Config.ReferenceRows and execute.Config.ReferenceBytes.
	UnlimitedReference bool
	// DelegatedCommit is set if the transaction runs a statement of another node. It replaces Partitions.Transact, and returns
	// nil if it has committed.
	DelegatedCommit func(context.Context, *command.Transaction) error
}

// Transaction is a session's transaction. Call BeginStatement before each statement, and end it with Commit or Rollback.
// It and its statements must be used by one goroutine, and no statement may be read after the transaction has
// ended.
//
// Except under READ COMMITTED, all reads see one consistent state. In a serializable read-write transaction, a statement
// fails with 40001 if data that was read earlier has changed. Every later call except Rollback then fails with the same
// error, even after a rollback to a savepoint. Other statement errors leave the transaction as it was before the
// statement. It is up to the session to require a ROLLBACK or ROLLBACK TO after them.
//
// Upper layers represent the absence of a transaction by nil. The methods that accept a nil receiver say so.
type Transaction struct {
	mgr          *Manager
	opts         Options
	readWriteSet *rwset.ReadWriteSet
	// failed is the error that prevents the transaction from continuing, or nil. ended is true after commit or
	// rollback.
	failed error
	ended  bool
	// conflicted is true if the transaction failed because data that it read has changed.
	conflicted  bool
	lostLocks   bool            // see LostLocks
	committedAt hlc.Timestamp   // of its rows, unless the commit was delegated
	revision    object.Revision // see ChooseRevision
	// The parts of the transaction. They are valid only through the Transaction that Begin returned.
	Reads    ReadView
	Locks    RowLocks
	Tables   TableLocks
	Schema   SchemaChanges
	Deferred DeferredChecks
	Triggers Triggers
	Copies   ReferenceWrites
	Locality Locality

	events      notify.EventBuffer
	routines    routineState
	keys        KeyHistory
	upserts     upserts
	separations separations
	queues      *queue.Store // nil until queueStore is called
	loan        *loan        // nil unless the transaction is borrowed

	// rekeyedIDs holds the new ids of rows whose primary key changed, including changes that were rolled back to a
	// savepoint. A new id may have inherited a pin, and thus a directory entry. When the transaction ends, the
	// oracle is asked to drop the entries of the ids that have no row.
	rekeyedIDs   []object.ID
	rekeyedBytes int64

	recording *recording.Transaction // nil if the transaction is not recorded
	sampled   bool                   // true once a session's transaction has been offered to the sampler
	held      memory.Reservation     // memory charged for readWriteSet
	tempFile  *spill.TempFile        // nil until TempFile is called
	// residentBytes is the size of readWriteSet that the latest eviction has left.
	residentBytes int64
	bulk          *bulkCommit // set by Commit; nil if there are no spilled writes
}

// Events returns the LISTEN and NOTIFY actions that take effect when the transaction commits.
func (t *Transaction) Events() *notify.EventBuffer { return &t.events }

// Begin starts a transaction. It sends no requests.
func (mgr *Manager) Begin(opts Options) *Transaction {
	if opts.MaxBytes = cmp.Or(opts.MaxBytes, mgr.cfg.TransactionBytes); opts.DelegatedCommit != nil {
		opts.MaxBytes = min(opts.MaxBytes, delegation.MaxResultBytes)
	}
	t := &Transaction{mgr: mgr, opts: opts, readWriteSet: rwset.New(opts.MaxBytes), recording: opts.Recording,
		held: memory.Reservation{Account: opts.Memory}, events: notify.EventBuffer{Memory: memory.Reservation{Account: opts.Memory}}}
	t.Reads = ReadView{tx: t, neverWrites: opts.ReadOnly, catalogVersion: mgr.deps.Catalog.Catalog().Version}
	t.Locks.timeout, t.Tables.tx = opts.LockTimeout, t
	t.Locks.tx, t.Schema.tx, t.Deferred.tx, t.Copies.tx, t.Triggers.tx = t, t, t, t, t
	return t
}

// Rollback ends the transaction without effect. It waits only to release the table locks that other nodes know of.
// Calling it again, or after Commit, is harmless.
func (t *Transaction) Rollback() {
	if !t.ended {
		t.end()
	}
}

// ID returns the id by which waiting transactions refer to this one.
func (t *Transaction) ID() object.TransactionID { return t.Locks.ownerID() }

// Unlock releases the locks of a transaction that cannot continue.
func (t *Transaction) Unlock() { t.Locks.unlockAll() }

// end releases all resources of the transaction.
func (t *Transaction) end() {
	t.ended = true
	if t.Schema.catalogTxn != nil {
		t.Schema.catalogTxn.Rollback()
		t.Schema.catalogTxn = nil
	}
	if t.Reads.snapshot != nil {
		t.Reads.snapshot.Release()
		t.Reads.snapshot = nil
	}
	t.Unlock()
	if len(t.rekeyedIDs) > 0 { // the oracle keeps the entries of objects that exist
		t.mgr.deps.Directory.Release(t.rekeyedIDs)
		t.rekeyedIDs, t.rekeyedBytes = nil, 0
	}
	t.readWriteSet, t.recording, t.sampled = rwset.New(t.opts.MaxBytes), nil, false
	t.queues.Close()
	t.queues = nil
	t.Deferred.pending, t.Deferred.checked, t.Deferred.bytes, t.Deferred.orphans = nil, nil, 0, false
	t.Triggers.deferred = trigger.Deferred{}
	t.tempFile.Close()
	t.Copies.changed, t.keys, t.separations = nil, KeyHistory{}, separations{}
	t.held.Release()
	t.events.Memory.Release()
}

// Empty reports whether the transaction has not read, written or locked anything yet.
func (t *Transaction) Empty() bool {
	return t.readWriteSet.Empty() && !t.Locks.hasGrants() && t.Reads.snapshot == nil && t.Schema.catalogTxn == nil
}

// SetReadOnly sets whether the transaction is read-only from now on. If there is a savepoint, a rollback to it may
// undo the change, so the transaction is not treated as permanently read-only.
func (t *Transaction) SetReadOnly(on bool) {
	t.opts.ReadOnly = on
	if t.readWriteSet.Savepoints() == 0 {
		t.Reads.neverWrites = on
	}
}

// BeginStatement prepares the transaction for a statement. It locks the statement's tables, takes the
// transaction's snapshot if that is due, and sends partitions the descriptors that the transaction has changed.
func (t *Transaction) BeginStatement(ctx context.Context, p *plan.Plan, lockTimeout time.Duration) error {
	switch {
	case t.failed != nil:
		return t.failed
	case t.ended:
		return errors.New("txn: cannot execute a statement in a transaction that has ended")
	}
	if t.Schema.catalogTxn != nil && t.Schema.catalogTxn.Failed() != nil {
		return t.fail(t.Schema.catalogTxn.Failed())
	}
	if err := t.SpillIfLarge(ctx); err != nil {
		return err
	}
	t.Reads.catalogVersion = t.mgr.deps.Catalog.Catalog().Version
	t.Locks.timeout, t.Locks.keptFromLastAttempt, t.Locks.keptForRestart = lockTimeout, t.Locks.keptForRestart, 0
	for _, table := range p.Tables {
		if !t.readWriteSet.CanUseTable(table, catalog.ReadAccess) {
			return t.fail(txnstate.ErrTableChanged(table.Name))
		}
	}
	if _, locks := p.Root.(*plan.LockTable); locks { // LOCK TABLE takes no snapshot
		return nil
	}
	if len(p.Tables) == 0 {
		return t.BeginQuery(ctx)
	}
	if p.Root.TransactionMode().ChangesSchema() { // it locks its tables itself
		return t.Reads.readTables(ctx, p.Tables)
	}
	if err := t.Tables.Use(ctx, p); err != nil {
		return err
	}
	if err := t.Reads.readTables(ctx, p.Tables); err != nil {
		return err
	}
	return t.Schema.InstallDescriptors(ctx, p.Tables)
}

// fail marks the transaction as failed and returns its first failure. Its locks are held until it is rolled back.
func (t *Transaction) fail(err error) error {
	if t.failed == nil {
		t.failed = err
		if t.SingleStatement() {
			t.failed = routing.MarkRestartable(err)
		}
	}
	return t.failed
}

// FailWithConflict fails the transaction because of a concurrent change. A READ COMMITTED transaction validates only
// rows that it has locked and written, so its conflicts are reported as lost locks.
func (t *Transaction) FailWithConflict(c *command.Conflict) error {
	if t.BelowSerializable() {
		return t.FailWithLostLocks()
	}
	table := t.readWriteSet.Table(c.Table)
	if table == nil && c.ID != "" {
		table = t.readWriteSet.Table(c.ID.Table())
	}
	if table != nil && !MayRead(t.opts.Actor, table, table.PrimaryKey) {
		c = &command.Conflict{Table: c.Table}
	}
	t.conflicted = t.conflicted || t.failed == nil
	return t.fail(ErrConflict(table, c))
}

// ChargeMemory updates the memory charged for the transaction's state. It fails if a limit is exceeded.
func (t *Transaction) ChargeMemory(ctx context.Context) error {
	if err := t.checkSize(); err != nil {
		return err
	}
	needed, indexes := t.bytes()+t.Locks.bytes()+t.separations.bytes+t.readWriteSet.SpillMemory(), t.readWriteSet.IndexBytes()
	err := t.held.Set(ctx, needed+indexes)
	if err != nil && indexes > 0 && ctx.Err() == nil { // the transaction can do without them
		t.readWriteSet.DisableIndexes()
		err = t.held.Set(ctx, needed)
	}
	return err
}

// bytes returns the approximate memory size of the transaction's state.
func (t *Transaction) bytes() int64 {
	bytes := t.readWriteSet.Bytes() + t.Deferred.bytes + t.rekeyedBytes + t.keys.bytes
	if t.Schema.catalogTxn != nil {
		bytes += t.Schema.catalogTxn.Bytes()
	}
	return bytes
}

func (t *Transaction) checkSize() error {
	limit := t.readWriteSet.Max()
	if t.bytes() <= limit {
		return t.checkIntact()
	}
	err := txnstate.ErrTooLarge("the transaction", limit)
	switch {
	case t.keys.bytes > limit/2:
		err.Detail += " This includes the old keys of rows that change while a cursor is open."
	case t.ValidatesReads() && t.OfClient():
		err.Detail += " A serializable transaction must remember what it has read."
	}
	return err
}

// ReadWriteSet returns the transaction's reads and buffered writes. It returns nil if t is nil.
func (t *Transaction) ReadWriteSet() *rwset.ReadWriteSet {
	if t == nil {
		return nil
	}
	return t.readWriteSet
}

// TrackTable adds a table to the read/write set. It fails the transaction if the set has another version of the table.
func (t *Transaction) TrackTable(table *catalog.Table) error {
	if !t.readWriteSet.UseTable(table) {
		return t.fail(txnstate.ErrTableChanged(table.Name))
	}
	return nil
}

// trackRead adds a table that is being read to the read/write set. It returns false if the set has an incompatible version.
func (t *Transaction) trackRead(table *catalog.Table) bool {
	return t.readWriteSet.UseTable(table) || !t.SingleStatement() && t.readWriteSet.CanUseTable(table, catalog.ReadAccess)
}

// rekeyedIDOverhead is the memory that a transaction needs to remember a row's new id, excluding the id itself.
const rekeyedIDOverhead = 32

// NoteRekeyed records the new id of a row that has its own directory entry and has changed its primary key.
func (t *Transaction) NoteRekeyed(id object.ID) {
	t.rekeyedIDs, t.rekeyedBytes = append(t.rekeyedIDs, id), t.rekeyedBytes+rekeyedIDOverhead+int64(len(id))
}

// EffectBytes is the approximate memory overhead of an effect, excluding its id and row.
const EffectBytes = 100

// Memory returns the account that is charged for the transaction's state.
func (t *Transaction) Memory() *memory.Account { return t.opts.Memory }

// TempFile returns a temporary file that lasts until the transaction ends, or nil if Options.Disk is nil. The caller must
// account for the buffers of its runs and readers.
func (t *Transaction) TempFile() *spill.TempFile {
	if t.tempFile == nil {
		t.tempFile = t.opts.Disk.NewWriteFile(nil)
	}
	return t.tempFile
}

// TakeOver is like ChargeMemory, for new state that has been charged to held so far. It empties held.
func (t *Transaction) TakeOver(ctx context.Context, held *memory.Reservation) error {
	t.held.TakeOver(held)
	return t.ChargeMemory(ctx)
}

// Failed reports whether the transaction can only be rolled back.
func (t *Transaction) Failed() bool { return t.failed != nil }

// FailWithLostLocks fails the transaction because its locks were lost.
func (t *Transaction) FailWithLostLocks() error {
	if t.failed == nil {
		t.mgr.locksLost.Add(1)
		t.lostLocks = t.Locks.lost
	}
	return t.fail(errLocksLost())
}

// Conflicted reports whether the transaction has failed because data that it read has changed.
func (t *Transaction) Conflicted() bool { return t.conflicted }

// BeginRecording offers a new transaction to the sampler and the trace. It returns nil if neither wants it.
func (mgr *Manager) BeginRecording() *recording.Transaction {
	return recording.Begin(mgr.deps.Sampler, mgr.deps.Trace)
}

// BeginRecording is called by each statement of a session's transaction that accesses rows. It returns the same as
// Recording afterwards.
func (t *Transaction) BeginRecording() *recording.Transaction {
	if !t.sampled {
		t.recording, t.sampled = t.mgr.BeginRecording(), true
	}
	return t.recording
}

// Recording returns the record of the transaction's accesses, or nil if it is neither sampled nor traced.
func (t *Transaction) Recording() *recording.Transaction { return t.recording }
