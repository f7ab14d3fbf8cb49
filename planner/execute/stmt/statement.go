package stmt

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/queue"
	"github.com/ssmr/ssmr/planner/execute/recording"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/traffic"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
)

// Purpose distinguishes the internal statements whose reads and writes follow other rules.
type Purpose uint8

const (
	// Ordinary is a client's statement, or an internal step that follows the same rules.
	Ordinary Purpose = iota
	// ReferentialAction is the action of a foreign key. It must reach all matching rows.
	ReferentialAction
	// TableRewrite computes new values for all rows. It enforces no constraint and fires no trigger.
	TableRewrite
)

// Spec describes a statement that is about to start.
type Spec struct {
	Plan     *plan.Plan // nil for an internal step without a plan
	Settings *Settings
	Tx       *txn.Transaction // nil outside a transaction
	Role     CodeRole
	Purpose  Purpose
	Stats    *routing.Stats // the parent's statistics; nil if the statement has its own
	Meter    *traffic.Meter // the parent's
}

// Statement is the state of a running statement that all layers share. It is not safe for concurrent use. An internal
// step, such as a referential action, is a statement of its own.
type Statement struct {
	Plan     *plan.Plan
	Settings *Settings
	Tx       *txn.Transaction // nil outside a transaction
	Purpose  Purpose

	Env   expr.Env
	Run   operator.Runtime
	Held  memory.Reservation // memory charged by all stages, released by Close
	Stats *routing.Stats
	Meter *traffic.Meter // nil unless the statement is charged to placement groups
	// Snapshot is the snapshot that all scans read. It belongs to the transaction, or to a statement with several
	// scans. If it is nil, each scan reads the latest state.
	Snapshot *snapshots.Snapshot

	Rows     operator.Rows // the result; nil if the statement returns no rows
	Affected int64         // the row count for the command tag
	// Serials holds sequence values that were allocated before the statement started. A delegate has no others.
	Serials []delegation.Serials

	txns         *txn.Manager
	rand         func() uint64
	seed         uint64            // chosen when a pushed-down expression first needs random values
	labels       *catalog.Snapshot // has the labels of enum values, which are the same on the node and in all partitions
	format       datum.Format      // storage for Env.Format
	role         CodeRole
	actsFor      object.OID             // see ActFor
	failedIn     *catalog.Table         // table of the first write that failed
	recording    *recording.Transaction // nil unless the statement is its own transaction and is sampled or traced
	queues       *queue.Store           // nil until Queues is called
	lazyParams   []lazyParam            // nil until one is needed
	frozenParams bool                   // see FreezeLazyParams
	failedParams []lazyParam            // each failure of a lazy parameter, even if it was computed again
	ownStats     routing.Stats
	ownLocality  txn.Locality // used only outside a transaction
}

// RowOverhead is the approximate memory that a statement needs to keep a row, in addition to its id and encoded values.
const RowOverhead = 320

// Init starts a zero statement, which must be closed and must not be copied. sources opens the leaves of its plan.
func (st *Statement) Init(ctx context.Context, txns *txn.Manager, rand func() uint64, sources operator.Sources, spec Spec) {
	if st.Plan = spec.Plan; st.Plan == nil {
		st.Plan = &plan.Plan{}
	}
	st.Settings, st.Tx, st.Purpose, st.role = spec.Settings, spec.Tx, spec.Purpose, spec.Role
	st.txns, st.rand, st.Stats, st.Held.Account = txns, rand, cmp.Or(spec.Stats, &st.ownStats), spec.Settings.Memory
	st.Meter = spec.Meter
	st.Settings.InitEnv(&st.Env, rand)
	st.Env.Interrupt, st.Env.Cache = ctx, &st.Held
	st.labels = st.Catalog()
	if st.Env.Format != nil {
		st.format = *st.Env.Format
		st.format.Labels = st.labels
		st.Env.Format = &st.format
	}
	st.initRuntime(sources)
}

// InitEnv prepares an environment for expressions. rand is the source for random() and UUIDs.
func (s *Settings) InitEnv(env *expr.Env, rand func() uint64) {
	env.Format, env.Session, env.Rand = s.Format, s.Session, sqlfn.RandFrom(rand)
	env.Reserve, env.TimeSlices = s.Reserve, s.TimeSlices
}

func (st *Statement) initRuntime(sources operator.Sources) {
	st.Run = operator.Runtime{Env: &st.Env, Sources: sources, Plan: st.Plan, Held: &st.Held, Values: st.Settings.Values, WorkMem: st.Settings.WorkMemBytes(), Disk: st.Settings.Disk, Rules: st.Settings.Rules, Stored: st.Settings.FetchInput}
	if len(st.Plan.Subqueries) > 0 {
		st.Env.Subquery = st.Run.Subquery
	}
	if len(st.Plan.LazyParams) > 0 {
		st.Env.LazyParam = st.readLazyParam
		st.lazyParams, st.failedParams = nil, nil
	}
	if st.Settings.Routines != nil {
		st.Env.Routine, st.Env.TableExpr, st.Run.CallSet = st.callRoutine, st.evalTableExpr, st.callRoutineSet
	}
}

// StepSpec describes an internal step of the statement. tx may be nil.
func (st *Statement) StepSpec(tx *txn.Transaction, role CodeRole) Spec {
	return Spec{Settings: st.Settings, Tx: tx, Role: role, Stats: st.Stats, Meter: st.Meter}
}

// Reset discards the result and the snapshot of an attempt that has had no effect, so that the statement can begin again.
func (st *Statement) Reset() {
	sources := st.Run.Sources
	st.closeReads()
	st.Affected, st.failedIn = 0, nil
	st.initRuntime(sources)
}

// Close ends the statement, and reports its accesses if it was its own transaction. It is idempotent.
func (st *Statement) Close() {
	st.closeReads()
	st.Env.LimitWork(0) // drops cached values
	st.Held.Release()
	st.queues.Close()
	if st.recording != nil {
		st.recording.Commit()
		st.recording = nil
	}
}

func (st *Statement) closeReads() {
	if st.Rows != nil {
		st.Rows.Close()
		st.Rows = nil
	}
	st.Run.Close()
	st.ReleaseSnapshot()
}

// ReleaseSnapshot makes later scans read the latest state.
func (st *Statement) ReleaseSnapshot() {
	if st.Snapshot != nil && st.Snapshot.PerStatement {
		st.Snapshot.Release()
	}
	st.Snapshot = nil
}

// MaterializeRows computes the remaining rows of the result.
func (st *Statement) MaterializeRows(ctx context.Context) (err error) {
	st.Rows, err = st.Run.Materialize(ctx, st.Rows)
	return err
}

// Queues returns the store for the work that the statement postpones until its end. Its memory is not part of Held.
func (st *Statement) Queues() *queue.Store {
	if st.queues == nil {
		st.queues = queue.NewStore(st.Settings.Memory, st.Settings.Disk, st.Settings.WorkMemBytes())
	}
	return st.queues
}

// Catalog returns the catalog that the statement sees.
func (st *Statement) Catalog() *catalog.Snapshot { return st.txns.Catalog(st.Tx) }

// CountersOf returns the cumulative statistics of a table, or nil if the statement's use of it does not count.
func (st *Statement) CountersOf(t *catalog.Table) *counters.Set {
	if t.IndexEntries || st.Purpose == TableRewrite {
		return nil
	}
	return st.Settings.Counters.Child(t.OID)
}

// CountChanges counts inserted, updated or deleted rows towards the renewal of a table's statistics, and as work for
// its placement groups.
func (st *Statement) CountChanges(t *catalog.Table, rows int64) {
	if !t.IndexEntries && st.Purpose != TableRewrite {
		st.txns.CountChanges(st.Tx, t.OID, rows)
		st.Meter.CountWritten(t, rows)
	}
}

// CommandTag returns the command tag of the plan, or of the explained plan for EXPLAIN.
func (st *Statement) CommandTag() string {
	if x, ok := st.Plan.Root.(*plan.Explain); ok {
		return x.Plan.Tag
	}
	return st.Plan.Tag
}

// BeginOwnTxn starts a transaction for this statement alone. The caller must call EndOwnTxn.
func (st *Statement) BeginOwnTxn(level txn.Isolation) {
	st.Tx = st.txns.Begin(txn.Options{
		Autocommit: true, Isolation: level, Recording: st.recording, LosesDeadlocks: txn.ShouldLoseDeadlocks(st.Settings.Restarts),
		Database: st.Settings.Database, Memory: st.Settings.Memory, Disk: st.Settings.Disk, Actor: st.Settings.Actor, LockTimeout: st.Settings.LockTimeout,
		DelegatedCommit: st.Settings.DelegatedCommit, Owner: st.Settings.Owner,
	})
	if st.Settings.IsDelegated() {
		st.Tx.Locality = st.ownLocality
	}
	st.Settings.setStatementTxn(st.Tx)
}

// EndOwnTxn rolls back the statement's own transaction, unless it was committed. It is idempotent.
func (st *Statement) EndOwnTxn() {
	if st.Tx != nil {
		st.ownLocality = st.Tx.Locality
		st.Tx.Rollback()
		st.Tx = nil
		st.Settings.setStatementTxn(nil)
	}
}

// NextValues allocates up to n consecutive values of a sequence.
func (st *Statement) NextValues(ctx context.Context, sequence object.OID, n int) (catalog.SequenceBlock, error) {
	for i := range st.Serials {
		if s := &st.Serials[i]; s.Sequence == sequence && s.Values.N > 0 {
			return s.Values.Cut(int64(n)), nil
		}
	}
	if st.Settings.IsDelegated() && !st.Tx.RunsDelegatedRoutines() {
		return catalog.SequenceBlock{}, delegation.ErrUnsuitable
	}
	ordered := st.Settings.OrdersNextValues(st.Catalog().Definitions.Get(sequence))
	return st.txns.AllocateSequence(ctx, st.Tx, st.Settings.LockTimeout, sequence, n, ordered)
}

// Locality returns the locality of the statement's transaction, or of the statement if it has no transaction.
func (st *Statement) Locality() *txn.Locality {
	if st.Tx != nil {
		return &st.Tx.Locality
	}
	return &st.ownLocality
}

// ReadLatest makes reads see the current statement's own writes until end is called.
func (st *Statement) ReadLatest() (end func()) {
	if st.Tx == nil {
		return func() {}
	}
	return st.Tx.ReadWriteSet().ReadLatest()
}

// WatchesRegrouping reports whether the statement must notice rows of t that change their placement group after it has
// found them. Such a row gets another id, and READ COMMITTED would take it for deleted.
func (st *Statement) WatchesRegrouping(t *catalog.Table) bool {
	return st.Tx.BelowSerializable() && (t.Follows() || HasGuessableGroups(t))
}

// HasGuessableGroups reports whether a statement may select rows of t without naming their placement group.
func HasGuessableGroups(t *catalog.Table) bool {
	return t.Grouped() && t.HiddenKey() && !t.InSchemaGroup()
}
