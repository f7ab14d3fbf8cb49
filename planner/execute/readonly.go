package execute

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// A READ ONLY transaction, unless it is to read what is committed, reads one snapshot of all partitions, which is taken by its first
// statement and kept until its end. It notes nothing and checks nothing, so that no other
// transaction can make it fail.

// KeptSnapshot is the snapshot of a transaction, and of others that have imported it. Their
// statements do not end it.
type KeptSnapshot struct {
	Snapshot
	parts  []object.PartitionID
	users  atomic.Int32 // transactions
	single bool         // it is of one statement, which can be started over
}

// Close does nothing.
func (*KeptSnapshot) Close() {}

func (s *KeptSnapshot) leave() {
	if s.users.Add(-1) == 0 {
		s.Snapshot.Close()
	}
}

// Export returns the transaction's snapshot, which is taken where there is none yet; nil for
// a transaction that reads none. Others may import it before this one ends.
func (t *Transaction) Export(ctx context.Context) (*KeptSnapshot, error) {
	err := t.takeSnapshot(ctx)
	return t.snapshot, err
}

// Import has a READ ONLY transaction that has read nothing yet read another one's snapshot.
func (t *Transaction) Import(s *KeptSnapshot) {
	s.users.Add(1)
	t.snapshot = s
}

// takeSnapshot takes the snapshot, if the transaction is to read one: it cannot write any
// more, and has not begun to read.
func (t *Transaction) takeSnapshot(ctx context.Context) error {
	t.readsNewest = t.readsNewest || !t.readsOnly
	if t.readsNewest || t.opts.ReadCommitted || !t.Empty() {
		return nil
	}
	kept, err := t.x.keepSnapshot(ctx)
	if err != nil {
		return err
	}
	t.Import(kept)
	return nil
}

// keepSnapshot takes a snapshot of all partitions.
func (x *Executor) keepSnapshot(ctx context.Context) (*KeptSnapshot, error) {
	snap := x.deps.Catalog.Catalog()
	if len(snap.Partitions) == 0 {
		return nil, errNotFormed()
	}
	kept := &KeptSnapshot{}
	for i := range snap.Partitions {
		kept.parts = append(kept.parts, snap.Partitions[i].ID)
	}
	s, err := x.snapshot(ctx, kept.parts)
	if err != nil {
		return nil, err
	}
	s.Keep(x.cfg.SnapshotAge)
	kept.Snapshot = s
	return kept, nil
}

// takeSnapshot decides what state the statement reads. One with several scans outside of a
// transaction takes a snapshot for all of them, and so does each of READ COMMITTED; another
// transaction sees to it that all that it reads is of one state.
func (e *Execution) takeSnapshot(ctx context.Context) error {
	if e.tx != nil && e.tx.snapshot != nil {
		e.snapshot = e.tx.snapshot
		return nil
	}
	if !e.plan.ReadsSeveral() && !e.readsByIndex() && !e.settings.SnapshotAtStart {
		return nil
	}
	return e.takeInstant(ctx)
}

// takeInstant has all scans from now on read one state. The statement has read nothing before, or has such a state.
func (e *Execution) takeInstant(ctx context.Context) error {
	if e.snapshot != nil || e.tx != nil && !e.tx.opts.ReadCommitted || e.tx == nil && e.settings.MaxStaleness > 0 {
		return nil
	}
	kept, err := e.x.keepSnapshot(ctx)
	if err != nil {
		return err
	}
	kept.single = true
	kept.users.Add(1)
	e.snapshot = kept
	return nil
}

// leaveInstant has scans from now on read the newest state.
func (e *Execution) leaveInstant() {
	if e.snapshot != nil && e.snapshot.single {
		e.snapshot.leave()
	}
	e.snapshot = nil
}

// snapshotOf is the state that scans of a table read; nil: the newest. Nobody else writes a session's temporary tables,
// so a READ ONLY transaction may write them, and sees what it has written.
func (e *Execution) snapshotOf(t *catalog.Table) *KeptSnapshot {
	if e.snapshot == nil || !e.snapshot.single && e.tx != nil && e.tx.Catalog().Temporary(t) {
		return nil
	}
	return e.snapshot
}

// readsByIndex reports whether the statement reads entries of a global index, and then their rows.
func (e *Execution) readsByIndex() bool {
	_, query := e.plan.Root.(*plan.Query)
	return query && e.plan.ByGlobalIndex() || e.plan.ReadsEntries
}

// inSnapshot is what a scan of the transaction's snapshot reads. Objects may have moved
// since it was taken, and nobody knows any more where they were: they are looked for as
// ranges are, in their static home or in all partitions.
func (e *Execution) inSnapshot(t *catalog.Table, o plan.Objects) plan.Objects {
	if len(o.IDs) == 0 {
		return o
	}
	snap := e.x.deps.Catalog.Catalog()
	together := func(a, b object.ID) bool {
		if t.Grouped() {
			return t.DirectoryID(a) == t.DirectoryID(b)
		}
		return snap.Home(t, a).Partition == snap.Home(t, b).Partition
	}
	out := plan.Objects{Home: t.Placement.Static || t.Grouped()}
	for _, id := range o.IDs {
		out.Spans = append(out.Spans, command.Span{Start: id, End: id + "\x00"})
		out.Home = out.Home && together(id, o.IDs[0])
	}
	return out
}

// lostSnapshot is the error of a read of the transaction's snapshot. Starting the statement
// over would not help; nor, where the partition has no majority, starting the transaction over.
func (r *scanRows) lostSnapshot(ctx context.Context, p object.PartitionID, err error) error {
	var again *restart
	switch {
	case errors.Is(err, errPinned):
		return errTableChanged(r.table.Name)
	case errors.As(err, &again):
		another, err := r.x.snapshot(ctx, []object.PartitionID{p})
		if err == nil {
			another.Close()
		} else if !errors.As(err, &again) {
			return err
		}
		return pgerror.New(pgerror.SerializationFailure, "the snapshot of the transaction is lost").
			WithDetail("A node that held a part of it has ended, or could not be reached.").WithHint(retryHint)
	}
	return err
}
