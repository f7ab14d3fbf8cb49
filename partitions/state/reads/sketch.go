package reads

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// scratchBuffer is a throwaway writes.Store. It collects the changes that a Write would make to the state that a
// reader sees.
type sketch struct {
	ctx          context.Context
	visibleState stored.Visible
	overlay      overlay
	o            *writes.Writing
	cells        map[object.ID]*sketchCell
	changed      []*sketchCell         // objects changed by a scan of spans, sorted by id
	bytes        int                   // total size of the written rows
	print        conflicts.Fingerprint // covers the objects read from the spans
	kept         int                   // memory reserved for rows and changes
	held         *memory.Hold          // charged for memory beyond unchargedScratchBytes
}

type sketchCell struct {
	writes.Cell
	version object.LocationVersion // location version before the Write
	// base is the object's revision ignoring the overlay, or 0 if the object does not exist.
	base object.Revision
	told bool
}

// scratchCommand is the command number that marks objects changed by the Write.
const sketched = 1

// maxScratchBytes limits the rows of one evaluation. A Write over spans stops earlier and sets Result.Rest.
const maxSketchBytes = 24 << 20

const (
	// ChangeBytes is the approximate memory that one changed object uses, in addition to its id and row, from
	// evaluation until the command is proposed.
	ChangeBytes = 384
	// unchargedScratchBytes is the memory that a scratch write buffer may use without charging the budget. Most
	// evaluations stay below it.
	freeSketchBytes = 16 << 10
)

func newSketch(ctx context.Context, s stored.Visible, o overlay, held *memory.Hold) *sketch {
	return &sketch{ctx: ctx, visibleState: s, overlay: o, cells: make(map[object.ID]*sketchCell), held: held}
}

// Object implements writes.Store.
func (s *sketch) Object(id object.ID) (*writes.Cell, error) {
	if c := s.cells[id]; c != nil {
		return &c.Cell, nil
	}
	r, found, err := s.visibleState.Object(id)
	if err == nil {
		err = s.spend(command.SeekWork + len(r.Row))
	}
	if err != nil {
		return nil, err
	}
	c := makeSketchCell(id, found, r, s.overlay.find(id))
	s.cells[id] = c
	return &c.Cell, nil
}

// Load implements writes.Store. It does nothing, because rows in this buffer are always complete.
func (s *sketch) Load(*writes.Cell) error { return nil }

// newScratchObject combines a stored object with its overlay version own, which may be nil.
func makeSketchCell(id object.ID, found bool, r objects.Record, own *command.Overlaid) *sketchCell {
	c := &sketchCell{base: r.Revision}
	if own != nil {
		found, r = own.Row != nil, objects.Record{Version: own.Version, Revision: r.Revision, Row: own.Row}
	}
	c.version, c.Cell = r.Version, writes.Cell{ID: id, Present: found, Record: r}
	return c
}

// spend charges work and fails if the context is cancelled. It is called even for the first object, because a
// statement may reach many partitions.
func (s *sketch) spend(work int) error { return s.o.Worker.Env.Spend(int64(work)) }

// Marker implements schema.MarkerSource. An id that the overlay has deleted counts as owned by this partition.
func (s *sketch) Marker(id object.ID) (stored.Marker, bool, error) {
	if own := s.overlay.find(id); own != nil {
		return stored.Marker{Kind: stored.Vacant, Version: own.Version}, own.Row == nil, nil
	}
	return s.visibleState.Marker(id)
}

// Arrived implements schema.MarkerSource.
func (s *sketch) Arrived(move object.LocationVersion, id object.ID) (bool, error) {
	return s.visibleState.Arrived(move, id)
}

// Scan implements writes.Store. It merges the visible state and the overlay.
func (s *sketch) Scan(span command.Span, each func(*writes.Cell, int) (bool, error)) (err error) {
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
func (s *sketch) visit(w *objects.Walker, own *command.Overlaid, order int, each func(*writes.Cell, int) (bool, error)) (more bool, err error) {
	if err := s.spend(compute.RowWork + len(w.Record.Row)); err != nil {
		return false, writes.StorageError(err)
	}
	var c *sketchCell
	switch {
	case order < 0:
		c = makeSketchCell(object.ID(w.ID), true, w.Record, nil)
	case order > 0:
		c = makeSketchCell(own.ID, false, objects.Record{}, own)
	default:
		c = makeSketchCell(own.ID, true, w.Record, own)
	}
	if c.Present {
		if more, err = each(&c.Cell, len(c.ID)+len(c.Record.Row)); err == nil && !more {
			return false, nil
		}
		if c.Dirty {
			if err := s.Reserve(len(c.ID) + ChangeBytes); err != nil {
				return false, err
			}
			s.changed = append(s.changed, c)
		}
	}
	found := conflicts.Counts(c.Dirty, err) // the Write changes exactly the objects that its filter accepts
	if order == 0 && !s.o.Prog.Unsteady {
		accepted, hidden := s.accepts(w.Record)
		if found = conflicts.Counts(accepted, hidden); hidden != nil && !found {
			return false, hidden
		}
	}
	if order <= 0 && (found || s.o.Prog.Unsteady) {
		s.print.Add(w.ID, c.base)
	}
	return err == nil, err
}

// accepts evaluates the filter on a stored object that the overlay replaces.
func (s *sketch) accepts(r objects.Record) (bool, error) {
	w := s.o.Worker
	w.Env.Row = w.Row
	if err := s.o.Table.Decode(w, r, w.Row, s.o.Prog.Needed, s.o.Schema.Partition); err != nil {
		return false, err
	}
	return w.Holds(s.o.Prog.Filter)
}

// Clone implements writes.Store. Each row gets its own allocation, because it becomes part of the result.
func (s *sketch) Clone(row []byte) []byte { return slices.Clone(row) }

// Reserve implements writes.Store.
func (s *sketch) Reserve(bytes int) error {
	before := s.counted()
	s.kept += bytes
	err := s.held.Add(s.ctx, s.counted()-before)
	if err != nil {
		s.kept -= bytes
	}
	return err
}

// chargedBytes returns the memory that the buffer has charged to held.
func (s *sketch) counted() int64 { return int64(max(0, s.kept-freeSketchBytes)) }

// Put implements writes.Store. Beyond maxScratchBytes it stops retaining rows, and the evaluation fails at the end.
func (s *sketch) Put(c *writes.Cell, r objects.Record) {
	if s.bytes += len(c.ID) + len(r.Row); s.bytes > maxSketchBytes {
		r.Row = nil
	}
	c.Present, c.Dirty, c.Record, c.Command = true, true, r, sketched
}

// Remove implements writes.Store.
func (s *sketch) Remove(c *writes.Cell) {
	c.Present, c.Dirty, c.Record, c.Command = false, true, objects.Record{}, sketched
}

// Mark implements writes.Store. It does nothing, because marker changes are derived from the effects when they are
// applied.
func (s *sketch) Mark(object.ID, stored.Marker) error { return nil }

// Unmark implements writes.Store.
func (s *sketch) Unmark(object.ID) error { return nil }

// readOnlyEffects returns the effects of a failed Write, which record only the targets that it read.
func (s *sketch) reads() []command.Effect {
	s.changed = nil
	effects := s.effects()
	for i := range effects {
		effects[i].Kind, effects[i].Row = command.EffectNone, nil
	}
	return effects
}

// effects returns an effect for each object that the Write changed, and for each target that it only read.
func (s *sketch) effects() []command.Effect {
	var effects []command.Effect
	for i := range s.o.Write.Targets {
		t := s.o.Write.Targets[i]
		c := s.cells[t.ID]
		if c == nil || c.told {
			continue
		}
		c.told = true
		t.Row = nil
		effects = append(effects, c.effect(t))
	}
	for _, c := range s.changed {
		effects = append(effects, c.effect(command.Target{ID: c.ID}))
	}
	return effects
}

func (c *sketchCell) effect(t command.Target) command.Effect {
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
