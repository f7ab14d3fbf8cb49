package reads

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
)

// writeOverlay holds a transaction's own uncommitted writes, sorted by id. A read sees them instead of the stored
// objects.
type writeOverlay []command.OverlayObject

// check rejects malformed overlays.
func (o writeOverlay) check(env *expr.Env, t *schema.Table) error {
	if len(o) == 0 {
		return nil
	}
	row := make([]datum.Datum, t.Columns)
	for i := range o {
		if err := env.Spend(compute.RowWork + int64(t.Columns)); err != nil {
			return err
		}
		if o[i].ID.Table() != t.Desc.ID || i > 0 && o[i-1].ID >= o[i].ID {
			return pgerror.New(pgerror.InternalError, "malformed overlay: objects out of order, or of another table")
		}
		if o[i].Row == nil {
			continue
		}
		if err := datum.DecodeRowForUpdate(nil, o[i].Row, row, datum.ColumnSet{}, t.Missing); err != nil {
			return pgerror.New(pgerror.InternalError, "malformed overlay: %v", err)
		}
	}
	return nil
}

// find returns the overlay's version of an object, or nil if it has none.
func (o writeOverlay) find(id object.ID) *command.OverlayObject {
	if i, found := o.search(id); found {
		return &o[i]
	}
	return nil
}

func (o writeOverlay) search(id object.ID) (int, bool) {
	return slices.BinarySearchFunc(o, id, func(a command.OverlayObject, id object.ID) int {
		return strings.Compare(string(a.ID), string(id))
	})
}

// in returns the part of the overlay that lies in a span.
func (o writeOverlay) in(s command.Span) writeOverlay {
	if len(o) == 0 {
		return nil
	}
	from, _ := o.search(s.Start)
	to, _ := o.search(s.End)
	return o[from:to]
}

// first returns the first object in scan direction, or nil if the overlay is empty.
func (o writeOverlay) first(reverse bool) *command.OverlayObject {
	switch {
	case len(o) == 0:
		return nil
	case reverse:
		return &o[len(o)-1]
	}
	return &o[0]
}

// rest returns the overlay without its first object in scan direction.
func (o writeOverlay) rest(reverse bool) writeOverlay {
	if reverse {
		return o[:len(o)-1]
	}
	return o[1:]
}

// compareHeads compares the iterator's current object (valid if ok) with the overlay's next object o (nil if there
// is none), in scan direction. The result is negative if the iterator's object comes first, positive if o does, and
// 0 if they have the same id.
func compareHeads(w *objects.Iterator, ok bool, o *command.OverlayObject, reverse bool) int {
	switch {
	case o == nil:
		return -1
	case !ok:
		return 1
	}
	order := strings.Compare(string(w.ID), string(o.ID))
	if reverse {
		return -order
	}
	return order
}

// visitOverlaid is visitSpan for a span in which the overlay has objects.
func (q *Query) visitOverlaid(s *command.Span, w *objects.Iterator, over writeOverlay) error {
	reverse := q.read.Reverse
	ok, err := w.Next()
	if err != nil {
		return err
	}
	for {
		o := over.first(reverse)
		if o == nil && !ok {
			return nil
		}
		before := compareHeads(w, ok, o, reverse)
		id, err := q.processMerged(w, o, before)
		if err != nil && !stopsScan(err) {
			return err
		}
		if before >= 0 {
			over = over.rest(reverse)
		}
		if before <= 0 {
			var moved error
			if ok, moved = w.Next(); moved != nil {
				return moved
			}
		}
		if err != nil {
			q.saveScanPosition(s, id, w, ok)
			return err
		}
	}
}

// processMerged processes the stored object or the overlay object, whichever comes first. If it returns an error
// that stops the scan, it also returns the object's id.
func (q *Query) processMerged(w *objects.Iterator, o *command.OverlayObject, before int) (object.ID, error) {
	if before < 0 {
		err := q.processCurrent(w)
		if err == nil {
			return "", nil // the id is needed only with an error
		}
		return object.ID(w.ID), err
	}
	own := objects.Record{Version: o.Version, Revision: q.read.Context.OwnRevision, Row: o.Row}
	if before == 0 {
		own.Revision = cmp.Or(own.Revision, w.Record.Revision)
		beyond, err := q.beyondScannedSpans(w)
		if err != nil {
			return o.ID, err
		}
		if q.read.View.Track && !beyond { // the stored object joins the read set even though it is not returned
			accepted, err := q.accepts(w.Record)
			if err != nil && !stopsScan(err) {
				return o.ID, err
			}
			q.addToReadSet(w, conflicts.InReadSet(accepted, err))
		}
	}
	if o.Row == nil {
		return o.ID, q.evaluator.Env.Spend(compute.RowWork)
	}
	return o.ID, q.processRecord(own)
}
