package rwset

import (
	"github.com/ssmr/ssmr/internal/command"
)

// undoRecord is the state of an object's buffered write before it was overwritten.
type undoRecord struct {
	object *TrackedObject
	version
}

// undoBytes is the approximate size of an undoRecord, excluding its row.
const undoBytes = 64

// savepoint is a named position in the undo journal.
type savepoint struct {
	name     string
	at       int
	writeSeq uint64 // ReadWriteSet.writeSeq when it was created
}

// Savepoints returns the number of savepoints.
func (f *ReadWriteSet) Savepoints() int { return len(f.savepoints) }

// Savepoint creates a savepoint. It shadows any earlier savepoint with the same name.
func (f *ReadWriteSet) Savepoint(name string) {
	f.savepoints = append(f.savepoints, savepoint{name, len(f.journal), f.writeSeq})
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
		f.bytes -= u.savedBytes()
		if u.Kind == command.EffectNone { // the stored row is visible again
			f.forgetResumePoints(u.object)
		}
		f.set(u.object, u.version)
	}
	clear(f.journal[at:])
	f.journal = f.journal[:at]
	f.rollBackSpilled(f.savepoints[i].writeSeq)
	f.drop(i + 1)
	return true
}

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
			f.bytes -= f.journal[i].savedBytes()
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
