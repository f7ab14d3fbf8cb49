package scans

import (
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// rekeyWatch lets a READ COMMITTED cursor find the rows whose primary key has changed before it could lock them. Such a row
// looks like a deleted one, and then like an inserted one. So if rows are gone when the cursor ends:
//
//  1. It asks whether any key of the table has changed. If none has, the rows were deleted.
//  2. It searches again, and returns the new matches that have a chosen revision (see txn.Transaction.NoteKeyChange).
//  3. If those are fewer than the rows that are gone, it returns all new matches, because an update may have followed the change of
//     a key. It would rather return an inserted row than skip one that has matched throughout.
//
// The methods accept a nil receiver.
type rekeyWatch struct {
	missing  int // the rows that were gone, minus those that repeated searches have returned
	searches int // the number of repeated searches

	returned *operator.Buffer   // the ids of the returned rows, which can spill until a search needs them
	known    map[object.ID]bool // those that were returned before the latest search
}

// needsSearch reports whether r must search again, after it has exhausted its latest search.
func (w *rekeyWatch) needsSearch(ctx context.Context, r *lockingScan) bool {
	if w == nil {
		return false
	}
	if w.missing > 0 && w.searches == 0 && !r.tx.KeysMayHaveChanged(ctx, r.s.Table.OID) {
		w.missing = 0
	}
	return w.missing > 0 && w.searches < MaxSearches
}

// ignores reports whether a repeated search of r must skip a row.
func (w *rekeyWatch) ignores(r *lockingScan, c lockCandidate) bool {
	if w == nil || w.searches == 0 {
		return false
	}
	return w.known[c.id] || w.searches == 1 && !command.IsChosenRevision(object.Revision(c.row[r.width-1].Int()))
}

// lock calls r.lockCandidates, and records the outcome. The result of r must be empty.
func (w *rekeyWatch) lock(ctx context.Context, r *lockingScan, list []lockCandidate) error {
	if err := r.lockCandidates(ctx, list); err != nil || w == nil {
		return err
	}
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
	if w.searches > 0 {
		w.missing -= len(r.result.ids)
	}
	gone, err := r.sc.countGone(ctx, r.s.Table, missed)
	w.missing += gone
	return err
}

// searchAgain replaces the exhausted search by one of the latest state.
func (f *fetchLocker) searchAgain(ctx context.Context) error {
	r, w := f.scan, f.rekeys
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
