package state

import (
	"cmp"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// prepareExecution holds the state of one Prepare command while it is executed.
type prepareExecution struct {
	x      *applyContext
	b      *command.Prepare
	t      *transaction // the transaction's record; nil if there is none yet
	buffer *stagingBuffer
	// versions holds, for each effect, the location version to use if the effect creates the object.
	versions    []object.LocationVersion
	results     []*command.Result
	incomplete  bool // a Write stopped at the limits of one log entry
	singleEntry bool // the Prepare is part of a single-entry commit
	// assignedVersion is the location version that the oracle assigned, in this log entry, to ids that had no
	// directory entry. It is 0 if the oracle assigned none.
	assignedVersion object.LocationVersion
	usage           writes.ResourceUsage
}

// prepare atomically executes this partition's part of a transaction. If the command must wait for a lock, prepare
// sets x.blocked and the vote must be ignored.
func (x *applyContext) prepare(b *command.Prepare) (*command.Vote, error) {
	p := &prepareExecution{x: x, b: b, t: x.m.transactions.byID[b.Transaction], buffer: &x.staging}
	if b.Bulk.ReservesRange {
		return p.reserveRange()
	}
	if len(b.Bulk.Spans) > 0 {
		return p.prepareBulkLoad()
	}
	// Every check precedes the first change of state, so a no vote needs no rollback. It also precedes the yes vote, because
	// the second phase cannot reject the transaction.
	if vote, err := p.evaluate(); vote != nil || err != nil {
		return vote, err
	}
	fitsOneEntry := !b.More && !b.Continues && !p.incomplete
	hasStaged := p.t != nil && p.t.Staged != 0
	if len(b.Participants) == 1 && fitsOneEntry && !hasStaged {
		// This vote is the only one, so the log entry is the decision. No transaction record remains. A coordinator that
		// misses the answer must resend the command, because Resolve would report an abort.
		x.reservePositions(p.buffer.positions())
		return p.commitOnePhase(x.clock.Next())
	}
	return p.stage()
}

// voteToAnswer converts a vote to the type that the sender expects. If the sender sent a Write that the leader
// turned into a Prepare, the answer is a Result. Otherwise it is the vote itself.
func voteToAnswer(b *command.Prepare, v *command.Vote) any {
	if b.Evaluated == nil || !b.Evaluated.SingleWrite {
		return v
	}
	if !v.Yes() || len(v.Results) == 0 {
		return &command.Result{Rejection: v.Rejection, Err: v.Err}
	}
	return v.Results[0]
}

// evaluate checks whether the part can be executed and computes its writes, without changing the partition's state.
// It returns a nil vote if the part can be executed.
func (p *prepareExecution) evaluate() (*command.Vote, error) {
	p.buffer.reset(p.x, p.t)
	// The schema is checked early, because the later steps use the descriptors. Ownership precedes validation, or an object
	// that has moved would look deleted and cause a conflict instead of a redirect. Locks precede validation too, because
	// validation does not see the staged writes of a prepared transaction, which may already count as committed.
	for _, step := range [...]func() (*command.Vote, error){
		p.admit, p.checkSchema, p.checkCopies, p.checkOwnership, p.checkLocks, p.validateReads, p.bufferEffects, p.runWrites,
	} {
		vote, err := step()
		if vote == nil && err == nil {
			continue
		}
		if vote != nil && vote.Conflict != nil && vote.Rejection == nil {
			p.x.m.counters.conflicts.Add(1)
		}
		return vote, err
	}
	return nil, nil
}

// validatedByLeader reports whether the leader has already validated the part's objects, which it does for large
// parts.
func (p *prepareExecution) validatedByLeader() bool {
	return p.b.Evaluated != nil && p.b.Evaluated.Compared
}

// malformedPrepare returns the error vote for a Prepare that no correct coordinator sends.
func malformedPrepare(what string) *command.Vote {
	return &command.Vote{Err: pgerror.New(pgerror.InternalError, "malformed prepare: %s", what)}
}

// admit checks that the command is well-formed and that the transaction may still be prepared.
func (p *prepareExecution) admit() (*command.Vote, error) {
	b := p.b
	switch {
	case b.Transaction.IsZero() != (b.Evaluated != nil && b.Evaluated.SingleWrite) || len(b.Participants) == 0 || len(b.Participants) > maxParticipants:
		return malformedPrepare("no transaction, or no participants"), nil
	case !slices.IsSorted(b.Participants):
		return malformedPrepare("participants are out of order"), nil
	case b.Placed && !p.singleEntry:
		return malformedPrepare("location assignment outside a single-entry commit"), nil
	case b.Bulk.Sparse && (len(b.Bulk.Spans) == 0 || len(b.Part.Effects) > 0 && !(b.More && b.Continues)):
		return malformedPrepare("sparse bulk load without locked spans"), nil
	case len(b.Part.Writes) > maxPartWrites:
		return malformedPrepare("too many writes"), nil
	case slices.Contains(b.Part.Writes, nil):
		return malformedPrepare("missing write"), nil
	// The effects were computed from the state of one term's leader. In another term, commands that this leader never saw may
	// precede the entry.
	case b.Evaluated != nil && (b.Evaluated.Term != p.x.term || len(b.Part.Writes) > 0):
		return rejectionVote(command.EvaluationStale), nil
	case b.Grant.Term != 0 && b.Grant.Term != p.x.term:
		// The row locks were checked in the memory of another term's leader, and may not have survived it.
		return rejectionVote(command.LocksLost), nil
	}
	state := command.TransactionUnknown
	if p.t != nil {
		state = p.t.State
	}
	switch {
	case state == command.TransactionPrepared || state == command.TransactionCommitted:
		return malformedPrepare("transaction is already prepared"), nil
	case b.Continues && state != command.TransactionPreparing, // aborted since its previous command
		!b.Continues && state == command.TransactionPreparing, state == command.TransactionAborted,
		p.x.m.aborted.has(b.Transaction):
		// Recovery may have told the other participants to abort. A late Prepare must not complete the set of yes votes.
		return rejectionVote(command.Aborted), nil
	case p.t == nil && len(b.Participants) > 1 && !p.singleEntry && len(p.x.m.transactions.byID) >= maxTransactions:
		return rejectionVote(command.Busy), nil
	}
	return nil, nil
}

func rejectionVote(reason command.RejectionReason) *command.Vote {
	return &command.Vote{Rejection: &command.Rejection{Reason: reason}}
}

// fewTables is the number of tables up to which a linear search is faster than building a set.
const fewTables = 64

// checkSchema checks that the part was planned against the current table descriptors.
func (p *prepareExecution) checkSchema() (*command.Vote, error) {
	v, part := p.x.m.live, &p.b.Part
	for _, t := range part.Tables {
		_, rejection := v.TableAtVersion(t.Table, t.Schema, catalog.WriteAccess)
		if rejection != nil && !p.writesTo(t.Table) {
			_, rejection = v.TableAtVersion(t.Table, t.Schema, catalog.ReadAccess)
		}
		if rejection != nil {
			return &command.Vote{Rejection: rejection}, nil
		}
	}
	for _, w := range part.Writes {
		t, rejection := v.TableAtVersion(w.Table, w.Schema, catalog.WriteAccess)
		if rejection != nil {
			return &command.Vote{Rejection: rejection}, nil
		}
		prog, failure := p.x.m.ExprCache.Get(w.PushdownExpr)
		if failure == nil {
			failure = writes.Check(w, t, prog)
		}
		if failure != nil {
			return &command.Vote{Err: failure}, nil
		}
	}
	named := func(t object.TableID) bool {
		return slices.ContainsFunc(part.Tables, func(v command.TableVersion) bool { return v.Table == t })
	}
	if len(part.Tables) > fewTables {
		set := make(map[object.TableID]bool, len(part.Tables))
		for _, v := range part.Tables {
			set[v.Table] = true
		}
		named = func(t object.TableID) bool { return set[t] }
	}
	for i := range part.Effects {
		if e := &part.Effects[i]; !named(e.ID.Table()) || e.Kind > command.EffectDelete || (e.Kind == command.EffectPut) != (e.Row != nil) {
			return malformedPrepare("effect"), nil
		}
	}
	for i := range part.Ranges {
		if !named(part.Ranges[i].Table) {
			return malformedPrepare("range of a table without a version"), nil
		}
	}
	return nil, nil
}

// writesTo reports whether the command has effects on a table, or belongs to a bulk load of it.
func (p *prepareExecution) writesTo(table object.TableID) bool {
	return slices.ContainsFunc(p.b.Part.Effects, func(e command.Effect) bool { return e.Kind != command.EffectNone && e.ID.Table() == table }) ||
		slices.ContainsFunc(p.b.Bulk.Spans, func(s command.Span) bool { return s.Start.Table() == table })
}

// checkCopies rejects a write to a reference table whose sender does not know the partition that has most recently been
// split off this one. That partition has taken its copy from here, and would miss the write.
func (p *prepareExecution) checkCopies() (*command.Vote, error) {
	live := p.x.m.live
	layout := live.Slots.Layout
	if layout == 0 || live.Copied == 0 || slices.Contains(p.b.Participants, layout) || planted.Is(planted.StaleCopy) {
		return nil, nil
	}
	for i := range p.b.Part.Effects {
		if e := &p.b.Part.Effects[i]; e.Kind != command.EffectNone && e.ID.Table().HoldsCopies() {
			return &command.Vote{Rejection: &command.Rejection{Reason: command.LayoutOld, Layout: layout}}, nil
		}
	}
	return nil, nil
}

// checkOwnership rejects the part if the partition does not own one of its objects.
func (p *prepareExecution) checkOwnership() (*command.Vote, error) {
	part := &p.b.Part
	var rejection *command.Rejection
	// Passing creating = true rejects a target that has no object here and whose location version is below the
	// version floor, even if the transaction does not create the object. The object may have moved away after the
	// sender looked it up, and its marker may have expired. The sender of a single command detects such a move by
	// asking the oracle afterwards, but a transaction may have committed by then.
	const creating = true
	resolveOwnership := func(target *command.Target) (version object.LocationVersion, err error) {
		c, err := p.buffer.Object(target.ID)
		if err != nil || c.Present {
			return 0, err
		}
		t := p.x.m.live.Tables.Get(target.ID.Table())
		st, where, version, err := p.x.m.live.ResolveOwnership(t, p.buffer, target, creating)
		if err == nil {
			st, err = t.ConfirmOwnership(st, p.buffer, target)
		}
		rejection = schema.AddToRejection(rejection, st, target.ID, where)
		return version, err
	}
	p.versions = make([]object.LocationVersion, len(part.Effects))
	for i := range part.Effects {
		e := &part.Effects[i]
		if p.validatedByLeader() && e.Revision == 0 {
			p.x.assumeAbsent(e.ID)
		}
		var err error
		if p.versions[i], err = resolveOwnership(&e.Target); err != nil {
			return nil, err
		}
	}
	for _, w := range part.Writes {
		for i := range w.Targets {
			if t := &w.Targets[i]; p.assignedVersion != 0 && t.Version == p.assignedVersion && w.Kind == command.Create {
				// The oracle had no directory entry for the id at this point in the log, and the table does not use
				// static placement. The object therefore cannot exist, and the lookup can be skipped.
				p.x.assumeAbsent(t.ID)
			}
			if _, err := resolveOwnership(&w.Targets[i]); err != nil {
				return nil, err
			}
		}
		if home, err := p.x.checkHomePartition(w, p.x.m.live.Tables.Get(w.Table)); home != nil || err != nil {
			return &command.Vote{Rejection: home}, err
		}
	}
	if rejection != nil {
		return &command.Vote{Rejection: rejection}, nil
	}
	return p.checkMovesInTransit()
}

// checkMovesInTransit rejects the part if an object has left one of its key ranges and is not known to have
// arrived. Such an object may be in no partition, so a transaction that scans several partitions would miss it.
// Once the ranges are locked, no object can leave or enter them (see DESIGN.md, "Ranges and moves").
func (p *prepareExecution) checkMovesInTransit() (*command.Vote, error) {
	if len(p.x.m.movesInTransit) == 0 {
		return nil, nil
	}
	spans := func(yield func([]command.Span) bool) {
		for _, w := range p.b.Part.Writes {
			if len(w.Spans) > 0 && !yield(command.NormalizeSpans(w.Spans, w.Table)) {
				return
			}
		}
		for i := range p.b.Part.Ranges {
			if r := &p.b.Part.Ranges[i]; !yield(command.NormalizeSpans(r.Spans, r.Table)) {
				return
			}
		}
	}
	for s := range spans {
		left, err := p.x.hasObjectsInTransit(s)
		if err != nil {
			return nil, err
		}
		if left {
			return rejectionVote(command.NotArrived), nil
		}
	}
	return nil, nil
}

// checkLocks rejects the part, or makes it wait, if it conflicts with a lock.
func (p *prepareExecution) checkLocks() (*command.Vote, error) {
	x, l := p.x, &p.x.m.locks
	x.lockSet.SetFrom(p.b)
	more, has := len(x.lockSet.Objects)+len(x.lockSet.Ranges), 0
	if p.t != nil {
		has = p.t.held.Count()
	}
	switch {
	case p.b.Bulk.Sparse: // it adds only a few ranges
	case has+more > maxTransactionLocks && !p.b.Unlimited:
		return &command.Vote{Err: pgerror.New(pgerror.ProgramLimitExceeded,
			"transaction locks more than %d objects or ranges in one partition", maxTransactionLocks)}, nil
	case l.Held()+more > maxLocks:
		return rejectionVote(command.Busy), nil
	}
	if x.granted || l.Idle() {
		return nil, nil
	}
	met, blocked := l.FindBlocker(&x.lockSet, p.b)
	if !blocked {
		return nil, nil
	}
	// An evaluated command must not wait in the queue. The commands that would run first could change the data from which its
	// effects were computed.
	if p.b.Wait && p.b.Evaluated == nil {
		x.blocked = true
	} else {
		x.m.counters.locked.Add(1)
	}
	vote := rejectionVote(command.Locked)
	vote.Conflict = &command.Conflict{ID: met.ID, Table: p.conflictTable(met.ID)}
	return vote, nil
}

// conflictTable returns the table of the conflicting object, or of the first range if id is empty.
func (p *prepareExecution) conflictTable(id object.ID) object.TableID {
	if id != "" {
		return id.Table()
	}
	if ranges := p.x.lockSet.Ranges; len(ranges) > 0 {
		return ranges[0].Start.Table()
	}
	return 0
}

// validateReads checks that the objects and ranges that the transaction read are unchanged.
func (p *prepareExecution) validateReads() (*command.Vote, error) {
	part := &p.b.Part
	if p.b.Evaluated == nil {
		conflict, failure, err := p.x.validateRanges(part.Ranges, part.Tables)
		if err != nil {
			return nil, err
		}
		if conflict != nil || failure != nil {
			return &command.Vote{Conflict: conflict, Err: failure}, nil
		}
	}
	left := conflicts.MaxChecksumBytes
	for i := range part.Effects {
		e := &part.Effects[i]
		c, err := p.buffer.lookup(e.ID)
		if err != nil {
			return nil, err
		}
		same := c.base == e.Revision || e.Revision == object.AnyRevision || planted.Is(planted.Duplicate) && e.Revision == 0
		if !same && e.Kind == command.EffectNone && e.Used.Sum != 0 && c.base != 0 && !c.stagedBefore {
			left -= c.Record.RowBytes()
			if left >= 0 {
				if err := p.buffer.Load(&c.BufferedObject); err != nil {
					return nil, err
				}
				if same, err = conflicts.UsedColumnsUnchanged(p.x.m.live.Tables.Get(e.ID.Table()), &p.x.m.evaluator, c.Record.Row, e.Used); err != nil {
					return nil, err
				}
			}
		}
		if !same {
			if p.b.Evaluated != nil && len(p.b.Evaluated.Results) > 0 {
				return rejectionVote(command.EvaluationStale), nil
			}
			return &command.Vote{Conflict: &command.Conflict{ID: e.ID, Table: e.ID.Table()}}, nil
		}
	}
	return nil, nil
}

// validateRanges validates key ranges against the stored state while a log entry is applied. It returns a conflict
// for the first range that has changed. failure is an error for the client, and err is a storage error.
func (x *applyContext) validateRanges(ranges []command.ReadRange, tables []command.TableVersion) (conflict *command.Conflict, failure *pgerror.Error, err error) {
	if len(ranges) == 0 {
		return nil, nil, nil
	}
	x.flush()
	c := conflicts.Validator{
		Schema: x.m.live, ExprCache: x.m.ExprCache, VisibleState: stored.NewVisibleState(x.batch, x.m.hidden, nil, nil), Evaluator: &x.m.evaluator,
		Objects: maxRangesScanned, Bytes: maxRangesScannedBytes,
		Touched: func(t object.TableID) (uint64, error) { return x.m.sizes.lastTouched(t), nil },
	}
	return c.ValidateRanges(ranges, tables)
}

// bufferEffects applies the transaction's precomputed effects to the staging buffer.
func (p *prepareExecution) bufferEffects() (*command.Vote, error) {
	p.buffer.command++
	for i := range p.b.Part.Effects {
		e := &p.b.Part.Effects[i]
		c, err := p.buffer.lookup(e.ID)
		if err != nil {
			return nil, err
		}
		if e.Kind != command.EffectNone {
			c.order = e.Order
		}
		switch e.Kind {
		case command.EffectPut:
			if len(e.Row) > command.MaxRowBytes {
				return &command.Vote{Err: command.RowTooBig(len(e.Row))}, nil
			}
			err = p.put(c, e, p.versions[i])
		case command.EffectDelete:
			if c.Present {
				version := c.Record.Version
				p.buffer.Remove(&c.BufferedObject)
				live := p.x.m.live
				if t := live.Tables.Get(e.ID.Table()); version > 0 && !t.Desc.Grouped() && !live.IsHome(t, e.ID) {
					err = p.buffer.Mark(e.ID, stored.Marker{Kind: stored.Vacant, Version: version})
				}
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (p *prepareExecution) put(c *stagingObject, e *command.Effect, version object.LocationVersion) error {
	if c.Present {
		version = c.Record.Version
	} else if vacant, err := p.x.m.live.Tables.Get(e.ID.Table()).IsVacant(p.buffer, e.ID); err != nil {
		return err
	} else if vacant {
		if err := p.buffer.Unmark(e.ID); err != nil {
			return err
		}
	}
	p.buffer.Put(&c.BufferedObject, objects.Record{Version: version, Row: e.Row})
	return nil
}

// runWrites executes the part's Writes in order. It stops at the first Write that reaches the limits of one log
// entry. The transaction continues later with the rest of that Write and the Writes after it.
func (p *prepareExecution) runWrites() (*command.Vote, error) {
	x := p.x
	if p.b.Evaluated != nil {
		p.results = p.b.Evaluated.Results
		return nil, nil
	}
	if slices.ContainsFunc(p.b.Part.Writes, func(w *command.Write) bool { return len(w.Spans) > 0 }) {
		x.flush()
	}
	for _, w := range p.b.Part.Writes {
		o := &x.executor
		rejection, failure := o.Begin(w, p.buffer, x.m.live, x.m.ExprCache, &x.m.evaluator)
		if rejection != nil || failure != nil {
			return &command.Vote{Rejection: rejection, Err: failure}, nil
		}
		p.buffer.command++
		o.Command, o.Revision, o.Usage = p.buffer.command, p.revision(), &p.usage
		err := o.Run()
		x.m.evaluator.Release()
		switch {
		case err != nil:
			return failedVote(err)
		case o.Result.Rejection != nil:
			return &command.Vote{Rejection: o.Result.Rejection}, nil
		}
		p.results = append(p.results, o.Result)
		if len(o.Result.Rest) > 0 {
			p.incomplete = true
			break
		}
	}
	return nil, nil
}

// failedVote converts the error of a Write into a vote. A storage failure is returned as an error instead.
func failedVote(err error) (*command.Vote, error) {
	if broken, ok := errors.AsType[writes.StorageFailure](err); ok {
		return nil, broken.Err
	}
	return &command.Vote{Err: pgerror.From(err)}, nil
}

// revision returns the revision for objects that the Prepare writes.
func (p *prepareExecution) revision() object.Revision {
	staged := !p.singleEntry && (len(p.b.Participants) > 1 || p.b.More || p.b.Continues)
	return cmp.Or(p.b.Revision, object.NewRevision(p.x.m.partition, p.x.index, staged))
}

// stagedRevision returns the revision for objects that the Prepare stages.
func (p *prepareExecution) stagedRevision() object.Revision {
	return cmp.Or(p.b.Revision, object.NewRevision(p.x.m.partition, p.x.index, true))
}

// commitOnePhase applies the part directly to the partition's state. It is used if this is the only participant, or
// if all participants commit in the same log entry.
func (p *prepareExecution) commitOnePhase(at hlc.Timestamp) (*command.Vote, error) {
	x := p.x
	x.commitTime = at
	budget := writeBudget{}
	for _, c := range p.buffer.changed {
		if err := p.applyObject(c, &budget); err != nil {
			return nil, err
		}
	}
	if p.t != nil {
		x.dropTransaction(p.t)
	}
	x.m.counters.direct.Add(1)
	if len(p.b.Receipt) > 0 {
		p.results = []*command.Result{{Rows: [][]byte{slices.Clone(p.b.Receipt)}}}
	}
	return &command.Vote{Results: p.results, Timestamp: at}, nil
}

// applyObject applies one buffered object directly, without staging it. If the part is large, its new objects bypass
// the object cache, like the objects of a bulk load.
func (p *prepareExecution) applyObject(c *stagingObject, budget *writeBudget) error {
	x, e := p.x, c.effect(p.revision())
	if p.validatedByLeader() && c.base == 0 && e.Creates() {
		if cell := x.objects[c.ID]; cell == nil || !cell.Dirty {
			delete(x.objects, c.ID)
			return x.applyCreateEffect(c.ID, e, budget, true)
		}
	}
	return x.applyEffect(c.ID, e, budget)
}

// stage acquires the part's locks and stages its writes in the store.
func (p *prepareExecution) stage() (*command.Vote, error) {
	x, b := p.x, p.b
	staged := 0
	for _, c := range p.buffer.changed {
		staged += len(c.Record.Row)
	}
	if p.t != nil {
		staged += p.t.Bytes
	}
	if staged > maxStagedBytes && !b.Unlimited && len(b.Bulk.Spans) == 0 {
		return &command.Vote{Err: pgerror.New(pgerror.ProgramLimitExceeded,
			"transaction changes more than %d bytes in one partition", maxStagedBytes)}, nil
	}
	t := x.openTransaction(b.Transaction, command.TransactionPreparing)
	state := command.TransactionPreparing
	if !b.More && !p.incomplete {
		// This is the yes vote. The transaction is committed once every participant has logged one, whether or not the
		// coordinator survives to count them. This partition cannot see the other votes, so from now on it never aborts by
		// itself. Before the last command, Resolve can still abort the transaction.
		state = command.TransactionPrepared
		x.m.counters.prepared.Add(1)
		// The transaction takes its latest vote. The participant with the most changes thus reserves enough for all.
		x.reservePositions((t.Staged + p.buffer.positions()) * len(b.Participants))
		x.setTimestamp(t, x.clock.Next())
	}
	x.setTransactionState(t, state)
	if state == command.TransactionPreparing || b.Continues {
		x.m.publishPhase(t)
	}
	x.m.transactions.mu.Lock()
	// The coordinator logs nothing. If it is lost, this list tells recovery whose votes to ask for.
	t.Participants = slices.Clone(b.Participants)
	if !b.Owner.IsZero() {
		t.Owner = b.Owner
	}
	if state == command.TransactionPrepared {
		// Row locks are only in the leader's memory. The next leader restores them from this list.
		t.LockDependencies = b.DependentLocks
	}
	t.overwrites = t.overwrites || slices.ContainsFunc(p.buffer.changed, func(c *stagingObject) bool { return c.base != 0 })
	x.m.transactions.mu.Unlock()
	// The locks keep the validated reads true until the second phase, which therefore checks nothing again.
	x.acquire(t, &x.lockSet) // the lock set was computed by checkLocks
	revision := p.stagedRevision()
	stager := p.newStager(t)
	for _, c := range p.buffer.changed {
		if err := stager.stage(c.ID, c.effect(revision), c.stagedBefore, c.base != 0); err != nil {
			return nil, err
		}
	}
	stager.finish()
	// The record, the locks and the effects are in one storage batch with the applied index. After a crash, the replica
	// either finds all of them (see loadLocks) or applies this log entry again.
	x.saveTransaction(t)
	return &command.Vote{Results: p.results, Timestamp: t.Timestamp}, nil
}
