package execute

import (
	"context"
	"errors"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/planner/plan"
)

// pointReadRows reads objects by id, all at one instant. It reads the latest state if they are in one partition,
// and a snapshot otherwise. If an object has moved, or the oracle does not confirm its absence, all objects are
// read again.
//
// A read of a single object starts no goroutine and allocates only for the read itself.
type keyRows struct {
	job
	read  command.Read
	width int
	held  *memory.Hold // the execution's memory
	lock  *plan.Lock   // lock to take on the objects; nil for none

	inPlace bool // see DecodeInPlace

	begun    bool
	complete bool // all rows have been returned
	groups   []group
	answers  []answer // responses whose rows have not all been returned yet

	row     []datum.Datum
	oneRoom [1]command.Target
	oneBack [1]group
	oneAns  [1]answer
}

// readResponse is a partition's response to one batch of a point read.
type answer struct {
	group group
	chunk *command.Chunk
	err   error
	at    int // number of rows already returned from chunk
}

func (r *keyRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if !r.begun {
		r.begun = true
		if err := r.fetch(ctx); err != nil {
			return nil, false, err
		}
	}
	for len(r.answers) > 0 {
		a := &r.answers[0]
		if a.at < len(a.chunk.Rows) {
			var err error
			r.row, err = decodeRow(ctx, a.chunk.Rows[a.at], r.row, r.width, r.inPlace)
			a.at++
			return r.row, err == nil, err
		}
		if a.chunk.Cursor.IsZero() {
			r.answers = r.answers[1:]
			continue
		}
		chunk, err := r.x.deps.Partitions.Next(ctx, a.group.part, a.chunk.Cursor)
		if err != nil {
			return nil, false, lost(ctx, err)
		}
		if chunk.Err != nil { // the reads that caused it are already recorded
			return nil, false, chunk.Err
		}
		r.f.chunk(chunk)
		a.chunk, a.at = chunk, 0
	}
	r.complete = true
	return nil, false, nil
}

// fetch repeats the read until all responses are final and from the same instant.
func (r *keyRows) fetch(ctx context.Context) error {
	for {
		again, err := r.ask(ctx)
		if err != nil && !errors.Is(err, errPinned) {
			return err
		}
		if err == nil && !again && len(r.items) > 1 && r.read.MaxStaleness == 0 {
			if again, err = r.stillNowhere(ctx); err != nil {
				return err
			}
		}
		if err == nil && !again {
			if err := r.hold(ctx); err != nil {
				return err
			}
			return r.note(ctx)
		}
		r.drop()
		r.restart()
		if err := r.job.next(ctx); err != nil {
			return err
		}
	}
}

// hold charges the memory of the responses.
func (r *keyRows) hold(ctx context.Context) error {
	size := int64(0)
	for i := range r.answers {
		if c := r.answers[i].chunk; c != nil {
			size += chunkBytes(c)
		}
	}
	return r.held.Add(ctx, size)
}

// readRound sends one round of reads and processes the responses. again is true if another round is needed.
func (r *keyRows) ask(ctx context.Context) (again bool, err error) {
	if err := r.locate(ctx); err != nil {
		return false, err
	}
	if len(r.items) == 1 {
		if r.items[0].done {
			return false, nil
		}
		r.oneBack[0] = group{part: r.items[0].part, at: zeroIndex[:]}
		r.groups = r.oneBack[:]
		r.answers = r.oneAns[:1]
	} else {
		most := maxReadTargets
		if r.lock != nil {
			most = maxLockTargets
		}
		if r.groups, err = r.job.groups(ctx, r.groups, most); err != nil {
			return false, err
		}
		r.answers = make([]answer, len(r.groups))
	}
	r.f.asked(r.table, r.items, r.groups)
	if err := r.send(ctx); err != nil {
		return false, err
	}
	for i := range r.answers {
		a := &r.answers[i]
		switch {
		case a.err != nil:
			return false, a.err
		case i > 0 && ctx.Err() != nil:
			return false, context.Cause(ctx)
		case a.chunk.Conflict != nil:
			return false, r.tx.conflict(a.chunk.Conflict)
		case a.chunk.Refusal != nil:
			r.refused(a.group, a.chunk.Refusal)
			again = true
		case len(a.chunk.Absent) > 0:
			elsewhere, err := r.absent(ctx, a.group, a.chunk.Absent)
			if err != nil {
				return false, err
			}
			again = again || elsewhere
		}
	}
	return again, nil
}

// zeroIndex is the index list of a batch with a single item. It must not be modified.
var zeroIndex = [1]int{0}

// send sends the batches and stores the responses. A single batch is sent inline, and several in parallel.
func (r *keyRows) send(ctx context.Context) error {
	switch len(r.groups) {
	case 0:
	case 1:
		room := r.oneRoom[:0]
		if len(r.items) > 1 {
			room = make([]command.Target, 0, len(r.items))
		}
		r.read.Targets = r.targets(room, r.groups[0])
		a := answer{group: r.groups[0]}
		if r.tx != nil {
			if r.read.View, a.err = r.tx.viewOf(ctx, a.group, r.read.Targets); a.err != nil {
				return a.err
			}
		}
		if r.lock != nil {
			return r.sendLocking(ctx, a)
		}
		a.chunk, a.err = r.x.read(ctx, nil, a.group.part, r.table, &r.read, r.f)
		r.answers[0] = a
	default:
		return r.sendAll(ctx)
	}
	return nil
}

// sendLocking locks and reads the objects of one partition in a single call.
func (r *keyRows) sendLocking(ctx context.Context, a answer) error {
	r.read.View.Lock = r.tx.lockRequest(r.lock.Mode, r.lock.Wait)
	ctx, stop := lockTime(ctx, r.tx.lockTime)
	defer stop()
	a.chunk, a.err = r.x.read(ctx, nil, a.group.part, r.table, &r.read, r.f)
	r.answers[0] = a
	if a.err != nil {
		return nil
	}
	if a.chunk.Err != nil && a.chunk.Grant == (command.LockGrant{}) {
		return a.chunk.Err // nothing was locked or read
	}
	return r.tx.locked(a.group, r.items, r.lock.Mode, a.chunk.Grant)
}

// sendAll reads several batches from one snapshot, or, with MaxStaleness, from the current state of each replica.
func (r *keyRows) sendAll(ctx context.Context) error {
	var from Snapshot
	if r.lock != nil {
		if _, err := r.lockGroups(ctx, r.groups, r.lock.Mode, r.lock.Wait); err != nil {
			return err
		}
	}
	if r.read.MaxStaleness == 0 {
		var err error
		if from, err = r.x.snapshot(ctx, partsOf(r.groups)); err != nil {
			return err
		}
		defer from.Close()
	}
	var wait sync.WaitGroup
	slots := make(chan struct{}, r.x.cfg.Parallelism)
	come := arrivals{held: r.held}
	defer come.release() // hold charges it again once the responses are final
	for i, g := range r.groups {
		if ctx.Err() != nil {
			break
		}
		read := r.read
		read.Targets = r.targets(make([]command.Target, 0, len(g.at)), g)
		read.Context.Reseed(uint64(i))
		if r.tx != nil {
			var ended error
			if read.View, ended = r.tx.viewOf(ctx, g, read.Targets); ended != nil {
				break
			}
		}
		slots <- struct{}{}
		wait.Add(1)
		go func() {
			defer func() { <-slots; wait.Done() }()
			growStack()
			a := answer{group: g}
			a.chunk, a.err = r.x.read(ctx, from, g.part, r.table, &read, r.f)
			if a.err == nil {
				if a.err = come.add(ctx, chunkBytes(a.chunk)); a.err != nil {
					a.chunk = &command.Chunk{Cursor: a.chunk.Cursor} // keep the cursor so that drop can close it
				}
			}
			r.answers[i] = a
		}()
	}
	wait.Wait()
	if ctx.Err() != nil {
		return interrupted(ctx, ctx.Err())
	}
	return nil
}

// responseMemory charges the memory of responses as they arrive. There may be hundreds of them, each with a large
// row.
type arrivals struct {
	mu    sync.Mutex // guards the fields below and held's account
	held  *memory.Hold
	bytes int64
	err   error // the first allocation failure, also returned by all later calls
}

func (a *arrivals) add(ctx context.Context, bytes int64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err == nil {
		if a.err = a.held.Add(ctx, bytes); a.err == nil {
			a.bytes += bytes
		}
	}
	return a.err
}

func (a *arrivals) release() {
	_ = a.held.Add(context.Background(), -a.bytes) // releasing memory cannot fail
}

// handleRejection processes a rejection that concerns the location of objects.
func (j *job) refused(g group, refusal *command.Refusal) {
	if j.tx != nil {
		j.tx.learn(refusal.Objects)
	}
	if refusal.Reason == command.Elsewhere {
		j.elsewhere(g, refusal.Objects)
		return
	}
	for _, i := range g.at { // the partition has waited too long for an object to arrive
		j.items[i].doubt = !j.items[i].own
	}
}

// note adds the reads to the transaction's read set and validates that they are consistent with earlier reads. It
// then returns the statement's own error, if any.
func (r *keyRows) note(ctx context.Context) error {
	if r.tx != nil && !r.tx.opts.ReadCommitted {
		if err := r.noteReads(ctx); err != nil {
			return err
		}
	}
	for i := range r.answers {
		if failure := r.answers[i].chunk.Err; failure != nil {
			return failure
		}
	}
	return nil
}

func (r *keyRows) noteReads(ctx context.Context) error {
	for i := range r.answers {
		a := &r.answers[i]
		if a.chunk.Err != nil && a.chunk.Revisions == nil { // the partition failed before reading anything
			continue
		}
		if len(a.chunk.Revisions) != len(a.group.at) {
			return internalError("partition %d returned %d revisions for %d objects", a.group.part, len(a.chunk.Revisions), len(a.group.at))
		}
		if !a.group.more {
			r.tx.told(a.group.part, &a.chunk.Changes)
		}
		for n, k := range a.group.at {
			if err := look(ctx, n); err != nil {
				return err
			}
			used := command.Used{}
			if n < len(a.chunk.Used) {
				used = a.chunk.Used[n]
			}
			if err := r.tx.noteRead(r.table, &r.items[k], a.chunk.Revisions[n], used); err != nil {
				return err
			}
		}
	}
	return r.tx.finishJob(ctx, &r.job, r.groups, command.LockGrant{})
}

// drop discards the responses of a round and closes their cursors.
func (r *keyRows) drop() {
	for i := range r.answers {
		if a := &r.answers[i]; a.chunk != nil && !a.chunk.Cursor.IsZero() {
			r.x.deps.Partitions.CloseCursor(a.group.part, a.chunk.Cursor)
		}
	}
	r.answers = nil
}

func (r *keyRows) Close() {
	r.drop()
	r.begun = true
}

// DecodeInPlace implements operator.Encoded.
func (r *keyRows) DecodeInPlace() { r.inPlace = true }
