package state

import (
	"errors"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// createSerialTable creates a table that owns a sequence.
func (w *world) createSerialTable() (*catalog.Table, *catalog.Definition) {
	spec := tableSpec("serial", true)
	spec.Table.Columns = append(spec.Table.Columns, catalog.Column{Name: "n", Type: datum.Int8, Serial: true})
	w.finishJob(w.group.apply(&CreateTable{Request: RequestID{20}, Spec: spec})[0].(SchemaChangeResult).Request.Job)
	snap := w.group.machine.Snapshot()
	table := snap.TablesByName.Get(spec.Table.FullName())
	return table, snap.Sequences(table)[0]
}

func (w *world) finishJob(id uint64) {
	for j := w.group.machine.st.jobs[id]; j != nil; j = w.group.machine.st.jobs[id] {
		w.group.apply(&AdvanceJob{Job: id, From: j.Phase})
	}
}

func TestHistoryKeepsDiscardedSequencePositions(t *testing.T) {
	w, c := newCapturingWorld(t)
	g := w.group
	table, d := w.createSerialTable()
	state := d.Sequence.State
	// use takes values, and returns an instant after that.
	use := func(count uint64) hlc.Timestamp {
		g.apply(&AllocateSequence{Sequence: d.OID, State: state, Count: count})
		at := g.clock.Last().Add(time.Second)
		g.clock.Raise(at.Add(time.Second))
		return at
	}
	want := map[hlc.Timestamp]int64{use(100): 100}
	g.apply(&restartSequence{Request: RequestID{21}, Restart: catalog.SequenceRestart{Sequence: d.OID, State: state, To: catalog.SequencePosition{Last: 1}}})
	want[use(7)] = 7
	check := func() {
		t.Helper()
		for at, last := range want {
			versions, err := g.machine.SequenceHistory(&changelog.SequenceRequest{States: []object.OID{state}, After: c.Position, Until: at})
			if got := changelog.PositionsAt(versions, at)[state]; err != nil || got.Last != last {
				t.Errorf("position at %d: got %+v, %v; want %d", at, got, err, last)
			}
		}
	}
	check()
	w.finishJob(g.apply(&dropTables{Request: RequestID{22}, Drop: catalog.DropRequest{Tables: []catalog.TableRef{refOf(table)}}})[0].(SchemaChangeResult).Request.Job)
	check()

	g.clock.Raise(g.clock.Last().Add(time.Second))
	floor := g.clock.Last()
	g.apply(&AdvanceCapture{Generation: 1, Trim: floor})
	if _, err := g.machine.SequenceHistory(&changelog.SequenceRequest{After: c.Position}); !errors.Is(err, changelog.ErrDiscarded) {
		t.Errorf("a read before the floor returned %v", err)
	}
	err := scanPrefix(g.machine.space.Load(), keySequenceHistory, func(_, _ []byte) error { return errors.New("a position was not trimmed") })
	if err != nil {
		t.Error(err)
	}
}

func TestDropIsOneChangeOfTheHistory(t *testing.T) {
	w, _ := newCapturingWorld(t)
	g := w.group
	table, _ := w.createSerialTable()
	before := g.clock.Last()
	job := g.apply(&dropTables{Request: RequestID{21}, Drop: catalog.DropRequest{Tables: []catalog.TableRef{refOf(table)}}})[0].(SchemaChangeResult).Request.Job
	if snap, err := g.machine.CatalogAt(g.clock.Last(), g.clock.Last()); err != nil || snap.TableByOID(table.OID) != nil {
		t.Errorf("the history has the table after the first log entry of its drop (error %v)", err)
	}
	g.restart()
	w.finishJob(job)
	if page, err := g.machine.CatalogHistory(before, g.clock.Last()); err != nil || len(page.Deltas) != 1 {
		t.Errorf("got %d changes, %v; want 1", len(page.Deltas), err)
	}
}
