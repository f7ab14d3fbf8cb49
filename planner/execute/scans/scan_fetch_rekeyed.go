package scans

import (
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plan"
)

// rekeyWatch lets a READ COMMITTED cursor find the rows whose primary key has changed before it could lock them. Such a row
// looks like a deleted one. So if a row is gone, the cursor ends with another search, as searchUntilLocked does, and returns
// matching rows that it has not returned yet. Unless the row was gone after a wait, it takes only those with a chosen revision
// (see txn.Transaction.NoteKeyChange), so that a deletion does not reveal inserted rows. The methods accept a nil receiver.
type rekeyWatch struct {
	waited   bool // the holder of that lock may also have changed the rows of later batches
	lost     bool // a row of the latest search was gone
	takesAll bool // a row was gone after a wait
	searches int  // the number of repeated searches

	returned *operator.Buffer   // the ids of the returned rows, which can spill until a search needs them
	known    map[object.ID]bool // those that were returned before the latest search
}

func (w *rekeyWatch) hasLostRow() bool { return w != nil && w.lost && w.searches < MaxSearches }

// ignores reports whether a repeated search of r must skip a row.
func (w *rekeyWatch) ignores(r *lockingScan, c lockCandidate) bool {
	if w == nil || w.searches == 0 {
		return false
	}
	return w.known[c.id] || !w.takesAll && !command.IsChosenRevision(object.Revision(c.row[r.width-1].Int()))
}

// lock calls r.lockCandidates, and records the outcome. The result of r must be empty.
func (w *rekeyWatch) lock(ctx context.Context, r *lockingScan, list []lockCandidate) error {
	if w == nil {
		return r.lockCandidates(ctx, list)
	}
	recorder := waits.From(ctx)
	if recorder == nil {
		ctx, recorder = waits.Record(ctx)
	}
	before := recorder.Total(waits.RowLock)
	err := r.lockCandidates(ctx, list)
	if err != nil {
		return err
	}
	w.waited = w.waited || recorder.Total(waits.RowLock) > before
	var missed []object.ID
	found := r.result.ids // in the order of list
	for _, c := range list {
		if len(found) == 0 || found[0] != c.id {
			missed = append(missed, c.id)
			continue
		}
		found = found[1:]
		if err := w.returned.Add(ctx, []datum.Datum{datum.NewBytes([]byte(c.id))}); err != nil {
			return err
		}
	}
	if w.lost && (w.takesAll || !w.waited) {
		return nil
	}
	gone, err := r.sc.anyGone(ctx, r.s.Table, missed)
	w.lost = w.lost || gone
	w.takesAll = w.takesAll || gone && w.waited
	return err
}

// searchAgain replaces the exhausted search by one of the latest state.
func (f *fetchLocker) searchAgain(ctx context.Context) error {
	r, w := f.scan, f.rekeys
	w.lost = false
	w.searches++
	if w.known == nil {
		w.known = make(map[object.ID]bool)
	}
	for {
		row, ok, err := w.returned.Next(ctx)
		if err != nil {
			return err
		} else if !ok {
			break
		}
		id := object.ID(strings.Clone(row[0].ByteString())) // the buffer may reuse the value's memory
		w.known[id] = true
		if err := r.sc.Held.Add(ctx, stmt.RowOverhead+int64(len(id))); err != nil {
			return err
		}
	}
	f.Close()
	w.returned = r.sc.Run.NewBuffer()
	f.search, r.from = nil, nil
	if err := r.resolveAgain(); err != nil {
		return err
	}
	if r.objects.Spans != nil {
		if err := f.find(ctx); err != nil {
			return err
		}
	}
	return f.advance(ctx)
}

// findsKeysIndirectly reports whether the keys of an access come from other rows, so that it can find a row under a new key.
func findsKeysIndirectly(a *plan.Access) bool {
	return a.Entries != nil || a.ParentKeys != nil || slices.ContainsFunc(a.Or, findsKeysIndirectly)
}

// resolveAgain replaces the objects that the scan has found through other rows by key ranges of the latest state.
func (r *lockingScan) resolveAgain() (err error) {
	a, sc := r.s.Access, r.sc
	switch {
	case !findsKeysIndirectly(a):
		return nil
	case sc.SnapshotOf(a.Table) != nil: // the snapshot has the old keys
		r.objects, err = a.Resolve(&sc.Env)
	default:
		r.objects, err = sc.Resolve(a, true)
	}
	r.objects = sc.idsAsRanges(a.Table, r.objects)
	r.read.Lookup = sc.ResolveLookup(a)
	return err
}
