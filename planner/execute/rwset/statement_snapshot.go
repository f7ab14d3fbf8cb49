package rwset

import "github.com/ssmr/ssmr/internal/command"

// statementSnapshot holds the buffered writes as they were before the current statement. It is used for statements
// whose parts must not see each other's writes.
type statementSnapshot struct {
	objects map[*TrackedObject]undoRecord
	visible bool // reads see the snapshot, not the latest writes
}

// BeginStatementSnapshot hides subsequent writes from reads until end is called. It is used for statements whose
// parts must not see each other's writes.
func (f *ReadWriteSet) BeginStatementSnapshot() (end func()) {
	around := f.stmtSnapshot
	f.stmtSnapshot = statementSnapshot{objects: make(map[*TrackedObject]undoRecord), visible: true}
	return func() {
		for _, u := range f.stmtSnapshot.objects {
			f.bytes -= undoBytes + int64(len(u.row))
		}
		f.stmtSnapshot = around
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

// saveToSnapshot saves o's state before the statement first writes it.
func (f *ReadWriteSet) saveToSnapshot(o *TrackedObject) {
	if _, known := f.stmtSnapshot.objects[o]; f.stmtSnapshot.objects == nil || known {
		return
	}
	f.stmtSnapshot.objects[o] = undoRecord{o, o.Kind, o.Row, o.writeSeq}
	f.bytes += undoBytes + int64(len(o.Row))
}

// WrittenByStatement reports whether o has been written since BeginStatementSnapshot.
func (f *ReadWriteSet) WrittenByStatement(o *TrackedObject) bool {
	_, known := f.stmtSnapshot.objects[o]
	return known
}

// visibleWrite returns the buffered write of o that reads currently see.
func (f *ReadWriteSet) visibleWrite(o *TrackedObject) (command.EffectKind, []byte) {
	if u, changed := f.stmtSnapshot.objects[o]; changed && f.stmtSnapshot.visible {
		return u.kind, u.row
	}
	return o.Kind, o.Row
}
