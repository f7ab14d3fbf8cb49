package constraint

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// This file keeps the entries of unique indexes out of the commits of their rows. See "Claims" in ../DESIGN.md.

// leavesClaim reports whether the entry of a row that the statement has written should stay out of the commit.
func (ce *Enforcer) leavesClaim(n *globalindex.Index, id object.ID, values []datum.Datum) bool {
	snap, set := ce.Catalog(), ce.Tx.ReadWriteSet()
	if len(snap.Partitions) == 1 || !n.HasClaims() || n.Def.Building || n.Def.Deferrable || ce.Tx.ChangesSchema() || !snap.Cluster.Has(format.Claims) {
		return false
	}
	if _, written := set.OwnWrite(id); written {
		return false
	}
	rowID, err := n.RowOf(values)
	row, written := set.OwnWrite(rowID)
	if err != nil || !written || !ce.Tx.Locks.CanGuardClaim(row.Partition, rowID) {
		return false
	}
	ofRow, ofEntry := snap.Partition(row.Partition), snap.Partition(snap.Home(n.EntryTable, id).Partition)
	if ofRow == nil || ofEntry == nil || ofRow.ID == ofEntry.ID {
		return false
	}
	// The partitions of one Raft group commit in one log entry, but a delegate commits in only one partition.
	savesWork := ofRow.RaftGroup != ofEntry.RaftGroup || ce.Tx.CommitsAsDelegate()
	return savesWork && ce.Settings.Rules.Apply(rule.Claim)
}

// forgetEntries drops the reads of the claims that deleted rows have left, so that their partitions need not validate them. If they
// only led the statement to those rows, the validation of the rows implies theirs.
func (ce *Enforcer) forgetEntries(left map[object.ID]bool) {
	if len(left) == 0 || !ce.Tx.SingleStatement() {
		return
	}
	if only, _, _ := ce.Plan.OnlyAccess(); only != nil {
		ce.Tx.ReadWriteSet().ForgetObjects(rwset.ReadMark{}, func(id object.ID) bool { return !left[id] })
	}
}

// makesClaim is leavesClaim for an inserted row. The transaction's snapshot would lack the claim, and its earlier reads would conflict
// with it. If the transaction has replaced a committed row, others would take the claim for dead.
func (ce *Enforcer) makesClaim(n *globalindex.Index, id object.ID, values []datum.Datum) bool {
	set := ce.Tx.ReadWriteSet()
	if row, err := n.RowOf(values); err != nil || !set.Creates(row) {
		return false
	}
	ofEntries := func(r *rwset.TrackedRange) bool { return r.Table == n.EntryTable.ID }
	hasRead := ce.Tx.ValidatesReads() && (set.Object(id) != nil || slices.ContainsFunc(set.Ranges(), ofEntries))
	return !hasRead && ce.Tx.Isolation() != txn.RepeatableRead && ce.leavesClaim(n, id, values)
}

// clearClaims is called if some of the entries that the statement must create exist. It fails if another row has one of the keys.
// Otherwise it deletes the claims, or waits for the writers of their rows, and the caller tries again. Before it waits, it releases
// the locks taken after Count returned since.
func (ce *Enforcer) clearClaims(ctx context.Context, n *globalindex.Index, ids []object.ID, values scans.Entries, since int) error {
	wait := ce.writer.LockWait()
	claims, live, err := ce.lockClaims(ctx, n, ids, wait)
	blocked := locking.WouldWait(err) && wait == command.LockWaits && claims != nil
	if blocked { // the writer of a row may need its entry next
		if err := ce.Tx.Locks.UnlockOthers(ctx, since, nil); err != nil {
			return err
		}
		live, err = ce.scanner.CheckEntries(ctx, n, claims, wait)
	}
	if err != nil {
		return err
	}
	for _, id := range ids {
		// A claim of the new row itself is left from an earlier row with the same ID, and another transaction may be deleting it.
		if live[id] != nil && !n.SameRow(live[id], values[id]) {
			return n.Duplicate(values[id], ce.Env.Format)
		}
	}
	if blocked {
		return nil
	}
	return ce.writeEntries(ctx, command.Delete, n, slices.Collect(maps.Keys(claims)), nil)
}

// lockClaims locks entries, and returns those that exist and those that are live. It does not wait for their rows. If that is the
// error, it still returns the existing entries.
//
// The entry is locked before its row is checked. If the row then exists with another key, or is absent and unlocked, the claim is dead
// for good. Its author can no longer commit, and any later writer of the key must replace the entry, and thus wait for this lock.
func (ce *Enforcer) lockClaims(ctx context.Context, n *globalindex.Index, ids []object.ID, wait command.LockWaitPolicy) (claims, live scans.Entries, err error) {
	if claims, err = ce.scanner.LockAndRead(ctx, n.EntryTable, n.RowColumns(), ids, command.Create.WriteLock(), wait); err != nil {
		return nil, nil, err
	}
	if planted.Is(planted.StolenClaim) {
		live, err = ce.scanner.LiveEntries(ctx, n, claims)
		return claims, live, err
	}
	live, err = ce.scanner.CheckEntries(ctx, n, claims, command.LockFails)
	return claims, live, err
}

// DeleteDeadClaims deletes those of the given entries that are not live, and counts both kinds. It fails with an error for which
// locking.WouldWait is true if another transaction is writing one of the rows.
func (ce *Enforcer) DeleteDeadClaims(ctx context.Context, n *globalindex.Index, ids []object.ID) (dead, live int, _ error) {
	claims, kept, err := ce.lockClaims(ctx, n, ids, ce.writer.LockWait())
	if err != nil {
		return 0, 0, err
	}
	ids = slices.DeleteFunc(slices.Collect(maps.Keys(claims)), func(id object.ID) bool { return kept[id] != nil })
	return len(ids), len(kept), ce.writeEntries(ctx, command.Delete, n, ids, nil)
}
