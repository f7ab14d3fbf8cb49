package rwset

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// statementSnapshot holds the buffered writes as they were before a statement. It is used for statements whose parts
// must not see each other's writes, or the writes of the routines that they call.
type statementSnapshot struct {
	objects map[*TrackedObject]beforeImage
	visible bool // reads see the snapshot, not the latest writes
}

// beforeImage is the state of an object before the first write within a statement.
type beforeImage struct {
	undoRecord
	byRoutine bool // a nested statement made that write
}

// BeginStatementSnapshot hides subsequent writes from reads until end is called. Snapshots can be nested, and each
// write is hidden from all of the open ones.
func (f *ReadWriteSet) BeginStatementSnapshot() (end func()) {
	return f.pushSnapshot(statementSnapshot{objects: make(map[*TrackedObject]beforeImage), visible: true})
}

// SuspendStatementSnapshot lets other statements run within the current one until resume is called. They see the
// latest writes, and their own writes are hidden from the current statement.
func (f *ReadWriteSet) SuspendStatementSnapshot() (resume func()) {
	return f.pushSnapshot(statementSnapshot{})
}

func (f *ReadWriteSet) pushSnapshot(s statementSnapshot) (pop func()) {
	around, depth := f.stmtSnapshot, len(f.outerSnapshots)
	if f.stmtSnapshot = s; around.objects != nil {
		f.outerSnapshots = append(f.outerSnapshots, around.objects)
	}
	return func() {
		for _, u := range f.stmtSnapshot.objects {
			f.bytes -= undoBytes + int64(len(u.row))
		}
		f.stmtSnapshot, f.outerSnapshots = around, slices.Delete(f.outerSnapshots, depth, len(f.outerSnapshots))
	}
}

// ReadLatest makes reads see the latest buffered writes until end is called.
func (f *ReadWriteSet) ReadLatest() (end func()) {
	was := f.stmtSnapshot.visible
	f.stmtSnapshot.visible = false
	return func() { f.stmtSnapshot.visible = was }
}

// ReadStatementSnapshot makes reads see the state at BeginStatementSnapshot until end is called.
func (f *ReadWriteSet) ReadStatementSnapshot() (end func()) {
	was := f.stmtSnapshot.visible
	f.stmtSnapshot.visible = true
	return func() { f.stmtSnapshot.visible = was }
}

// saveToSnapshot saves o's state in the open snapshots that do not have it yet. If a snapshot has it, so do all
// snapshots around that one.
func (f *ReadWriteSet) saveToSnapshot(o *TrackedObject) {
	if f.stmtSnapshot.objects != nil && !f.saveIn(f.stmtSnapshot.objects, o, false) {
		return
	}
	for _, objects := range slices.Backward(f.outerSnapshots) {
		if !f.saveIn(objects, o, true) {
			return
		}
	}
}

// saveIn reports false if the snapshot already has o.
func (f *ReadWriteSet) saveIn(objects map[*TrackedObject]beforeImage, o *TrackedObject, byRoutine bool) bool {
	if _, known := objects[o]; known {
		return false
	}
	objects[o] = beforeImage{undoRecord{o, o.Kind, o.Row, o.writeSeq}, byRoutine}
	f.bytes += undoBytes + int64(len(o.Row))
	return true
}

// WrittenByStatement reports whether o has been written since BeginStatementSnapshot, by the statement or by its
// routines. Writes that were rolled back do not count.
func (f *ReadWriteSet) WrittenByStatement(o *TrackedObject) bool {
	before, known := f.stmtSnapshot.objects[o]
	return known && before.writeSeq != o.writeSeq
}

// WrittenByRoutine is like WrittenByStatement, but only if a routine wrote the object before the statement itself did.
func (f *ReadWriteSet) WrittenByRoutine(id object.ID) bool {
	o := f.Object(id)
	return f.WrittenByStatement(o) && f.stmtSnapshot.objects[o].byRoutine
}

// visibleWrite returns the buffered write of o that reads currently see.
func (f *ReadWriteSet) visibleWrite(o *TrackedObject) (command.EffectKind, []byte) {
	if u, changed := f.stmtSnapshot.objects[o]; changed && f.stmtSnapshot.visible {
		return u.kind, u.row
	}
	return o.Kind, o.Row
}
