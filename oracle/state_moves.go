package oracle

import (
	"cmp"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// batchSource is the source partition and table that all ids of a batch share.
type batchSource struct {
	partition object.PartitionID
	table     object.TableID
}

// beginMoves records the intent to move ids. Ids with the same table and source form one batch, or several if they
// exceed the batch size.
func (t *applyContext) beginMoves(c *beginMoves) []beginMoveResult {
	answers := make([]beginMoveResult, len(c.ids))
	each := maxBatchObjects
	if c.allOrNothing {
		if !t.canBeginAll(c, answers) {
			return answers
		}
		if c.batchSize > 0 {
			each = min(each, c.batchSize)
		}
	}
	batches := make(map[batchSource]*moveBatch)
	var order []*moveBatch
	most := t.batchBounds()
	for i, id := range c.ids {
		from, answer := t.moveSource(c, i)
		if from != 0 {
			key := batchSource{from, id.Table()}
			b := batches[key]
			switch {
			case c.allOrNothing && (b == nil || len(b.ids) >= min(each, most(key.table))):
				b = t.makeBatch(key, c.to)
			case b == nil:
				b = t.newBatch(key, c.to)
			}
			if b != nil && b != batches[key] {
				b.started, b.pin, b.origin = c.at, c.pin, c.origin
				batches[key] = b
				order = append(order, b)
			}
			answer = t.addToBatch(b, id, reasonAt(c.reasons, i)...)
		}
		if answer.result == catalog.AlreadyThere && c.pin != catalog.KeepPins {
			answer.entryCreated = t.pinInPlace(c, i)
		}
		answers[i] = answer
	}
	for _, b := range order {
		t.saveBatch(b)
	}
	return answers
}

// batchBounds returns a function that computes the maximum number of ids per batch for a table id or placement
// group id. The limit is lower for placement groups, because the partition scans every table that shares them for
// each group, all within one log entry.
func (t *applyContext) batchBounds() func(object.TableID) int {
	var members map[object.TableID]int // tables per placement group id; built on first use
	return func(id object.TableID) int {
		if t.tables[id] != nil {
			return maxBatchObjects
		}
		if members == nil {
			members = make(map[object.TableID]int)
			for _, table := range t.tables {
				members[table.Placement.Group.ID] += 1 + len(table.EntryTablesInGroups())
			}
		}
		return max(1, maxBatchObjects/max(1, members[id]))
	}
}

// reasonAt returns the nth reason as a one-element slice, or nil if there are no reasons.
func reasonAt(reasons []string, n int) []string {
	if reasons == nil {
		return nil
	}
	return reasons[n : n+1]
}

// canBeginAll reports whether all moves of a request can start: no id is busy and there is capacity for a batch. If
// not, it fills in answers. A request may exceed the batch limit as long as one batch fits. Its own size is
// bounded, and this saves it from waiting until many batch slots are free at the same time.
func (t *applyContext) canBeginAll(c *beginMoves, answers []beginMoveResult) bool {
	room := t.hasBatchCapacity()
	waits := false
	for i := range c.ids {
		from, answer := t.moveSource(c, i)
		if b := t.activeBatch(c.ids[i]); answer.busy && b != nil && b.from == c.to {
			t.cancel(c.ids[i], b) // moving back to the source cancels the in-flight move
		}
		waits = waits || answer.busy || from != 0 && !room
		answers[i] = beginMoveResult{move: answer.move, busy: true}
	}
	return !waits
}

// moveSource returns the partition that the nth id must leave. If no new move is needed or possible, it returns 0
// and the result for that id.
func (t *applyContext) moveSource(c *beginMoves, n int) (object.PartitionID, beginMoveResult) {
	id := c.ids[n]
	table := t.placementDescriptor(id.Table())
	switch {
	case table == nil || t.inGroup(id):
		return 0, beginMoveResult{result: catalog.NotFound}
	case table.Fenced:
		return 0, beginMoveResult{busy: true}
	}
	if b := t.activeBatch(id); b != nil {
		switch {
		case b.step == discardStep && b.to == c.to:
			return 0, beginMoveResult{result: catalog.AlreadyThere}
		case !b.release && b.to == c.to && (c.pin == catalog.KeepPins || c.pin == b.pin):
			return 0, beginMoveResult{move: b.move} // join the in-flight move; a different pin mode must wait for it
		}
		return 0, beginMoveResult{move: b.move, busy: true}
	}
	r := t.directoryEntry(id)
	from := r.Partition
	if from == 0 {
		from = t.home(id)
	}
	switch {
	case from == 0:
		return 0, beginMoveResult{result: catalog.NotFound}
	case from == c.to:
		return 0, beginMoveResult{result: catalog.AlreadyThere}
	case c.pin == catalog.KeepPins && r.pinned():
		return 0, beginMoveResult{result: catalog.Pinned}
	case !t.allowed(table, c.to):
		return 0, beginMoveResult{result: catalog.Barred}
	case n >= len(c.ids)-c.overBudget, c.inCooldown(table, &r):
		return 0, beginMoveResult{result: catalog.Deferred}
	}
	return from, beginMoveResult{}
}

// requestedByPolicy reports whether a placement policy, rather than a user, initiated a move.
func requestedByPolicy(o *catalog.PlacementOrigin) bool { return o.User == "" && o.Policy != "" }

// inCooldown reports whether an object was moved too recently for a placement policy to move it again.
func (c *beginMoves) inCooldown(table *catalog.Table, r *directoryEntry) bool {
	cooldown := table.Rules.Budget.Cooldown
	return cooldown > 0 && requestedByPolicy(&c.origin) && r.hasPlacement && r.newest.From != 0 &&
		c.at-toMicro(r.newest.At) < cooldown.Microseconds()
}

// pinInPlace pins or unpins the nth id at its current location. It reports whether it created a directory entry, in
// which case it is unknown whether the object exists.
func (t *applyContext) pinInPlace(c *beginMoves, n int) (made bool) {
	id := c.ids[n]
	r := t.directoryEntry(id)
	pin := c.pin == catalog.Pin
	if r.pinned() == pin {
		return false
	}
	home := t.home(id)
	if !pin && r.Partition == home { // an object at its home needs no directory entry
		t.deleteDirectoryEntry(id, &r)
		t.updates = append(t.updates, LocationUpdate{ID: id, Location: object.Location{Partition: home, Version: object.LocationVersion(t.tick())}})
		return false
	}
	if made = r.IsZero(); made {
		r.Location = object.Location{Partition: home, Version: object.LocationVersion(t.tick())}
		t.updates = append(t.updates, LocationUpdate{ID: id, Location: r.Location, PinnedAtHome: true})
	}
	origin := c.origin
	for _, reason := range reasonAt(c.reasons, n) {
		origin.Reason = reason
	}
	t.recordPlacement(id, &r, &catalog.PlacementEvent{At: fromMicro(c.at), From: r.Partition, To: r.Partition, PlacementOrigin: origin, Pinned: pin})
	t.setDirectoryEntry(id, &r)
	return made
}

// newBatch creates a batch, or returns nil if the batch limit is reached.
func (t *applyContext) newBatch(from batchSource, to object.PartitionID) *moveBatch {
	if !t.hasBatchCapacity() {
		return nil
	}
	return t.makeBatch(from, to)
}

func (t *applyContext) hasBatchCapacity() bool {
	return t.unfinished < maxBatches && len(t.batches)-t.unfinished < maxPendingCleanups
}

func (t *applyContext) makeBatch(from batchSource, to object.PartitionID) *moveBatch {
	b := &moveBatch{
		move: object.LocationVersion(t.tick()), release: to == 0,
		table: from.table, from: from.partition, to: to,
	}
	t.batches[b.move] = b
	t.unfinished++
	t.changed = true
	return b
}

// addToBatch adds an id to b. The result is busy if b is nil or full.
func (t *applyContext) addToBatch(b *moveBatch, id object.ID, reason ...string) beginMoveResult {
	if b == nil || len(b.ids) >= maxBatchObjects {
		return beginMoveResult{busy: true}
	}
	b.ids = append(b.ids, id)
	b.reasons = append(b.reasons, reason...)
	t.setBusy(id, b.move)
	return beginMoveResult{move: b.move, begun: true}
}

// beginReleases records the intent to remove directory entries and returns the number of ids accepted. It skips ids
// that have no entry, are busy, or exceed the batch limits.
func (t *applyContext) beginReleases(c *beginReleases) int {
	batches := make(map[batchSource]*moveBatch)
	var order []*moveBatch
	n, most := 0, t.batchBounds()
	for _, id := range c.ids {
		table := t.placementDescriptor(id.Table())
		if table == nil || table.Fenced || t.activeBatch(id) != nil {
			continue
		}
		from := t.locationOf(id).Partition
		if from == 0 {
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
		if len(b.ids) < most(key.table) && !t.addToBatch(b, id).busy {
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
func (t *applyContext) finish(c *finishBatch) {
	b := t.batches[c.move]
	if b == nil || b.done || len(c.outcomes) != len(b.ids) {
		return
	}
	moved, missing, stopped := 0, 0, 0
	exists := t.placementDescriptor(b.table) != nil
	var next, left, undone *moveBatch
	for i, id := range b.ids {
		_, cancel := t.activeBatchStatus(id)
		t.deleteBusy(id)
		if c.outcomes[i] == outcomeNextBatch || c.outcomes[i] == outcomeCopying {
			if b.release || !exists {
				c.outcomes[i] = outcomeStayed
			} else if cancel {
				c.outcomes[i] = outcomeCancelled
			}
		}
		switch c.outcomes[i] {
		case outcomeCancelled:
			stopped++
			undone = t.addToFollowUp(undone, b, id, b.to, b.from, discardStep)
		case outcomeNextBatch, outcomeCopying:
			next = t.addToFollowUp(next, b, id, b.from, b.to, moveStep, reasonAt(b.reasons, i)...)
			if c.outcomes[i] == outcomeCopying {
				next.step = copyStep
			}
		case outcomeStayed:
			missing++
		case outcomeDeparted, outcomeSwitched:
			if moved++; exists && b.step != discardStep {
				t.relocate(b, i, c.at)
			}
			if exists && c.outcomes[i] == outcomeSwitched {
				left = t.addToFollowUp(left, b, id, b.from, b.to, discardStep)
			}
		}
	}
	t.Forgettable += uint64(moved)
	t.unfinished--
	t.changed = true
	if b.release || b.step == discardStep { // the source has nothing to clean up
		delete(t.batches, b.move)
		t.b.Delete(numberKey(keyBatch, uint64(b.move)))
		return
	}
	f := &finishedMove{move: b.move, ids: b.ids, outcomes: c.outcomes}
	if next != nil {
		f.next = next.move
	}
	for _, n := range []*moveBatch{next, left, undone} {
		if n != nil {
			t.saveBatch(n)
		}
	}
	t.finished = append(t.finished, f)
	if moved+missing+stopped > 0 { // intermediate copy steps are left out of the move history
		t.addToMoveHistory(b, c, moved, missing, stopped)
	}
	b.done, b.ids, b.reasons = true, nil, nil
	t.saveBatch(b)
}

// addToFollowUp adds an id to next, a follow-up batch of before, and returns next. It creates the batch if next is
// nil.
func (t *applyContext) addToFollowUp(next, before *moveBatch, id object.ID, from, to object.PartitionID, s groupMoveStep, reason ...string) *moveBatch {
	if next == nil {
		next = t.makeBatch(batchSource{from, before.table}, to)
		next.started, next.pin, next.origin, next.step = before.started, before.pin, before.origin, s
	}
	t.addToBatch(next, id, reason...)
	return next
}

// relocate updates the directory entry of the nth id of a batch after the object has left its source. A release
// deletes the entry, including its pin and history.
func (t *applyContext) relocate(b *moveBatch, n int, at int64) {
	id := b.ids[n]
	r := t.directoryEntry(id)
	u := LocationUpdate{ID: id, Location: object.Location{Partition: b.to, Version: b.move}}
	home := t.home(id)
	switch pinned := b.pin == catalog.Pin; {
	case b.to == 0:
		u.Released = true
		t.deleteDirectoryEntry(id, &r)
	case b.to == home && !pinned: // an object at its home needs no directory entry
		t.deleteDirectoryEntry(id, &r)
	default:
		u.PinnedAtHome = b.to == home
		r.Location = u.Location
		t.recordPlacement(id, &r, &catalog.PlacementEvent{At: fromMicro(at), From: b.from, To: b.to, PlacementOrigin: b.originOf(n), Pinned: pinned})
		t.setDirectoryEntry(id, &r)
	}
	t.updates = append(t.updates, u)
}

// addToMoveHistory records a finished move and removes the oldest records beyond maxHistory.
func (t *applyContext) addToMoveHistory(b *moveBatch, c *finishBatch, moved, missing, cancelled int) {
	m := catalog.Move{
		Version: b.move, Table: b.table, From: b.from, To: b.to, State: catalog.MoveDone,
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
	t.setJSON(numberKey(keyMoveHistory, uint64(m.Version)), m)
	for len(t.history) > maxHistory {
		t.b.Delete(numberKey(keyMoveHistory, uint64(t.history[0].Version)))
		t.history = t.history[1:]
	}
}

// removeCleanedUpMoves deletes finished batches whose source has cleaned up.
func (t *applyContext) removeCleanedUpMoves(c *removeCleanedUpMoves) {
	for _, move := range c.moves {
		if b := t.batches[move]; b != nil && b.done {
			delete(t.batches, move)
			t.b.Delete(numberKey(keyBatch, uint64(move)))
			t.changed = true
		}
	}
}
