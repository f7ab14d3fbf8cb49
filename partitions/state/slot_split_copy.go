package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Limits of a copy step. Changing the first two would change the result of replaying existing logs.
const (
	// splitStepTables limits the descriptors that the new partition installs or drops.
	splitStepTables = 32
	// splitStepTombstones limits the dropped tables that it records.
	splitStepTombstones = 1024
	// laggingRound is the round from which a growing backlog is reported with Events.Lagging.
	laggingRound = 8
)

// slotHandover carries one copy step from the source to the new partition on the same replica. It is the vote of both,
// and exists only while they execute the step, so its rows are neither logged nor sent.
type slotHandover struct {
	split *stored.SlotSplit
	// schema and changeLog are the source's.
	schema    *schema.Schema
	changeLog stored.ChangeLog

	// The new partition sets these fields when it votes. If schemaLags is true, it still lacks some of the source's
	// schema after this step, so the step carries no rows.
	install    []*schema.Table
	drop       []object.TableID
	schemaLags bool

	// The source sets these fields when it executes the step.
	rows    []handedRow
	markers []handedMarker
	fresh   bool // the new partition has none of the rows
}

type handedRow struct {
	id     object.ID
	record objects.Record // Row is nil if the row was deleted
}

type handedMarker struct {
	id     object.ID
	marker stored.Marker
}

// considerCopy votes on a copy step. The source comes first in the log entry. A step is not deduplicated,
// because executing it again only continues the copy.
func (x *applyContext) considerCopy(c *command.Command, b *command.SplitSlots, earlier []any) (vote any, agreed bool, err error) {
	m := x.m
	m.singleEntry = singleEntryPart{answer: rejectCommand(b, command.Superseded)}
	if b.To == m.partition {
		// A complete partition may already serve clients, so a late step must not overwrite its rows.
		if len(earlier) == 1 && (m.live.Slots.Version == 0 || m.live.Slots.Pending == m.partition) {
			if h, ok := earlier[0].(*slotHandover); ok {
				h.compareSchemas(m.live)
				m.singleEntry = singleEntryPart{c: c, answer: h}
			}
		}
		return m.singleEntry.answer, m.singleEntry.c != nil, nil
	}
	switch s := m.splitFor(b); {
	case s == nil:
	// The oracle may have missed the answer to the last step, or have a new leader. It learns the state, and nothing is copied.
	case s.State >= command.SplitHandedOver:
		m.singleEntry.answer = &command.SplitResult{State: s.State}
	default:
		m.singleEntry = singleEntryPart{c: c, answer: &slotHandover{split: s, schema: m.live, changeLog: m.changeLog}}
	}
	return m.singleEntry.answer, m.singleEntry.c != nil, nil
}

// compareSchemas selects the next changes that make own, the schema of the new partition, equal to the source's.
func (h *slotHandover) compareSchemas(own *schema.Schema) {
	left := splitStepTables
	for _, id := range h.schema.Dropped.Without(own.Dropped, splitStepTombstones+1) {
		if h.schemaLags = left == 0 || len(h.drop) == splitStepTombstones; h.schemaLags {
			return
		}
		if h.drop = append(h.drop, id); own.Tables.Get(id) != nil {
			left--
		}
	}
	for _, id := range slices.Sorted(h.schema.Tables.Keys()) {
		if t, old := h.schema.Tables.Get(id), own.Tables.Get(id); old == nil || old.Desc.Version < t.Desc.Version {
			if h.schemaLags = len(h.install) == left; h.schemaLags {
				return
			}
			h.install = append(h.install, t)
		}
	}
}

// decideCopy executes a copy step, first on the source and then on the new partition.
func (x *applyContext) decideCopy(h *slotHandover, commit bool) (_ any, err error) {
	if !commit {
		return &command.Result{Rejection: &command.Rejection{Reason: command.Superseded}}, nil
	}
	x.begin()
	x.flush()
	// The source's cursor and the new partition's rows are in one storage batch, so a crash cannot skip or repeat rows. While the
	// schema lags, the source does not advance, and therefore cannot complete the handover.
	if x.m.partition == h.split.To {
		err = x.receiveSlots(h)
	} else if !h.schemaLags {
		err = x.sendSlots(h)
	}
	if err != nil {
		return nil, x.wrapError(err)
	}
	x.m.applied.Add(1)
	state := h.split.State
	if h.schemaLags && state == command.SplitCaughtUp {
		state = command.SplitCatchingUp
	}
	return &command.SplitResult{State: state}, nil
}

// sendSlots fills h with the next rows of the current round, and updates the state of the split.
func (x *applyContext) sendSlots(h *slotHandover) (err error) {
	s, done := h.split, false
	if h.fresh = s.Round == 0; h.fresh {
		done, err = x.walkSlots(s,
			func(id object.ID, m stored.Marker) { h.markers = append(h.markers, handedMarker{id, m}) },
			func(id object.ID, r objects.Record) {
				r.Row = slices.Clone(r.Row)
				h.rows = append(h.rows, handedRow{id, r})
			})
	} else {
		done, err = x.sendChanges(h)
	}
	growing := s.Backlog > caughtUpBacklog && s.NextBacklog >= s.Backlog // this step may be the only one of its round
	if done {
		// The marks are deleted only when their round is complete. A row that was written again during the round has another mark
		// in the next round.
		if s.Backlog > 0 {
			x.batch.DeleteRange(stored.SplitChangeKey(s.Round, ""), stored.SplitChangeKey(s.Round+1, ""))
		}
		s.Round, s.Cursor, s.Backlog, s.NextBacklog = s.Round+1, "", s.NextBacklog, 0
	}
	switch backlog := s.Backlog + s.NextBacklog; {
	// An empty backlog is final only after the switch, when no write can add to it.
	case s.Switched() && backlog == 0:
		s.State = command.SplitHandedOver
	case s.Switched(), s.Round == 0:
	case backlog <= caughtUpBacklog:
		s.State = command.SplitCaughtUp
	default:
		s.State = command.SplitCatchingUp
		if s.Round >= laggingRound && growing && x.m.events.Lagging != nil {
			x.m.events.Lagging(x.m.staticSpans())
		}
	}
	x.splitChanged = true
	return err
}

// staticSpans returns the key spans of the hash-placed tables that have rows.
func (m *Machine) staticSpans() (spans []command.Span) {
	for id := range m.sizes.byTable {
		if m.isStatic(id) {
			spans = append(spans, command.TableSpan(id))
		}
	}
	return spans
}

// sendChanges adds to h the current values of the next rows that were written during the previous round. done is true if
// there are no more.
func (x *applyContext) sendChanges(h *slotHandover) (done bool, err error) {
	s, budget := h.split, x.moveStepBudget(splitStepRows)
	lower, upper := stored.SplitChangeKey(s.Round, ""), stored.SplitChangeKey(s.Round+1, "")
	err = scanFrom(x.batch, s.Cursor, lower, upper, func(key, _ []byte) error {
		if !budget.hasCapacity() {
			s.Cursor = string(key)
			return errBudgetExhausted
		}
		id := object.ID(key[len(lower):])
		r, _, err := x.read(id)
		r.Row = slices.Clone(r.Row)
		t := x.m.live.Tables.Get(id.Table())
		budget.charge(t, len(r.Row), 0)
		budget.cost -= 2 * cacheMissCost // each row is in a different block, in both partitions
		if t != nil {
			h.rows = append(h.rows, handedRow{id, r})
		}
		return err
	})
	if err == errBudgetExhausted {
		return false, nil
	}
	return err == nil, err
}

// receiveSlots applies a copy step to the new partition. No request reaches it yet, so it has no locks to wait for.
func (x *applyContext) receiveSlots(h *slotHandover) error {
	// The partition is marked as incomplete before it gets any data. A stale read on a replica that lags behind the handover is
	// then rejected, instead of seeing some of the rows.
	if x.m.live.Slots.Pending == 0 {
		x.setPending(x.m.partition)
	}
	x.inheritChangeLog(h.changeLog)
	// The descriptors precede the rows, because the rows' index entries are computed from them.
	if err := x.receiveSchema(h); err != nil {
		return err
	}
	for _, m := range h.markers {
		m.marker.DepartedAt = 0 // no reader has seen the object here
		if err := x.Mark(m.id, m.marker); err != nil {
			return err
		}
	}
	for _, row := range h.rows {
		if row.id.Table().HoldsCopies() {
			row.id = row.id.CopyIn(x.m.partition)
		}
		if h.fresh {
			x.assumeAbsent(row.id)
		}
		switch c, err := x.Object(row.id); {
		case err != nil:
			return err
		case row.record.Row == nil:
			x.Remove(c)
		default:
			x.Put(c, row.record)
		}
	}
	// The partition gets its slots in the log entry that brings the last rows, so it never owns a slot that is incomplete.
	if h.split.State == command.SplitHandedOver {
		x.setSlots(schema.Slots{Version: h.split.Version, Owned: h.split.Slots})
	}
	return nil
}

func (x *applyContext) receiveSchema(h *slotHandover) error {
	for _, id := range h.drop {
		if x.m.live.Tables.Get(id) == nil && x.m.sizes.byTable[id] == (stored.Size{}) {
			x.batch.Set(stored.AppendTableKey(nil, stored.PrefixDropped, id), nil)
			x.m.mutableSchemaMaps().Dropped.Add(id)
		} else if _, err := x.dropTable(&command.DropTable{Table: id}); err != nil {
			return err
		}
	}
	for _, t := range h.install {
		id := t.Desc.ID
		if result, err := x.installTable(&command.InstallTable{Table: t.Desc}); err != nil {
			return err
		} else if result.Err != nil { // the source has accepted the same descriptor
			return result.Err
		}
		if x.m.sizes.byTable[id].Objects > 0 {
			continue // the leader builds new indexes once the partition is in the catalog
		}
		for _, index := range x.m.live.Tables.Get(id).Unbuilt {
			if _, err := x.buildIndex(&command.BuildIndex{Table: id, Index: index}); err != nil {
				return err
			}
		}
	}
	return nil
}
