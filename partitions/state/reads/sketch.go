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

// sketch is a writes.Store that is thrown away: it collects what a Write would do to the
// state that a reader sees.
type sketch struct {
	ctx          context.Context
	visibleState stored.Visible
	overlay      overlay
	o            *writes.Writing
	cells        map[object.ID]*sketchCell
	changed      []*sketchCell         // of spans, ascending
	bytes        int                   // of the rows that are kept
	print        conflicts.Fingerprint // of the objects in the spans
	kept         int                   // bytes of rows and changes
	held         *memory.Hold          // what is beyond freeSketchBytes is taken from it
}

type sketchCell struct {
	writes.Cell
	version object.LocationVersion // before the Write
	// base is the revision of the object without the overlay; 0 where there is none.
	base object.Revision
	told bool
}

// sketched is the command of the cells that the Write has changed.
const sketched = 1

// maxSketchBytes bounds the rows of an Evaluation. A Write over spans ends before,
// with Rest.
const maxSketchBytes = 24 << 20

const (
	// ChangeBytes is about what an object takes that an evaluation changes, beside its id and its row, while that is computed and
	// until it is proposed.
	ChangeBytes = 384
	// freeSketchBytes is what a sketch may keep without being counted: as much as most do.
	freeSketchBytes = 16 << 10
)

func newSketch(ctx context.Context, s stored.Visible, o overlay, held *memory.Hold) *sketch {
	return &sketch{ctx: ctx, visibleState: s, overlay: o, cells: make(map[object.ID]*sketchCell), held: held}
}

// Object is of writes.Store.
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

// Load is of writes.Store. Cells have whole rows.
func (s *sketch) Load(*writes.Cell) error { return nil }

// makeSketchCell is the cell of an object of the state, with that of the overlay
// over it; own is nil where there is none.
func makeSketchCell(id object.ID, found bool, r objects.Record, own *command.Overlaid) *sketchCell {
	c := &sketchCell{base: r.Revision}
	if own != nil {
		found, r = own.Row != nil, objects.Record{Version: own.Version, Revision: r.Revision, Row: own.Row}
	}
	c.version, c.Cell = r.Version, writes.Cell{ID: id, Present: found, Record: r}
	return c
}

// spend ends the call with its context, at the first object already: a statement may ask many partitions.
func (s *sketch) spend(work int) error { return s.o.Worker.Env.Spend(int64(work)) }

// Marker is of schema.Source. What the overlay has deleted is the partition's.
func (s *sketch) Marker(id object.ID) (stored.Marker, bool, error) {
	if own := s.overlay.find(id); own != nil {
		return stored.Marker{Kind: stored.Vacant, Version: own.Version}, own.Row == nil, nil
	}
	return s.visibleState.Marker(id)
}

// Arrived is of schema.Source.
func (s *sketch) Arrived(move object.LocationVersion, id object.ID) (bool, error) {
	return s.visibleState.Arrived(move, id)
}

// Scan is of writes.Store. It visits what the state and the overlay have in
// the span together.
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

// visit visits what comes first: the state's object, the overlay's, or where the order
// is 0 that of both.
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
	found := conflicts.Counts(c.Dirty, err) // what the filter accepts is changed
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

// accepts filters an object that the overlay hides.
func (s *sketch) accepts(r objects.Record) (bool, error) {
	w := s.o.Worker
	w.Env.Row = w.Row
	if err := s.o.Table.Decode(w, r, w.Row, s.o.Prog.Needed, s.o.Schema.Partition); err != nil {
		return false, err
	}
	return w.Holds(s.o.Prog.Filter)
}

// Clone is of writes.Store. Rows go into the answer.
func (s *sketch) Clone(row []byte) []byte { return slices.Clone(row) }

// Reserve is of writes.Store.
func (s *sketch) Reserve(bytes int) error {
	before := s.counted()
	s.kept += bytes
	err := s.held.Add(s.ctx, s.counted()-before)
	if err != nil {
		s.kept -= bytes
	}
	return err
}

// counted is what the sketch has of held.
func (s *sketch) counted() int64 { return int64(max(0, s.kept-freeSketchBytes)) }

// Put is of writes.Store. Beyond the bound rows are not kept, and the
// evaluation fails in the end.
func (s *sketch) Put(c *writes.Cell, r objects.Record) {
	if s.bytes += len(c.ID) + len(r.Row); s.bytes > maxSketchBytes {
		r.Row = nil
	}
	c.Present, c.Dirty, c.Record, c.Command = true, true, r, sketched
}

// Remove is of writes.Store.
func (s *sketch) Remove(c *writes.Cell) {
	c.Present, c.Dirty, c.Record, c.Command = false, true, objects.Record{}, sketched
}

// Mark is of writes.Store. What is remembered of an id follows from what
// is done to its object.
func (s *sketch) Mark(object.ID, stored.Marker) error { return nil }

// Unmark is of writes.Store.
func (s *sketch) Unmark(object.ID) error { return nil }

// reads are the effects of a Write that has failed: what it has read of its targets.
func (s *sketch) reads() []command.Effect {
	s.changed = nil
	effects := s.effects()
	for i := range effects {
		effects[i].Kind, effects[i].Row = command.EffectNone, nil
	}
	return effects
}

// effects returns what the Write has done to objects, and which it has read and left
// alone.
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
