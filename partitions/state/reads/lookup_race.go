package reads

import (
	"cmp"
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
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
	// topN returns how the planned lookup provides the first objects of a read with a limit, or nil if it does not.
	topN() *indexes.TopN
	// collectTopN makes f find those objects. whole is false if f could not find them all.
	collectTopN(f *indexes.Scanner, n *indexes.TopN) (whole bool, err error)
	// probe counts an object as examined, and reports whether it passes the filter.
	probe(r objects.Record) (bool, error)
}

// lookupRace chooses how one read finds its objects.
type lookupRace struct {
	rangeScan
	read    racer
	env     *expr.Env
	view    *objects.LayeredView
	planned *command.IndexLookup
	options indexes.Options
}

// run restricts the view by the planned lookup or by one of its rivals, or leaves it unrestricted if a scan of the ranges is cheaper.
// limit is the number of objects that the read needs, if it is positive.
func (s *lookupRace) run(limit int64) error {
	l, view := s.planned, s.view
	if !s.expr.KeyOrder && len(s.expr.OrderBy) > 0 {
		limit = 0
	}
	scans := limit > 0 || s.isPartOfTable()
	if !scans && len(l.Rivals) == 0 {
		return s.try(l, 0)
	}
	for budget := inject.Shrink(inject.RequestTargets, firstRaceBudget, 4); ; budget *= raceGrowth {
		err := s.try(l, budget)
		isTooLong := errors.Is(err, indexes.ErrTooManyEntries)
		if !isTooLong && (err != nil || view.IsRestricted()) {
			return err
		}
		hasLongRival, err := s.tryRivals(budget)
		if err != nil || view.IsRestricted() || !isTooLong && !hasLongRival {
			return err
		}
		if !scans {
			continue
		}
		ends, err := s.endsWithin(limit, budget)
		if pgerror.As(err) != nil { // the lookup may spare the read the row that has failed, and a cancellation recurs
			scans = false
		} else if ends || err != nil {
			return err
		}
	}
}

// try restricts the view to the objects that l finds. It passes maxEntries to indexes.Options.
func (s *lookupRace) try(l *command.IndexLookup, maxEntries int) error {
	o := s.options
	o.MaxEntries = maxEntries
	var first *indexes.TopN
	if l == s.planned { // ReadChunk.ScannedSpans cannot refer to a rival
		first = s.read.topN()
	}
	if first == nil {
		return indexes.RestrictScan(s.env, s.view, s.t, l, false, o)
	}
	if len(l.Rivals) == 0 { // the entries are in the order of the read, so the key ranges cannot compete
		o.MaxEntries = 0
	}
	f, err := indexes.NewScanner(s.env, s.view, s.t, l, o)
	if f == nil || err != nil {
		return err
	}
	if whole, err := s.read.collectTopN(f, first); !whole || err != nil {
		return err
	}
	return f.Restrict()
}

// tryRivals restricts the view by the first rival that stays within the budget. isTooLong reports that one has exceeded it.
func (s *lookupRace) tryRivals(budget int) (isTooLong bool, err error) {
	if len(s.planned.Rivals) == 0 {
		return false, nil
	}
	(&command.IndexLookup{Spans: s.planned.Rivals}).Each(func(rival *command.IndexLookup) bool {
		if err = s.try(rival, budget); errors.Is(err, indexes.ErrTooManyEntries) {
			isTooLong, err = true, nil
		}
		return err == nil && !s.view.IsRestricted()
	})
	return isTooLong, err
}

// isPartOfTable reports whether the ranges are narrower than the table. A placement group does not count, because its indexes usually
// begin with its key.
func (s rangeScan) isPartOfTable() bool {
	return len(s.spans) > 0 && s.spans[0] != command.TableSpan(s.t.Desc.ID) && s.t.Desc.Placement.Group.Columns == 0
}

// endsWithin reports whether a scan of the ranges examines at most budget objects, until it ends or has found limit matches.
func (s *lookupRace) endsWithin(limit int64, budget int) (bool, error) {
	var found int64
	goesOn := func() bool { return budget >= 0 && (limit <= 0 || found < limit) }
	for i := 0; i < len(s.spans) && goesOn(); i++ {
		span := s.spans[i]
		if s.reverse {
			span = s.spans[len(s.spans)-1-i]
		}
		w, err := s.view.Walk(span, s.reverse)
		if err != nil {
			return false, err
		}
		for more := true; more && err == nil && goesOn(); budget-- {
			var passes bool
			if more, err = w.Next(); more && err == nil && limit > 0 {
				passes, err = s.read.probe(w.Record)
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
