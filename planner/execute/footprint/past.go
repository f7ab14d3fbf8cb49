package footprint

import "github.com/ssmr/ssmr/internal/command"

// statementSnapshot holds the buffered writes as they were before the current statement. It is used for statements
// whose parts must not see each other's writes.
type past struct {
	objects map[*Object]undo
	shown   bool // reads see the snapshot, not the latest writes
}

// BeginStatementSnapshot hides subsequent writes from reads until end is called. It is used for statements whose
// parts must not see each other's writes.
func (f *Footprint) Begin() (end func()) {
	around := f.past
	f.past = past{objects: make(map[*Object]undo), shown: true}
	return func() {
		for _, u := range f.past.objects {
			f.bytes -= undoBytes + int64(len(u.row))
		}
		f.past = around
	}
}

// ReadLatest makes reads see the latest buffered writes until end is called.
func (f *Footprint) Present() (end func()) {
	was := f.past.shown
	f.past.shown = false
	return func() { f.past.shown = was }
}

// ReadStatementSnapshot makes reads see the state at BeginStatementSnapshot until end is called.
func (f *Footprint) Past() (end func()) {
	was := f.past.shown
	f.past.shown = true
	return func() { f.past.shown = was }
}

// saveToSnapshot saves o's state before the statement first writes it.
func (f *Footprint) remember(o *Object) {
	if _, known := f.past.objects[o]; f.past.objects == nil || known {
		return
	}
	f.past.objects[o] = undo{o, o.Kind, o.Row, o.turn}
	f.bytes += undoBytes + int64(len(o.Row))
}

// WrittenByStatement reports whether o has been written since BeginStatementSnapshot.
func (f *Footprint) Rewritten(o *Object) bool {
	_, known := f.past.objects[o]
	return known
}

// visibleWrite returns the buffered write of o that reads currently see.
func (f *Footprint) seen(o *Object) (command.EffectKind, []byte) {
	if u, changed := f.past.objects[o]; changed && f.past.shown {
		return u.kind, u.row
	}
	return o.Kind, o.Row
}
