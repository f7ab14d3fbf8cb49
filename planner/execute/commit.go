package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Commit makes what was written take effect, at one instant, if all that was read
// is unchanged at that instant. The error is 40001: nothing took effect and nothing
// will; 40003: that is unknown; 23503: a deferred foreign key is broken; or why ctx ended
// before anything was sent. It ends
// the transaction in any case. A transaction that has written nothing sends nothing, but where
// the client relies on locks it asks whether they stand.
func (t *Transaction) Commit(ctx context.Context) error {
	if t.ended {
		return internalError("a transaction that has ended is committed")
	}
	defer t.end()
	if t.failed != nil {
		return t.failed
	}
	if err := t.checkDeferred(ctx, true); err != nil {
		return err
	}
	var err error
	switch {
	case t.ChangesSchema():
		err = t.awaitingLocks(ctx, t.commitSchema)
	case t.print.Writes() > 0 || !t.loads.none():
		err = t.awaitingLocks(ctx, t.commit)
	default: // what it has read was of one state
		err = t.confirmLocks(ctx)
	}
	if err != nil {
		return err
	}
	if len(t.touches) > 0 {
		t.x.deps.Trace.Touched(t.touches)
	}
	return nil
}

// awaitingLocks calls commit within lock_timeout. Loads take long though they wait for nobody: only their locks have to be got in time.
func (t *Transaction) awaitingLocks(ctx context.Context, commit func(context.Context) error) error {
	if t.loads.none() {
		ctx, stop := lockTime(ctx, t.lockTime)
		defer stop()
		return commit(ctx)
	}
	if err := t.lockLoads(ctx); err != nil {
		return err
	}
	return commit(ctx)
}

func (t *Transaction) commit(ctx context.Context) error {
	if t.locks.upholds && t.locks.lost {
		return t.LocksLost()
	}
	t.locks.awaitUnlocked()
	objects := t.print.Objects()
	if t.opts.ReadCommitted {
		objects = t.print.Written()
	}
	p, err := t.propose(ctx, nil, objects, t.print.Ranges(), true)
	if err != nil {
		return err
	}
	defer func() {
		if len(p.assigned) > 0 { // they live nowhere again
			t.x.deps.Directory.Release(p.assigned)
		}
	}()
	for {
		if err := p.place(ctx); err != nil {
			return err
		}
		shares, err := p.shares(ctx)
		if err != nil {
			return err
		}
		whole := &command.Transaction{Parts: t.relying(shares), Owner: t.locks.owner}
		var failed error
		if !t.loads.none() {
			t.addLoads(ctx, whole, &failed)
		}
		votes, err := t.x.deps.Partitions.Transact(ctx, whole)
		if failed != nil {
			return failed
		}
		if err != nil {
			return unanswered(ctx, err)
		}
		done, err := p.take(ctx, whole.Parts, votes)
		if err != nil {
			return err
		}
		if done {
			p.release()
			t.x.replacer.add(t.print.Replaced())
			return nil
		}
	}
}

// release tells the oracle of ids that are given up by deletes.
func (p *proposal) release() {
	var ids []object.ID
	for _, b := range p.tables {
		if b.table.Grouped() {
			continue
		}
		for i, o := range b.objects {
			if o.Kind == command.EffectDelete && o.Revision != 0 && (b.items[i].Version != 0 || !b.table.Placement.Static) {
				ids = append(ids, o.ID)
			}
		}
	}
	if len(ids) > 0 {
		p.x.deps.Directory.Release(ids)
	}
}
