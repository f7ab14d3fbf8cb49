package txn

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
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
	if t.ended {
		return errors.New("txn: cannot commit a transaction that has ended")
	}
	defer t.end()
	if err := t.RunDeferred(ctx); err != nil {
		return err
	}
	err := t.checkIntact()
	switch t.bulk = t.newBulkCommit(); {
	case err != nil:
	case t.ChangesSchema():
		before := t.mgr.deps.Catalog.Catalog()
		if err = t.commitWithLockTimeout(ctx, t.Schema.commit); err == nil {
			t.Unlock() // withdrawing a claim also announces the change
			t.mgr.AnnounceSchemaChange(ctx, before)
		}
	case t.hasWrites():
		err = t.commitWithLockTimeout(ctx, t.commit)
	default: // its reads are already known to be consistent
		err = t.Locks.confirm(ctx)
	}
	if err != nil {
		return err
	}
	if t.sampled && t.recording != nil { // a statement's own transaction leaves this to the statement
		t.recording.Commit()
	}
	if t.bulk != nil {
		t.bulk.finish(ctx)
	}
	return nil
}

// RunDeferred fires the deferred triggers, and checks the deferred constraints and the colocated keys. It is the first step of
// Commit. After an error the transaction must be rolled back.
func (t *Transaction) RunDeferred(ctx context.Context) error {
	if t.failed != nil {
		return t.failed
	}
	if err := t.Triggers.fireDeferred(ctx, true); err != nil {
		return err
	}
	if err := t.Deferred.Check(ctx, true); err != nil {
		return err
	}
	return t.resolveSeparations(ctx)
}

// hasWrites reports whether the commit has rows to write, in memory or on disk.
func (t *Transaction) hasWrites() bool { return t.readWriteSet.Writes() > 0 || t.bulk != nil }

// commitWithLockTimeout calls commit under lock_timeout. A bulk load can take long without waiting for any lock, so
// with bulk loads the timeout applies only to acquiring their locks.
func (t *Transaction) commitWithLockTimeout(ctx context.Context, commit func(context.Context) error) error {
	if t.bulk == nil {
		ctx, stop := routing.WithLockTimeout(ctx, t.Locks.timeout)
		defer stop()
		return commit(ctx)
	}
	if err := t.bulk.lock(ctx); err != nil {
		return err
	}
	return commit(ctx)
}

func (t *Transaction) commit(ctx context.Context) error {
	if t.Locks.lost {
		return t.FailWithLostLocks()
	}
	t.Locks.awaitUnlocked()
	objects := t.readWriteSet.Objects()
	if t.BelowSerializable() {
		objects = t.readWriteSet.Written()
	}
	if err := t.Copies.prepare(ctx, objects); err != nil {
		return err
	}
	p, err := t.newRouter(ctx, nil, t.readWriteSet.InMemory(objects), t.readWriteSet.Ranges(), true)
	if err != nil {
		return err
	}
	defer func() {
		if len(p.assigned) > 0 { // release the temporary locations
			t.mgr.deps.Directory.Release(p.assigned)
		}
	}()
	for {
		if err := p.place(ctx); err != nil {
			return err
		}
		parts, err := p.buildParts(ctx)
		if err != nil {
			return err
		}
		if parts, err = t.Locks.attachGrants(ctx, parts); err != nil {
			return err
		}
		if parts, err = t.Copies.attach(ctx, parts); err != nil {
			return err
		}
		whole := &command.Transaction{Parts: parts, Owner: t.Locks.owner, Revision: t.revision}
		whole.UsesReserve = t.ChangesSchema() && t.readWriteSet.Writes() == 1 && t.bulk == nil
		var failed error
		if t.bulk != nil {
			t.bulk.attach(ctx, whole, &failed)
		}
		votes, err := t.transact(ctx, whole)
		if errors.Is(failed, errParticipantsChanged) {
			continue
		}
		if failed != nil {
			return failed
		}
		if err != nil {
			return err
		}
		done, err := p.processVotes(ctx, whole.Parts, votes)
		if err != nil {
			return err
		}
		if done {
			for _, v := range votes {
				t.committedAt = max(t.committedAt, v.Timestamp)
			}
			p.release()
			if len(t.Copies.changed) > 0 {
				t.mgr.referenceCommits.Add(1)
			}
			t.mgr.deps.Relocate(t.readWriteSet.RelocationCandidates())
			return nil
		}
	}
}

// transact makes one attempt to commit, and returns the votes.
func (t *Transaction) transact(ctx context.Context, whole *command.Transaction) ([]*command.Vote, error) {
	if commit := t.opts.DelegatedCommit; commit != nil {
		return []*command.Vote{{}}, commit(ctx, whole)
	}
	votes, err := t.mgr.deps.Partitions.Transact(ctx, whole)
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
			if o.Kind == command.EffectDelete && o.Revision != 0 && (b.Items[i].Version != 0 || !b.Table.Placement.Static) {
				ids = append(ids, o.ID)
			}
		}
	}
	if len(ids) > 0 {
		p.mgr.deps.Directory.Release(ids)
	}
}
