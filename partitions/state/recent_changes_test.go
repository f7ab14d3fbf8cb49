package state

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// changesSince returns the changes that are reported to a transaction that read at the given log index.
func (f *fixture) changesSince(entry uint64, maximum int) string {
	f.t.Helper()
	q := f.m.Validate(&command.ValidateRequest{Since: command.ChangeQuery{Index: entry, MaxObjects: maximum}})
	defer q.Close()
	if err := q.Pin(); err != nil {
		f.t.Fatal(err)
	}
	c := must(q.Run(f.t.Context())).Changes
	if c.Index != f.index {
		f.t.Fatalf("the state is reported at entry %d, want %d", c.Index, f.index)
	}
	if c.All {
		return "all"
	}
	var ids []string
	for _, id := range c.Objects {
		if id.Key() == "" {
			ids = append(ids, fmt.Sprintf("table %d", id.Table()))
		} else {
			ids = append(ids, fmt.Sprint(keyOf(id)))
		}
	}
	slices.Sort(ids)
	return strings.Join(slices.Compact(ids), " ")
}

func newer(t *catalog.Table) *catalog.Table {
	t.Version++
	return t
}

// RecentChanges reports every command that changes an object or moves it.
func TestRecentChanges(t *testing.T) {
	f := newPair(t)
	f.says("create", create(staticTable, 7, 1, 0), "1")
	from := f.index
	f.expect("nothing", f.changesSince(from, 9), "")
	for _, c := range []struct {
		what string
		body command.Body
		want string
	}{
		{"a write", increment(staticTable, 7, 0), "7"},
		{"one that finds nothing", increment(staticTable, 8, 0), ""},
		{"a change that is staged", prep(tx(1), two, increment(directoryTable, 1, 10)), "1"},
		{"one that is dropped", aborts(tx(1)), ""},
		{"another one", prep(tx(2), two, increment(directoryTable, 2, 10)), "2"},
		{"that is committed", commits(tx(2)), "2"},
		{"a departure", departs(100, 2, idOf(directoryTable, 3)), "3"},
		{"an id that is released", departs(101, 0, idOf(directoryTable, 77)), "77"},
		{"a table that is changed", &command.InstallTable{Table: newer(testTable(t, staticTable))}, fmt.Sprintf("table %d", staticTable)},
		{"slots", &command.InstallSlots{Version: 200}, "all"},
		{"a table that is dropped", &command.DropTable{Table: staticTable}, fmt.Sprintf("table %d", staticTable)},
	} {
		before := f.index
		if w, ok := c.body.(*command.Write); ok {
			w.Schema = schemaVersion
		}
		f.do(c.body)
		f.expect(c.what, f.changesSince(before, 9), c.want)
	}
	f.expect("since before the slots", f.changesSince(from, 9), "all")
	at := f.index
	f.reopen()
	f.m.Committed(at)
	f.expect("after a restart", f.changesSince(at, 9), "")
	f.expect("since before a restart", f.changesSince(at-1, 9), "all")
}

// A read of a pinned state reports changes as usual while an object is moving away. If the read includes the
// outgoing object, it returns no log index for later change queries, because the object may be elsewhere by then.
func TestChangesDuringMove(t *testing.T) {
	f := newPair(t)
	since := command.ChangeQuery{Index: f.index, MaxObjects: 9} // as if a transaction had read everything
	f.do(departs(100, 2, idOf(directoryTable, 3)))
	f.says("a concurrent write", increment(directoryTable, 1, 10), "1")
	pinned := must(f.m.Pin())
	defer pinned.Close()
	for _, outgoing := range [][]object.LocationVersion{nil, {100}} {
		view := command.StateView{Track: true, Since: since, Outgoing: outgoing}
		q := must(pinned.Begin(&command.Read{Table: directoryTable, Schema: schemaVersion, PushdownExpr: projectAll(), Limit: -1,
			Spans: wholeTable(directoryTable), View: view}))
		read := must(q.Next(t.Context()))
		q.Close()
		e := must(pinned.Evaluate(&command.EvaluateRequest{View: view, Write: &command.Write{Kind: command.Delete, Table: directoryTable,
			Schema: schemaVersion, Spans: wholeTable(directoryTable)}}, nil))
		evaluated := must(e.Run(t.Context()))
		e.Close()
		want := command.ChangeList{Index: f.index, Objects: []object.ID{idOf(directoryTable, 1), idOf(directoryTable, 3)}}
		if outgoing != nil {
			want.Index = 0
		}
		for what, reported := range map[string]command.ChangeList{"a read": read.Changes, "an evaluation": evaluated.Changes} {
			slices.Sort(reported.Objects)
			reported.Objects = slices.Compact(reported.Objects)
			if !reflect.DeepEqual(reported, want) {
				t.Errorf("%s, with moves %v: reported %v, want %v", what, outgoing, reported, want)
			}
		}
	}
}

// If more objects have changed than the caller's limit, all objects are reported as changed.
func TestManyChanges(t *testing.T) {
	f := newFixture(t, 1).allSlots(5)
	from := f.index
	for id := range 5 {
		f.says("create", create(staticTable, id, 1, 0), "1")
	}
	f.expect("exactly at the limit", f.changesSince(from, 5), "0 1 2 3 4")
	f.expect("more", f.changesSince(from, 4), "all")
}
