package rwset

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// statementSnapshot holds the buffered writes as they were before a statement. It is used for statements whose parts
// must not see each other's writes, or the writes of the routines that they call.
type statementSnapshot struct {
	images  *beforeImages // nil if there is no snapshot
	visible bool          // reads see the snapshot, not the latest writes
}

// beforeImages holds the objects that were written since a snapshot began.
type beforeImages struct {
	since uint64 // ReadWriteSet.writeSeq when it began
	of    map[*TrackedObject]beforeImage
	puts  []*TrackedObject // the objects whose before-image is a buffered row
}

func (b *beforeImages) find(o *TrackedObject) (image beforeImage, found bool) {
	if b != nil {
		image, found = b.of[o]
	}
	return image, found
}

// beforeImage is the state of an object before the first write within a statement.
type beforeImage struct {
	version
	byRoutine bool // a nested statement made that write
}

// BeginStatementSnapshot hides subsequent writes from reads until end is called. Snapshots can be nested, and each
// write is hidden from all of the open ones.
func (f *ReadWriteSet) BeginStatementSnapshot() (end func()) {
	return f.pushSnapshot(statementSnapshot{images: &beforeImages{since: f.writeSeq}, visible: true})
}

// SuspendStatementSnapshot lets other statements run within the current one until resume is called. They see the
// latest writes, and their own writes are hidden from the current statement.
func (f *ReadWriteSet) SuspendStatementSnapshot() (resume func()) {
	return f.pushSnapshot(statementSnapshot{})
}

func (f *ReadWriteSet) pushSnapshot(s statementSnapshot) (pop func()) {
	around, depth := f.stmtSnapshot, len(f.outerSnapshots)
	if f.stmtSnapshot = s; around.images != nil {
		f.outerSnapshots = append(f.outerSnapshots, around.images)
	}
	return func() {
		if s.images != nil {
			for _, u := range s.images.of {
				f.bytes -= u.savedBytes()
			}
		}
		f.stmtSnapshot, f.outerSnapshots = around, slices.Delete(f.outerSnapshots, depth, len(f.outerSnapshots))
	}
}

// openSnapshots returns the objects of all open snapshots, outermost first. The result is valid until a snapshot begins or ends.
func (f *ReadWriteSet) openSnapshots() []*beforeImages {
	if f.stmtSnapshot.images == nil {
		return f.outerSnapshots
	}
	return append(f.outerSnapshots, f.stmtSnapshot.images)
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
	if f.stmtSnapshot.images != nil && !f.saveIn(f.stmtSnapshot.images, o, beforeImage{o.version, false}) {
		return
	}
	for _, images := range slices.Backward(f.outerSnapshots) {
		if !f.saveIn(images, o, beforeImage{o.version, true}) {
			return
		}
	}
}

// saveIn reports false if the snapshot already has o.
func (f *ReadWriteSet) saveIn(images *beforeImages, o *TrackedObject, image beforeImage) bool {
	if _, known := images.of[o]; known {
		return false
	}
	set(&images.of, o, image)
	if image.Kind == command.EffectPut {
		images.puts = append(images.puts, o)
	}
	f.bytes += image.savedBytes()
	return true
}

// WrittenByStatement reports whether o has been written since BeginStatementSnapshot, by the statement or by its
// routines. Writes that were rolled back do not count.
func (f *ReadWriteSet) WrittenByStatement(o *TrackedObject) bool {
	before, known := f.stmtSnapshot.images.find(o)
	return known && before.writeSeq != o.writeSeq
}

// WrittenByRoutine is like WrittenByStatement, but only if a routine wrote the object before the statement itself did.
func (f *ReadWriteSet) WrittenByRoutine(id object.ID) bool {
	o := f.Object(id)
	return f.WrittenByStatement(o) && f.stmtSnapshot.images.of[o].byRoutine
}

// visibleWrite returns the buffered write of o that reads currently see.
func (f *ReadWriteSet) visibleWrite(o *TrackedObject) (command.EffectKind, []byte) {
	if u, changed := f.visibleBeforeImage(o); changed {
		return u.Kind, u.Row
	}
	return o.Kind, o.Row
}

// visibleBeforeImage returns the before-image of o, if reads currently see it instead of the latest write.
func (f *ReadWriteSet) visibleBeforeImage(o *TrackedObject) (beforeImage, bool) {
	if !f.stmtSnapshot.visible {
		return beforeImage{}, false
	}
	return f.stmtSnapshot.images.find(o)
}
