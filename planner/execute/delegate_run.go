package execute

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/recording"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// maxDelegatedRestarts limits the restarts of a statement on its delegate. The session's node makes any further attempts.
const maxDelegatedRestarts = 4

// delegatedBudget is small because it adds to the retry budget of the session's node. Only a first attempt is delegated.
const delegatedBudget = retry.Limit / 6

// Proxy is the session that stands in for the client's on the delegate.
type Proxy interface {
	// Join lets routines run their statements in tx, until leave is called.
	Join(tx *txn.Transaction) (leave func())
	// HasCursors reports whether a routine has left a cursor open.
	HasCursors() bool
	// Generated lists the latest value of each sequence that the statement has used.
	Generated() []delegation.Generated
}

// incoming is a statement that another node has delegated to this one.
type incoming struct {
	budget    retry.Budget
	x         *Executor
	proxy     Proxy
	request   *delegation.Request
	settings  stmt.Settings
	routines  bool                   // the statement runs routines
	tx        txn.Borrowed           // its Transaction is nil if the request has none
	routineTx *txn.Transaction       // of the latest attempt, if the statement runs routines
	recording *recording.Transaction // nil unless the request is sampled
	reply     delegation.Reply
	held      memory.Reservation // for the rows of reply
	rowBytes  int64

	claims     int  // the number of rounds in which the statement has written claims
	usesOthers bool // the statement has used a partition other than the request's
	collected  bool // the reply has the work of the statement
	committed  bool
}

type incomingKey struct{}

func incomingOf(ctx context.Context) *incoming { return ctx.Value(incomingKey{}).(*incoming) }

// AdaptToProxy changes the settings of a Proxy. Its statements may then start only within RunDelegated.
func AdaptToProxy(s *stmt.Settings) {
	s.Delegation = delegation.Off
	s.DelegatedCommit = func(ctx context.Context, t *command.Transaction) error { return incomingOf(ctx).commit(ctx, t) }
	s.MaxStaleness = 0
	s.Disk = nil
}

// RunDelegated runs a statement for a session of another node. p is nil for COMMIT. ctx must come from the Delegations.
func (x *Executor) RunDelegated(ctx context.Context, request *delegation.Request, p *plan.Plan, params []datum.Datum, settings *stmt.Settings, proxy Proxy) *delegation.Reply {
	in := &incoming{x: x, proxy: proxy, request: request, settings: *settings, held: memory.Reservation{Account: settings.Memory}}
	defer in.held.Release()
	in.routines = p != nil && p.Routines.Any()
	s := &in.settings
	s.Isolation = txn.Isolation(request.Isolation)
	ctx = context.WithValue(ctx, incomingKey{}, in)
	if request.Sampled {
		in.recording = recording.BeginDelegated()
	}
	ctx = waits.CountRoundTrips(in.budget.Init(ctx, delegatedBudget), int(request.RoundTrips))
	if err := in.borrow(ctx); err != nil {
		return &delegation.Reply{Verdict: delegation.Interrupted}
	}
	if in.tx.Transaction != nil {
		defer in.tx.Rollback()
	}
	err := in.run(ctx, p, params)
	verdict := in.verdictAfter(ctx, err)
	sessionContinuesTxn := request.Txn != nil && p != nil
	if verdict == delegation.Executed && sessionContinuesTxn {
		in.reply.Txn = in.tx.Results()
		if in.reply.Txn == nil {
			verdict = delegation.Unsuitable
		}
	}
	// The session's node learns of the new locks only from reply.Txn. Without it, that node could not release them at a
	// rollback to a savepoint. A commit with an unknown outcome keeps them, because it may still depend on them.
	sessionAdoptsLocks := in.reply.Txn != nil
	mayHaveCommitted := in.committed || isUnknownOutcome(err)
	if request.Txn != nil && !sessionAdoptsLocks && !mayHaveCommitted {
		in.tx.ReleaseNewLocks()
	}
	if verdict != delegation.Executed {
		if !mayHaveCommitted {
			in.routineTx.ReturnSequenceValues(ctx)
		}
		return &delegation.Reply{Verdict: verdict}
	}
	if err != nil && !in.committed {
		in.reply.Result = command.Result{Err: pgerror.As(err)}
	}
	expectedRounds := int(request.RoundTrips) + in.claims
	if p != nil && readsDividedTable(p) {
		expectedRounds += dividedTableRounds
	}
	in.reply.Misplaced = in.usesOthers && waits.RoundTripsOf(ctx).Count() > expectedRounds
	in.reply.Accesses = in.recording.Accesses()
	in.noteSessionValues()
	return &in.reply
}

// noteSessionValues adds the values that the statement has changed in its session to the reply.
func (in *incoming) noteSessionValues() {
	in.reply.LastUUIDTime = in.settings.Session.LastUUIDTime
	in.reply.Generated = in.proxy.Generated()
}

// dividedTableRounds is the number of round trips that a statement may spend on the snapshot and the read of a divided table. That
// table has no rows, so it need not be stored with its subtables.
const dividedTableRounds = 3

func (in *incoming) txnOptions() txn.Options {
	s := &in.settings
	return txn.Options{
		Isolation: s.Isolation, Database: s.Database, Memory: s.Memory, Actor: s.Actor, LockTimeout: s.LockTimeout,
		Recording: in.recording, DelegatedCommit: in.commit, DelegatedRoutines: in.routines,
	}
}

// borrow begins a transaction with the state and the snapshot of the request, if it has either.
func (in *incoming) borrow(ctx context.Context) (err error) {
	request, s, snap := in.request, &in.settings, in.x.deps.Catalog.Catalog()
	opts := in.txnOptions()
	switch {
	case request.Snapshot == nil && request.Txn == nil:
		return nil
	case request.Snapshot != nil && snap.Version != request.CatalogVersion:
		return routing.ErrReplan
	case request.Snapshot != nil: // a serializable transaction has one only if it is read-only
		opts.Isolation = txn.RepeatableRead
	}
	in.tx, err = in.x.txns.Borrow(ctx, opts, cmp.Or(request.Txn, &delegation.TxnState{}), in.x.dml.Checkers(s))
	if err == nil && request.Snapshot != nil {
		in.tx.Reads.ImportSnapshot(in.x.txns.Snapshots.OpenPart(snap, request.Partition, request.Snapshot))
	}
	return err
}

func (in *incoming) run(ctx context.Context, p *plan.Plan, params []datum.Datum) error {
	switch {
	case p == nil && in.request.Txn != nil:
		in.tx.Locality.NoteID(in.tx.Catalog(), in.request.Locality)
		return in.tx.CommitBorrowed(ctx)
	case p == nil || !canDelegate(p, &in.settings):
		return delegation.ErrUnsuitable
	case missingPrivilege(p, in.settings.Actor()) != nil: // the session's node has checked its own plan, not this one
		return delegation.ErrUnsuitable
	}
	var loop retry.Loop
	for ; ; in.settings.Restarts++ {
		err := in.attempt(loop.Attempt(ctx), p, params)
		restartable := errors.Is(err, routing.ErrRestart) && !in.committed && in.tx.Err() == nil
		if !restartable || in.settings.Restarts == maxDelegatedRestarts || !loop.Retry(ctx, retry.Conflict) {
			return err
		}
	}
}

// attempt is the counterpart of Executor.Start. The session's node has locked the tables.
func (in *incoming) attempt(ctx context.Context, p *plan.Plan, params []datum.Datum) error {
	in.reply, in.rowBytes = delegation.Reply{}, 0
	in.usesOthers, in.collected = false, false
	in.held.Release()
	if !in.routines {
		return in.execute(ctx, p, params, in.tx.Transaction)
	}
	if in.tx.Transaction != nil {
		in.routineTx = in.tx.Transaction
		defer in.proxy.Join(in.routineTx)()
		return in.execute(ctx, p, params, in.routineTx)
	}
	in.routineTx = in.x.txns.Begin(in.txnOptions())
	defer in.routineTx.Rollback()
	defer in.proxy.Join(in.routineTx)()
	err := in.execute(ctx, p, params, in.routineTx)
	if err == nil {
		err = in.routineTx.Commit(ctx)
	}
	if in.routineTx.Err() != nil {
		return routing.ErrReplan // the transaction's own error is none that the client may see
	}
	return routing.RestartOnDeadlock(err)
}

// execute runs the statement in tx, which may be nil, and puts its result into the reply.
func (in *incoming) execute(ctx context.Context, p *plan.Plan, params []datum.Datum, tx *txn.Transaction) error {
	e := &Execution{x: in.x, startCatalog: in.x.deps.Catalog.Catalog(), incoming: in}
	e.init(ctx, p, params, &in.settings, tx)
	defer e.Close()
	e.st.Serials = slices.Clone(in.request.Serials)
	e.st.Locality().NoteID(e.startCatalog, in.request.Locality)
	in.beginRecording(e.st)
	in.settings.SequenceRun.Begin(e.st.Stats)
	err := e.awaitAdmission(ctx)
	if err == nil {
		err = e.start(ctx)
	}
	if err == nil {
		err = in.collect(ctx, e.st)
	}
	if err == nil && in.proxy.HasCursors() {
		err = delegation.ErrUnsuitable
	}
	if err != nil {
		e.st.Meter.DiscardWritten()
	}
	return e.st.ToClient(err)
}

// beginRecording sends the accesses of st to the session's node, unless this node has the whole transaction of its routines.
func (in *incoming) beginRecording(st *stmt.Statement) {
	if in.routines && in.tx.Transaction == nil {
		st.BeginRecording()
	} else {
		st.RecordInto(in.recording)
	}
}

// joinIncoming prepares a statement that a delegated routine runs.
func (e *Execution) joinIncoming(ctx context.Context) error {
	st := e.st
	if !canRunElsewhere(st.Plan) || st.Plan.ReadsXmin || st.Plan != st.Plan.ExecutedPlan() {
		return delegation.ErrUnsuitable
	}
	e.caller = incomingOf(ctx)
	e.caller.beginRecording(st)
	return st.Tx.Tables().NoteTablesOfRoutine(ctx, st.Plan)
}

// addWork adds the work of the statement, or of one of its routines, to the reply.
func (in *incoming) addWork(stats *routing.Stats) {
	partitions, rounds := stats.PartitionsAndRounds()
	in.reply.Partitions = max(in.reply.Partitions, uint32(partitions))
	in.reply.Rounds += uint32(rounds)
	in.reply.RowsRead += stats.RowsRead()
	in.claims += stats.ClaimRounds()
	in.usesOthers = in.usesOthers || stats.UsedOtherThan(in.request.Partition)
}

// collect moves the statement's result into the reply. It is idempotent.
func (in *incoming) collect(ctx context.Context, st *stmt.Statement) error {
	for result := &in.reply.Result; st.Rows != nil; {
		row, ok, err := st.Run.Next(ctx, st.Rows)
		switch err = cmp.Or(err, st.Env.Spend(1)); {
		case err != nil && len(result.Rows) > 0 && !isLockError(err): // the client must get the rows before the error
			return delegation.ErrUnsuitable
		case err != nil:
			return st.StreamError(err, false)
		case !ok:
			st.Rows.Close()
			st.Rows = nil
		case in.rowBytes+datum.TupleBytes(row) > delegation.MaxResultBytes:
			return delegation.ErrUnsuitable
		default:
			encoded := datum.AppendTuple(make([]byte, 0, 64), row)
			size := int64(len(encoded) + encodedRowOverhead)
			result.Rows = append(result.Rows, encoded)
			in.rowBytes = in.rowBytes + size
			if !in.held.Try(size) {
				return delegation.ErrUnsuitable
			}
		}
	}
	if !in.collected {
		in.collected = true
		in.addWork(st.Stats)
	}
	in.reply.Result.Affected = st.Affected
	in.reply.Locality = st.Locality().ID()
	return nil
}

// commit implements txn.Options.DelegatedCommit. The reply becomes the receipt, so the partition's log stores its rows.
func (in *incoming) commit(ctx context.Context, t *command.Transaction) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if in.usesOthers && len(in.reply.Result.Rows) > 0 && in.x.deps.Catalog.Catalog().Cluster.HasRegions() {
		return delegation.ErrUnsuitable // the rows may belong to another region
	}
	// The reply is encoded before the commit, and is logged with it. If this node crashes before it answers, the session's
	// node gets the result from the partition instead of running the statement again.
	in.noteSessionValues()
	err := in.x.deps.Delegations.Commit(ctx, t, delegation.AppendReply(nil, &in.reply))
	in.committed = err == nil
	return err
}

// verdictAfter decides whether the client gets the statement's error, which may be nil. It does so only if the session's node
// would have raised the same error.
func (in *incoming) verdictAfter(ctx context.Context, err error) delegation.Verdict {
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	e := pgerror.As(err)
	switch {
	case in.committed:
		return delegation.Executed
	case in.tx.Err() != nil, errors.Is(err, routing.ErrRestart), errors.Is(err, routing.ErrReplan):
		return delegation.Interrupted
	case err == nil, e != nil && delegation.IsFaithful(e):
		return delegation.Executed
	case e == nil:
		return delegation.Interrupted
	}
	switch e.Code[:2] {
	case "0A", "53", "54": // the delegate lacks a function or has lower limits
		return delegation.Unsuitable
	case "34", "55": // a routine needs a cursor or currval of its session
		return delegation.Unsuitable
	}
	return delegation.Interrupted
}

// isLockError reports whether a wait for a lock has failed. Another attempt would wait again.
func isLockError(err error) bool {
	e := pgerror.As(err)
	return e != nil && (e.Code == pgerror.LockNotAvailable || e.Code == pgerror.DeadlockDetected)
}
