package main

import (
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// session is a multi-statement transaction. It tracks its read set and buffers its writes. COMMIT validates the
// reads and applies the writes in one command.
type session struct {
	c         *client
	refs      []*objectRef
	seen      map[int]object.Revision // revision of each key read; 0 if the object did not exist
	readIn    map[int]object.PartitionID
	since     map[object.PartitionID]uint64 // per partition, a log index no later than any of the reads
	ownWrites map[int]*command.OverlayObject
	ranges    map[object.PartitionID][]command.ReadRange
	static    bool // ranges belong to the table with static placement
	written   bool
}

func (s *session) ref(k int) *objectRef {
	for _, r := range s.refs {
		if r.key == k {
			return r
		}
	}
	r := &objectRef{key: k}
	s.refs = append(s.refs, r)
	return r
}

// session runs a multi-statement transaction.
func (c *client) session(t *task, plan *transactionPlan) error {
	s := &session{
		c: c, seen: make(map[int]object.Revision), ownWrites: make(map[int]*command.OverlayObject),
		readIn: make(map[int]object.PartitionID), since: make(map[object.PartitionID]uint64),
		ranges: make(map[object.PartitionID][]command.ReadRange),
	}
	err := s.statements(t, plan)
	if err == nil && plan.Way == wayRollback {
		err = errRolledBack
	}
	if err == nil && s.written {
		err = s.commit(t, plan)
	}
	var u *noResponseError
	if err == nil || errors.As(err, &u) && u.unknown || errors.Is(err, errResultLost) {
		return err
	}
	// The transaction had no effect, but its reads must still be consistent. Keep the reads in the history, except
	// for reads of keys that the transaction had already written.
	t.w.tracef("client %d rolls back: %v", c.n, err)
	var reads []recordedOp
	wrote := make(map[int]bool)
	for _, o := range c.rec.ops {
		wrote[o.key] = wrote[o.key] || o.do != doRead
		if o.do == doRead && !wrote[o.key] {
			reads = append(reads, o)
		}
	}
	if c.rec.ops = reads; len(reads) == 0 {
		return err
	}
	return errRolledBack
}

func (s *session) statements(t *task, plan *transactionPlan) error {
	if plan.Way == wayRelated {
		return s.runConstrained(t, plan)
	}
	if plan.Way == wayFollowing {
		return s.runOnFollowingRows(t, plan)
	}
	if plan.Way == wayScanWrite {
		if err := s.scan(t, plan.Ops[0].Key); err != nil {
			return err
		}
	}
	for _, op := range plan.Ops {
		if plan.Pause > 0 && t.rng.IntN(2) == 0 {
			t.sleep(between(t.rng, 0, micros(plan.Pause)))
		}
		value := int64(0)
		if op.Do == doAppend || op.Do == doCreate {
			value = s.c.nextValue()
		}
		if err := s.statement(t, plan, op, value); err != nil {
			return err
		}
	}
	return nil
}

// view returns the command.StateView for a statement on one object. The view holds the session's own write of the
// object, if any. It also holds the session's other reads in the object's partition, which the partition must
// validate.
func (s *session) view(t *task, r *objectRef) command.StateView {
	v := command.StateView{Track: true}
	if o := s.ownWrites[r.key]; o != nil {
		v.Overlay = []command.OverlayObject{*o}
	}
	v.Checks = s.checks(t.w, r.part, func(k int) bool { return k != r.key }, true)
	return v
}

// checks returns the session's reads that partition p must validate, or nil if there are none. An object is included
// if the selected callback accepts its key and it is currently believed to be in p. The range reads in p are
// included if the ranges argument is true.
func (s *session) checks(w *world, p object.PartitionID, selected func(k int) bool, ranges bool) *command.TransactionPart {
	part := &command.TransactionPart{}
	if ranges && len(s.ranges[p]) > 0 {
		part.Ranges = s.ranges[p]
		addTable(w, part, s.static)
	}
	for _, r := range s.refs {
		revision, seen := s.seen[r.key]
		if r.part == p && seen && selected(r.key) {
			part.Effects = append(part.Effects, command.Effect{Target: r.transactionTarget(w), Revision: revision})
			addTable(w, part, w.keys[r.key].Static)
		}
	}
	if len(part.Effects)+len(part.Ranges) == 0 {
		return nil
	}
	return part
}

func addTable(w *world, part *command.TransactionPart, static bool) {
	table := w.tables.directory
	if static {
		table = w.tables.static
	}
	if !slices.ContainsFunc(part.Tables, func(v command.TableVersion) bool { return v.Table == table.ID }) {
		part.Tables = append(part.Tables, command.TableVersion{Table: table.ID, Schema: table.Version})
	}
}

// statement runs one operation on one object. value is the value to write, if any.
func (s *session) statement(t *task, plan *transactionPlan, op opPlan, value int64) error {
	c, r := s.c, s.ref(op.Key)
	for range maxRounds {
		if err := c.locateAll(t, []*objectRef{r}, plan); err != nil {
			return err
		}
		var o recordedOp
		var again bool
		var err error
		_, before := s.seen[op.Key]
		if op.Do == doRead {
			o, again, err = s.read(t, r)
		} else {
			o, again, err = s.write(t, r, op, value)
		}
		if err != nil {
			return err
		}
		if again {
			continue
		}
		// If this is the session's first access to the object, check that its earlier reads were still valid at the
		// time of this access.
		if !before {
			if err := s.validate(t, r); err != nil {
				return err
			}
		}
		c.rec.ops = append(c.rec.ops, o)
		return nil
	}
	return errGivenUp
}

// recordRead records the revision of an object that was read at the given log index. It returns errConflict if the
// session saw a different revision before.
func (s *session) recordRead(r *objectRef, revision object.Revision, entry uint64) error {
	have, before := s.seen[r.key]
	if before && have != revision {
		return errConflict
	}
	if since, asked := s.since[r.part]; !asked || entry < since {
		s.since[r.part] = entry
	}
	if !before {
		s.readIn[r.key] = r.part
	}
	s.seen[r.key] = revision
	return nil
}

// checkChangesReported checks that a partition's validation result is self-consistent. If the result reports a
// conflict on an object, its list of changes since the session's reads must include that object.
func (s *session) checkChangesReported(w *world, p object.PartitionID, out *command.ValidateResult) {
	if out.Conflict == nil || s.since[p] == 0 || out.Changes.All || out.Changes.Index == 0 {
		return
	}
	for _, r := range s.refs {
		id := w.id(r.key)
		if id == out.Conflict.ID && s.readIn[r.key] == p && !slices.Contains(out.Changes.Objects, id) && !slices.Contains(out.Changes.Objects, object.NewID(id.Table(), nil)) {
			w.fail("p%d did not report that key %d changed since entry %d, only %d other changes", p, r.key, s.since[p], len(out.Changes.Objects))
		}
	}
}

func (s *session) read(t *task, r *objectRef) (o recordedOp, again bool, err error) {
	c, w := s.c, t.w
	o = recordedOp{do: doRead, key: r.key, known: true}
	table := w.table(r.key)
	chunk, err := c.node.read(t, r.part, &command.Read{
		Table: table.ID, Schema: table.Version, Targets: []command.Target{r.target(w)}, PushdownExpr: programs.read, Limit: -1,
		View: s.view(t, r),
	})
	switch {
	case err != nil:
		return o, false, errGivenUp
	case chunk.Err != nil:
		w.fail("a read failed: %v", chunk.Err)
		return o, false, errConflict
	case chunk.Conflict != nil && chunk.Rejection == nil:
		return o, false, errConflict
	}
	if again, err := s.handleRejection(t, r, chunk.Rejection); again || err != nil {
		return o, again, err
	}
	if s.ownWrites[r.key] == nil && len(chunk.Absent) > 0 {
		if final, err := c.node.confirmAbsent(t, r); err != nil || !final {
			return o, true, giveUpOnError(err)
		}
		if r.unassigned {
			return o, true, nil // retry, so that the object gets a location at which it can be locked
		}
	}
	if len(chunk.Revisions) != 1 {
		w.fail("a tracked read of one object returned %d revisions", len(chunk.Revisions))
		return o, false, errConflict
	}
	for _, row := range chunk.Rows {
		_, o.list = w.decodeRow(row)
		o.effective = true
	}
	return o, false, s.recordRead(r, chunk.Revisions[0], chunk.Changes.Index)
}

func giveUpOnError(err error) error {
	if err != nil {
		return errGivenUp
	}
	return nil
}

// handleRejection handles a rejection, which may concern r or an object that was read earlier.
func (s *session) handleRejection(t *task, r *objectRef, rejection *command.Rejection) (again bool, err error) {
	return s.c.handleRejection(t, append([]*objectRef{r}, s.refs...), rejection)
}

func (s *session) write(t *task, r *objectRef, op opPlan, value int64) (o recordedOp, again bool, err error) {
	c, w := s.c, t.w
	o = recordedOp{do: op.Do, key: r.key, value: value, known: true}
	target := r.target(w)
	e, err := c.node.evaluate(t, r.part, &command.EvaluateRequest{Write: w.writeCommand(op.Do, target, op.Key, value), View: s.view(t, r)})
	switch {
	case err != nil:
		return o, false, errGivenUp
	case e.Err != nil:
		w.fail("evaluate failed: %v", e.Err)
		return o, false, errConflict
	case e.Conflict != nil && e.Rejection == nil:
		return o, false, errConflict
	}
	if again, err := s.handleRejection(t, r, e.Rejection); again || err != nil {
		return o, again, err
	}
	if s.ownWrites[r.key] == nil && len(e.Result.Absent) > 0 {
		if final, err := c.node.confirmAbsent(t, r); err != nil || !final || r.unassigned {
			return o, true, giveUpOnError(err)
		}
	}
	if len(e.Effects) != 1 || e.Effects[0].ID != w.id(r.key) {
		w.fail("evaluate returned %d effects for one object: %s", len(e.Effects), describePart(w, &command.TransactionPart{Effects: e.Effects}))
		return o, false, errConflict
	}
	effect := &e.Effects[0]
	o.effective = e.Result.Affected == 1
	if err := s.recordRead(r, effect.Revision, e.Changes.Index); err != nil {
		return o, false, err
	}
	switch effect.Kind {
	case command.EffectPut:
		s.ownWrites[r.key] = &command.OverlayObject{ID: effect.ID, Row: effect.Row, Version: effect.Version}
		s.written = true
	case command.EffectDelete:
		s.ownWrites[r.key] = &command.OverlayObject{ID: effect.ID, Version: effect.Version}
		s.written = true
	}
	if o.effective != (effect.Kind != command.EffectNone) {
		w.fail("evaluate returned %d affected rows but effect kind %d", e.Result.Affected, effect.Kind)
	}
	return o, false, nil
}

// validate checks that the session's earlier reads are still valid. It first validates all partitions except that of
// the latest read, which already validated its share as part of that read.
//
// A successful validation does not prove that an absent object was absent all along, because the object may have
// been created and deleted again. So if the session has read an absent object or a range in one of the other
// partitions, validate finishes by validating the partition of the latest read once more.
func (s *session) validate(t *task, last *objectRef) error {
	read := last.part
	if err := s.validateIn(t, func(p object.PartitionID) bool { return p != read }); err != nil {
		return err
	}
	needsValidation := false
	for p := range s.ranges {
		needsValidation = needsValidation || p != read
	}
	for _, r := range s.refs {
		revision, seen := s.seen[r.key]
		needsValidation = needsValidation || seen && revision == 0 && r.part != read
	}
	if !needsValidation {
		return nil
	}
	return s.validateIn(t, func(p object.PartitionID) bool { return p == last.part })
}

// validateIn validates the session's reads in the partitions that wanted selects.
func (s *session) validateIn(t *task, wanted func(object.PartitionID) bool) error {
	selected := make(map[int]bool) // chosen up front, so that objects that move are still validated
	for _, r := range s.refs {
		selected[r.key] = wanted(r.part)
	}
	for range maxRounds {
		ids, of := groupByPartition(s.refs)
		for p := range s.ranges {
			if of[p] == nil {
				ids = append(ids, p)
			}
		}
		slices.Sort(ids)
		again := false
		for _, p := range ids {
			part := s.checks(t.w, p, func(k int) bool { return selected[k] }, wanted(p))
			if part == nil {
				continue
			}
			vote, err := s.c.node.validate(t, p, &command.ValidateRequest{Part: *part, Since: command.ChangeQuery{Index: s.since[p], MaxObjects: 1 << 20}})
			if err != nil {
				return errGivenUp
			}
			s.checkChangesReported(t.w, p, vote)
			switch {
			case vote.Err != nil:
				t.w.fail("validate failed: %v", vote.Err)
				return errConflict
			case vote.Rejection != nil:
				if _, err := s.c.handleRejection(t, s.refs, vote.Rejection); err != nil {
					return err
				}
				again = true
			case vote.Conflict != nil:
				return errConflict
			}
		}
		if !again {
			return nil
		}
		if err := s.c.locateAll(t, s.refs, &transactionPlan{}); err != nil {
			return err
		}
	}
	return errGivenUp
}

// scan reads the whole table of key k and adds it to the read set.
func (s *session) scan(t *task, k int) error {
	for range maxRounds {
		found, prints, err := s.c.scanAll(t, k, true)
		if err != nil {
			return err
		}
		if found == nil {
			t.sleep(between(t.rng, 100, 1500))
			continue
		}
		s.static = t.w.keys[k].Static
		for p, print := range prints {
			s.ranges[p] = []command.ReadRange{{Table: t.w.table(k).ID, Spans: t.w.spans(t.w.table(k)), Fingerprint: print}}
		}
		s.c.recordScan(t, k, found)
		return nil
	}
	return errGivenUp
}

// commit validates the read set and applies the buffered writes atomically.
func (s *session) commit(t *task, plan *transactionPlan) error {
	for range maxRounds {
		if err := s.c.locateAll(t, s.refs, plan); err != nil {
			return err
		}
		ids, of := groupByPartition(s.refs)
		for p := range s.ranges {
			if of[p] == nil {
				ids = append(ids, p)
			}
		}
		slices.Sort(ids)
		var parts []command.ParticipantPart
		for _, p := range ids {
			parts = append(parts, command.ParticipantPart{Partition: p, Part: s.part(t.w, p, of[p])})
		}
		votes, err := s.c.node.transact(t, parts)
		if err != nil {
			return err
		}
		if again, err := s.c.handleVotes(t, parts, of, votes); err != nil {
			return err
		} else if again {
			continue
		}
		for _, r := range s.refs {
			if o := s.ownWrites[r.key]; o != nil && o.Row == nil && s.seen[r.key] != 0 {
				s.c.node.release(t, r.key)
			}
		}
		return nil
	}
	return errGivenUp
}

// part returns the transaction's reads and writes in one partition.
func (s *session) part(w *world, p object.PartitionID, refs []*objectRef) command.TransactionPart {
	part := command.TransactionPart{Ranges: s.ranges[p]}
	if len(part.Ranges) > 0 {
		addTable(w, &part, s.static)
	}
	for _, r := range refs {
		revision, seen := s.seen[r.key]
		if !seen {
			continue
		}
		e := command.Effect{Target: r.transactionTarget(w), Revision: revision}
		switch o := s.ownWrites[r.key]; {
		case o == nil:
		case o.Row != nil:
			e.Kind, e.Row = command.EffectPut, o.Row
			e.MaybeStale = e.MaybeStale && revision != 0
		case revision != 0:
			e.Kind = command.EffectDelete
		}
		part.Effects = append(part.Effects, e)
		addTable(w, &part, w.keys[r.key].Static)
	}
	return part
}
