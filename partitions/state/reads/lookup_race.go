package reads

import (
	"cmp"
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// A plan cannot know how large the current tenant is, or how early the matches of a condition come in key order. A partition
// therefore tries each way to find the objects with the same budget, and raises the budget until one suffices. The wasted work is
// within a constant factor of the best way's. See Antoshenkov, "Dynamic Query Optimization in Rdb/VMS" (ICDE 1993).

const (
	// firstRaceBudget is the number of index entries up to which the plan's lookup is used without a race.
	firstRaceBudget = 256
	raceGrowth      = 4
)

// racer is a read whose index lookup competes with its rivals, and with a scan of its key ranges.
type racer interface {
	// tryLookup restricts the read to the objects that l finds. It passes maxEntries to indexes.Options.
	tryLookup(l *command.IndexLookup, maxEntries int) error
	// probe counts an object as examined, and reports whether it passes the filter.
	probe(r objects.Record) (bool, error)
}

// raceLookup restricts view by l or by one of its rivals, or leaves it unrestricted if a scan of the ranges is cheaper. limit is the
// number of objects that the read needs, if it is positive.
func (s rangeScan) raceLookup(r racer, view *objects.LayeredView, l *command.IndexLookup, limit int64) error {
	if !s.expr.KeyOrder && len(s.expr.OrderBy) > 0 {
		limit = 0
	}
	scans := limit > 0 || s.isPartOfTable()
	if !scans && len(l.Rivals) == 0 {
		return r.tryLookup(l, 0)
	}
	for budget := inject.Shrink(inject.RequestTargets, firstRaceBudget, 4); ; budget *= raceGrowth {
		err := r.tryLookup(l, budget)
		isTooLong := errors.Is(err, indexes.ErrTooManyEntries)
		if !isTooLong && (err != nil || view.IsRestricted()) {
			return err
		}
		hasLongRival, err := tryRivals(r, view, l, budget)
		if err != nil || view.IsRestricted() || !isTooLong && !hasLongRival {
			return err
		}
		if !scans {
			continue
		}
		ends, err := s.endsWithin(r, view, limit, budget)
		if pgerror.As(err) != nil { // the lookup may spare the read the row that has failed, and a cancellation recurs
			scans = false
		} else if ends || err != nil {
			return err
		}
	}
}

// tryRivals restricts view by the first rival of l that stays within the budget. isTooLong reports that one has exceeded it.
func tryRivals(r racer, view *objects.LayeredView, l *command.IndexLookup, budget int) (isTooLong bool, err error) {
	if len(l.Rivals) == 0 {
		return false, nil
	}
	(&command.IndexLookup{Spans: l.Rivals}).Each(func(rival *command.IndexLookup) bool {
		if err = r.tryLookup(rival, budget); errors.Is(err, indexes.ErrTooManyEntries) {
			isTooLong, err = true, nil
		}
		return err == nil && !view.IsRestricted()
	})
	return isTooLong, err
}

// isPartOfTable reports whether the ranges are narrower than the table. A placement group does not count, because its indexes usually
// begin with its key.
func (s rangeScan) isPartOfTable() bool {
	return len(s.spans) > 0 && s.spans[0] != command.TableSpan(s.t.Desc.ID) && s.t.Desc.Placement.Group.Columns == 0
}

// endsWithin reports whether a scan of the ranges examines at most budget objects, until it ends or has found limit matches.
func (s rangeScan) endsWithin(r racer, view *objects.LayeredView, limit int64, budget int) (bool, error) {
	var found int64
	goesOn := func() bool { return budget >= 0 && (limit <= 0 || found < limit) }
	for i := 0; i < len(s.spans) && goesOn(); i++ {
		span := s.spans[i]
		if s.reverse {
			span = s.spans[len(s.spans)-1-i]
		}
		w, err := view.Walk(span, s.reverse)
		if err != nil {
			return false, err
		}
		for more := true; more && err == nil && goesOn(); budget-- {
			var passes bool
			if more, err = w.Next(); more && err == nil && limit > 0 {
				passes, err = r.probe(w.Record)
			}
			if passes {
				found++
			}
		}
		if err := cmp.Or(w.Close(), err); err != nil {
			return false, err
		}
	}
	return budget >= 0, nil
}
