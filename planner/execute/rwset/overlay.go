package rwset

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// RangeOverlay selects the buffered writes that one range read must see instead of the stored state. They serve two
// purposes: the new rows may be in the result, and the stored rows that they replace must not be.
//
// If a read has an index lookup or stops early, the new rows that it can return are found in an index (see
// candidateSearch). The node does not know the index keys of the replaced rows, so it first sends a partial overlay,
// and has the partition list the stored rows that matched. The response is right if the transaction has written none
// of them. Otherwise the read is repeated with those rows hidden, and finally with all written rows hidden.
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
}

const (
	// fewWrites is the number of buffered writes that are cheaper to send than to search.
	fewWrites = 16
	// writesPerAttempt is the number of objects that can be hidden for the cost of one more request. A read makes at
	// most maxPartialAttempts requests with a partial overlay.
	writesPerAttempt   = 256
	maxPartialAttempts = 4
	// A read may list minListedMatches objects, and one more for each written object, up to maxListedMatches. A read
	// with more matches costs as much as a complete overlay.
	minListedMatches, maxListedMatches = 256, 1 << 16
)

// OverlayFor returns the overlay for a read of key ranges, or for a Write that is described as one. If partial is
// false, the overlay is never partial.
func (f *ReadWriteSet) OverlayFor(ctx context.Context, t *catalog.Table, read *command.Read, partial bool) (*RangeOverlay, error) {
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
	v.selected, v.partial = found, partial
	return v, err
}

func (v *RangeOverlay) hasFewWrites() bool {
	count := 0
	for _, s := range v.spans {
		for range v.table.byID.in(keysOfSpan(s), false) {
			if count++; count > fewWrites {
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

// Fill sets the Overlay and MaxMatches of a request to partition p. An object that is believed to live in p carries
// its new row. Any other only hides a stored copy. Pass 0 for p to treat all objects as living in the partition being
// read. If MaxMatches is not 0 afterwards, the response must be checked with Accepts.
func (v *RangeOverlay) Fill(ctx context.Context, view *command.StateView, p object.PartitionID) error {
	if view.Overlay, view.MaxMatches = nil, 0; v == nil {
		return nil
	}
	steps := 0
	add := func(o *TrackedObject) (more bool) {
		if kind, row := v.f.visibleWrite(o); kind != command.EffectNone {
			shown := (p == 0 || o.Partition == p) && (v.selected == nil || v.selected[o])
			view.Overlay = append(view.Overlay, o.overlaid(kind, row, shown))
		}
		steps++
		return !pollCancel(ctx, steps)
	}
	if v.partial && len(v.selected) <= maxListedMatches {
		for o := range v.selected {
			add(o)
		}
		sortOverlay(view.Overlay)
		view.MaxMatches = min(minListedMatches+v.table.count, maxListedMatches)
		return nil
	}
	for _, s := range v.spans {
		for e := range v.table.byID.in(keysOfSpan(s), false) {
			if !add(e.TrackedObject) {
				return context.Cause(ctx)
			}
		}
	}
	return nil
}

// Accepts reports whether the response to a request with a partial overlay is right. If it is not, Accepts extends
// the overlay, and the caller must call Fill and repeat the request. The first attempt is number 1.
func (v *RangeOverlay) Accepts(matches *command.MatchList, attempt int) bool {
	right := matches.Complete
	for _, id := range matches.Objects {
		if o := v.f.objects[id]; o != nil {
			if kind, _ := v.f.visibleWrite(o); kind != command.EffectNone {
				right = false
				if !v.selected[o] {
					v.selected[o] = false
				}
			}
		}
	}
	if !right && (!matches.Complete || attempt >= min(v.table.count/writesPerAttempt, maxPartialAttempts)) {
		v.partial = false
	}
	return right
}

// OverlayOf returns the buffered writes that a point read of targets must see instead of the stored state. The
// partition that receives the overlay treats the objects as its own.
func (f *ReadWriteSet) OverlayOf(targets []command.Target) []command.OverlayObject {
	var out []command.OverlayObject
	for i := range targets {
		o := f.objects[targets[i].ID]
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
