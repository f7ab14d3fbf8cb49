package main

import (
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/tests/lib/checker"
)

// runMultiObject runs a transaction that may use several objects, and records its outcome.
func (c *client) runMultiObject(t *task, plan *transactionPlan) {
	c.begin(t)
	var err error
	switch plan.Way {
	case wayReads:
		err = c.reads(t, plan)
	case wayScan:
		err = c.scan(t, plan.Ops[0].Key)
	case wayWrites:
		err = c.writes(t, plan)
	case waySweep:
		err = c.appendToAll(t, plan.Ops[0].Key)
	default:
		err = c.session(t, plan)
	}
	c.recordOutcome(t, err)
}

// errRolledBack is the outcome of a transaction that had no effect. Its recorded reads are still checked for
// consistency.
var errRolledBack = errors.New("rolled back")

func (c *client) recordOutcome(t *task, err error) {
	var u *noResponseError
	switch {
	case err == nil:
		c.end(t, checker.Committed, "")
	case errors.Is(err, errResultLost), errors.Is(err, errRolledBack):
		c.end(t, checker.Committed, err.Error())
	case errors.As(err, &u) && u.unknown:
		c.end(t, checker.Unknown, err.Error())
	default:
		c.end(t, checker.Failed, err.Error())
	}
}

// groupByPartition groups objects by their presumed partition. It also returns the partition IDs in ascending
// order.
func groupByPartition(refs []*objectRef) (ids []object.PartitionID, of map[object.PartitionID][]*objectRef) {
	of = make(map[object.PartitionID][]*objectRef)
	for _, r := range refs {
		if of[r.part] == nil {
			ids = append(ids, r.part)
		}
		of[r.part] = append(of[r.part], r)
	}
	slices.Sort(ids)
	return ids, of
}

// locateAll determines the locations of objects. It assigns a location to each object that has none, so that some
// partition can confirm that the object does not exist.
func (c *client) locateAll(t *task, refs []*objectRef, plan *transactionPlan) error {
	for _, r := range refs {
		before := *r
		if err := c.node.locate(t, r); err != nil {
			return errGivenUp
		}
		if before.needsLookup && before.part == r.part && before.version == r.version {
			// The oracle confirmed a location that the partition rejected. Either the object is still moving there,
			// or the partition has forgotten the object and cannot confirm its absence. In the second case the
			// location must be released and assigned again, so request a release after a few tries.
			if r.tries++; r.tries > 2 && r.from == fromOracle {
				t.calls++
				_, _ = c.node.askOracle(t, "release "+name(t.w, t.w.id(r.key)), releaseCommand(t.w.directoryID(r.key)))
			}
			t.sleep(between(t.rng, 300, 3000))
		}
		if r.unassigned {
			to := 1 + t.rng.IntN(t.w.plan.Partitions)
			for _, o := range plan.Ops {
				if o.Key == r.key {
					to = o.To
				}
			}
			if err := c.node.assign(t, r, max(to, 1)); err != nil {
				return err
			}
		}
	}
	return nil
}

// transactionTarget returns the command.Target that addresses the object in a transaction. If the location came from
// the cache, the target is marked as possibly stale. A partition that lacks the object then does not conclude that
// the object does not exist.
func (r *objectRef) transactionTarget(w *world) command.Target {
	target := r.target(w)
	target.MaybeStale = r.from == fromCache
	return target
}

// writes runs one statement that writes several objects.
func (c *client) writes(t *task, plan *transactionPlan) error {
	rec := c.rec
	refs := make([]*objectRef, len(plan.Ops))
	for i, op := range plan.Ops {
		refs[i] = &objectRef{key: op.Key}
		rec.ops = append(rec.ops, recordedOp{do: op.Do, key: op.Key})
		if op.Do != doDelete {
			rec.ops[i].value = c.nextValue()
		}
	}
	for range maxRounds {
		if err := c.locateAll(t, refs, plan); err != nil {
			return err
		}
		ids, of := groupByPartition(refs)
		var parts []command.ParticipantPart
		for _, p := range ids {
			part := command.ParticipantPart{Partition: p}
			for i, op := range plan.Ops {
				if r := refs[i]; r.part == p {
					target := r.transactionTarget(t.w)
					if op.Do == doCreate {
						target.MaybeStale = false
					}
					b := t.w.writeCommand(op.Do, target, op.Key, rec.ops[i].value)
					if op.Strict {
						b.Conflict = command.ConflictFails
					}
					part.Part.Writes = append(part.Part.Writes, b)
				}
			}
			parts = append(parts, part)
		}
		votes, err := c.node.transact(t, parts)
		if err != nil {
			return err
		}
		if again, err := c.handleVotes(t, parts, of, votes); err != nil {
			return err
		} else if again {
			continue
		}
		for n, part := range parts {
			at := 0
			for i, op := range plan.Ops {
				if refs[i].part != part.Partition {
					continue
				}
				result := votes[n].Results[at]
				at++
				rec.ops[i].known, rec.ops[i].effective = true, result.Affected == 1
				if op.Do == doDelete && result.Affected == 1 {
					c.node.release(t, op.Key)
				}
			}
		}
		return nil
	}
	return errGivenUp
}

// handleVotes processes the participants' votes and updates the locations from any redirects. again is true if the
// transaction must be retried.
func (c *client) handleVotes(t *task, parts []command.ParticipantPart, of map[object.PartitionID][]*objectRef, votes []*command.Vote) (again bool, err error) {
	for i, v := range votes {
		switch {
		case v.Yes():
		case v.Conflict != nil && v.Rejection == nil:
			return false, errConflict
		case v.Err != nil && v.Err.Code == pgerror.UniqueViolation:
			return false, v.Err
		case v.Err != nil:
			t.w.fail("a transaction failed: %v", v.Err)
			return false, errConflict
		case v.Rejection.Reason == command.Aborted, v.Rejection.Reason == command.Cancelled:
			again = true
		default:
			if _, err := c.handleRejection(t, of[parts[i].Partition], v.Rejection); err != nil {
				return false, err
			}
			again = true
		}
	}
	return again, nil
}

// errConflict corresponds to SQLSTATE 40001: an object that the transaction read has changed.
var errConflict = errors.New("conflict")

// appendToAll runs one statement that appends to every object in the table of key k.
func (c *client) appendToAll(t *task, k int) error {
	table, value := t.w.table(k), c.nextValue()
	at := make(map[int]int)
	for other := range t.w.keys {
		if t.w.table(other) == table {
			at[other] = len(c.rec.ops)
			c.rec.ops = append(c.rec.ops, recordedOp{do: doAppend, key: other, value: value})
		}
	}
	for range maxRounds {
		var parts []command.ParticipantPart
		for _, p := range c.node.allPartitions() {
			parts = append(parts, command.ParticipantPart{Partition: p, Part: command.TransactionPart{Writes: []*command.Write{{
				Kind: command.Update, Table: table.ID, Schema: table.Version, Spans: t.w.spans(table), Layout: c.node.catalog.Layout(),
				PushdownExpr: programs.append, Context: command.EvalContext{Params: []datum.Datum{datum.NewText(element(value))}},
			}}}})
		}
		votes, err := c.node.transact(t, parts)
		if err != nil {
			return err
		}
		if again, err := c.handleVotes(t, parts, nil, votes); err != nil {
			return err
		} else if again {
			continue
		}
		for i := range c.rec.ops {
			c.rec.ops[i].known = true
		}
		for _, v := range votes {
			for _, row := range v.Results[0].Rows {
				values, err := datum.DecodeTuple(row, nil)
				if err != nil || len(values) != 1 {
					t.w.fail("could not decode row %x", row)
					return nil
				}
				o := &c.rec.ops[at[int(values[0].Int())]]
				if o.effective {
					t.w.fail("one statement has changed object %d twice", o.key)
				}
				o.effective = true
			}
		}
		return nil
	}
	return errGivenUp
}

// reads runs one statement that reads several objects from one snapshot.
func (c *client) reads(t *task, plan *transactionPlan) error {
	refs := make([]*objectRef, len(plan.Ops))
	for i, op := range plan.Ops {
		refs[i] = &objectRef{key: op.Key}
	}
	for range maxRounds {
		for _, r := range refs {
			if err := c.node.locate(t, r); err != nil {
				return errGivenUp
			}
		}
		found, again, err := c.readAll(t, refs)
		if err != nil {
			return err
		}
		if again {
			t.sleep(between(t.rng, 100, 1500))
			continue
		}
		for _, r := range refs {
			list, exists := found[r.key]
			c.rec.ops = append(c.rec.ops, recordedOp{do: doRead, key: r.key, known: true, effective: exists, list: list})
		}
		return nil
	}
	return errGivenUp
}

// readAll reads objects from a snapshot of their presumed partitions. again is true if some objects may be
// elsewhere and the read must be retried.
//
// If the oracle had no location for an object, that only shows that the object did not exist at some time before
// the snapshot. The oracle is therefore asked again afterwards.
func (c *client) readAll(t *task, refs []*objectRef) (found map[int][]int64, again bool, err error) {
	var known []*objectRef
	for _, r := range refs {
		if !r.unassigned {
			known = append(known, r)
		}
	}
	ids, of := groupByPartition(known)
	found = make(map[int][]int64)
	if len(ids) == 0 {
		ids = []object.PartitionID{1}
	}
	s, err := c.node.snapshot(t, ids)
	if err != nil {
		return nil, false, err
	}
	defer s.close()
	for _, p := range ids {
		for _, static := range []bool{false, true} {
			q := t.w.scan(static)
			q.Spans = nil
			var some []*objectRef
			for _, r := range of[p] {
				if t.w.keys[r.key].Static == static {
					some = append(some, r)
					q.Targets = append(q.Targets, r.target(t.w))
				}
			}
			if len(some) == 0 {
				continue
			}
			chunk, err := s.read(t, p, q)
			if err != nil {
				return nil, true, nil
			}
			if more, err := c.handleRejection(t, some, chunk.Rejection); err != nil {
				return nil, false, err
			} else if more {
				again = true
				continue
			}
			for _, row := range chunk.Rows {
				k, list := t.w.decodeRow(row)
				found[k] = list
			}
			for _, i := range chunk.Absent {
				final, err := c.node.confirmAbsent(t, some[i])
				if err != nil {
					return nil, false, errGivenUp
				}
				again = again || !final
			}
		}
	}
	for _, r := range refs {
		if r.unassigned {
			l, err := c.node.lookUpLocation(t, r.key)
			if err != nil {
				return nil, false, errGivenUp
			}
			if l.Partition != 0 {
				c.node.applyLookup(t, r, l)
				again = true
			}
		}
	}
	return found, again, nil
}

// scan reads all objects in the table of key k from one snapshot.
func (c *client) scan(t *task, k int) error {
	for range maxRounds {
		found, _, err := c.scanAll(t, k, false)
		if err != nil {
			return err
		}
		if found == nil {
			t.sleep(between(t.rng, 100, 1500))
			continue
		}
		c.recordScan(t, k, found)
		return nil
	}
	return errGivenUp
}

func (c *client) recordScan(t *task, k int, found map[int][]int64) {
	for other := range t.w.keys {
		if t.w.keys[other].Static == t.w.keys[k].Static {
			list, exists := found[other]
			c.rec.ops = append(c.rec.ops, recordedOp{do: doRead, key: other, known: true, effective: exists, list: list})
		}
	}
}

// scanAll reads a table from a snapshot of all partitions. found is nil if the scan must be retried. If track is
// true, it also returns each partition's range fingerprint for later validation.
func (c *client) scanAll(t *task, k int, track bool) (found map[int][]int64, prints map[object.PartitionID]command.Fingerprint, err error) {
	all := c.node.allPartitions()
	s, err := c.node.snapshot(t, all)
	if err != nil {
		return nil, nil, err
	}
	defer s.close()
	found, prints = make(map[int][]int64), make(map[object.PartitionID]command.Fingerprint)
	for _, p := range all {
		q := t.w.scan(t.w.keys[k].Static)
		q.View.Track, q.Layout = track, slices.Max(all)
		chunk, err := s.read(t, p, q)
		if err == nil && chunk.Rejection != nil && chunk.Rejection.Reason == command.LayoutOld {
			c.node.refreshCatalog(t)
		}
		if err != nil || chunk.Rejection != nil {
			return nil, nil, nil
		}
		if chunk.Err != nil {
			t.w.fail("a scan failed: %v", chunk.Err)
		}
		prints[p] = chunk.Fingerprint
		for _, row := range chunk.Rows {
			other, list := t.w.decodeRow(row)
			if _, twice := found[other]; twice {
				t.w.fail("a snapshot scan found object %d in two partitions", other)
			}
			found[other] = append([]int64{}, list...)
		}
	}
	return found, prints, nil
}
