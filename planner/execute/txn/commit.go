package txn

import (
	"cmp"
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// Commit applies the transaction's writes atomically, provided that the data it read is unchanged at that instant.
// It always ends the transaction. A transaction without writes sends nothing, except to verify locks that the
// client relies on. Possible errors include:
//
//   - 40001: the transaction did not take effect and never will.
//   - 40003: the outcome is unknown.
//   - 23503: a deferred foreign key is violated.
//   - The cause of ctx, if ctx ended before anything was sent.
func (t *Transaction) Commit(ctx context.Context) error {
	if t.state.Ended {
		return errors.New("txn: cannot commit a transaction that has ended")
	}
	// The locks are released last, because the partitions check at commit that they are still held.
	defer t.end()
	// Deferred work may write rows, spill them and change the schema, so the kind of commit is chosen only afterwards. The
	// writes are still buffered. If this node crashes now, the leaders merely revoke its locks.
	if err := t.RunDeferred(ctx); err != nil {
		return err
	}
	// The change list may make the transaction spill, and a spilled message would lose its rank. The messages therefore come last.
	if err := t.writeChangeList(ctx); err != nil {
		return err
	}
	if err := t.writeMessages(ctx, true); err != nil {
		return err
	}
	for _, table := range t.rekeyed {
		defer t.mgr.KeyChanges.BeginCommit(table)()
	}
	err := t.state.CheckIntact()
	c := t.newCommitter()
	// A transaction that has only read has no effect that a table lock could protect, unless its client has asked for one.
	if err == nil && (t.ChangesSchema() || c.hasWrites() || t.Locks.ClientRelies()) {
		err = t.Locks.VerifyLeases(ctx)
	}
	switch {
	case err != nil:
	case t.ChangesSchema():
		before := t.mgr.deps.Catalog.Catalog()
		if err = c.withLockTimeout(ctx, c.commitSchema); err == nil {
			t.Unlock() // withdrawing a claim also announces the change
			t.mgr.Locks.AnnounceSchemaChange(ctx, before)
		}
	case c.hasWrites():
		err = c.withLockTimeout(ctx, c.commitRows)
	default: // its reads are already known to be consistent
		err = t.Locks.Confirm(ctx)
	}
	if err != nil {
		return err
	}
	// The transaction is committed, so no later step may return an error. After a crash here, the oracle misses some
	// hints, and the leaders finish the index builds of a bulk load themselves.
	if t.sampled && t.recording != nil { // a statement's own transaction leaves this to the statement
		t.recording.Commit()
	}
	if c.bulk != nil {
		t.Unlock()
		c.bulk.finish(ctx)
	}
	t.reportChanges()
	return nil
}

// RunDeferred fires the deferred triggers, and checks the deferred constraints and the colocated keys. It is the first step of
// Commit. After an error the transaction must be rolled back.
func (t *Transaction) RunDeferred(ctx context.Context) error {
	if t.state.Err() != nil {
		return t.state.Err()
	}
	// Triggers come first, because their writes add checks. Separations come last, because the checks move orphans to their
	// parents.
	if err := t.Triggers.FireDeferred(ctx, true); err != nil {
		return err
	}
	if err := t.Deferred.Check(ctx, true); err != nil {
		return err
	}
	return t.Separations.resolve(ctx)
}

// committer runs one commit.
type committer struct {
	mgr      *Manager
	opts     *Options
	state    *txnstate.State
	catalogs *txnstate.Catalogs
	memory   *txnstate.Memory
	locks    *locking.Rows
	tables   *locking.Tables
	buffer   *Buffer
	schema   *SchemaChanges
	changes  *ChangeList
	revision object.Revision // see Transaction.ChooseRevision

	bulk        *bulkCommit            // nil if there are no spilled writes
	originals   []*rwset.TrackedObject // the changed objects of reference tables; set by prepareCopies
	committedAt hlc.Timestamp          // of the rows, unless the commit was delegated
}

func (t *Transaction) newCommitter() committer {
	return committer{
		mgr: t.mgr, opts: &t.opts, state: &t.state, catalogs: &t.catalogs, memory: &t.Memory, locks: &t.Locks, tables: &t.tables,
		buffer: &t.Buffer, schema: &t.Schema, changes: &t.Changes, revision: t.revision, bulk: t.Buffer.newBulkCommit(),
	}
}

// hasWrites reports whether the commit has rows to write, in memory or on disk.
func (c *committer) hasWrites() bool { return c.state.Set.Writes() > 0 || c.bulk != nil }

// quickCommitBytes is the size of a read/write set up to which a commit takes a negligible time, unless it waits.
const quickCommitBytes = 256 << 10

// withLockTimeout calls commit under lock_timeout. A large commit can take long without waiting for any lock, so the
// timeout then applies only to acquiring its locks (see command.Transaction.LockTimeout).
func (c *committer) withLockTimeout(ctx context.Context, commit func(context.Context) error) error {
	switch {
	case c.bulk != nil:
		if err := c.lockSpilled(ctx); err != nil {
			return err
		}
	case c.state.Set.Bytes() <= quickCommitBytes || c.opts.DelegatedCommit != nil:
		ctx, stop := routing.WithLockTimeout(ctx, c.locks.Timeout())
		defer stop()
		return commit(ctx)
	}
	return commit(ctx)
}

// commitRows sends the read/write set to the partitions, until they commit it or reject it for good.
func (c *committer) commitRows(ctx context.Context) error {
	owner, err := c.locks.BeginCommit()
	if err != nil {
		return err
	}
	objects := c.state.Set.Objects()
	if !c.state.Serializable {
		// The other reads need no validation. The lock grants cover those that the transaction relies on.
		objects = c.state.Set.Written()
	}
	if err := c.prepareCopies(ctx, objects); err != nil {
		return err
	}
	p, err := c.buffer.newRouter(ctx, nil, c.state.Set.InMemory(objects), c.state.Set.Ranges(), true)
	if err != nil {
		return err
	}
	defer func() {
		if len(p.assigned) > 0 { // release the temporary locations
			c.mgr.deps.Directory.Release(p.assigned)
		}
	}()
	// Each round is a new atomic attempt. One that is rejected has no effect in any partition, now or later, so the next one
	// can send the same writes to other locations.
	for {
		ctx := p.wait.Attempt(ctx)
		// Unless placement is static, the oracle must know a new object's location before the object exists, or no reader
		// could find it. A crash after this step leaves a directory entry without an object, which reads as an absent row.
		if err := p.place(ctx); err != nil {
			return err
		}
		parts, err := p.buildParts(ctx)
		if err != nil {
			return err
		}
		// The grants travel with the writes. After a separate check, a lock could be lost before the commit. They are read
		// again in each round, because a new leader may have replaced them.
		if parts, err = c.locks.AttachGrants(ctx, parts); err != nil {
			return err
		}
		if parts, err = c.attachCopies(ctx, parts); err != nil {
			return err
		}
		whole := &command.Transaction{Parts: parts, Owner: owner, Revision: c.revision, LockTimeout: c.locks.Timeout()}
		writesOnlyDecision := c.catalogs.Changed() && c.state.Set.Writes() == 1+c.buffer.pieces && c.bulk == nil // as for TRUNCATE on a full disk
		whole.UsesReserve = writesOnlyDecision
		var failed error
		if c.bulk != nil {
			c.bulk.attach(ctx, whole, &failed)
		}
		// The commit point is inside this call. If this node crashes during it, the participants' logs determine the outcome
		// (see package partitions/commit).
		votes, err := c.transact(ctx, whole)
		if errors.Is(failed, errParticipantsChanged) {
			continue
		}
		// An error ends the commit. Unlike a rejection, it may leave the outcome unknown, and another round would then
		// conflict with this transaction's own writes.
		done := false
		if err = cmp.Or(failed, err); err == nil {
			done, err = p.processVotes(ctx, whole.Parts, votes)
		}
		if err := c.resolveClaim(ctx, err); err != nil {
			return err
		}
		if done {
			for _, v := range votes {
				c.committedAt = max(c.committedAt, v.Timestamp)
			}
			// The oracle keeps the entries of objects that exist, so an earlier release would do nothing. A crash before
			// this step leaves directory entries without objects.
			p.release()
			if len(c.originals) > 0 {
				c.mgr.referenceCommits.Add(1)
			}
			c.mgr.deps.Relocate(c.state.Set.RelocationCandidates())
			return nil
		}
	}
}

// transact makes one attempt to commit, and returns the votes.
func (c *committer) transact(ctx context.Context, whole *command.Transaction) ([]*command.Vote, error) {
	if commit := c.opts.DelegatedCommit; commit != nil {
		return []*command.Vote{{}}, commit(ctx, whole)
	}
	votes, err := c.mgr.deps.Partitions.Transact(ctx, whole)
	if err != nil {
		return nil, routing.WriteError(ctx, err)
	}
	return votes, nil
}

// release notifies the oracle of deleted ids, so that it can drop their directory entries.
func (p *rwsetRouter) release() {
	var ids []object.ID
	for _, b := range p.tables {
		if b.Table.Grouped() {
			continue
		}
		for i, o := range b.objects {
			deletesStored := o.Kind == command.EffectDelete && o.Revision != 0
			hasDirectoryEntry := b.Items[i].Version != 0 || !b.Table.Placement.Static
			if deletesStored && hasDirectoryEntry {
				ids = append(ids, o.ID)
			}
		}
	}
	if len(ids) > 0 {
		p.mgr.deps.Directory.Release(ids)
	}
}
