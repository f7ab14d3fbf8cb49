package rwset

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/planner/execute/spilled"
)

// SpillOptions configures ReadWriteSet.Spill.
type SpillOptions struct {
	// File receives the writes. It must be the same in all calls.
	File *spill.TempFile
	// KeepReads is true if the transaction validates its reads. Otherwise the entries without a write are dropped.
	KeepReads bool
	// Inserted is called for each evicted object that the transaction has created.
	Inserted func(object.ID)
}

// Spill evicts the entries of the largest tables from memory, and writes their buffered writes to disk. It never evicts those of
// reference tables. Entries and overlays that the caller has obtained are invalid afterwards. After an error, nothing has changed.
func (f *ReadWriteSet) Spill(ctx context.Context, opts SpillOptions) error {
	f.disk.file, f.disk.keepsReads = opts.File, opts.KeepReads
	f.chooseEvicted(opts)
	var sets []*spilled.Rows
	defer func() {
		for _, rows := range sets {
			rows.Release()
		}
	}()
	for t, list := range f.versionsToSpill() {
		rows := spilled.New(opts.File)
		sets = append(sets, rows)
		if err := rows.Add(ctx, list); err != nil {
			return err
		}
		if err := rows.Finish(); err != nil {
			return err
		}
		if s := f.disk.tables[t]; s != nil {
			s.extendIndexes(ctx, opts.File, list)
		}
	}
	for _, rows := range sets {
		f.absorb(rows)
	}
	f.evictHistory()
	f.evictEntries(opts.Inserted)
	return nil
}

func (o *TrackedObject) bytes() int64 { return objectBytes + int64(len(o.ID)+len(o.Row)) }

// chooseEvicted sets TrackedObject.evicted. Reads of a spilled table are slower, so it spares the tables that have less than half
// of the average size.
func (f *ReadWriteSet) chooseEvicted(opts SpillOptions) {
	sizes, total := make(map[object.TableID]int64), int64(0)
	add := func(o *TrackedObject, bytes int64) {
		if o.evicted {
			sizes[o.ID.Table()] += bytes
			total += bytes
		}
	}
	for _, o := range f.order {
		switch {
		case o.Kind == command.EffectNone:
			o.evicted = !opts.KeepReads
		case f.tables[o.ID.Table()].Placement.Replicated:
			o.evicted = false
		default:
			o.evicted = true
		}
		add(o, o.bytes())
	}
	for i := range f.journal {
		add(f.journal[i].object, f.journal[i].savedBytes())
	}
	for _, o := range f.order {
		o.evicted = o.evicted && 2*sizes[o.ID.Table()]*int64(len(sizes)) >= total
	}
}

// versionsToSpill returns the latest versions of the evicted objects, and those that a savepoint or a statement snapshot needs.
// A version may be listed twice.
func (f *ReadWriteSet) versionsToSpill() map[object.TableID][]spilled.Row {
	byTable, snapshots := make(map[object.TableID][]spilled.Row), f.openSnapshots()
	add := func(o *TrackedObject, v version) {
		if !o.evicted || v.onDisk || v.Kind == command.EffectNone {
			return
		}
		r := spilled.Row{ID: o.ID, At: o.Location, Row: v.Row, Seq: v.writeSeq, Revision: o.Revision, Flags: flagRead}
		if o.relocate {
			r.Flags |= FlagRelocate
		}
		for depth, images := range snapshots {
			if images.of[o].byRoutine {
				r.Flags |= flagByRoutine << depth
			}
		}
		byTable[o.ID.Table()] = append(byTable[o.ID.Table()], r)
	}
	for _, o := range f.order {
		add(o, o.version)
	}
	for i, p := range f.savepoints {
		for _, u := range f.journalOf(i) {
			if u.writeSeq <= p.writeSeq {
				add(u.object, u.version)
			}
		}
	}
	for _, images := range snapshots {
		for o, image := range images.of {
			add(o, image.version)
		}
	}
	return byTable
}

// journalOf returns the undo records between savepoint i and the next one.
func (f *ReadWriteSet) journalOf(i int) []undoRecord {
	if i+1 < len(f.savepoints) {
		return f.journal[f.savepoints[i].at:f.savepoints[i+1].at]
	}
	return f.journal[f.savepoints[i].at:]
}

// evictHistory removes the evicted objects from the journal and from the statement snapshots.
func (f *ReadWriteSet) evictHistory() {
	var kept []undoRecord
	for i := range f.savepoints {
		records := f.journalOf(i)
		f.savepoints[i].at = len(kept)
		for _, u := range records {
			if u.object.evicted {
				f.bytes -= u.savedBytes()
			} else {
				kept = append(kept, u)
			}
		}
	}
	f.journal = kept
	for _, images := range f.openSnapshots() {
		all := images.of
		images.of, images.puts = nil, nil
		for o, image := range all {
			if f.bytes -= image.savedBytes(); !o.evicted {
				f.saveIn(images, o, image)
			}
		}
	}
}

// evictEntries removes the entries of the evicted objects.
func (f *ReadWriteSet) evictEntries(inserted func(object.ID)) {
	f.order = slices.DeleteFunc(f.order, func(o *TrackedObject) bool {
		if !o.evicted {
			return false
		}
		if w := f.written[o.ID.Table()]; w != nil && o.listed {
			f.dropIndexes(w)
			delete(f.written, o.ID.Table())
		}
		if o.Kind != command.EffectNone && o.Revision == 0 {
			inserted(o.ID)
		}
		if o.Origin != nil {
			f.bytes -= int64(len(o.Origin.Reason))
		}
		o.removeFromPartition()
		f.bytes, f.writes = f.bytes-o.bytes(), f.writes-count(o.Kind)
		return true
	})
	clear(f.objects)
	intact := maps.Clone(f.written)
	for _, o := range f.order {
		if f.objects[o.ID] = o; o.listed && intact[o.ID.Table()] == nil {
			o.listed = false
			f.addToWritten(o, count(o.Kind))
		}
	}
}
