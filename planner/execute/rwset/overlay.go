package rwset

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// RangeOverlay selects the buffered writes that one range read must see instead of the stored state. They serve two
// purposes: the new rows may be in the result, and the stored rows that they replace must not be.
//
// If a read has an index lookup or stops early, the new rows that it can return are found in an index (see
// candidateSearch). The node does not know the index keys of the replaced rows, so it first sends a partial overlay,
// and has the partition list the stored rows that matched. The response is right if the transaction has written none
// of them. Otherwise the read is repeated with those rows hidden, then with all written rows of the partition hidden,
// and finally with a complete overlay, which needs no check.
//
// The methods accept nil, which stands for a table without writes. The transaction must not write while a RangeOverlay
// is in use.
type RangeOverlay struct {
	f     *ReadWriteSet
	table *writtenTable
	spans []command.Span
	// selected has the objects of a partial overlay. The value is true if the new row may be in the result. If selected
	// is nil, that is true of every row.
	selected map[*TrackedObject]bool
	partial  bool
	repeated *repeatedRead        // nil unless the read has a limit
	parts    []object.PartitionID // see SetPartitions
}

const (
	// fewWrites is the number of buffered writes that are cheaper to send than to search.
	fewWrites = 16
	// writesPerAttempt is the number of objects that can be hidden for the cost of one more request. A read makes at
	// most maxNarrowAttempts requests that hide only the objects which it has met.
	writesPerAttempt  = 256
	maxNarrowAttempts = 3
	// A read may list minListedMatches objects, and one more for each written object, up to maxListedMatches. A read
	// with more matches costs as much as a complete overlay.
	minListedMatches, maxListedMatches = 256, 1 << 16
)

// OverlayFor returns the overlay for a read of key ranges, or for a Write that is described as one. The caller
// must have loaded the spilled writes that can affect the read.
func (f *ReadWriteSet) OverlayFor(ctx context.Context, t *catalog.Table, read *command.Read) (*RangeOverlay, error) {
	w := f.written[t.ID]
	if w == nil {
		return nil, nil
	}
	if err := w.sort(ctx); err != nil {
		return nil, err
	}
	v := &RangeOverlay{f: f, table: w, spans: read.Spans}
	if read.Lookup == nil && read.Limit < 0 || v.hasFewWrites() {
		return v, nil
	}
	found, err := f.findCandidates(ctx, t, read)
	if errors.Is(err, errNoIndex) {
		return v, nil
	}
	if v.selected, v.partial = found, len(found) <= maxListedMatches; v.partial && err == nil && read.Limit > 0 {
		v.repeated = f.repeatedReadOf(w, read)
	}
	return v, err
}

func (v *RangeOverlay) hasFewWrites() bool {
	count := 0
	for _, s := range v.spans {
		for range v.table.byID.in(keysOfSpan(s), false) {
			if count++; count > inject.Shrink(inject.RequestTargets, fewWrites, 2) {
				return false
			}
		}
	}
	return true
}

// keysOfSpan returns the keys of the ids in a span.
func keysOfSpan(s command.Span) keyRange {
	switch {
	case s.Start >= s.End:
		return keyRange{"\x00", "\x00"}
	case s.End.Table() != s.Start.Table():
		return keyRange{from: s.Start.Key()}
	}
	return keyRange{s.Start.Key(), s.End.Key()}
}

// SetPartitions names the partitions that the read asks, in ascending order. The last one also returns the new rows that are
// believed to live in none of them, because of a slot split or a move.
func (v *RangeOverlay) SetPartitions(parts []object.PartitionID) {
	if v != nil {
		v.parts = parts
	}
}

func (v *RangeOverlay) partitionOf(o *TrackedObject) object.PartitionID {
	if _, asked := slices.BinarySearch(v.parts, o.Partition); asked || len(v.parts) == 0 {
		return o.Partition
	}
	return v.parts[len(v.parts)-1]
}

// Fill sets the overlay of a request to partition p. The first attempt is number 1. If view.MaxMatches is not 0
// afterwards, the response must be checked with Accepts.
//
// An object that is believed to live in p carries its new row. Any other only hides a stored copy. If home is true, all
// objects are treated as living in p.
func (v *RangeOverlay) Fill(ctx context.Context, view *command.StateView, p object.PartitionID, home bool, attempt int) error {
	if view.Overlay, view.MaxMatches, view.Resume = nil, 0, (command.ResumePoint{}); v == nil {
		return nil
	}
	add := func(o *TrackedObject) {
		if kind, row := v.f.visibleWrite(o); kind != command.EffectNone {
			shown := (home || v.partitionOf(o) == p) && (v.selected == nil || v.selected[o])
			view.Overlay = append(view.Overlay, o.overlaid(kind, row, shown))
		}
	}
	narrowAttempts := 1 + min(v.table.count/writesPerAttempt, maxNarrowAttempts-1)
	partial := v.partial && attempt <= narrowAttempts+1
	if partial {
		view.MaxMatches = min(minListedMatches+v.table.count, maxListedMatches)
	}
	if partial && v.repeated != nil {
		progress := v.repeated.in[p]
		view.Resume = v.f.resumePoint(&progress)
		v.hide(progress.matches)
	}
	if partial && attempt <= narrowAttempts {
		for o := range v.selected {
			add(o)
		}
		sortOverlay(view.Overlay)
		return nil
	}
	steps := 0
	for _, s := range v.spans {
		for e := range v.table.byID.in(keysOfSpan(s), false) {
			if steps++; pollCancel(ctx, steps) {
				return context.Cause(ctx)
			}
			if !partial || home || v.partitionOf(e.TrackedObject) == p {
				add(e.TrackedObject)
			}
		}
	}
	return nil
}

// hide selects the objects among ids that have a visible write, and reports whether there are any.
func (v *RangeOverlay) hide(ids []object.ID) (found bool) {
	for _, id := range ids {
		o := v.f.objects[id]
		if o == nil {
			continue
		}
		if kind, _ := v.f.visibleWrite(o); kind != command.EffectNone {
			if found = true; !v.selected[o] {
				v.selected[o] = false
			}
		}
	}
	return found
}

// Accepts reports whether partition p's response to a request with a partial overlay is right. If it is not, the caller
// must call Fill for the next attempt and repeat the request.
func (v *RangeOverlay) Accepts(p object.PartitionID, matches *command.MatchList) bool {
	if !matches.Complete {
		v.partial = false
		return false
	}
	if v.repeated != nil {
		v.f.recordProgress(v.repeated, p, matches)
	}
	return !v.hide(matches.Objects)
}

// OverlayOf returns the buffered writes that a point read of targets must see instead of the stored state. The
// partition that receives the overlay treats the objects as its own.
func (f *ReadWriteSet) OverlayOf(targets []command.Target) []command.OverlayObject {
	var out []command.OverlayObject
	for i := range targets {
		o := f.Object(targets[i].ID)
		if o == nil {
			continue
		}
		if kind, row := f.visibleWrite(o); kind != command.EffectNone {
			out = append(out, o.overlaid(kind, row, true))
		}
	}
	sortOverlay(out)
	return out
}

func sortOverlay(list []command.OverlayObject) {
	slices.SortFunc(list, func(a, b command.OverlayObject) int { return cmp.Compare(a.ID, b.ID) })
}

func (o *TrackedObject) overlaid(kind command.EffectKind, row []byte, shown bool) command.OverlayObject {
	v := command.OverlayObject{ID: o.ID, Version: o.Version}
	if shown && kind == command.EffectPut {
		v.Row = row
	}
	return v
}
