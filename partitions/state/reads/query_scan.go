package reads

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
)

// applyView installs the overlay and validates the transaction's earlier reads. A failed validation is reported in
// chunk.Conflict or q.rejection.
func (q *Query) applyView(ctx context.Context, chunk *command.ReadChunk) error {
	v := &q.read.View
	q.overlay = v.Overlay
	if err := q.overlay.check(&q.evaluator.Env, q.t); err != nil {
		return err
	}
	if v.Checks == nil {
		return nil
	}
	c := q.newValidator(ctx, q.visibleState, q.evaluator)
	vote, err := c.ValidateEarlierReads(v.Checks)
	if err != nil {
		return err
	}
	if vote.Err != nil {
		return vote.Err
	}
	q.rejection, chunk.Conflict = vote.Rejection, vote.Conflict
	return nil
}

// resolveTargets looks up the objects that the read lists, and rejects the read if the partition does not own one
// of them.
func (q *Query) resolveTargets() error {
	if q.read.View.Track {
		q.revisions, q.used = make([]object.Revision, len(q.read.Targets)), make([]command.UsedColumns, len(q.read.Targets))
	}
	q.targets = make([]resolvedTarget, 0, len(q.read.Targets))
	kept := 0
	for i := range q.read.Targets {
		if err := q.resolveOne(i, &kept); err != nil {
			return err
		}
	}
	if !slices.ContainsFunc(q.used, func(u command.UsedColumns) bool { return u.Sum != 0 }) {
		q.used = nil
	}
	if q.prog.KeyOrder {
		slices.SortStableFunc(q.targets, func(a, b resolvedTarget) int {
			if q.read.Reverse {
				a, b = b, a
			}
			return strings.Compare(string(a.id), string(b.id))
		})
	}
	return nil
}

func (q *Query) resolveOne(i int, kept *int) error {
	t := &q.read.Targets[i]
	if t.ID.Table() != q.read.Table {
		return pgerror.New(pgerror.InternalError, "malformed read: object of another table")
	}
	r, found, err := q.visibleState.Object(t.ID)
	if err == nil && len(q.read.Targets) > 1 {
		err = q.evaluator.Env.Spend(command.SeekWork + int64(len(r.Row)))
	}
	if err != nil {
		return err
	}
	if q.resolveFromOverlay(i, r) {
		return nil
	}
	if found {
		if q.used != nil {
			if q.used[i], err = conflicts.ChecksumUsedColumns(q.t, q.evaluator, q.prog, r.Row); err != nil {
				return err
			}
		}
		if *kept += len(r.Row); *kept > maxResolvedRowBytes && i > 0 {
			r, q.publishSeq = objects.Record{}, 1 // force a retry on a snapshot: rereading the row could return a newer one
		}
		q.targets = append(q.targets, resolvedTarget{t.ID, r, r.Row != nil})
		return nil
	}
	st, where, err := q.schema.ResolveOwnershipForRead(q.t, &q.visibleState, t, false)
	if err != nil {
		return err
	}
	if q.rejection = schema.AddToRejection(q.rejection, st, t.ID, where); q.rejection == nil {
		q.absent = append(q.absent, i)
	}
	return nil
}

// resolveFromOverlay records the revision of r, the stored record of target i. If the transaction has written or
// deleted the object, resolveFromOverlay resolves the target from the overlay and returns true.
func (q *Query) resolveFromOverlay(i int, r objects.Record) bool {
	if q.revisions != nil {
		q.revisions[i] = r.Revision
	}
	id := q.read.Targets[i].ID
	own := q.overlay.find(id)
	switch {
	case own == nil:
		return false
	case own.Row == nil:
		q.absent = append(q.absent, i)
	default:
		revision := cmp.Or(q.read.Context.OwnRevision, r.Revision)
		q.targets = append(q.targets, resolvedTarget{id, objects.Record{Version: own.Version, Revision: revision, Row: own.Row}, true})
	}
	return true
}

// visit processes objects until a chunk is full or none are left.
func (q *Query) visit() error {
	err := q.visitTargets()
	if err == nil {
		err = q.visitSpans()
	}
	if err == compute.ErrStopScan {
		return nil
	}
	if err != nil {
		return err
	}
	q.upto = ""
	return q.results.Finish()
}

func (q *Query) visitTargets() error {
	for len(q.targets) > 0 {
		t := q.targets[0]
		q.targets = q.targets[1:]
		if !t.loaded {
			var err error
			if t.record, _, err = q.visibleState.Object(t.id); err != nil {
				return err
			}
		}
		if err := q.processRecord(t.record); err != nil {
			return err
		}
	}
	return nil
}

func (q *Query) visitSpans() error {
	if err := q.visitColumns(); err != nil {
		return err
	}
	for len(q.spans) > 0 {
		if err := q.visitSpan(); err != nil {
			return err
		}
		q.rowsOfSpan = 0
		if q.read.Reverse {
			q.spans = q.spans[:len(q.spans)-1]
		} else {
			q.spans = q.spans[1:]
		}
	}
	return nil
}

// visitSpan scans the next span. If a chunk fills up, the rest of the span stays in q.spans.
func (q *Query) visitSpan() (err error) {
	s := &q.spans[0]
	if q.read.Reverse {
		s = &q.spans[len(q.spans)-1]
	}
	if err := q.evaluator.Env.Spend(command.SeekWork); err != nil {
		return err
	}
	w, err := q.visibleState.Walk(*s, q.read.Reverse)
	if err != nil {
		return err
	}
	defer func() {
		if closeErr := w.Close(); closeErr != nil && (err == nil || err == compute.ErrStopScan) {
			err = closeErr
		}
	}()
	if over := q.overlay.in(*s); len(over) > 0 {
		return q.visitOverlaid(s, w, over)
	}
	for !q.limitsSpans || q.rowsOfSpan < q.read.Unneeded.AfterInSpan {
		ok, err := w.Next()
		if err != nil || !ok {
			return err
		}
		if err = q.processCurrent(w); err == nil {
			continue
		}
		if !stopsScan(err) {
			return err
		}
		id := object.ID(w.ID)
		if q.read.View.Track && q.read.Reverse {
			var moved error
			if ok, moved = w.Next(); moved != nil {
				return moved
			}
		}
		q.saveScanPosition(s, id, w, ok)
		return err
	}
	return nil
}

// stopsScan reports whether err stops the scan just after the current object, because the chunk is full or the
// statement failed on that object.
func stopsScan(err error) bool { return err == compute.ErrStopScan || pgerror.As(err) != nil }

// saveScanPosition records that the scan stopped after the object id. If ok is true, w is at the next stored
// object.
func (q *Query) saveScanPosition(s *command.Span, id object.ID, w *objects.Iterator, ok bool) {
	if !q.read.Reverse {
		s.Start = id + "\x00"
		q.upto = s.Start
		return
	}
	s.End = id
	switch {
	case ok:
		q.upto = object.ID(w.ID)
	case len(q.spans) > 1:
		q.upto = q.spans[len(q.spans)-2].End
	default:
		q.upto = ""
	}
}

// processRecord decodes and filters an object, and adds it to the result. compute.ErrStopScan means that the object
// was consumed and that the chunk is full or the result is complete.
func (q *Query) processRecord(r objects.Record) error {
	ok, err := q.accepts(r)
	if err != nil || !ok {
		return err
	}
	return q.results.Add()
}

// processCurrent is like processRecord for the iterator's current object. It also updates the read set and runs the
// joins.
func (q *Query) processCurrent(w *objects.Iterator) error {
	if beyond, err := q.beyondScannedSpans(w); beyond || err != nil {
		return err
	}
	ok, err := q.accepts(w.Record)
	matched := conflicts.InReadSet(ok, err)
	if matched && !q.matches.add(w.ID) {
		return compute.ErrStopScan
	}
	q.addToReadSet(w, matched)
	if err != nil || !ok {
		return err
	}
	if q.joins != nil {
		return q.joins.joinRow(w.ID)
	}
	q.rowsOfSpan++
	return q.results.Add()
}

// addToReadSet adds the iterator's current object to the read set's fingerprint, if the object matched or the
// filter is volatile.
func (q *Query) addToReadSet(w *objects.Iterator, found bool) {
	if q.read.View.Track && (found || q.prog.VolatileFilter) {
		q.fingerprint.Add(w.ID, w.Record.Revision)
	}
}

// accepts decodes an object into Env.Row and evaluates the filter. The values in Env.Row are valid as long as the
// record is.
func (q *Query) accepts(r objects.Record) (bool, error) {
	q.scanned++
	w := q.evaluator
	if err := w.Env.Spend(compute.RowWork + int64(len(r.Row))); err != nil {
		return false, err
	}
	err := q.reader.Start(r.Row, q.prog.PassThrough)
	if err == nil {
		err = q.decodeTo(q.prog.EarlyEnd)
	}
	if err != nil {
		return false, err
	}
	hidden := q.prog.NeededEnd > q.t.Columns
	if hidden {
		q.t.SetSystemColumns(w.Row, r, q.schema.Partition)
	}
	ok, err := w.Holds(q.prog.Filter)
	if err != nil || !ok || q.results.FiltersBySortKey() {
		return ok && err == nil, err
	}
	if q.prog.ProjectsPrefix && !hidden {
		if w.Stored = datum.TupleOf(r.Row, len(q.prog.PlainColumns)); w.Stored != nil {
			return true, nil
		}
	}
	return true, q.decodeTo(q.prog.NeededEnd)
}

// decodeTo continues decoding the needed columns of the current object, up to but excluding column end.
func (q *Query) decodeTo(end int) error {
	return q.reader.Read(q.evaluator.Row, min(end, q.t.Columns), q.prog.Decoded, q.t.Missing)
}
