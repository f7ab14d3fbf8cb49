package txn

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/notify"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/recording"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/execute/txn/deferred"
	"github.com/ssmr/ssmr/planner/execute/txn/keyhistory"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
	"github.com/ssmr/ssmr/planner/plans/plan"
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
	// Owner ends the transaction if it is still open at the end of its session. It may be nil.
	Owner *Owner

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
	// DelegatedRoutines means that this statement runs routines. They may draw sequence values, but never wait for a table.
	DelegatedRoutines bool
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
	mgr  *Manager
	opts Options

	// The parts are listed from the bottom up. Each one may point to the parts before it, and none points to the Transaction.
	// They must not be copied.
	state       txnstate.State
	catalogs    txnstate.Catalogs
	Locality    Locality
	Events      notify.EventBuffer // the LISTEN and NOTIFY actions that take effect at commit
	Keys        keyhistory.History
	Locks       locking.Rows
	tables      locking.Tables
	Memory      txnstate.Memory
	Deferred    deferred.Checks
	Triggers    deferred.Triggers
	Changes     ChangeList
	Buffer      Buffer
	Reads       ReadView
	Schema      SchemaChanges
	Separations Separations

	// FirstAccess is set until a routine of the client's statement uses a table or a sequence.
	FirstAccess *delegation.FirstAccess

	drawn     TentativeSequences // nil unless delegated routines have drawn sequence values
	observer  func(*plan.Plan)   // see ObserveStatements
	changed   changeCounts
	messages  uint64          // see nextMessageKey
	revision  object.Revision // see ChooseRevision
	rekeyed   []object.OID    // see NoteKeyChange
	began     time.Time
	recording *recording.Transaction // nil if the transaction is not recorded
	sampled   bool                   // true once a session's transaction has been offered to the sampler
}

// Begin starts a transaction. It sends no requests.
func (mgr *Manager) Begin(opts Options) *Transaction {
	opts.MaxBytes = cmp.Or(opts.MaxBytes, mgr.cfg.TransactionBytes)
	if opts.DelegatedCommit != nil {
		opts.MaxBytes = min(opts.MaxBytes, delegation.MaxResultBytes)
	}
	t := &Transaction{mgr: mgr, opts: opts, recording: opts.Recording, began: time.Now()}
	state, catalogs, memory, locks, tables := &t.state, &t.catalogs, &t.Memory, &t.Locks, &t.tables
	t.state = txnstate.State{
		Serializable: opts.Isolation == Serializable, Autocommit: opts.Autocommit, Delegated: opts.DelegatedCommit != nil,
		DelegatedRoutines: opts.DelegatedRoutines, Set: rwset.New(opts.MaxBytes),
	}
	t.catalogs.Node = mgr.deps.Catalog
	t.Events.Memory.Account = opts.Memory
	t.Locks = mgr.Locks.NewRows(state, opts.LockTimeout, opts.LosesDeadlocks)
	t.tables = locking.NewTables(locks, catalogs, opts.HoldsAdvisoryLocks)
	t.Memory = txnstate.NewMemory(opts.Memory, opts.Disk, state, catalogs, locks, &t.Keys)
	t.Deferred = deferred.NewChecks(&mgr.deferred, state, catalogs, memory)
	t.Triggers = deferred.NewTriggers(&t.Deferred)
	t.Changes = ChangeList{mgr: mgr, opts: &t.opts, state: state, catalogs: catalogs, memory: memory}
	t.Buffer = Buffer{mgr: mgr, state: state, catalogs: catalogs, memory: memory, locks: locks, actor: opts.Actor}
	t.Reads = ReadView{
		mgr: mgr, opts: &t.opts, state: state, catalogs: catalogs, memory: memory, locks: locks, tables: tables, buffer: &t.Buffer,
		neverWrites: opts.ReadOnly, catalogVersion: mgr.deps.Catalog.Catalog().Version,
	}
	t.Schema = SchemaChanges{mgr: mgr, opts: &t.opts, state: state, catalogs: catalogs, memory: memory, locks: locks, tables: tables}
	t.Separations = Separations{mgr: mgr, opts: &t.opts, state: state, catalogs: catalogs, memory: memory, tables: tables, schema: &t.Schema}
	t.register()
	return t
}

// Catalog returns the node's latest catalog, overlaid with the transaction's uncommitted changes.
func (t *Transaction) Catalog() *catalog.Snapshot { return t.catalogs.Visible() }

// Rollback ends the transaction without effect. It waits only to release the table locks that other nodes know of.
// Calling it again, or after Commit, is harmless.
func (t *Transaction) Rollback() {
	if !t.state.Ended {
		t.end()
	}
}

// ID returns the id by which waiting transactions refer to this one.
func (t *Transaction) ID() object.TransactionID { return t.Locks.Owner() }

// Unlock releases the locks of a transaction that cannot continue.
func (t *Transaction) Unlock() { t.tables.UnlockAll() }

// end releases all resources of the transaction.
func (t *Transaction) end() {
	if !t.state.Ended {
		t.unregister()
	}
	t.state.Ended = true
	if t.Schema.catalogTxn != nil {
		t.Schema.catalogTxn.Rollback()
		t.Schema.catalogTxn, t.catalogs.Changes = nil, nil
	}
	if t.Reads.snapshot != nil {
		t.Reads.snapshot.Release()
		t.Reads.snapshot = nil
	}
	t.Unlock()
	if len(t.Buffer.rekeyedIDs) > 0 { // the oracle keeps the entries of objects that exist
		t.mgr.deps.Directory.Release(t.Buffer.rekeyedIDs)
		t.Buffer.rekeyedIDs = nil
	}
	t.state.Set = rwset.New(t.opts.MaxBytes)
	t.recording, t.sampled = nil, false
	t.Deferred.Clear()
	t.Triggers.Queue = trigger.Deferred{}
	t.Changes.clear()
	t.Keys = keyhistory.History{}
	t.changed = changeCounts{}
	t.Separations.byKey = nil
	t.Memory.Close()
	t.Events.Memory.Release()
}

// Empty reports whether the transaction has not read, written or locked anything yet.
func (t *Transaction) Empty() bool {
	return t.Buffer.isUnused() && t.Reads.snapshot == nil
}

// SetReadOnly sets whether the transaction is read-only from now on. If there is a savepoint, a rollback to it may
// undo the change, so the transaction is not treated as permanently read-only.
func (t *Transaction) SetReadOnly(on bool) {
	t.opts.ReadOnly = on
	if t.state.Set.Savepoints() == 0 {
		t.Reads.neverWrites = on
	}
}

// ObserveStatements passes the plan of each statement that begins to observe, until stop is called. Calls can nest.
func (t *Transaction) ObserveStatements(observe func(*plan.Plan)) (stop func()) {
	outer := t.observer
	t.observer = func(p *plan.Plan) {
		observe(p)
		if outer != nil {
			outer(p)
		}
	}
	return func() { t.observer = outer }
}

// BeginStatement prepares the transaction for a statement. It locks the statement's tables, takes the
// transaction's snapshot if that is due, and sends partitions the descriptors that the transaction has changed.
func (t *Transaction) BeginStatement(ctx context.Context, p *plan.Plan, lockTimeout time.Duration) error {
	switch {
	case t.state.Err() != nil:
		return t.state.Err()
	case t.state.Ended:
		return errors.New("txn: cannot execute a statement in a transaction that has ended")
	}
	if t.Schema.catalogTxn != nil && t.Schema.catalogTxn.Failed() != nil {
		return t.state.Fail(t.Schema.catalogTxn.Failed())
	}
	if err := t.Buffer.SpillIfLarge(ctx); err != nil {
		return err
	}
	t.Reads.catalogVersion = t.mgr.deps.Catalog.Catalog().Version
	t.Locks.BeginStatement(lockTimeout)
	if t.observer != nil {
		t.observer(p)
	}
	for _, table := range p.Tables {
		if !t.state.Set.CanUseTable(table, catalog.ReadAccess) {
			return t.state.Fail(txnstate.ErrTableChanged(table.Name))
		}
	}
	if _, locks := p.Root.(*plan.LockTable); locks { // LOCK TABLE takes no snapshot
		return nil
	}
	if len(p.Tables) == 0 {
		return t.Reads.BeginQuery(ctx)
	}
	if p.Root.TransactionMode().ChangesSchema() { // it locks its tables itself
		return t.Reads.readTables(ctx, p.Tables)
	}
	// The table locks precede the snapshot. They may wait for a schema change, and an earlier snapshot would predate it.
	if err := t.tables.Use(ctx, p); err != nil {
		return err
	}
	if err := t.Reads.readTables(ctx, p.Tables); err != nil {
		return err
	}
	return t.Schema.InstallDescriptors(ctx, p.Tables)
}

// EffectBytes is the approximate memory overhead of an effect, excluding its id and row.
const EffectBytes = 100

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

// SetConstraints implements SET CONSTRAINTS for the given constraints, or for all if keys is nil. Constraints that
// become immediate are checked now. After an error their checks and trigger events are pending again.
func (t *Transaction) SetConstraints(ctx context.Context, keys []object.OID, defers bool) error {
	if t.state.Err() != nil {
		return t.state.Err()
	}
	return t.WithSavepoint(func() error {
		t.Deferred.SetModes(keys, defers)
		if err := t.Triggers.FireDeferred(ctx, false); err != nil {
			return err
		}
		return t.Deferred.Check(ctx, false)
	})
}

// ChooseRevision fixes the revision of all rows that the transaction writes, including those that it has written already. It
// returns 0 if t is nil. The partitions then assign revisions.
func (t *Transaction) ChooseRevision() object.Revision {
	if t == nil {
		return 0
	}
	if t.revision == 0 {
		t.revision = command.ChosenRevision(t.ID())
	}
	return t.revision
}

// NoteKeyChange must be called if the transaction changes primary keys of a table. It gives the transaction's rows a chosen revision,
// by which other cursors tell a row with a new key from most inserted rows.
func (t *Transaction) NoteKeyChange(table object.OID) {
	t.ChooseRevision()
	if !slices.Contains(t.rekeyed, table) {
		t.rekeyed = append(t.rekeyed, table)
	}
}

// KeysMayHaveChanged reports whether another transaction may have committed a change of a table's primary keys since this one began.
// It asks all nodes.
func (t *Transaction) KeysMayHaveChanged(ctx context.Context, table object.OID) bool {
	age := t.mgr.KeyChanges.Age(table)
	if others := t.mgr.deps.KeyChangeAge; others != nil {
		age = min(age, others(ctx, table))
	}
	return age <= time.Since(t.began) // read last, so that the time for the answers errs on the safe side
}

// InheritRevision lets a replay return the values of xmin that the client has seen. The earlier attempt must never commit.
func (t *Transaction) InheritRevision(earlier *Transaction) { t.revision = earlier.revision }
