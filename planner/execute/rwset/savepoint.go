package rwset

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// undoRecord is the state of an object's buffered write before it was overwritten.
type undoRecord struct {
	object   *TrackedObject
	kind     command.EffectKind
	row      []byte
	writeSeq uint64
}

// undoBytes is the approximate size of an undoRecord, excluding its row.
const undoBytes = 64

// savepoint is a named position in the undo journal.
type savepoint struct {
	name string
	at   int
}

// Savepoints returns the number of savepoints.
func (f *ReadWriteSet) Savepoints() int { return len(f.savepoints) }

// Savepoint creates a savepoint. It shadows any earlier savepoint with the same name.
func (f *ReadWriteSet) Savepoint(name string) {
	f.savepoints = append(f.savepoints, savepoint{name, len(f.journal)})
	f.bytes += undoBytes + int64(len(name))
}

// find returns the index of the newest savepoint with the name, or -1.
func (f *ReadWriteSet) find(name string) int {
	for i := len(f.savepoints) - 1; i >= 0; i-- {
		if f.savepoints[i].name == name {
			return i
		}
	}
	return -1
}

// RollbackTo undoes the writes since the newest savepoint with the name and destroys all later savepoints. It
// reports whether the savepoint exists.
func (f *ReadWriteSet) RollbackTo(name string) bool {
	i := f.find(name)
	if i < 0 {
		return false
	}
	at := f.savepoints[i].at
	for n := len(f.journal) - 1; n >= at; n-- {
		u := f.journal[n]
		f.bytes -= undoBytes + int64(len(u.row))
		if u.kind == command.EffectNone { // the stored row is visible again
			f.forgetResumePoints(u.object)
		}
		f.set(u.object, u.kind, u.row)
		u.object.writeSeq = u.writeSeq
	}
	clear(f.journal[at:])
	f.journal = f.journal[:at]
	f.drop(i + 1)
	return true
}

// CreatedObject is an object that the transaction has created but has so far stored outside the read/write set.
type CreatedObject struct {
	ID  object.ID
	At  object.Location
	Row []byte
}

// CreateAtSavepoint is like Create, but backdates the writes to the time when the transaction had the given number
// of savepoints. Rolling back to a savepoint established after that time does not undo them. Objects that already
// have a buffered write are left unchanged.
func (f *ReadWriteSet) CreateAtSavepoint(savepoints int, created []CreatedObject) {
	var undos []undoRecord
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
			undos = append(undos, undoRecord{object: o})
		}
		f.set(o, command.EffectPut, c.Row)
	}
	at := len(f.journal)
	for i := len(f.savepoints) - 1; i >= savepoints; i-- {
		at = f.savepoints[i].at
		f.savepoints[i].at += len(undos)
	}
	f.journal = slices.Insert(f.journal, at, undos...)
	f.bytes += undoBytes * int64(len(undos))
}

// CreatedBytes is the approximate memory that CreateAtSavepoint uses for each object, excluding its id and row.
const CreatedBytes = objectBytes + undoBytes

// Release destroys the newest savepoint with the name and all later savepoints. It reports whether the savepoint
// exists.
func (f *ReadWriteSet) Release(name string) bool {
	i := f.find(name)
	if i < 0 {
		return false
	}
	f.drop(i)
	if len(f.savepoints) == 0 {
		for i := range f.journal {
			f.bytes -= undoBytes + int64(len(f.journal[i].row))
		}
		f.journal = nil
	}
	return true
}

func (f *ReadWriteSet) drop(from int) {
	for _, p := range f.savepoints[from:] {
		f.bytes -= undoBytes + int64(len(p.name))
	}
	f.savepoints = f.savepoints[:from]
}
