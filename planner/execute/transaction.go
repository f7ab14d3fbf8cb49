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
	"github.com/ssmr/ssmr/planner/execute/footprint"
	"github.com/ssmr/ssmr/planner/plan"
)

// ErrLockTimeout is the cause that a context is ended with (context.WithTimeoutCause)
// where lock_timeout is over: 55P03. Settings.LockTimeout does that for calls that may
// wait for locks.
var ErrLockTimeout = pgerror.New(pgerror.LockNotAvailable, "canceling statement due to lock timeout")

// TransactionOptions say what a transaction may do.
type TransactionOptions struct {
	// ReadOnly refuses everything that writes, or locks, with 25006. All statements read
	// one snapshot then, which is taken by the first of them that reads a table.
	ReadOnly bool
	// ReadCommitted has each statement read the newest state at one instant. Nothing that is
	// read is checked later.
	ReadCommitted bool
	// Replay says that it is executed again after a conflict: it locks all that it writes.
	Replay bool
	// MaxBytes bounds what the transaction keeps on this node: what it has written,
	// and what it has read (beyond it: 54000). 0 means Config.TransactionBytes.
	MaxBytes int64
	// Memory is the session's account, which that is taken from; nil: no bound.
	Memory *memory.Account
	// Actor is as in Settings: errors tell keys to those who may read them.
	Actor func() *catalog.Actor
}

// Transaction is a session's transaction: it is handed to Start with each of its
// statements, and ends with Commit or Rollback. It belongs to one goroutine, and its
// statements' executions with it: none may be pulled from after the end.
//
// All that it reads is of one state, unless it is to read what is committed. Where it can
// write, a statement that finds that something has changed which was read before fails with
// 40001. From then on everything but Rollback
// fails with that, also behind a savepoint. Other errors of statements leave the
// transaction as it was before the statement; that a client has to end it then, or
// go back to a savepoint, is the session's business.
type Transaction struct {
	x     *Executor
	opts  TransactionOptions
	print *footprint.Footprint
	// entered is the version of the node's catalog when the last statement began.
	entered uint64
	// failed is why it cannot go on; ended says that it was committed or rolled back.
	failed error
	ended  bool
	// conflicted says that it has failed because something that it has read has changed.
	conflicted bool
	// single says that it is one statement: nobody has seen what it has read.
	single bool
	// readsOnly says that it can never write; snapshot is what it reads then, from its first
	// statement on.
	readsOnly bool
	snapshot  *KeptSnapshot
	// readsNewest says that a statement has begun without one. As a cursor it may read only later.
	readsNewest bool

	locks    rowLocks
	lockTime time.Duration // of its last statement

	draft Draft // nil: the transaction has not changed the schema
	marks []int // of draft, for each savepoint
	// installed are the versions of tables that draft has changed which all partitions know.
	installed map[object.TableID]object.SchemaVersion

	deferred      map[object.OID]*deferredConstraint // what COMMIT has to check
	checked       []checkedConstraint                // behind savepoints, in that order
	deferredBytes int64                              // of both
	deferredBy    *Settings                          // of the first statement that has deferred something
	modes         constraintModes
	savedModes    []constraintModes // for each savepoint

	loads loads
	// heirs are the new ids of rows, which may have got pins: also those of what was rolled back to a savepoint.
	heirs     []object.ID
	heirBytes int64

	touches []Touch     // for Trace
	held    memory.Hold // of print
	events  notify.Events
}

// Events are what the transaction does with channels when it is committed.
func (t *Transaction) Events() *notify.Events { return &t.events }

// Begin makes a transaction. Nothing is sent by it.
func (x *Executor) Begin(opts TransactionOptions) *Transaction {
	setDefault(&opts.MaxBytes, x.cfg.TransactionBytes)
	return &Transaction{x: x, opts: opts, print: footprint.New(opts.MaxBytes), readsOnly: opts.ReadOnly, entered: x.deps.Catalog.Catalog().Version,
		held: memory.Hold{Account: opts.Memory}, events: notify.Events{Memory: memory.Hold{Account: opts.Memory}}}
}

// maxSavepoints bounds the savepoints that a transaction has at a time.
const maxSavepoints = 10000

// Rollback ends the transaction without effect. It does not wait. Calling it
// again, or after Commit, is harmless.
func (t *Transaction) Rollback() {
	if !t.ended {
		t.end()
	}
}

// ID names the transaction to those who wait for it.
func (t *Transaction) ID() object.TransactionID { return t.owner() }

// Unlock gives up the locks of a transaction that cannot go on.
func (t *Transaction) Unlock() {
	if !t.locks.owner.IsZero() {
		t.x.deps.Partitions.Unlock(t.locks.owner)
		t.x.uses.Leave(t.locks.owner)
		t.locks = rowLocks{savepoints: make([]int, len(t.locks.savepoints)), relies: t.locks.relies, upholds: t.locks.upholds, lost: true}
	}
}

// end gives everything up.
func (t *Transaction) end() {
	t.ended = true
	if t.draft != nil {
		t.draft.Rollback()
		t.draft = nil
	}
	if t.snapshot != nil {
		t.snapshot.leave()
		t.snapshot = nil
	}
	t.Unlock()
	if len(t.heirs) > 0 { // the oracle keeps those that exist
		t.x.deps.Directory.Release(t.heirs)
		t.heirs, t.heirBytes = nil, 0
	}
	t.print, t.touches = footprint.New(t.opts.MaxBytes), nil
	t.deferred, t.checked, t.deferredBytes = nil, nil, 0
	t.loads.close()
	t.held.Release()
	t.events.Memory.Release()
}

// Savepoint makes a savepoint. One of the same name is hidden by it. The error is
// 54000 where there are too many.
func (t *Transaction) Savepoint(name string) error {
	if t.print.Savepoints() >= maxSavepoints {
		return pgerror.New(pgerror.ProgramLimitExceeded, "a transaction can have at most %d savepoints", maxSavepoints)
	}
	t.mark(name)
	return nil
}

func (t *Transaction) mark(name string) {
	t.print.Savepoint(name)
	t.locks.savepoints = append(t.locks.savepoints, len(t.locks.order))
	t.savedModes = append(t.savedModes, t.modes)
	t.markSchema()
	t.events.Savepoint()
}

// wholly calls a function that writes all or nothing: what it has written is taken back when it
// fails, so that a statement which is to be started again does not find its own rows.
func (t *Transaction) wholly(write func() error) error {
	const name = "\x00" // clients have no such names
	t.mark(name)
	err := write()
	if err != nil {
		_ = t.RollbackTo(name)
	}
	_ = t.Release(name)
	return err
}

// RollbackTo drops what was written since the newest savepoint of that name, and the
// savepoints behind it; it stays itself. What was read stays read; locks that were taken since
// are given up. Without such a savepoint the error is 3B001.
func (t *Transaction) RollbackTo(name string) error {
	if !t.print.RollbackTo(name) {
		return errNoSavepoint(name)
	}
	t.unlockSince(t.print.Savepoints())
	t.loads.rollbackTo(t.print.Savepoints())
	t.deferAgain(t.print.Savepoints())
	t.savedModes = t.savedModes[:t.print.Savepoints()]
	t.modes = t.savedModes[len(t.savedModes)-1]
	t.backToMark()
	t.events.RollbackTo(t.print.Savepoints())
	return nil
}

// Release forgets the newest savepoint of that name, and those behind it. What was written
// stays. Without such a savepoint the error is 3B001.
func (t *Transaction) Release(name string) error {
	if !t.print.Release(name) {
		return errNoSavepoint(name)
	}
	t.locks.savepoints = t.locks.savepoints[:t.print.Savepoints()]
	t.marks = t.marks[:t.print.Savepoints()]
	t.loads.release(t.print.Savepoints())
	t.releaseChecked(t.print.Savepoints())
	t.savedModes = t.savedModes[:t.print.Savepoints()]
	t.events.Release(t.print.Savepoints())
	return nil
}

func errNoSavepoint(name string) error {
	return pgerror.New("3B001", "savepoint \"%s\" does not exist", name)
}

// Empty reports whether the transaction has neither read nor written nor locked
// anything: SET TRANSACTION is allowed.
func (t *Transaction) Empty() bool {
	return t.print.Empty() && t.loads.none() && len(t.locks.grants) == 0 && t.snapshot == nil && t.draft == nil
}

// ReadOnly reports whether it may not write; SetReadOnly changes that.
func (t *Transaction) ReadOnly() bool { return t.opts.ReadOnly }

// SetReadOnly says whether the transaction may write from now on. Behind a savepoint that
// may be taken back.
func (t *Transaction) SetReadOnly(on bool) {
	t.opts.ReadOnly = on
	if t.print.Savepoints() == 0 {
		t.readsOnly = on
	}
}

// enter is called for each statement.
func (t *Transaction) enter(ctx context.Context, p *plan.Plan, settings *Settings) error {
	switch {
	case t.failed != nil:
		return t.failed
	case t.ended:
		return internalError("a statement of a transaction that has ended")
	}
	if t.draft != nil && t.draft.Failed() != nil {
		return t.fail(t.draft.Failed())
	}
	t.entered = t.x.deps.Catalog.Catalog().Version
	t.lockTime, t.locks.fromLast, t.locks.forNext = settings.LockTimeout, t.locks.forNext, 0
	for _, table := range p.Tables {
		if !t.print.Uses(table) {
			return t.fail(errTableChanged(table.Name))
		}
	}
	if len(p.Tables) == 0 || ChangesSchema(p.Root) {
		return nil
	}
	ctx, stop := lockTime(ctx, t.lockTime)
	defer stop()
	return t.use(ctx, p.Tables...)
}

// fail ends a transaction that cannot go on. Its locks stay until it is rolled back.
func (t *Transaction) fail(err error) error {
	if t.failed == nil {
		t.failed = err
		if t.single {
			t.failed = restarts(err)
		}
	}
	return t.failed
}

// conflict fails the transaction for something that has changed. Under READ COMMITTED that is
// only what it writes, and has locked.
func (t *Transaction) conflict(c *command.Conflict) error {
	if t.opts.ReadCommitted {
		return t.LocksLost()
	}
	table := t.print.Table(c.Table)
	if table == nil && c.ID != "" {
		table = t.print.Table(c.ID.Table())
	}
	if table != nil && !mayRead(t.opts.Actor, table, table.PrimaryKey) {
		c = &command.Conflict{Table: c.Table}
	}
	t.conflicted = t.conflicted || t.failed == nil
	return t.fail(errConflict(table, c))
}

// keep takes the memory of what the transaction keeps. It fails where that is more than it
// may.
func (t *Transaction) keep(ctx context.Context) error {
	if err := t.full(); err != nil {
		return err
	}
	return t.held.Set(ctx, t.bytes()+t.locks.bytes())
}

// bytes is about what the transaction keeps.
func (t *Transaction) bytes() int64 {
	bytes := t.print.Bytes() + t.deferredBytes + t.heirBytes + t.loads.bytes
	if t.draft != nil {
		bytes += t.draft.Bytes()
	}
	return bytes
}

func (t *Transaction) full() error {
	if t.bytes() > t.print.Max() {
		return errTooLarge("the transaction", t.print.Max())
	}
	return nil
}

// viewOf is what a read of a group's objects sees, and checks. The groups of a partition are read from one snapshot, so
// the last one checks for all.
func (t *Transaction) viewOf(ctx context.Context, g group, targets []command.Target) (v command.View, err error) {
	v = command.View{Overlay: t.print.OverlayOf(targets), Track: !t.opts.ReadCommitted}
	switch {
	case !v.Track:
	case g.more:
		t.print.Due(g.part, targets)
	default:
		v.Checks, v.Since, err = t.print.ViewOf(ctx, g.part, targets)
	}
	return v, err
}

// rangeView is what a read of key ranges in a partition sees, and checks. In the home of all objects in spans it shows
// what the transaction has written of them, wherever they were believed to live then. objects says that noteRead is called for
// those in the ranges.
func (t *Transaction) rangeView(ctx context.Context, p object.PartitionID, table *catalog.Table, spans []command.Span, home, objects bool) (v command.View, err error) {
	shownIn := p
	if home {
		shownIn = 0
	}
	if v.Overlay, err = t.print.Overlay(ctx, table.ID, spans, shownIn); err == nil && !t.opts.ReadCommitted {
		v.Track = true
		v.Checks, v.Since, err = t.print.RangeView(ctx, p, objects)
	}
	return v, err
}

// told takes what a partition's answer to a View says of what was read there before.
func (t *Transaction) told(p object.PartitionID, changes *command.Changes) {
	if !t.opts.ReadCommitted {
		t.print.Told(p, changes)
	}
}

// noteRead notes that an object was read, and what was used of it.
func (t *Transaction) noteRead(table *catalog.Table, it *item, revision object.Revision, used command.Used) error {
	if it.own {
		return nil
	}
	if !t.print.Use(table) {
		return t.fail(errTableChanged(table.Name))
	}
	if t.opts.ReadCommitted {
		t.print.Reread(it.ID, it.place(), revision)
	} else if !t.print.Read(it.ID, it.place(), revision, used) {
		return t.conflict(&command.Conflict{ID: it.ID, Table: table.ID})
	}
	return t.full()
}

// noteRange notes that key ranges were read; false where they were read before, and
// have changed.
func (t *Transaction) noteRange(table *catalog.Table, r *footprint.Range, whole bool) bool {
	return t.opts.ReadCommitted || t.print.Use(table) && t.print.AddRange(r, whole)
}

// learn takes what a partition said of objects that were read before.
func (t *Transaction) learn(redirects []command.Redirect) {
	for _, r := range redirects {
		t.print.Follow(r.ID, footprint.Place{Location: r.Location, Arriving: true})
	}
}

// finishRead is called when a statement has read: it sees to it that everything that was read is of one state. parts
// were read at one instant, and told what has changed, or nothing has changed there until then.
func (t *Transaction) finishRead(ctx context.Context, f *facts, parts []object.PartitionID) error {
	_, err := t.findMoment(ctx, f, parts)
	return err
}

// findMoment is finishRead for who reads on at the instant of parts. later says that what was read before may have been different then.
func (t *Transaction) findMoment(ctx context.Context, f *facts, parts []object.PartitionID) (later bool, err error) {
	if err := t.keep(ctx); err != nil || t.opts.ReadCommitted {
		return false, err
	}
	t.print.Advance()
	if later, err = t.validate(ctx, f, parts); err == nil {
		t.print.Proven(t.entered)
	}
	return later, err
}

// finishJob is finishRead of what a job has read in some groups; it notes what the directory knew nothing of. Other partitions are
// not asked where one has answered, and nothing of its answer is newer than all that was read before. For standing see guarded.
func (t *Transaction) finishJob(ctx context.Context, j *job, groups []group, standing command.LockGrant) error {
	for i := range j.items {
		if err := look(ctx, i); err != nil {
			return err
		}
		if it := &j.items[i]; it.nowhere {
			if err := t.noteRead(j.table, it, 0, command.Used{}); err != nil {
				return err
			}
		}
	}
	if len(groups) == 1 && t.print.Holds(t.x.deps.Catalog.Catalog().Version) {
		return t.keep(ctx)
	}
	return t.finishRead(ctx, j.f, append(partsOf(groups), t.guarded(standing)...))
}
