package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/codec"
)

// batchSource is the source partition and table that all ids of a batch share.
type batchSource struct {
	partition object.PartitionID
	table     object.TableID
}

// beginMoves records the intent to move ids. Ids with the same table and source form one batch, or several if they
// exceed the batch size.
func (t *applyContext) beginMoves(c *BeginMoves) []BeginMoveResult {
	answers := make([]BeginMoveResult, len(c.IDs))
	if !t.canBeginAll(c, answers) {
		return answers
	}
	each := MaxBatchObjects
	if c.BatchSize > 0 {
		each = min(each, c.BatchSize)
	}
	batches := make(map[batchSource]*MoveBatch)
	var order []*MoveBatch
	bounds := t.batchBounds()
	for i, id := range c.IDs {
		from, answer := t.moveSource(c, i)
		if from != 0 {
			key := batchSource{from, id.Table()}
			b := batches[key]
			if b == nil || len(b.IDs) >= min(each, bounds(key.table)) {
				b = t.makeBatch(key, c.To)
				b.started, b.pin, b.origin = c.At, c.Pin, c.Origin
				batches[key] = b
				order = append(order, b)
			}
			answer = t.addToBatch(b, id, reasonAt(c.Reasons, i)...)
		}
		if answer.Result == catalog.AlreadyThere && c.Pin != catalog.KeepPins {
			answer.EntryCreated = t.pinInPlace(c, i)
		}
		answers[i] = answer
	}
	// Only the intent is recorded. The directory names the source until finish, so a request that comes before the departure
	// still finds the object.
	for _, b := range order {
		t.saveBatch(b)
	}
	return answers
}

// batchBounds returns a function that computes the maximum number of ids per batch for a table id or placement group
// id. For a table id, the maximum is MaxBatchObjects. For a placement group id, it is MaxBatchObjects divided by the
// number of tables that share the groups. The reason is that the partition scans each of those tables for every
// group that it moves, and the whole batch must fit in one log entry.
func (t *applyContext) batchBounds() func(object.TableID) int {
	members := make(map[object.TableID]int) // tables per placement group id
	return func(id object.TableID) int {
		if t.Tables.Get(id) != nil {
			return MaxBatchObjects
		}
		if _, known := members[id]; !known {
			for _, table := range t.GroupTables(id) {
				members[id] += 1 + len(table.EntryTablesInGroups())
			}
		}
		return max(1, MaxBatchObjects/max(1, members[id]))
	}
}

// reasonAt returns the nth reason as a one-element slice, or nil if there are no reasons.
func reasonAt(reasons []string, n int) []string {
	if reasons == nil {
		return nil
	}
	return reasons[n : n+1]
}

// canBeginAll reports whether all moves of a request can start: no id is busy and there is capacity for at least one
// more batch. If the moves cannot start, answers holds the result for each id. As a side effect, a request to move
// an id back to its source cancels that id's in-flight move.
//
// Only one free batch slot is required, so a request that needs several batches may exceed the batch limit. This
// saves the request from waiting until many slots are free at once, and the excess is bounded by the size of the
// request.
func (t *applyContext) canBeginAll(c *BeginMoves, answers []BeginMoveResult) bool {
	hasCapacity := t.hasBatchCapacity()
	waits := false
	for i := range c.IDs {
		from, answer := t.moveSource(c, i)
		if b := t.activeBatch(c.IDs[i]); answer.Busy && b != nil && b.From == c.To {
			t.cancel(c.IDs[i], b) // moving back to the source cancels the in-flight move
		}
		waits = waits || answer.Busy || from != 0 && !hasCapacity
		answers[i] = BeginMoveResult{Move: answer.Move, Busy: true}
	}
	return !waits
}

// moveSource returns the partition that the nth id must leave. If no new move is needed or possible, it returns 0
// and the result for that id.
func (t *applyContext) moveSource(c *BeginMoves, n int) (object.PartitionID, BeginMoveResult) {
	id := c.IDs[n]
	table := t.placementDescriptor(id.Table())
	switch {
	case table == nil || t.inGroup(id):
		return 0, BeginMoveResult{Result: catalog.NotFound}
	case table.Fenced:
		return 0, BeginMoveResult{Busy: true}
	}
	// An id is in one batch at a time. The directory is updated only when that batch ends, so a second one could name the wrong
	// source.
	if b := t.activeBatch(id); b != nil {
		switch {
		case b.Step == DiscardStep && b.To == c.To:
			return 0, BeginMoveResult{Result: catalog.AlreadyThere}
		case !b.Release && b.To == c.To && (c.Pin == catalog.KeepPins || c.Pin == b.pin):
			return 0, BeginMoveResult{Move: b.Move} // join the in-flight move; a different pin mode must wait for it
		}
		return 0, BeginMoveResult{Move: b.Move, Busy: true}
	}
	r := t.directory.entry(id)
	from := r.Partition
	if from == 0 {
		from = t.home(id)
	}
	switch {
	case from == 0:
		return 0, BeginMoveResult{Result: catalog.NotFound}
	case t.heldBySplit(table, from, c.To) && (from != c.To || c.Pin != catalog.KeepPins):
		return 0, BeginMoveResult{Busy: true}
	case !t.listsDestination(table, c, n):
		return 0, BeginMoveResult{Result: catalog.Barred}
	case from == c.To:
		return 0, BeginMoveResult{Result: catalog.AlreadyThere}
	case c.Pin == catalog.KeepPins && r.pinned():
		return 0, BeginMoveResult{Result: catalog.Pinned}
	case !t.allowed(table, id, c.To):
		return 0, BeginMoveResult{Result: catalog.Barred}
	case n >= len(c.IDs)-c.OverBudget, c.inCooldown(table, &r):
		return 0, BeginMoveResult{Result: catalog.Deferred}
	}
	return from, BeginMoveResult{}
}

// RequestedByPolicy reports whether a placement policy, rather than a user, initiated a move.
func RequestedByPolicy(o *catalog.PlacementOrigin) bool { return o.User == "" && o.Policy != "" }

// inCooldown reports whether an object was moved too recently for a placement policy to move it again.
func (c *BeginMoves) inCooldown(table *catalog.Table, r *directoryEntry) bool {
	cooldown := table.Rules.Budget.Cooldown
	return cooldown > 0 && RequestedByPolicy(&c.Origin) && r.hasPlacement && r.newest.From != 0 &&
		c.At-codec.ToMicro(r.newest.At) < cooldown.Microseconds()
}

// pinInPlace pins or unpins the nth id at its current location. It reports whether it created a directory entry, in
// which case it is unknown whether the object exists.
func (t *applyContext) pinInPlace(c *BeginMoves, n int) (made bool) {
	id := c.IDs[n]
	r := t.directory.entry(id)
	pin := c.Pin == catalog.Pin
	if r.pinned() == pin {
		return false
	}
	home := t.home(id)
	if !pin && r.Partition == home { // an object at its home needs no directory entry
		t.directory.remove(id, &r)
		t.updates = append(t.updates, LocationUpdate{ID: id, Location: object.Location{Partition: home, Version: object.LocationVersion(t.tick())}})
		return false
	}
	if made = r.IsZero(); made {
		r.Location = object.Location{Partition: home, Version: object.LocationVersion(t.tick())}
		t.updates = append(t.updates, LocationUpdate{ID: id, Location: r.Location, PinnedAtHome: true})
	}
	origin := c.Origin
	for _, reason := range reasonAt(c.Reasons, n) {
		origin.Reason = reason
	}
	t.directory.recordPlacement(id, &r, &catalog.PlacementEvent{At: codec.FromMicro(c.At), From: r.Partition, To: r.Partition, PlacementOrigin: origin, Pinned: pin})
	t.directory.set(id, &r)
	return made
}

// newBatch creates a batch, or returns nil if the batch limit is reached.
func (t *applyContext) newBatch(from batchSource, to object.PartitionID) *MoveBatch {
	if !t.hasBatchCapacity() {
		return nil
	}
	return t.makeBatch(from, to)
}

func (t *applyContext) hasBatchCapacity() bool {
	return t.unfinished < MaxBatches && len(t.batches)-t.unfinished < maxPendingCleanups
}

func (t *applyContext) makeBatch(from batchSource, to object.PartitionID) *MoveBatch {
	b := &MoveBatch{
		Move: object.LocationVersion(t.tick()), Release: to == 0,
		Table: from.table, From: from.partition, To: to,
	}
	t.batches[b.Move] = b
	t.unfinished++
	t.changed = true
	return b
}

// addToBatch adds an id to b. The result is busy if b is nil or full.
func (t *applyContext) addToBatch(b *MoveBatch, id object.ID, reason ...string) BeginMoveResult {
	if b == nil || len(b.IDs) >= MaxBatchObjects {
		return BeginMoveResult{Busy: true}
	}
	b.IDs = append(b.IDs, id)
	b.reasons = append(b.reasons, reason...)
	t.setBusy(id, b.Move)
	return BeginMoveResult{Move: b.Move, Begun: true}
}

// beginReleases records the intent to remove directory entries and returns the number of ids accepted. It skips ids
// that have no entry, are busy, or exceed the batch limits.
func (t *applyContext) beginReleases(c *BeginReleases) int {
	batches := make(map[batchSource]*MoveBatch)
	var order []*MoveBatch
	n, bounds := 0, t.batchBounds()
	for _, id := range c.IDs {
		table := t.placementDescriptor(id.Table())
		if table == nil || table.Fenced || t.activeBatch(id) != nil {
			continue
		}
		from := t.directory.locationOf(id).Partition
		if from == 0 || t.heldBySplit(table, from, t.home(id)) {
			continue
		}
		key := batchSource{from, id.Table()}
		b := batches[key]
		if b == nil {
			if b = t.newBatch(key, 0); b == nil {
				continue
			}
			batches[key] = b
			order = append(order, b)
		}
		if len(b.IDs) < bounds(key.table) && !t.addToBatch(b, id).Busy {
			n++
		}
	}
	for _, b := range order {
		t.saveBatch(b)
	}
	return n
}

// finish ends a batch whose departed objects have arrived. In the same log entry it creates follow-up batches for
// objects that did not fit and for copies that must be discarded, so that the remaining work stays recorded.
func (t *applyContext) finish(c *FinishBatch) {
	b := t.batches[c.Move]
	// A leader and its successor may both propose the finish. Only the first counts, because the ids may be in new batches by the
	// time of the second.
	if b == nil || b.done || len(c.Outcomes) != len(b.IDs) {
		return
	}
	moved, missing, stopped := 0, 0, 0
	exists := t.placementDescriptor(b.Table) != nil
	var next, left, undone *MoveBatch
	for i, id := range b.IDs {
		_, cancel := t.activeBatchStatus(id)
		t.deleteBusy(id)
		// A cancellation takes effect only between steps, while the source still owns the id. An object that has departed
		// completes its move.
		if c.Outcomes[i] == OutcomeNextBatch || c.Outcomes[i] == OutcomeCopying {
			if b.Release || !exists {
				c.Outcomes[i] = OutcomeStayed
			} else if cancel {
				c.Outcomes[i] = OutcomeCancelled
			}
		}
		switch c.Outcomes[i] {
		case OutcomeCancelled:
			stopped++
			// The direction is reversed, because the rows stay live at the source and the leftover copy is at the destination.
			undone = t.addToFollowUp(undone, b, id, b.To, b.From, DiscardStep)
		case OutcomeNextBatch, OutcomeCopying:
			next = t.addToFollowUp(next, b, id, b.From, b.To, MoveStep, reasonAt(b.reasons, i)...)
			if c.Outcomes[i] == OutcomeCopying {
				next.Step = CopyStep
			}
		case OutcomeStayed:
			missing++
		case OutcomeDeparted, OutcomeSwitched:
			if moved++; exists && b.Step != DiscardStep {
				t.relocate(b, i, c.at)
			}
			// The id stays busy until the source has deleted its hidden rows. Otherwise a move back could arrive among them.
			if exists && c.Outcomes[i] == OutcomeSwitched {
				left = t.addToFollowUp(left, b, id, b.From, b.To, DiscardStep)
			}
		}
	}
	t.Forgettable += uint64(moved)
	t.unfinished--
	t.changed = true
	if b.Release || b.Step == DiscardStep { // the source has nothing to clean up
		delete(t.batches, b.Move)
		t.store.delete(numberKey(keyBatch, uint64(b.Move)))
		return
	}
	f := &FinishedMove{move: b.Move, IDs: b.IDs, Outcomes: c.Outcomes}
	if next != nil {
		f.Next = next.Move
	}
	for _, n := range []*MoveBatch{next, left, undone} {
		if n != nil {
			t.saveBatch(n)
		}
	}
	t.finished = append(t.finished, f)
	if moved+missing+stopped > 0 { // intermediate copy steps are left out of the move history
		t.addToMoveHistory(b, c, moved, missing, stopped)
	}
	// The batch stays until its source has cleaned up. It tells a new leader that the cleanup is due, and keeps the version floor
	// from passing the move.
	b.done, b.IDs, b.reasons = true, nil, nil
	t.saveBatch(b)
}

// addToFollowUp adds an id to a batch that continues the work of a finished batch. The before argument is the
// finished batch. The next argument is the follow-up batch, or nil if it must be created. addToFollowUp returns the
// follow-up batch.
func (t *applyContext) addToFollowUp(next, before *MoveBatch, id object.ID, from, to object.PartitionID, s GroupMoveStep, reason ...string) *MoveBatch {
	if next == nil {
		next = t.makeBatch(batchSource{from, before.Table}, to)
		next.started, next.pin, next.origin, next.Step = before.started, before.pin, before.origin, s
	}
	t.addToBatch(next, id, reason...)
	return next
}

// relocate updates the directory entry of the nth id of a batch after the object has left its source. A release
// deletes the entry, including its pin and history. If a policy moves an object to its home, the entry remains,
// because it holds the reason for the move and the start of the cooldown.
func (t *applyContext) relocate(b *MoveBatch, n int, at int64) {
	id := b.IDs[n]
	r := t.directory.entry(id)
	u := LocationUpdate{ID: id, Location: object.Location{Partition: b.To, Version: b.Move}}
	home := t.home(id)
	switch pinned := b.pin == catalog.Pin; {
	case b.To == 0:
		u.Released = true
		t.directory.remove(id, &r)
	case b.To == home && !pinned && !RequestedByPolicy(&b.origin): // an object at its home needs no directory entry
		t.directory.remove(id, &r)
	default:
		u.PinnedAtHome = b.To == home
		r.Location = u.Location
		t.directory.recordPlacement(id, &r, &catalog.PlacementEvent{At: codec.FromMicro(at), From: b.From, To: b.To, PlacementOrigin: b.originOf(n), Pinned: pinned})
		t.directory.set(id, &r)
	}
	t.updates = append(t.updates, u)
}

// addToMoveHistory records a finished move and removes the oldest records beyond maxHistory.
func (t *applyContext) addToMoveHistory(b *MoveBatch, c *FinishBatch, moved, missing, cancelled int) {
	m := catalog.Move{
		Version: b.Move, Table: b.Table, From: b.From, To: b.To, State: catalog.MoveDone,
		Objects: moved + missing + cancelled, Moved: moved, Missing: missing, Reason: c.reason,
		Started: time.UnixMicro(b.started).UTC(), Finished: time.UnixMicro(c.at).UTC(),
	}
	if cancelled > 0 {
		m.Reason = "the move was cancelled"
	}
	if moved == 0 {
		m.State = catalog.MoveFailed
	}
	t.history = append(t.history, m)
	slices.SortStableFunc(t.history, func(a, b catalog.Move) int { return cmp.Compare(a.Version, b.Version) })
	t.store.setJSON(numberKey(keyMoveHistory, uint64(m.Version)), m)
	for len(t.history) > maxHistory {
		t.store.delete(numberKey(keyMoveHistory, uint64(t.history[0].Version)))
		t.history = t.history[1:]
	}
}

// removeCleanedUpMoves deletes finished batches whose source has cleaned up.
func (t *applyContext) removeCleanedUpMoves(c *RemoveCleanedUpMoves) {
	for _, move := range c.Moves {
		if b := t.batches[move]; b != nil && b.done {
			delete(t.batches, move)
			t.store.delete(numberKey(keyBatch, uint64(move)))
			t.changed = true
		}
	}
}

// raiseFloor raises the version floor to the version of the oldest move whose source has not cleaned up yet. If
// there is no such move, it raises the floor to a new version.
func (t *applyContext) raiseFloor() object.LocationVersion {
	floor := object.LocationVersion(t.tick())
	// Partitions delete their records of the moves below the floor. For an unfinished move, those may hold the only copy of its
	// rows.
	for move := range t.batches { // map order does not affect the minimum
		floor = min(floor, move)
	}
	if floor > t.Floor {
		t.Floor = floor
		t.Forgettable = 0
		t.changed = true
	}
	return t.Floor
}
