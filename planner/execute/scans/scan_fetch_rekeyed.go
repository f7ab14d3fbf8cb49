package scans

import (
	"context"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/stmt"
)

// rekeyWatch lets a READ COMMITTED cursor find the rows whose primary key has changed while it waited for a lock. Such a row
// looks like a deleted one. So if a row is gone after a wait, the cursor ends with another search, as searchUntilLocked does,
// and returns the matching rows that it has not returned yet. The methods accept a nil receiver.
type rekeyWatch struct {
	waited   bool // the holder of that lock may also have changed the rows of later batches
	lost     bool // a row of the latest search was gone
	searches int  // the number of repeated searches

	returned *operator.Buffer   // the ids of the returned rows, which can spill until a search needs them
	known    map[object.ID]bool // those that were returned before the latest search
}

func (w *rekeyWatch) hasLostRow() bool { return w != nil && w.lost && w.searches < MaxSearches }

func (w *rekeyWatch) hasReturned(id object.ID) bool { return w != nil && w.known[id] }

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
	if w.waited && !w.lost {
		w.lost, err = r.sc.anyGone(ctx, r.s.Table, missed)
	}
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
	if err := f.find(ctx); err != nil {
		return err
	}
	return f.advance(ctx)
}
