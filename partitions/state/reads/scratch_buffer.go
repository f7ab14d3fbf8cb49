package reads

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// scratchBuffer is a throwaway writes.Store. It collects the changes that a Write would make to the state that a
// reader sees.
type scratchBuffer struct {
	ctx           context.Context
	visibleState  stored.VisibleState
	overlay       writeOverlay
	matches       matchCollector
	o             *writes.Executor
	first         *scratchObject // the first target; most writes have no other
	others        map[object.ID]*scratchObject
	changed       []*scratchObject      // objects changed by a scan of spans, sorted by id
	bytes         int                   // total size of the written rows
	fingerprint   conflicts.Fingerprint // covers the objects read from the spans
	reservedBytes int                   // memory reserved for rows and changes
	held          *memory.Reservation   // charged for memory beyond unchargedScratchBytes
}

type scratchObject struct {
	writes.BufferedObject
	version object.LocationVersion // location version before the Write
	// base is the object's revision ignoring the overlay, or 0 if the object does not exist.
	base     object.Revision
	reported bool
}

// scratchCommand is the command number that marks objects changed by the Write.
const scratchCommand = 1

// maxScratchBytes limits the rows of one evaluation. A Write over spans stops earlier and sets Result.Rest.
const maxScratchBytes = 24 << 20

const (
	// ChangeBytes is the approximate memory that one changed object uses, in addition to its id and row, from
	// evaluation until the command is proposed.
	ChangeBytes = 384
	// unchargedScratchBytes is the memory that a scratch write buffer may use without charging the budget. Most
	// evaluations stay below it.
	unchargedScratchBytes = 16 << 10
)

// find returns an object that Object has returned before, or nil.
func (s *scratchBuffer) find(id object.ID) *scratchObject {
	if s.first != nil && s.first.ID == id {
		return s.first
	}
	return s.others[id]
}

// Object implements writes.Store.
func (s *scratchBuffer) Object(id object.ID) (*writes.BufferedObject, error) {
	if c := s.find(id); c != nil {
		return &c.BufferedObject, nil
	}
	r, found, err := s.visibleState.Object(id)
	if err == nil {
		err = s.spend(command.SeekWork + len(r.Row))
	}
	if err != nil {
		return nil, err
	}
	c := s.newObject(id, found, r, s.overlay.find(id))
	switch {
	case s.first == nil:
		s.first = c
	case s.others == nil:
		s.others = map[object.ID]*scratchObject{id: c}
	default:
		s.others[id] = c
	}
	return &c.BufferedObject, nil
}

// Load implements writes.Store. It does nothing, because rows in this buffer are always complete.
func (s *scratchBuffer) Load(*writes.BufferedObject) error { return nil }

// newObject combines a stored object with the transaction's uncommitted version of it. The parameter own
// holds that version, or is nil if the overlay has none.
func (s *scratchBuffer) newObject(id object.ID, found bool, r objects.Record, own *command.OverlayObject) *scratchObject {
	c := &scratchObject{base: r.Revision}
	if own != nil {
		found, r = own.Row != nil, objects.Record{Version: own.Version, Revision: cmp.Or(s.o.Revision, r.Revision), Row: own.Row}
	}
	c.version, c.BufferedObject = r.Version, writes.BufferedObject{ID: id, Present: found, Record: r}
	return c
}

// spend charges the given amount of work, and fails if the context is cancelled. Even the first object of a Write is
// charged, because a statement that touches few objects in each of many partitions must still be cancellable.
func (s *scratchBuffer) spend(work int) error { return s.o.Evaluator.Env.Spend(int64(work)) }

// Marker implements schema.MarkerSource. An id that the overlay has deleted counts as owned by this partition.
func (s *scratchBuffer) Marker(id object.ID) (stored.Marker, bool, error) {
	if own := s.overlay.find(id); own != nil {
		return stored.Marker{Kind: stored.Vacant, Version: own.Version}, own.Row == nil, nil
	}
	return s.visibleState.Marker(id)
}

// Arrived implements schema.MarkerSource.
func (s *scratchBuffer) Arrived(move object.LocationVersion, id object.ID) (bool, error) {
	return s.visibleState.Arrived(move, id)
}

// Scan implements writes.Store. It merges the visible state and the overlay.
func (s *scratchBuffer) Scan(span command.Span, each func(*writes.BufferedObject, int) (bool, error)) (err error) {
	if err := s.spend(command.SeekWork); err != nil {
		return writes.StorageError(err)
	}
	w, err := s.visibleState.Walk(span, false)
	if err != nil {
		return writes.StorageError(err)
	}
	defer func() {
		if closeErr := w.Close(); err == nil {
			err = writes.StorageError(closeErr)
		}
	}()
	over := s.overlay.in(span)
	ok, err := w.Next()
	for err == nil {
		own := over.first(false)
		if own == nil && !ok {
			return nil
		}
		order := compareHeads(w, ok, own, false)
		more, err := s.visit(w, own, order, each)
		if err != nil || !more {
			return err
		}
		if order >= 0 {
			over = over.rest(false)
		}
		if order <= 0 {
			if ok, err = w.Next(); err != nil {
				return writes.StorageError(err)
			}
		}
	}
	return writes.StorageError(err)
}

// visit processes the next object: the stored one if order is negative, the overlay's if it is positive, and their
// combination if it is 0.
func (s *scratchBuffer) visit(w *objects.Iterator, own *command.OverlayObject, order int, each func(*writes.BufferedObject, int) (bool, error)) (more bool, err error) {
	if err := s.spend(compute.RowWork + len(w.Record.Row)); err != nil {
		return false, writes.StorageError(err)
	}
	var c *scratchObject
	switch {
	case order < 0:
		c = s.newObject(object.ID(w.ID), true, w.Record, nil)
	case order > 0:
		c = s.newObject(own.ID, false, objects.Record{}, own)
	default:
		c = s.newObject(own.ID, true, w.Record, own)
	}
	if c.Present {
		if more, err = each(&c.BufferedObject, len(c.ID)+len(c.Record.Row)); err == nil && !more {
			return false, nil
		}
		if c.Dirty {
			if err := s.Reserve(len(c.ID) + ChangeBytes); err != nil {
				return false, err
			}
			s.changed = append(s.changed, c)
		}
	}
	found := conflicts.InReadSet(c.Dirty, err) // the Write changes exactly the objects that its filter accepts
	if order < 0 && found && !s.matches.add(w.ID) {
		return false, err
	}
	if order == 0 && !s.o.Prog.VolatileFilter {
		accepted, hidden := s.accepts(w.Record)
		if found = conflicts.InReadSet(accepted, hidden); hidden != nil && !found {
			return false, hidden
		}
	}
	if order <= 0 && (found || s.o.Prog.VolatileFilter) {
		s.fingerprint.Add(w.ID, c.base)
	}
	return err == nil, err
}

// accepts evaluates the filter on a stored object that the overlay replaces.
func (s *scratchBuffer) accepts(r objects.Record) (bool, error) {
	w := s.o.Evaluator
	w.Env.Row = w.Row
	if err := s.o.Table.Decode(w, r, w.Row, s.o.Prog.Needed, s.o.Schema.Partition); err != nil {
		return false, err
	}
	return w.Holds(s.o.Prog.Filter)
}

// Clone implements writes.Store. Each row gets its own allocation, because it becomes part of the result.
func (s *scratchBuffer) Clone(row []byte) []byte { return slices.Clone(row) }

// Reserve implements writes.Store.
func (s *scratchBuffer) Reserve(bytes int) error {
	before := s.chargedBytes()
	s.reservedBytes += bytes
	err := s.held.Add(s.ctx, s.chargedBytes()-before)
	if err != nil {
		s.reservedBytes -= bytes
	}
	return err
}

// chargedBytes returns the memory that the buffer has charged to held.
func (s *scratchBuffer) chargedBytes() int64 {
	return int64(max(0, s.reservedBytes-unchargedScratchBytes))
}

// Put implements writes.Store. Beyond maxScratchBytes it stops retaining rows, and the evaluation fails at the end.
func (s *scratchBuffer) Put(c *writes.BufferedObject, r objects.Record) {
	if s.bytes += len(c.ID) + len(r.Row); s.bytes > maxScratchBytes {
		r.Row = nil
	}
	c.Present, c.Dirty, c.Record, c.Command = true, true, r, scratchCommand
}

// Remove implements writes.Store.
func (s *scratchBuffer) Remove(c *writes.BufferedObject) {
	c.Present, c.Dirty, c.Record, c.Command = false, true, objects.Record{}, scratchCommand
}

// Mark implements writes.Store. It does nothing, because marker changes are derived from the effects when they are
// applied.
func (s *scratchBuffer) Mark(object.ID, stored.Marker) error { return nil }

// Unmark implements writes.Store.
func (s *scratchBuffer) Unmark(object.ID) error { return nil }

// readOnlyEffects returns the effects to report for a failed Write. They record the targets that the Write read, and
// none of its changes.
func (s *scratchBuffer) readOnlyEffects() []command.Effect {
	s.changed = nil
	effects := s.effects()
	for i := range effects {
		effects[i].Kind, effects[i].Row = command.EffectNone, nil
	}
	return effects
}

// effects returns an effect for each object that the Write changed, and for each target that it only read.
func (s *scratchBuffer) effects() []command.Effect {
	var effects []command.Effect
	for i := range s.o.Write.Targets {
		t := s.o.Write.Targets[i]
		c := s.find(t.ID)
		if c == nil || c.reported {
			continue
		}
		c.reported = true
		t.Row = nil
		effects = append(effects, c.effect(t))
	}
	for _, c := range s.changed {
		effects = append(effects, c.effect(command.Target{ID: c.ID}))
	}
	return effects
}

func (c *scratchObject) effect(t command.Target) command.Effect {
	e := command.Effect{Target: t, Revision: c.base}
	e.Version = max(t.Version, c.version)
	switch {
	case c.Dirty && c.Present:
		e.Kind, e.Row = command.EffectPut, c.Record.Row
		e.Version = max(e.Version, c.Record.Version)
	case c.Dirty:
		e.Kind = command.EffectDelete
	}
	return e
}
