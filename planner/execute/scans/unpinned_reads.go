package scans

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

const (
	// maxUnpinnedKeys limits the keys that a statement reads without a snapshot.
	maxUnpinnedKeys = 16
	// maxComparedChanges limits the changes that a partition lists for the validation. More count as a conflict.
	maxComparedChanges = 1024
)

// unpinnedReads replaces a snapshot across Raft groups, which would delay writers, for reads of a few keys. It reads the
// latest states, so the results may be used only if unchanged returns true afterwards. Any other request fails with
// errNotAtHome.
type unpinnedReads struct {
	partitions txn.Partitions

	mu    sync.Mutex // guards the fields below
	keys  int
	reads []unpinnedRead // in the order in which they ended
}

type unpinnedRead struct {
	partition object.PartitionID
	spans     []command.Span
	index     uint64 // command.ChangeList.Index
	follows   int    // the number of reads that had ended when this one began
}

// Read implements routing.Snapshot.
func (u *unpinnedReads) Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	u.mu.Lock()
	u.keys += len(r.Targets) + len(r.Spans)
	keys, follows := u.keys, len(u.reads)
	u.mu.Unlock()
	if keys > maxUnpinnedKeys || len(r.Spans) > 0 && !r.Home {
		return nil, errNotAtHome
	}
	tracked := *r
	tracked.View.Track = true
	chunk, err := u.partitions.Read(ctx, p, &tracked)
	if err != nil || chunk.Rejection != nil {
		return chunk, err
	}
	read := unpinnedRead{partition: p, spans: slices.Clone(r.Spans), index: chunk.Changes.Index, follows: follows}
	for _, t := range r.Targets {
		read.spans = append(read.spans, command.ObjectSpan(t.ID))
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.reads = append(u.reads, read)
	return chunk, nil
}

// unchanged reports whether all reads were valid at one instant. No read may be in flight.
func (u *unpinnedReads) unchanged(ctx context.Context) bool {
	reads := u.reads
	if last := len(reads) - 1; last >= 0 && reads[last].follows == last { // its instant serves for all
		reads = reads[:last]
	}
	var changed atomic.Bool
	checks := routing.NewParallel(maxUnpinnedKeys)
	for _, read := range reads {
		checks.Go(ctx, func(ctx context.Context) {
			since := command.ChangeQuery{Index: read.index, MaxObjects: maxComparedChanges}
			got, err := u.partitions.Validate(ctx, read.partition, &command.ValidateRequest{Since: since})
			if err != nil || read.index == 0 || !got.Yes() || got.Changes.All || slices.ContainsFunc(got.Changes.Objects, read.dependsOn) {
				changed.Store(true)
			}
		})
	}
	checks.Wait()
	return !changed.Load()
}

func (r unpinnedRead) dependsOn(changed object.ID) bool {
	return changed.Key() == "" || slices.ContainsFunc(r.spans, func(s command.Span) bool { return s.Has(changed) })
}

// Evaluate implements routing.Snapshot.
func (*unpinnedReads) Evaluate(context.Context, object.PartitionID, *command.EvaluateRequest) (*command.EvaluateResult, error) {
	return nil, errNotAtHome
}

// Layout implements routing.Snapshot.
func (*unpinnedReads) Layout() object.PartitionID { return 0 }

// KeepAlive implements routing.Snapshot.
func (*unpinnedReads) KeepAlive(time.Duration) {}

// Close implements routing.Snapshot.
func (*unpinnedReads) Close() {}

// spansRaftGroups reports whether a snapshot of the sorted partitions would withhold writes.
func spansRaftGroups(snap *catalog.Snapshot, parts []object.PartitionID) bool {
	var first *catalog.Partition
	for i := range snap.Partitions {
		p := &snap.Partitions[i]
		switch _, wanted := slices.BinarySearch(parts, p.ID); {
		case !wanted:
		case first == nil:
			first = p
		case p.RaftGroup != first.RaftGroup:
			return true
		}
	}
	return false
}

// hasKeyedHomes reports whether the key alone names the partition that knows about each row of a table.
func hasKeyedHomes(t *catalog.Table) bool {
	return t.Placement.Static && !t.Grouped() && !t.Placement.Replicated
}

// suitsUnpinnedReads reports whether the statement is a repeatable query that would take a snapshot across Raft groups,
// although it reads only by unique keys and starts from a single one.
func (sc *Scanner) suitsUnpinnedReads() bool {
	p := sc.Plan.ExecutedPlan()
	query, ok := p.Root.(*plan.Query)
	if !ok || !p.HasMultipleReads() && (sc.Tx == nil || !sc.readsByIndex()) || sc.Tx.ValidatesReads() || sc.Settings.SnapshotAtStart ||
		sc.Plan.CallsVolatile || p.ReadsAndWrites() || p.LockOf(query.Stage) != nil {
		return false
	}
	single := false
	for _, scan := range p.Scans(query.Stage) {
		keys := scan.Access
		if keys.Entries != nil && keys.Index.Unique {
			keys = keys.Entries
		}
		// A partition cannot track the changes of the tables that it joins.
		if scan.Joined != nil || keys.All || !keys.IsPointLookup() || !hasKeyedHomes(scan.Table) || sc.Tx.Spilled(scan.Table) {
			return false
		}
		single = single || keys.IsSingleKey()
	}
	snap := sc.svc.deps.Catalog.Catalog()
	return single && spansRaftGroups(snap, snap.PartitionsOf(sc.Plan.Tables...))
}

// beginUnpinned is beginLocally for an attempt with unpinned set. An error of the statement also needs the validation,
// because inconsistent reads may have caused it.
func (sc *Scanner) beginUnpinned(ctx context.Context, r Runner) error {
	reads := &unpinnedReads{partitions: sc.svc.deps.Partitions}
	sc.Snapshot = sc.svc.deps.Txns.Snapshots.Wrap(reads)
	err := sc.beginLocally(ctx, r)
	if !errors.Is(err, errNotAtHome) && !reads.unchanged(ctx) {
		return cmp.Or(context.Cause(ctx), errNotAtHome)
	}
	return err
}
