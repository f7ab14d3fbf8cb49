package footprint

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// undo is what an object was before a write.
type undo struct {
	object *Object
	kind   command.EffectKind
	row    []byte
	turn   uint64
}

// undoBytes is about what one takes.
const undoBytes = 64

// savepoint is a place in the journal.
type savepoint struct {
	name string
	at   int
}

// Savepoints is how many there are.
func (f *Footprint) Savepoints() int { return len(f.points) }

// Savepoint makes a savepoint. One of the same name is hidden by it.
func (f *Footprint) Savepoint(name string) {
	f.points = append(f.points, savepoint{name, len(f.journal)})
	f.bytes += undoBytes + int64(len(name))
}

// find returns the newest savepoint of a name; -1 where there is none.
func (f *Footprint) find(name string) int {
	for i := len(f.points) - 1; i >= 0; i-- {
		if f.points[i].name == name {
			return i
		}
	}
	return -1
}

// RollbackTo takes back what was written since the newest savepoint of a name, and
// forgets the savepoints behind it. It reports whether there is such a one.
func (f *Footprint) RollbackTo(name string) bool {
	i := f.find(name)
	if i < 0 {
		return false
	}
	at := f.points[i].at
	for n := len(f.journal) - 1; n >= at; n-- {
		u := f.journal[n]
		f.bytes -= undoBytes + int64(len(u.row))
		f.set(u.object, u.kind, u.row)
		u.object.turn = u.turn
	}
	clear(f.journal[at:])
	f.journal = f.journal[:at]
	f.drop(i + 1)
	return true
}

// Created is an object that the transaction has created, and has kept elsewhere so far.
type Created struct {
	ID  object.ID
	At  object.Location
	Row []byte
}

// Backdate is Create of objects as of a time when there were so many savepoints: those made since do not take them back.
// Objects that the transaction has written stay as they are.
func (f *Footprint) Backdate(savepoints int, created []Created) {
	var undos []undo
	for _, c := range created {
		o := f.objects[c.ID]
		if o == nil {
			o = f.add(c.ID, Place{Location: c.At})
		} else if o.Kind != command.EffectNone {
			continue
		} else if c.At.Version > o.Version || o.Partition == 0 {
			f.locate(o, Place{Location: c.At}, false)
		}
		if savepoints > 0 {
			undos = append(undos, undo{object: o})
		}
		f.list(o)
		f.set(o, command.EffectPut, c.Row)
	}
	at := len(f.journal)
	for i := len(f.points) - 1; i >= savepoints; i-- {
		at = f.points[i].at
		f.points[i].at += len(undos)
	}
	f.journal = slices.Insert(f.journal, at, undos...)
	f.bytes += undoBytes * int64(len(undos))
}

// CreatedBytes is about what Backdate keeps for each object, beside its id and row.
const CreatedBytes = objectBytes + undoBytes

// Release forgets the newest savepoint of a name, and those behind it. It reports
// whether there is such a one.
func (f *Footprint) Release(name string) bool {
	i := f.find(name)
	if i < 0 {
		return false
	}
	f.drop(i)
	if len(f.points) == 0 {
		for i := range f.journal {
			f.bytes -= undoBytes + int64(len(f.journal[i].row))
		}
		f.journal = nil
	}
	return true
}

func (f *Footprint) drop(from int) {
	for _, p := range f.points[from:] {
		f.bytes -= undoBytes + int64(len(p.name))
	}
	f.points = f.points[:from]
}
