package execute

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// This file has the side of a delegated statement's session, and delegate_run.go that of the delegate. See
// delegation/DESIGN.md.

// Delegations carries statements between nodes. partitions.Delegations documents the methods.
type Delegations interface {
	Self() object.NodeID
	NodeFor(p object.PartitionID, needsLeader bool) object.NodeID
	Query(ctx context.Context, node object.NodeID, p object.PartitionID, statement []byte) ([]byte, error)
	Run(ctx context.Context, node object.NodeID, p object.PartitionID, owner object.TransactionID, commits bool, statement []byte) ([]byte, error)
	NoteLocks(owner object.TransactionID, p object.PartitionID) error
	Commit(ctx context.Context, t *command.Transaction, receipt []byte) error
}

// delegationStats describes the statements that this node's sessions have delegated.
type delegationStats struct {
	history             delegation.History
	executed, fallbacks atomic.Int64
}

func (s *delegationStats) counters() []status.Counter {
	return []status.Counter{{Name: "statements_delegated", Value: s.executed.Load()}, {Name: "delegation_fallbacks", Value: s.fallbacks.Load()}}
}

// outgoing is a statement that is about to be delegated.
type outgoing struct {
	delegation.Request
	node                 object.NodeID
	key                  uint64 // for delegation.History
	needsLeader, commits bool
	prefersLeader        bool          // the statement takes a snapshot of several partitions, which their leaders serve
	timeout              time.Duration // if positive, the statement runs on this node after this time
}

// rowLimitTimeout is how long a delegate may compute a query whose client has asked for only the first rows. A delegate replies
// with the whole result, which may take much longer than those rows.
const rowLimitTimeout = 100 * time.Millisecond

var errDelegateTooSlow = errors.New("execute: the delegate is too slow")

// mayDelegate makes the checks that do not depend on the statement. A trace needs more details than a reply has.
func (x *Executor) mayDelegate(settings *stmt.Settings, tx *txn.Transaction) bool {
	if settings.Delegation == delegation.Off || !settings.Rules.Enabled(rule.Delegation) || x.deps.Delegations == nil || x.deps.Trace != nil {
		return false
	}
	cluster := &x.deps.Catalog.Catalog().Cluster
	return (len(cluster.Nodes) > 1 || settings.Delegation == delegation.Always) && tx.CanDelegate()
}

// address chooses the delegate, and has the session describe the statement. It returns false if the statement should stay.
func (x *Executor) address(out *outgoing, settings *stmt.Settings, tx *txn.Transaction) bool {
	always := settings.Delegation == delegation.Always
	out.node = x.deps.Delegations.NodeFor(out.Partition, out.needsLeader || out.prefersLeader)
	version := x.deps.Catalog.Catalog().Version
	if s := tx.Snapshot(); s != nil {
		out.Snapshot = s.PartFor(out.Partition, version)
		if out.Snapshot == nil || out.needsLeader && out.Snapshot.Node != out.node {
			return false
		}
		out.node = out.Snapshot.Node
	}
	if out.node == "" || out.node == x.deps.Delegations.Self() && !always {
		return false
	}
	key, ok := settings.Describe(&out.Statement)
	out.key ^= key
	return ok && out.CatalogVersion == version && int64(len(out.Text))+datum.TupleBytes(out.Params) <= delegation.MaxStatementBytes &&
		(always || x.delegated.history.ShouldTry(out.key))
}

// send delegates a statement. If both results are nil, the statement has had no effect and must run on this node.
func (x *Executor) send(ctx context.Context, out *outgoing) (reply *delegation.Reply, err error) {
	var owner object.TransactionID
	if out.Txn != nil {
		owner = out.Txn.Owner
	}
	if out.RoundTrips = uint32(waits.RoundTripsOf(ctx).Count()); out.node != x.deps.Delegations.Self() {
		out.RoundTrips++
	}
	call := ctx
	if out.timeout > 0 { // not a deadline, which the delegate might notice first
		var cancel context.CancelCauseFunc
		call, cancel = context.WithCancelCause(ctx)
		defer cancel(nil)
		defer time.AfterFunc(out.timeout, func() { cancel(errDelegateTooSlow) }).Stop()
	}
	rule.Delegation.Record()
	message := delegation.AppendRequest(make([]byte, 0, 1024), &out.Request)
	if out.needsLeader {
		message, err = x.deps.Delegations.Run(call, out.node, out.Partition, owner, out.commits, message)
	} else {
		message, err = x.deps.Delegations.Query(call, out.node, out.Partition, message)
	}
	if isUnknownOutcome(err) {
		return nil, routing.ErrUnknownOutcome(ctx, err)
	}
	if err == nil {
		if reply, err = delegation.DecodeReply(message); err != nil && out.commits {
			return nil, routing.ErrUnknownOutcome(ctx, err)
		}
	}
	if err == nil && reply.Verdict != delegation.Interrupted {
		x.delegated.history.Record(out.key, reply.Misplaced || reply.Verdict == delegation.Unsuitable)
	} else if errors.Is(context.Cause(call), errDelegateTooSlow) {
		x.delegated.history.Record(out.key, true)
	}
	if err != nil || reply.Verdict != delegation.Executed {
		x.delegated.fallbacks.Add(1)
		return nil, context.Cause(ctx)
	}
	x.delegated.executed.Add(1)
	return reply, nil
}

func isUnknownOutcome(err error) bool {
	e := pgerror.As(err)
	return e != nil && e.Code == pgerror.StatementCompletionUnknown
}

// writesRows reports whether a query or DML statement may write.
func writesRows(p *plan.Plan) bool {
	_, query := p.ExecutedPlan().Root.(*plan.Query)
	return !query || p.HasModifyingCTE()
}

// mayWrite is like writesRows, but includes the statement's routines.
func mayWrite(p *plan.Plan) bool { return writesRows(p) || p.Routines.MayWrite() }

// canRunElsewhere reports whether a statement, which may belong to a routine, needs nothing of its session's node.
func canRunElsewhere(p *plan.Plan) bool {
	return p.IsQueryOrDML() && p.Copy == nil && p.Procedure == nil && !writesReferenceTable(p.ExecutedPlan().Root) &&
		!writesSubtables(p.ExecutedPlan()) && !p.PrunedBySession
}

// canDelegate reports whether a client's statement can run elsewhere, and computes its whole result at once.
func canDelegate(p *plan.Plan, settings *stmt.Settings) bool {
	return (len(p.Tables) > 0 || p.Routines.Any()) && canRunElsewhere(p) && !settings.Cursor && !settings.Internal && settings.Restarts == 0
}

// writesSubtables reports whether a statement may write to tables that it has not locked in advance.
func writesSubtables(p *plan.Plan) bool { return len(p.Watched) > 0 || plan.WritesSubtables(p.Root) }

func readsDividedTable(p *plan.Plan) bool {
	return slices.ContainsFunc(p.Tables, func(t *catalog.Table) bool { return t.Division != nil })
}

// needsSeveralRounds reports whether a statement may send more than one round of requests to a single partition.
func (e *Execution) needsSeveralRounds() bool {
	p := e.st.Plan.ExecutedPlan()
	if p.Routines.Any() {
		return true
	}
	if _, locks, _ := p.OnlyAccess(); e.st.Tx.RepeatableRead() && (locks || writesRows(p)) { // it compares the rows with the snapshot
		return true
	}
	if _, inserts := p.Root.(*plan.Insert); inserts || e.situation.constrained || p.ReadsAndWrites() {
		return e.situation.constrained || e.situation.needsList || p.ReadsAndWrites()
	}
	switch a, locks, _ := p.OnlyAccess(); {
	case a == nil, a.ParentKeys != nil, len(a.Or) > 0:
		return true
	case a.Entries != nil:
		return !a.ByHintedKey() || !a.Entries.IsSingleKey()
	case a.IsSingleKey():
		return false
	case locks:
		return e.situation.inTxn || !writesRows(p)
	default: // a read may be repeated with a larger overlay, or be followed by a validation
		return e.st.Tx.Wrote(a.Table) || e.validatesReads()
	}
}

// validatesReads reports whether the statement's reads join a read set. Those of a read-only snapshot do not.
func (e *Execution) validatesReads() bool {
	return e.st.Tx.ValidatesReads() && e.st.Tx.Snapshot() == nil
}

// readsOwnWrites reports whether the transaction has written a table that the statement reads. A search by a foreign key also reads
// the parent, to find its placement group.
func (e *Execution) readsOwnWrites() bool {
	st := e.st
	wroteParent := func(a *plan.Access) bool {
		if a.ParentKeys == nil {
			return false
		}
		parent := st.Catalog().TableByOID(a.Table.ForeignKeyByOID(cmp.Or(a.ColocatedKey, a.Table.Placement.Follow)).Parent)
		return parent != nil && st.Tx.Wrote(parent)
	}
	return st.Tx != nil && (slices.ContainsFunc(st.Plan.Tables, st.Tx.Wrote) || slices.ContainsFunc(st.Plan.Accesses(), wroteParent))
}

// planDelegation returns nil if the statement should run on this node.
func (e *Execution) planDelegation(ctx context.Context) *outgoing {
	st, p := e.st, e.st.Plan.ExecutedPlan()
	always := st.Settings.Delegation == delegation.Always
	if !e.x.mayDelegate(st.Settings, st.Tx) || st.Tx != nil && !st.Tx.OfClient() || !canDelegate(st.Plan, st.Settings) ||
		st.Tx == nil && st.Settings.MaxStaleness != 0 && !mayWrite(p) || !always && !e.needsSeveralRounds() {
		return nil
	}
	routines := p.Routines.Any()
	if routines && (!e.mayDelegateRoutines() || st.Tx != nil && st.Settings.Calls.Alone) {
		return nil
	}
	if p.ReadsXmin && (routines || writesRows(p) || e.readsOwnWrites()) { // the other node does not know the transaction's revision
		return nil
	}
	partition, locality := e.expectedPartition(ctx)
	if partition == 0 && always {
		partition = st.Catalog().SlotPartition(0)
	}
	if partition == 0 {
		return nil
	}
	locks := mayWrite(p) || p.LocksRows || p.LockOf(p.Root.(*plan.Query).Stage) != nil
	if locks && st.Tx.ReadOnly() {
		return nil
	}
	// A query that needs only the transaction's writes can still read this node's replica.
	overlays := !locks && !e.validatesReads() && (routines && st.Tx != nil || e.readsOwnWrites())
	if ds := e.x.deps.Delegations; overlays && !always && st.Tx.Snapshot() == nil && ds.NodeFor(partition, false) == ds.Self() {
		return nil
	}
	out := &outgoing{needsLeader: locks || overlays || e.validatesReads(), commits: st.Tx == nil && mayWrite(p)}
	out.prefersLeader = readsDividedTable(p)
	out.Partition, out.Locality, out.Params = partition, cmp.Or(locality, st.Locality().ID()), st.Env.Params
	out.Isolation, out.Sampled = uint8(st.Settings.Isolation), st.Stats.Recording() != nil
	if st.Settings.HasRowLimit && !locks {
		out.timeout = rowLimitTimeout + 2*e.x.RoundTrip()
	}
	if !e.x.address(out, st.Settings, st.Tx) || out.Text == "" || out.CatalogVersion != e.startCatalog.Version {
		return nil
	}
	if st.Tx != nil && out.needsLeader {
		if out.Txn, out.Isolation = st.Tx.Lend(), uint8(st.Tx.Isolation()); out.Txn == nil {
			return nil
		}
	}
	return out
}

// delegate runs the statement on the node that has its rows, if that saves round trips. If done is false, the statement must
// still be executed.
func (e *Execution) delegate(ctx context.Context) (done bool, err error) {
	out := e.planDelegation(ctx)
	if out == nil {
		return false, nil
	}
	if n, inserts := e.st.Plan.ExecutedPlan().Root.(*plan.Insert); inserts && !e.st.Plan.Routines.Any() {
		if ok, err := e.writer.DrawSerials(ctx, n, out.Partition); !ok {
			return err != nil, err
		}
		out.Serials = e.st.Serials
	}
	reply, err := e.x.send(ctx, out)
	if reply == nil {
		return err != nil, err
	}
	if out.Txn != nil {
		if err := e.adoptChanges(ctx, reply.Txn); err != nil {
			return !errors.Is(err, delegation.ErrUnsuitable), err
		}
	}
	return true, e.adoptResult(reply)
}

func (e *Execution) adoptChanges(ctx context.Context, changes *delegation.TxnState) error {
	for _, g := range changes.Grants {
		if err := e.x.deps.Delegations.NoteLocks(changes.Owner, g.Partition); err != nil {
			return err
		}
	}
	return e.st.Tx.AdoptChanges(ctx, e.startCatalog, changes, e.x.dml.Checkers(e.st.Settings))
}

// adoptResult makes the reply the result of the execution, and returns the statement's error.
func (e *Execution) adoptResult(reply *delegation.Reply) error {
	st := e.st
	for _, g := range reply.Generated {
		st.Settings.NoteGenerated(g.Sequence, g.Value)
	}
	st.Settings.Session.LastUUIDTime = reply.LastUUIDTime
	st.Locality().NoteID(e.startCatalog, reply.Locality)
	st.Meter.Forget() // the delegate has charged the work
	st.Stats.RecordDelegated(int(reply.Partitions), int(reply.Rounds), reply.RowsRead)
	st.Stats.Recording().Add(&reply.Accesses)
	if e.failedRemotely = reply.Result.Err != nil; e.failedRemotely {
		return reply.Result.Err
	}
	bytes := 0
	for _, row := range reply.Result.Rows {
		bytes += len(row) + encodedRowOverhead
	}
	st.Held.ForceAdd(int64(bytes)) // the statement may have committed, so it must not fail
	st.Affected, st.Rows = reply.Result.Affected, &encodedRows{rows: reply.Result.Rows}
	return nil
}

// encodedRowOverhead is the size of a slice header.
const encodedRowOverhead = 24

// encodedRows is the result of a delegated statement.
type encodedRows struct {
	rows [][]byte
	row  []datum.Datum
}

func (r *encodedRows) Next(context.Context) (_ []datum.Datum, ok bool, err error) {
	if len(r.rows) == 0 {
		return nil, false, nil
	}
	r.row, err = datum.DecodeTuple(r.rows[0], r.row[:0])
	r.rows = r.rows[1:]
	return r.row, err == nil, err
}

func (r *encodedRows) Close() { r.rows = nil }

// Commit is tx.Commit for a session's transaction. If deferred checks are pending, it may delegate them with the commit.
func (x *Executor) Commit(ctx context.Context, tx *txn.Transaction, settings *stmt.Settings) error {
	if !tx.Deferred.AnyPending() || !x.mayDelegate(settings, tx) {
		return tx.Commit(ctx)
	}
	out := &outgoing{needsLeader: true, commits: true}
	if out.Txn, out.Partition = tx.LendForCommit(); out.Txn == nil {
		return tx.Commit(ctx)
	}
	for _, check := range out.Txn.Checks {
		out.key = max(out.key, uint64(check.Constraint))
	}
	out.Isolation, out.Sampled, out.Locality = uint8(tx.Isolation()), tx.Recording() != nil, tx.Locality.ID()
	if !x.address(out, settings, tx) || out.Text != "" {
		return tx.Commit(ctx)
	}
	defer tx.Rollback()
	reply, err := x.send(ctx, out)
	switch {
	case err != nil:
		return err
	case reply == nil:
		return tx.Commit(ctx)
	case reply.Result.Err != nil:
		return reply.Result.Err
	case out.Sampled:
		tx.Recording().Statement(settings.DescribeCommit(), &plan.Plan{}, tx.Catalog()).Add(&reply.Accesses)
	}
	tx.EndCommitted()
	return nil
}
