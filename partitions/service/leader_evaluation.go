package service

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

const (
	// The result of an evaluation on the leader is proposed as one command if it is within maxEntryChanges and
	// maxEntryBytes. A larger result is staged and then applied by a series of commands, each with at most
	// MaxStagedChanges changes. Each of those commands takes a few milliseconds, and other commands can run between
	// them.
	maxEntryChanges = 4096
	maxEntryBytes   = 1 << 20
	// maxEvaluatedBytes limits the changes that an evaluation buffers before it stages them.
	maxEvaluatedBytes = 16 << 20
	// optimisticRounds is how many times a command is re-evaluated after concurrent writes before it takes a latch
	// that blocks further writers.
	optimisticRounds = 3
	// minEvaluationPause and maxEvaluationPause bound the backoff of an evaluation that has found a locked object.
	minEvaluationPause = 100 * time.Microsecond
	maxEvaluationPause = 2 * time.Millisecond
	// noWaitTimeout is how long a no-wait command waits for conflicting commands that were admitted before it.
	// abortTimeout limits the time for discarding staged changes.
	noWaitTimeout = 100 * time.Millisecond
	abortTimeout  = 5 * time.Second
	// maxLockedSpans limits the key ranges per table that one command locks in the state machine. Each range has to
	// be compared with every other lock request on the table. If there are more ranges, they are merged, which also
	// locks the gaps between them.
	maxLockedSpans = 16
	// minLeaderValidated is the minimum number of objects that the leader validates on behalf of all replicas. For
	// fewer objects, it is cheaper to let every replica validate them.
	minLeaderValidated = 64
)

// leaderEvaluation is the evaluation of a command of unbounded cost. The partition's leader evaluates the command
// before proposing it, so that the work can be canceled and does not block the log. The resulting changes are
// proposed if the read set is unchanged. Otherwise the changed objects are evaluated again.
type leaderEvaluation struct {
	r     *replica
	body  command.Body
	write *command.Write          // the Write in body; nil if body only needs validation
	part  command.TransactionPart // the Part in body; empty if body is a Write
	// validated lists the effects that the leader validates on behalf of all replicas. See validatesOnLeader.
	validated  []command.Effect
	reads      *readSet
	locks      []command.ReadRange // key ranges that the proposed commands lock
	seed       uint64
	maxChanges int           // limit for a single command; 0 if the changes are staged in several
	wait       time.Duration // timeout for waiting on other commands; 0 means no timeout

	changes   []evaluatedChange // sorted by ID if the Write covers spans
	bytes     int
	remaining []command.Span // spans not yet evaluated because a size limit was reached
	result    command.Result // excludes the RETURNING rows that are stored in changes
	rows      [][]byte       // RETURNING rows of the changes that are already staged
	staged    bool

	held           memory.Reservation // memory reserved for the evaluated changes
	returningBytes int64              // total size of rows
}

// evaluatedChange is the effect of a Write on one object, with its RETURNING row.
type evaluatedChange struct {
	effect command.Effect
	row    []byte
	bytes  int // size of the change, including its index entries
}

// validatesOnLeader reports whether body has enough objects that the leader should validate them on behalf of all
// replicas. commands is the number of commands in the log entry.
//
// The result is false unless the transaction commits within that entry. The leader removes the validated objects
// from the command, so the state machine does not lock them. If the transaction committed in a later entry, the
// objects could change in between.
func validatesOnLeader(body command.Body, commands int) bool {
	threshold := inject.Shrink(inject.LeaderEvaluation, minLeaderValidated, 3)
	b, ok := body.(*command.Prepare)
	if !ok || len(b.Part.Effects) < threshold || len(b.Participants) != commands || b.More || b.Continues || b.Placed || len(b.Part.Writes)+len(b.Bulk.Spans) > 0 {
		return false
	}
	n := 0
	for i := range b.Part.Effects {
		if onlyValidated(&b.Part.Effects[i]) {
			n++
		}
	}
	return n >= threshold
}

// onlyValidated reports whether a replica would look up the effect's object only to check its revision. That is the
// case if the transaction did not write the object, or if the object did not exist when the transaction read it.
func onlyValidated(e *command.Effect) bool { return e.Kind == command.EffectNone || e.Revision == 0 }

// extractValidated collects in v.validated the effects that the leader validates, and returns their IDs. It removes
// from v.part the objects that exist and are only read. Objects that were read as absent stay in v.part, because the
// state machine must still check which partition owns their IDs.
func (v *leaderEvaluation) extractValidated() (ids []object.ID) {
	all := v.part.Effects
	v.validated, v.part.Effects, ids = make([]command.Effect, 0, len(all)), nil, make([]object.ID, 0, len(all))
	for i := range all {
		e := &all[i]
		if onlyValidated(e) {
			v.validated, ids = append(v.validated, command.Effect{Target: e.Target, Revision: e.Revision, Used: e.Used}), append(ids, e.ID)
		}
		if e.Kind != command.EffectNone || e.Revision == 0 {
			v.part.Effects = append(v.part.Effects, *e)
		}
	}
	return ids
}

// newEvaluation starts the evaluation of body. commands is the number of commands in the log entry.
func newEvaluation(ctx context.Context, r *replica, body command.Body, commands int) (*leaderEvaluation, error) {
	v := &leaderEvaluation{r: r, body: body, held: r.cfg.openMemoryHold()}
	switch b := body.(type) {
	case *command.Write:
		v.write = b
	case *command.Prepare:
		v.part = b.Part
		if len(b.Part.Writes) > 0 {
			v.write = b.Part.Writes[0]
		}
		if len(b.Part.Writes) > 1 || v.write != nil && len(b.Part.Effects) > 0 {
			return nil, pgerror.New(pgerror.InternalError, "cannot evaluate multiple writes in one command")
		}
		if !b.Wait {
			v.wait = noWaitTimeout
		} else if b.Participants[0] != r.id || b.Continues { // the transaction already holds locks
			v.wait = rpc.LockHolderTimeout
		}
	}
	if b, ok := body.(*command.Prepare); !ok || commands > 1 || len(b.Participants) == 1 && !b.More && !b.Continues {
		v.maxChanges = v.changeLimit(commands)
	}
	var objects []object.ID
	if validatesOnLeader(body, commands) {
		objects = v.extractValidated()
	}
	ranges := v.part.Ranges
	if v.write != nil {
		v.seed = v.write.Context.Seed
		ranges = append(slices.Clip(ranges), command.ReadRange{Table: v.write.Table, Spans: v.write.Spans})
		for i := range v.write.Targets {
			objects = append(objects, v.write.Targets[i].ID)
		}
	}
	set, err := command.SpansOf(ctx, ranges)
	if err != nil {
		return nil, err
	}
	r.inheritQueue()
	v.reads, v.locks = r.admission.newReadSet(r.id, objects, set), rangeLocks(set)
	return v, nil
}

// rangeLocks returns key ranges that cover set, at most maxLockedSpans per table.
func rangeLocks(set command.SpanSet) (ranges []command.ReadRange) {
	for len(set) > 0 {
		table, n := set[0].Start.Table(), 1
		for n < len(set) && set[n].Start.Table() == table {
			n++
		}
		ranges, set = append(ranges, command.ReadRange{Table: table, Spans: set[:n].Cover(maxLockedSpans)}), set[n:]
	}
	return ranges
}

// changeLimit returns the maximum number of changes that this command may carry. The commands argument is the number
// of commands in the log entry, which share the entry's limit equally.
func (v *leaderEvaluation) changeLimit(commands int) int {
	n := inject.Shrink(inject.LeaderEvaluation, maxEntryChanges, 16)
	if v.write != nil {
		n = min(n, v.r.machine.MaxObjectsPerEntry(v.write.Table))
	}
	return max(n/commands, 1)
}

func (v *leaderEvaluation) close() {
	v.reads.close()
	closeMemoryHold(&v.held)
}

func (v *leaderEvaluation) noWait() bool { return v.wait == noWaitTimeout }

// run re-evaluates the objects that changed since the previous call, or everything if all is set. Any vote other
// than yes is the final outcome of the command.
func (v *leaderEvaluation) run(ctx context.Context, all bool) (*command.Vote, error) {
	waiting, cancel := ctx, context.CancelFunc(func() {})
	if v.wait > 0 {
		waiting, cancel = context.WithTimeout(ctx, v.wait)
	}
	changed, whole, err := v.reads.takeChanges(waiting)
	cancel()
	switch {
	case err != nil && ctx.Err() == nil:
		return rpc.RejectionVote(command.Locked), nil
	case err != nil:
		return nil, err
	case all || whole:
		changed = nil
	case len(changed) == 0:
		return &command.Vote{}, nil
	}
	vote, err := v.validate(ctx, changed)
	switch {
	case err != nil || !vote.Yes() || v.write == nil:
		return vote, err
	case changed != nil && len(v.write.Spans) > 0:
		return v.reevaluate(ctx, changed)
	}
	v.changes, v.bytes, v.remaining, v.result = nil, 0, v.write.Spans, command.Result{}
	v.held.Release()
	b, ok := v.body.(*command.Prepare)
	return v.evaluate(ctx, ok && b.LocksTables && b.Continues) // it must not wait for its own table lock
}

// validate checks that the key ranges and objects that the transaction read are unchanged. If the sorted list of
// changed IDs is not nil, it checks only the objects in that list and the ranges that contain one of them.
func (v *leaderEvaluation) validate(ctx context.Context, changed []object.ID) (*command.Vote, error) {
	if b, ok := v.body.(*command.Prepare); ok && b.Bulk.ReservesRange {
		return v.validateReservation(ctx, b)
	}
	part := command.TransactionPart{Tables: v.part.Tables, Effects: v.validated}
	if changed != nil {
		part.Effects = nil
		for _, e := range v.validated {
			if _, found := slices.BinarySearch(changed, e.ID); found {
				part.Effects = append(part.Effects, e)
			}
		}
	}
	for _, r := range v.part.Ranges {
		hasChanged := func(s command.Span) bool {
			at, _ := slices.BinarySearch(changed, s.Start)
			return at < len(changed) && changed[at] < s.End
		}
		if changed == nil || slices.ContainsFunc(r.Spans, hasChanged) {
			part.Ranges = append(part.Ranges, r)
		}
	}
	if len(part.Ranges)+len(part.Effects) == 0 {
		return &command.Vote{}, nil
	}
	out, err := v.r.validateForProposal(ctx, &command.ValidateRequest{Part: part}, v.noWait())
	if err != nil {
		return nil, err
	}
	return v.asLocked(&out.Vote), nil
}

// asLocked converts a command.NotArrived rejection to command.Locked if a move cannot be the cause. Evaluation on
// the leader reports command.NotArrived both for objects in transit and for objects that another transaction is
// about to change. If mayAwait rules out the first cause for this command, the rejection must be a lock conflict.
func (v *leaderEvaluation) asLocked(vote *command.Vote) *command.Vote {
	if vote != nil && vote.Rejection != nil && vote.Rejection.Reason == command.NotArrived && !mayAwait(v.body) {
		return rpc.RejectionVote(command.Locked)
	}
	return vote
}

// reevaluate evaluates a Write over spans again, for the given objects only.
func (v *leaderEvaluation) reevaluate(ctx context.Context, ids []object.ID) (*command.Vote, error) {
	v.changes = slices.DeleteFunc(v.changes, func(c evaluatedChange) bool {
		_, found := slices.BinarySearch(ids, c.effect.ID)
		if found {
			v.bytes -= c.bytes
			v.result.Affected--
		}
		return found
	})
	left := v.remaining
	v.remaining = make([]command.Span, 0, len(ids))
	for _, id := range ids {
		if len(left) == 0 || id < left[0].Start {
			v.remaining = append(v.remaining, command.ObjectSpan(id))
		}
	}
	for len(v.remaining) > 0 {
		if vote, err := v.evaluate(ctx, false); err != nil || !vote.Yes() {
			return vote, err
		}
	}
	v.remaining = left
	slices.SortFunc(v.changes, func(a, b evaluatedChange) int { return strings.Compare(string(a.effect.ID), string(b.effect.ID)) })
	return &command.Vote{}, nil
}

// evaluate evaluates the Write on its targets or its remaining spans, until it is done or reaches a size limit.
// locked means that the transaction already holds their locks in the state machine.
func (v *leaderEvaluation) evaluate(ctx context.Context, locked bool) (*command.Vote, error) {
	for {
		w := *v.write
		w.Spans, w.Context.Seed = v.remaining, v.seed
		v.seed++ // do not repeat the same random values
		got, err := v.r.evaluateForProposal(ctx, &command.EvaluateRequest{Write: &w}, &v.held, v.noWait(), locked)
		if err != nil {
			return nil, err
		}
		if got.Rejection != nil || got.Err != nil || got.Conflict != nil {
			return v.asLocked(&command.Vote{Rejection: got.Rejection, Err: got.Err, Conflict: got.Conflict}), nil
		}
		v.add(got)
		v.remaining = got.Result.Rest
		switch {
		case len(v.write.Spans) > 0 && v.maxChanges > 0 && (len(v.changes) > v.maxChanges || v.bytes > maxEntryBytes):
			if _, single := v.body.(*command.Write); single {
				return &command.Vote{}, nil // the result's Rest field covers the remainder
			}
			return rpc.RejectionVote(command.Cancelled), nil // too large for one log entry
		case len(v.write.Spans) == 0 && v.maxChanges > 0 && len(v.changes) > 1 && v.bytes > maxEntryBytes:
			return rpc.RejectionVote(command.Cancelled), nil
		case v.rejectsLarge():
			return rpc.RejectionVote(command.Cancelled), nil
		case len(v.remaining) == 0 || v.bytes+len(v.changes)*reads.ChangeBytes > maxEvaluatedBytes:
			return &command.Vote{}, nil
		}
	}
}

// rejectsLarge reports whether a Write over spans has turned out to be so large that the other participants should not be
// prepared while it is staged. A coordinator that sets Unlimited then retries, and stages all parts first.
func (v *leaderEvaluation) rejectsLarge() bool {
	b, ok := v.body.(*command.Prepare)
	return ok && b.Unlimited && len(b.Participants) > 1 && !b.More && len(v.write.Spans) > 0 &&
		(len(v.changes) > inject.Shrink(inject.LeaderEvaluation, maxEntryChanges, 16) || v.bytes > rpc.OneEntryBytes)
}

func (v *leaderEvaluation) add(got *command.EvaluateResult) {
	v.result.Affected += got.Result.Affected
	v.result.Filtered += got.Result.Filtered
	v.result.Absent = got.Result.Absent
	_, single := v.body.(*command.Write)
	each := len(v.write.Spans) > 0 && len(got.Result.Rows) == len(got.Effects)
	if !each {
		v.result.Rows = append(v.result.Rows, got.Result.Rows...)
	}
	keys := got.KeyBytes / max(len(got.Effects), 1)
	for i, e := range got.Effects {
		if single && e.Kind == command.EffectNone {
			continue // the read set covers this object, and it needs no lock
		}
		c := evaluatedChange{effect: e}
		if each {
			c.row = got.Result.Rows[i]
		}
		c.bytes = len(e.ID) + len(e.Row) + len(c.row) + keys
		v.bytes += c.bytes
		v.changes = append(v.changes, c)
	}
}

// next builds the next command from as many evaluated changes as fit in one log entry. last reports whether it is
// the final command.
func (v *leaderEvaluation) next(term uint64) (body *command.Prepare, last bool) {
	n, bytes := 0, 0
	_, single := v.body.(*command.Write)
	whole, limit := v.write == nil || single && len(v.write.Spans) == 0 || !single && v.maxChanges > 0, inject.Shrink(inject.LeaderEvaluation, rpc.MaxStagedChanges, 8)
	if single {
		limit = v.maxChanges
	}
	for n < len(v.changes) && (whole || n == 0 || n < limit && bytes < maxEntryBytes) {
		bytes += v.changes[n].bytes
		n++
	}
	last = single || n == len(v.changes) && len(v.remaining) == 0
	body = &command.Prepare{
		Participants: []object.PartitionID{v.r.id},
		Evaluated:    &command.LeaderEvaluation{Term: term, Exclusive: v.staged || !last, RowsOmitted: last && len(v.rows) > 0, Compared: v.validated != nil},
	}
	if b, ok := v.body.(*command.Prepare); ok {
		e := body.Evaluated
		*body = *b
		body.Evaluated, body.More, body.Continues = e, b.More || !last, b.Continues || v.staged
	} else {
		body.Evaluated.SingleWrite = true
	}
	body.Part = command.TransactionPart{Tables: v.part.Tables, Effects: v.part.Effects, Ranges: v.locks}
	if v.write == nil {
		return body, true
	}
	body.Part.Tables = []command.TableVersion{{Table: v.write.Table, Schema: v.write.Schema}}
	result := new(command.Result)
	if last {
		*result = v.result
	}
	if single && !whole {
		result.Affected, result.Rest = int64(n), v.remaining
		if n < len(v.changes) {
			result.Rest = spansFrom(v.write.Spans, v.changes[n].effect.ID)
		}
	}
	for _, c := range v.changes[:n] {
		body.Part.Effects = append(body.Part.Effects, c.effect)
		if c.row != nil {
			result.Rows = append(result.Rows, c.row)
		}
		v.bytes -= c.bytes
	}
	body.Evaluated.Results = []*command.Result{result}
	return body, last
}

// spansFrom returns the portions of spans at or after id.
func spansFrom(spans []command.Span, id object.ID) (rest []command.Span) {
	for _, s := range spans {
		s.Start = max(s.Start, id)
		if s.Start < s.End {
			rest = append(rest, s)
		}
	}
	return rest
}
