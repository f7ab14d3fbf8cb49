package state

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// stagingBuffer is the writes.Store on which a Prepare is executed. It layers the Prepare's changes over the
// transaction's earlier staged effects and the partition's state. Nothing is written until the vote is known to be
// yes.
type stagingBuffer struct {
	x           *applyContext
	t           *transaction // nil if the transaction has staged nothing before
	command     uint64
	buffered    map[object.ID]*stagingObject
	changed     []*stagingObject
	scanCurrent *stagingObject // the scan's current object, if it is not buffered yet
}

// stagingObject is an object that a Prepare has read or written.
type stagingObject struct {
	writes.BufferedObject
	base          object.Revision // revision outside the transaction; 0 if the object does not exist
	stagedBefore  bool            // the transaction has already staged a change to this object
	unmark        bool
	vacant        bool
	order         uint32                 // see command.Change
	markerVersion object.LocationVersion // version of the vacant marker
}

var _ writes.Store = (*stagingBuffer)(nil)

func (g *stagingBuffer) reset(x *applyContext, t *transaction) {
	if g.buffered = clearedMap(g.buffered); g.buffered == nil {
		g.buffered = make(map[object.ID]*stagingObject)
	}
	clear(g.changed)
	g.x, g.t, g.command, g.changed = x, t, 0, g.changed[:0]
}

// lookup returns the buffered object for id, reading it on first use.
func (g *stagingBuffer) lookup(id object.ID) (*stagingObject, error) {
	if c := g.buffered[id]; c != nil {
		return c, nil
	}
	base, err := g.x.Object(id)
	if err != nil {
		return nil, err
	}
	c := &stagingObject{BufferedObject: writes.BufferedObject{ID: id, Present: base.Present, Record: base.Record}}
	if base.Present {
		c.base = base.Record.Revision
	}
	if g.t != nil && g.t.Staged > 0 && g.x.m.locks.MayHold(&g.t.held, id) {
		if e, found, err := g.t.effect(g.x.batch, id); err != nil {
			return nil, err
		} else if found {
			c.restore(&e)
		}
	}
	g.buffered[id] = c
	return c, nil
}

// restore initializes the object from an effect that the transaction staged earlier.
func (c *stagingObject) restore(e *stored.Effect) {
	c.stagedBefore, c.Present, c.Record = true, e.Present, e.Record
	c.unmark, c.vacant, c.markerVersion = e.Unmark, e.Vacant, 0
	c.order = e.Order
	if !e.Present {
		c.Record, c.markerVersion = objects.Record{}, e.Record.Version
	}
}

// effect returns the effect to stage for the object.
func (c *stagingObject) effect(revision object.Revision) stored.Effect {
	e := stored.Effect{Present: c.Present, Unmark: c.unmark, Vacant: c.vacant, Order: c.order}
	if c.Present {
		e.Record = objects.Record{Version: c.Record.Version, Revision: revision, Row: c.Record.Row}
	} else {
		e.Record = objects.Record{Version: c.markerVersion, Revision: revision}
	}
	return e
}

// Object implements writes.Store.
func (g *stagingBuffer) Object(id object.ID) (*writes.BufferedObject, error) {
	c, err := g.lookup(id)
	if err != nil {
		return nil, err
	}
	return &c.BufferedObject, nil
}

// Load implements writes.Store. Rows that the transaction has staged are always complete.
func (g *stagingBuffer) Load(c *writes.BufferedObject) error {
	if c.Record.OmittedBytes == 0 {
		return nil
	}
	base, err := g.x.Object(c.ID)
	if err == nil {
		err = g.x.Load(base)
	}
	if err == nil {
		c.Record = base.Record
	}
	return err
}

// Clone implements writes.Store. The copy need only last until the current log entry ends, because a row is copied
// again when it is staged.
func (g *stagingBuffer) Clone(row []byte) []byte { return g.x.Clone(row) }

// Reserve implements writes.Store. It does nothing, like applyContext.Reserve.
func (g *stagingBuffer) Reserve(int) error { return nil }

// Put implements writes.Store.
func (g *stagingBuffer) Put(c *writes.BufferedObject, r objects.Record) { g.change(c, true, r) }

// Remove implements writes.Store.
func (g *stagingBuffer) Remove(c *writes.BufferedObject) {
	if c.Present {
		g.change(c, false, objects.Record{})
	}
}

func (g *stagingBuffer) change(c *writes.BufferedObject, present bool, r objects.Record) {
	s := g.buffered[c.ID]
	if s == nil {
		s = g.scanCurrent
		g.buffered[c.ID] = s
	}
	if !s.Dirty {
		s.Dirty = true
		g.changed = append(g.changed, s)
	}
	s.Present, s.Record, s.BufferedObject.Command = present, r, g.command
}

// Mark implements writes.Store. Only deletions set markers here, so the marker is always a vacant one.
func (g *stagingBuffer) Mark(id object.ID, m stored.Marker) error {
	c, err := g.lookup(id)
	if err != nil {
		return err
	}
	c.vacant, c.unmark, c.markerVersion = true, false, m.Version
	return nil
}

// Unmark implements writes.Store.
func (g *stagingBuffer) Unmark(id object.ID) error {
	c, err := g.lookup(id)
	if err != nil {
		return err
	}
	c.vacant, c.unmark = false, true
	return nil
}

// Marker implements schema.MarkerSource.
func (g *stagingBuffer) Marker(id object.ID) (stored.Marker, bool, error) {
	if c := g.buffered[id]; c != nil && (c.vacant || c.unmark) {
		return stored.Marker{Kind: stored.Vacant, Version: c.markerVersion}, c.vacant, nil
	}
	return g.x.Marker(id)
}

// Arrived implements schema.MarkerSource.
func (g *stagingBuffer) Arrived(move object.LocationVersion, id object.ID) (bool, error) {
	return g.x.Arrived(move, id)
}

// Scan implements writes.Store. The apply context's write buffer must have been flushed.
func (g *stagingBuffer) Scan(s command.Span, each func(*writes.BufferedObject, int) (bool, error)) (err error) {
	var include []object.TransactionID
	if g.t != nil && g.t.Staged > 0 {
		include = []object.TransactionID{g.t.ID}
	}
	v := stored.NewVisibleState(g.x.batch, g.x.m.hidden, include, nil)
	w, err := v.Walk(s, false)
	if err != nil {
		return writes.StorageError(err)
	}
	defer func() {
		g.scanCurrent = nil
		if closeErr := w.Close(); err == nil {
			err = writes.StorageError(closeErr)
		}
	}()
	own := g.changedIn(s)
	for {
		ok, err := w.Next()
		if err != nil {
			return writes.StorageError(err)
		}
		id := object.ID(w.ID)
		if !ok {
			id = s.End
		}
		for len(own) > 0 && own[0].ID < id {
			if more, err := visitOwn(own[0], each); err != nil || !more {
				return err
			}
			own = own[1:]
		}
		if !ok {
			return nil
		}
		if len(own) > 0 && own[0].ID == id {
			continue // changed by this Prepare, so the next iteration visits that version
		}
		if more, err := g.visit(id, w.Record, each); err != nil || !more {
			return err
		}
	}
}

// changedIn returns the objects in s that the Prepare has changed, sorted by id.
func (g *stagingBuffer) changedIn(s command.Span) []*stagingObject {
	var own []*stagingObject
	for _, c := range g.changed {
		if s.Start <= c.ID && c.ID < s.End {
			own = append(own, c)
		}
	}
	slices.SortFunc(own, func(a, b *stagingObject) int { return strings.Compare(string(a.ID), string(b.ID)) })
	return own
}

func visitOwn(c *stagingObject, each func(*writes.BufferedObject, int) (bool, error)) (bool, error) {
	if !c.Present {
		return true, nil
	}
	return each(&c.BufferedObject, len(c.ID)+len(c.Record.Row))
}

// visit passes a scanned object to the callback. The Prepare must not have changed the object.
func (g *stagingBuffer) visit(id object.ID, r objects.Record, each func(*writes.BufferedObject, int) (bool, error)) (bool, error) {
	c := g.buffered[id]
	if c == nil {
		c = &stagingObject{BufferedObject: writes.BufferedObject{ID: id, Present: true, Record: r}, base: r.Revision}
		if e, found, err := g.t.effect(g.x.batch, id); err != nil {
			return false, writes.StorageError(err)
		} else if found {
			c.restore(&e)
		}
		g.scanCurrent = c
	} else if err := g.Load(&c.BufferedObject); err != nil {
		return false, writes.StorageError(err)
	}
	return each(&c.BufferedObject, len(id)+len(r.Row))
}
