package txn

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// ReadView keeps all reads of a transaction on one consistent state. It either holds a snapshot, or records the
// reads in the read/write set and validates them.
type ReadView struct {
	mgr      *Manager
	opts     *Options
	state    *txnstate.State
	catalogs *txnstate.Catalogs
	memory   *txnstate.Memory
	locks    *locking.Rows
	tables   *locking.Tables
	buffer   *Buffer

	// catalogVersion is the version of the node's catalog when the latest statement began.
	catalogVersion uint64
	// neverWrites is true if the transaction is read-only and cannot become writable again. If it is set before the
	// first statement, all statements read the snapshot below.
	neverWrites bool
	snapshot    *snapshots.Snapshot
	// beganWritable is true once a statement has started while neverWrites was false, after which a serializable
	// transaction must not take a snapshot. An empty read set does not prove that no statement has started, because a cursor
	// may not have read anything yet.
	beganWritable bool
	snapshotIsolation
	routines routineState
	// catalog is the state that the system relations show, or nil before the first read. It no longer changes once
	// catalogQueried is true.
	catalog        *catalog.Snapshot
	catalogQueried bool
}

// ViewOf returns the View for reading a batch: the transaction's own writes and the earlier reads to validate. All
// batches of a partition are read from one snapshot, so only the last one carries the validation.
func (rv *ReadView) ViewOf(ctx context.Context, batch routing.Batch, targets []command.Target) (v command.StateView, err error) {
	v = command.StateView{Overlay: rv.state.Set.OverlayOf(targets), Track: rv.state.Serializable}
	switch err = rv.state.CheckIntact(); {
	case err != nil, !v.Track:
	case batch.More:
		rv.state.Set.MarkPending(batch.Partition, targets)
	default:
		v.Checks, v.Since, err = rv.state.Set.ChecksForObjects(ctx, batch.Partition, targets)
	}
	return v, err
}

// RangeView returns the command.StateView for reading key ranges in partition p, with the earlier reads to validate but
// without the overlay. The argument objects must be true if the caller will call NoteRead for each object found in the
// ranges.
func (rv *ReadView) RangeView(ctx context.Context, p object.PartitionID, objects bool) (v command.StateView, err error) {
	if rv.state.Serializable {
		v.Track = true
		v.Checks, v.Since, err = rv.state.Set.ChecksForRanges(ctx, p, objects)
	}
	return v, err
}

// RecordChanges processes a partition's report of the changes that may affect the transaction's earlier reads
// there.
func (rv *ReadView) RecordChanges(p object.PartitionID, changes *command.ChangeList) {
	if rv.state.Serializable {
		rv.state.Set.RecordChanges(p, changes)
	}
}

// NoteRead adds an object, and the columns of it that were used, to the read set.
func (rv *ReadView) NoteRead(table *catalog.Table, it *routing.Item, revision object.Revision, used command.UsedColumns) error {
	if it.OwnWrite {
		return nil
	}
	if !rv.buffer.trackRead(table) {
		return rv.state.Fail(txnstate.ErrTableChanged(table.Name))
	}
	if !rv.state.Serializable {
		rv.state.Set.Reread(it.ID, it.Place(), revision)
	} else if !rv.state.Set.Read(it.ID, it.Place(), revision, used) {
		return rv.buffer.FailWithConflict(&command.Conflict{ID: it.ID, Table: table.ID})
	}
	return rv.memory.CheckSize()
}

// NoteRange adds key ranges to the read set. It returns false if they were read before and have changed.
func (rv *ReadView) NoteRange(table *catalog.Table, r *rwset.TrackedRange, whole bool) bool {
	return !rv.state.Serializable || rv.buffer.trackRead(table) && rv.state.Set.AddRange(r, whole)
}

// FinishRead validates, after a read, that all reads of the transaction are from one consistent state. parts lists
// the partitions that are up to date as of this read, because they reported their changes or are known to have
// none.
func (rv *ReadView) FinishRead(ctx context.Context, stats *routing.Stats, parts []object.PartitionID) error {
	_, err := rv.Advance(ctx, stats, parts)
	return err
}

// Advance is like FinishRead, for a caller that will read more data from the same instant as its last read. The
// boolean result is true if the read set could be validated only at a later instant. The earlier reads are then not
// proven to have been valid at the caller's instant.
func (rv *ReadView) Advance(ctx context.Context, stats *routing.Stats, parts []object.PartitionID) (later bool, err error) {
	if err := rv.memory.Charge(ctx); err != nil || !rv.state.Serializable {
		return false, err
	}
	rv.state.Set.AdvanceReadView()
	if later, err = rv.validate(ctx, stats, parts); err == nil {
		rv.state.Set.MarkConsistent(rv.catalogVersion)
	}
	return later, err
}

// FinishPointRead is like FinishRead, for objects that were read by id. It also adds the ids without a location to
// the read set. Other partitions are not contacted if a single partition answered and its data is no newer than the
// transaction's read view. For validGrant, see FullyLockedPartitions.
func (rv *ReadView) FinishPointRead(ctx context.Context, tr *routing.Tracker, batches []routing.Batch, validGrant command.LockGrant) error {
	for i := range tr.Items {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		if it := &tr.Items[i]; it.NoLocation {
			if err := rv.NoteRead(tr.Table, it, 0, command.UsedColumns{}); err != nil {
				return err
			}
		}
	}
	if !rv.state.Serializable || len(batches) == 1 && rv.state.Set.IsConsistent(rv.mgr.deps.Catalog.Catalog().Version) {
		return rv.memory.Charge(ctx)
	}
	return rv.FinishRead(ctx, tr.Stats, append(routing.PartitionsOf(batches), rv.locks.FullyLockedPartitions(validGrant)...))
}

// maxValidations limits the rounds of validation before falling back to a snapshot.
const maxValidations = 5

// validate proves that there was one instant at which all reads of the transaction were valid. It tries a series of
// candidate instants. The argument held lists partitions that have just been read at a common instant, and that
// instant is the first candidate.
//
// The candidate is accepted if the other partitions report no relevant changes. A partition may instead report a
// change to data that still compares equal to the earlier read. Such data may have changed and changed back, so it
// may have differed at the candidate instant. The time of the comparison then becomes the candidate, and the other
// partitions are asked again. An object with an unchanged revision cannot have differed, so it needs no new
// candidate.
//
// If some ids have no location, the oracle is asked before the partitions, and the time of its answer is the
// candidate.
//
// The boolean result is true if the accepted instant is later than the first candidate.
func (rv *ReadView) validate(ctx context.Context, stats *routing.Stats, held []object.PartitionID) (later bool, err error) {
	inDoubt := rv.state.Set.InDoubt()
	if inDoubt {
		held, later = nil, true
	}
	for range maxValidations {
		u := rv.state.Set.PendingValidation(held, inDoubt)
		if len(u.Objects)+len(u.Partitions) == 0 {
			return later, nil
		}
		if err := rv.compare(ctx, stats, &u); err != nil {
			return false, err
		}
		later = later || len(u.MayHaveReverted) > 0
		switch nowInDoubt := rv.state.Set.InDoubt(); {
		case len(u.MayHaveReverted) == 0:
			held, inDoubt = slices.Concat(held, u.Partitions), false
		case len(u.MayHaveReverted) == 1 && !nowInDoubt:
			held, inDoubt = u.MayHaveReverted, false
		default:
			held, inDoubt = nil, nowInDoubt
		}
	}
	return true, rv.compareInSnapshot(ctx, stats)
}

// compare asks partitions which objects have changed, and checks that the reads that those changes may affect are
// still valid.
func (rv *ReadView) compare(ctx context.Context, stats *routing.Stats, u *rwset.PendingValidation) error {
	p, err := rv.buffer.newRouter(ctx, stats, u.Objects, u.Ranges, false)
	if err != nil {
		return err
	}
	for {
		ctx := p.wait.Attempt(ctx)
		if err := p.place(ctx); err != nil {
			return err
		}
		parts, err := p.buildParts(ctx)
		if err != nil {
			return err
		}
		questions := make([]command.ValidateRequest, len(parts), len(parts)+len(u.Partitions))
		for i := range parts {
			questions[i].Part = parts[i].Part
		}
		at := make([]int, len(u.Partitions)) // index in questions for each of u.Partitions
		for n, p := range u.Partitions {
			i := slices.IndexFunc(parts, func(s command.ParticipantPart) bool { return s.Partition == p })
			if i < 0 {
				i = len(parts)
				parts = append(parts, command.ParticipantPart{Partition: p})
				questions = append(questions, command.ValidateRequest{})
			}
			at[n] = i
			questions[i].Since = u.Since[n]
		}
		answers, err := rv.validateParts(ctx, parts, func(ctx context.Context, i int) (*command.ValidateResult, error) {
			return rv.mgr.deps.Partitions.Validate(ctx, parts[i].Partition, &questions[i])
		})
		if err != nil {
			return err
		}
		if done, err := p.processVotes(ctx, parts, votesOf(answers)); err != nil {
			return err
		} else if !done {
			continue
		}
		for n, p := range u.Partitions {
			// The changes are recorded only after all partitions have agreed. After a redirect, the next round asks for the
			// same ones.
			rv.state.Set.RecordChanges(p, &answers[at[n]].Changes)
		}
		return nil
	}
}

// compareInSnapshot compares the whole read set with one snapshot.
func (rv *ReadView) compareInSnapshot(ctx context.Context, stats *routing.Stats) error {
	p, err := rv.buffer.newRouter(ctx, stats, rv.state.Set.Objects(), rv.state.Set.Ranges(), false)
	if err != nil {
		return err
	}
	for {
		ctx := p.wait.Attempt(ctx)
		if err := p.place(ctx); err != nil {
			return err
		}
		participants, err := p.buildParts(ctx)
		if err != nil {
			return err
		}
		parts := make([]object.PartitionID, len(participants))
		for i := range participants {
			parts[i] = participants[i].Partition
		}
		snapshot, err := rv.mgr.deps.Partitions.Snapshot(ctx, parts)
		if err != nil {
			return routing.ReadError(ctx, err)
		}
		answers, err := rv.validateParts(ctx, participants, func(ctx context.Context, i int) (*command.ValidateResult, error) {
			return validateIn(ctx, snapshot, &participants[i])
		})
		snapshot.Close()
		if err != nil {
			return err
		}
		if done, err := p.processVotes(ctx, participants, votesOf(answers)); err != nil {
			return err
		} else if !done {
			continue
		}
		for i, p := range parts {
			rv.state.Set.RecordChanges(p, &answers[i].Changes)
		}
		return nil
	}
}

// validateIn compares one partition's part of the read set with a snapshot, using a read without targets.
func validateIn(ctx context.Context, snapshot routing.Snapshot, s *command.ParticipantPart) (*command.ValidateResult, error) {
	if len(s.Part.Tables) == 0 {
		return &command.ValidateResult{}, nil
	}
	first := s.Part.Tables[0]
	chunk, err := snapshot.Read(ctx, s.Partition, &command.Read{
		Table: first.Table, Schema: first.Schema, Limit: -1, View: command.StateView{Track: true, Checks: &s.Part},
	})
	if err != nil {
		return nil, err
	}
	return &command.ValidateResult{
		Vote: command.Vote{Rejection: chunk.Rejection, Err: chunk.Err, Conflict: chunk.Conflict}, Changes: chunk.Changes,
	}, nil
}

func votesOf(answers []*command.ValidateResult) []*command.Vote {
	votes := make([]*command.Vote, len(answers))
	for i, a := range answers {
		votes[i] = &a.Vote
	}
	return votes
}

// maxInlineObjects is the number of objects that can be compared in less time than it takes to start a goroutine.
const maxInlineObjects = 16

// validateParts calls compare for each part. The calls run in parallel, except for small parts of local partitions.
func (rv *ReadView) validateParts(ctx context.Context, parts []command.ParticipantPart, compare func(context.Context, int) (*command.ValidateResult, error)) ([]*command.ValidateResult, error) {
	answers, errs := make([]*command.ValidateResult, len(parts)), make([]error, len(parts))
	one := func(ctx context.Context, i int) {
		defer rv.mgr.router.RecoverPanic(&errs[i])
		answers[i], errs[i] = compare(ctx, i)
	}
	var others *routing.Parallel
	for i := range parts {
		switch s := &parts[i]; {
		case i == len(parts)-1:
			others.Last(ctx, func(ctx context.Context) { one(ctx, i) })
		case len(s.Part.Effects) <= maxInlineObjects && len(s.Part.Ranges) == 0 && rv.mgr.deps.Partitions.LeadsLocally(s.Partition):
			one(ctx, i)
		default:
			if others == nil {
				others = routing.NewParallel(rv.mgr.cfg.Parallelism)
			}
			others.Go(ctx, func(ctx context.Context) { one(ctx, i) })
		}
	}
	for _, err := range errs {
		if err != nil {
			return nil, routing.ReadError(ctx, err)
		}
	}
	return answers, nil
}
