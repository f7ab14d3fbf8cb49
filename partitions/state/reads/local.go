package reads

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// The limits of all scans of a LocalState together. A Query serves larger reads better, because it streams its result and has the
// column cache.
const (
	maxLocalObjects  = 2048
	maxLocalRowBytes = 1 << 20
	// maxLocalMatchBytes limits the index matches of one scan.
	maxLocalMatchBytes = 128 << 10
	// maxLocalIntents is the number of write intents up to which a state can be pinned.
	maxLocalIntents = 256
)

// LocalState implements command.LocalState. Call Pin first, under the leader's lease.
type LocalState struct {
	readView
	state stored.VisibleState
	// intents lists the objects that had write intents just before the snapshot was taken. The scans are not known then, and
	// a later check would miss a transaction that is acknowledged before the snapshot but applied after it.
	intents []object.ID
	owned   object.ID // the last placement group that was found to be in this partition

	objectsLeft, bytesLeft int
	free                   []*localScan // a scan may start within another one
}

var localStatePool = sync.Pool{New: func() any { return new(LocalState) }}

// BeginLocal returns a state that the caller must pin and close.
func (m *Partition) BeginLocal() *LocalState {
	l := localStatePool.Get().(*LocalState)
	l.m, l.objectsLeft, l.bytesLeft = m, inject.Shrink(inject.RequestTargets, maxLocalObjects, 16), maxLocalRowBytes
	return l
}

// Pin fixes the latest state. It may be called again before the first scan.
func (l *LocalState) Pin() error {
	err := l.pin(0, func(*latestState) bool {
		var few bool
		l.intents, few = l.m.intents.List(maxLocalIntents)
		return !few
	})
	if err != nil {
		return err
	}
	if l.rejection != nil {
		return command.ErrDeclined
	}
	if l.state, err = l.visibleStateOf(nil); err == nil && !l.state.HasNoLayers() {
		return command.ErrDeclined
	}
	l.state.PlacementGroups, l.state.Marked = l.schema.Members, &l.m.marked
	return err
}

// Close implements command.LocalState.
func (l *LocalState) Close() {
	l.unpin()
	*l = LocalState{free: l.free}
	localStatePool.Put(l)
}

// localScan is a command.LocalScan in progress.
type localScan struct {
	*command.LocalScan
	l      *LocalState
	t      *schema.Table
	view   objects.LayeredView // has the restriction to this scan's index matches
	reader datum.RowReader
}

// Scan implements command.LocalState.
func (l *LocalState) Scan(request *command.LocalScan) (err error) {
	defer l.m.recoverPanic(&err)
	request.Scanned = 0
	t, rejection := l.schema.TableAtVersion(request.Table, request.Schema, catalog.ReadAccess)
	if rejection != nil || t.Width != len(request.Row) || l.hasIntents(&request.LocalObjects) ||
		l.schema.CheckCoverage(t, request.Schema, request.Layout, &command.EvalContext{ColocatedKey: request.ColocatedKey}) != nil {
		return command.ErrDeclined
	}
	if l.metered.Meter == nil {
		l.meter(&l.state, request.Env)
	}
	var s *localScan
	if last := len(l.free) - 1; last >= 0 {
		s, l.free = l.free[last], l.free[:last]
	} else {
		s = new(localScan)
	}
	*s = localScan{LocalScan: request, l: l, t: t, view: l.state.LayeredView, reader: datum.RowReader{Arrays: noLargeArrays{}}}
	if len(s.IDs) > 0 {
		err = s.visitIDs()
	} else {
		err = s.visitSpans()
	}
	*s = localScan{}
	l.free = append(l.free, s)
	return err
}

// hasIntents reports whether one of the selected objects had a write intent when the state was pinned.
func (l *LocalState) hasIntents(o *command.LocalObjects) bool {
	if len(l.intents) == 0 {
		return false
	}
	inSpan := func(s command.Span) bool {
		at, _ := slices.BinarySearch(l.intents, s.Start)
		return at < len(l.intents) && l.intents[at] < s.End
	}
	return slices.ContainsFunc(o.Spans, inSpan) || slices.ContainsFunc(o.IDs, func(id object.ID) bool { return inSpan(command.ObjectSpan(id)) })
}

// requireAll fails unless all existing objects of a span are in this partition. Without Home, Scan has checked that for the whole
// table. Copies never move.
func (s *localScan) requireAll(span command.Span) error {
	l, d := s.l, s.t.Desc
	if !s.Home || d.ID.HoldsCopies() {
		return nil
	}
	var all bool
	var err error
	switch {
	case !d.Grouped():
		all, err = l.schema.HoldsAllObjects(s.Env, s.view.Reader, s.t, []command.Span{span})
	case l.owned != "" && l.owned.Table() == d.Placement.Group.ID && strings.HasPrefix(span.Start.Key(), l.owned.Key()):
		return nil
	default:
		all, err = l.schema.OwnsPlacementGroup(&l.state, s.t, span.Start)
		if all && err == nil {
			l.owned = d.DirectoryID(span.Start)
		}
	}
	if !all && err == nil {
		return command.ErrDeclined
	}
	return err
}

func (s *localScan) visitIDs() error {
	for i := range s.IDs {
		if s.Reverse {
			i = len(s.IDs) - 1 - i
		}
		s.ID = s.IDs[i]
		r, found, err := s.view.Object(s.ID)
		switch {
		case err != nil:
		case found:
			_, err = s.visit(r, false)
		default:
			err = cmp.Or(s.examine(0), s.requireAll(command.ObjectSpan(s.ID)))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *localScan) visitSpans() error {
	for _, span := range s.Spans {
		if err := s.requireAll(span); err != nil {
			return err
		}
	}
	if err := s.applyLookup(); err != nil {
		return err
	}
	if len(s.view.Matches()) > s.l.objectsLeft {
		return command.ErrDeclined
	}
	unvisited := s.Scanned + int64(len(s.view.Matches())) // their index entries were read
	defer func() { s.Scanned = max(s.Scanned, unvisited) }()
	for i := range s.Spans {
		if s.Reverse {
			i = len(s.Spans) - 1 - i
		}
		if err := s.visitSpan(s.Spans[i]); err != nil {
			return err
		}
	}
	return nil
}

// applyLookup restricts the scan to the objects that its index lookup finds.
func (s *localScan) applyLookup() error {
	if s.Lookup == nil {
		return nil
	}
	race := lookupRace{rangeScan: s.rangeScan(), read: s, env: s.Env, view: &s.view, planned: s.Lookup}
	race.options = indexes.Options{MaxBytes: maxLocalMatchBytes, Needed: s.Columns, Filter: s.Expr.Filter}
	return race.run(s.Limit)
}

func (s *localScan) rangeScan() rangeScan {
	return rangeScan{t: s.t, expr: s.Expr, spans: s.Spans, reverse: s.Reverse}
}

// probe implements racer.
func (s *localScan) probe(r objects.Record) (bool, error) {
	s.Scanned++
	if err := s.examine(len(r.Row)); err != nil {
		return false, err
	}
	return s.passes(r, s.FilterColumns)
}

// topN implements racer.
func (s *localScan) topN() *indexes.TopN { return s.rangeScan().topN(s.Lookup, s.Limit, s.AfterInSpan) }

// collectTopN implements racer.
func (s *localScan) collectTopN(f *indexes.Scanner, first *indexes.TopN) (bool, error) {
	ranges := s.rangeScan()
	_, whole, err := f.CollectTopN(first, s.Expr.Filter != nil, func(id object.ID, r objects.Record) (indexes.Verdict, error) {
		if !ranges.has(id) {
			return indexes.Rejected, s.examine(0)
		}
		if s.Expr.Filter == nil {
			return indexes.Accepted, nil
		}
		if passes, err := s.passes(r, s.FilterColumns); passes || err != nil {
			return indexes.Accepted, err
		}
		s.Scanned++
		return indexes.Rejected, s.examine(len(r.Row))
	})
	return whole, err
}

func (s *localScan) visitSpan(span command.Span) (err error) {
	if err := s.examine(0); err != nil {
		return err
	}
	w, err := s.view.Walk(span, s.Reverse)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(w.Close(), err) }()
	inOrder := s.Expr.KeyOrder || len(s.Expr.OrderBy) == 0
	limited := s.AfterInSpan > 0 && s.Lookup == nil && inOrder
	for rows := int64(0); !limited || rows < s.AfterInSpan; {
		if ok, err := w.Next(); !ok || err != nil {
			return err
		}
		passed, err := s.visit(w.Record, w.Borrowed)
		if err != nil {
			return err
		}
		if passed {
			rows++
		}
	}
	return nil
}

// examine accounts for an object or a seek.
func (s *localScan) examine(rowBytes int) error {
	s.l.objectsLeft--
	s.l.bytesLeft -= rowBytes
	if s.l.objectsLeft < 0 || s.l.bytesLeft < 0 {
		return command.ErrDeclined
	}
	return s.Env.Spend(compute.RowWork + int64(rowBytes))
}

// visit passes an object to the caller if it passes the filter. The values point into the record, so a record that is borrowed from
// an iterator is copied first.
func (s *localScan) visit(r objects.Record, borrowed bool) (passed bool, err error) {
	s.Scanned++
	if err := s.examine(len(r.Row)); err != nil {
		return false, err
	}
	filters := s.Expr.Filter != nil
	if borrowed && !filters {
		r.Row, borrowed = bytes.Clone(r.Row), false
	}
	columns := s.Columns
	if borrowed {
		columns = s.FilterColumns
	}
	if passed, err = s.passes(r, columns); !passed || err != nil {
		return false, err
	}
	if borrowed {
		r.Row = bytes.Clone(r.Row)
		if err := s.decode(r, s.Columns); err != nil {
			return false, err
		}
	}
	return true, s.Visit()
}

// passes decodes the given columns of an object and evaluates the filter.
func (s *localScan) passes(r objects.Record, columns datum.ColumnSet) (bool, error) {
	if err := s.decode(r, columns); err != nil || s.Expr.Filter == nil {
		return err == nil, err
	}
	s.Env.Row = s.Row
	return expr.EvalFilter(s.Expr.Filter, s.Env)
}

func (s *localScan) decode(r objects.Record, columns datum.ColumnSet) error {
	end := columns.End()
	if end > s.t.Columns {
		s.t.SetSystemColumns(s.Row, r, s.l.schema.Partition)
	}
	if err := s.reader.Start(r.Row, datum.ColumnSet{}); err != nil {
		return err
	}
	return s.reader.Read(s.Row, min(end, s.t.Columns), columns, s.t.Missing)
}
