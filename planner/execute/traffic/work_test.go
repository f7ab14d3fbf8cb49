package traffic

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// workOf returns the contents of a ledger by room.
func workOf(t *testing.T, l *Ledger) map[string]status.Work {
	sums, byRoom := make(map[object.ID]status.Work), make(map[string]status.Work)
	for _, r := range l.Reports() {
		if err := r.AddTo(sums); err != nil {
			t.Fatal(err)
		}
	}
	for id, w := range sums {
		byRoom[status.PlacementGroupKey(nil, messages(), id)[0]] = w
	}
	return byRoom
}

func keysOf(t *testing.T, rooms ...string) *plan.ResolvedKeys {
	keys := new(plan.ResolvedKeys)
	for i, room := range rooms {
		keys.IDs = append(keys.IDs, messageID(t, room, i))
	}
	return keys
}

func TestMeterDividesWork(t *testing.T) {
	table, clock, l := messages(), new(setClock), NewLedger(nil)
	m := NewMeter(clock, nil)
	m.NoteAccess(table, keysOf(t, "wrong guess"))
	m.Forget()
	m.NoteAccess(table, keysOf(t, "a", "b", "a"))
	m.NoteAccess(table, &plan.ResolvedKeys{Spans: []command.Span{
		command.GroupSpan(table.ID, table.DirectoryID(messageID(t, "c", 0))),
		{Start: messageID(t, "d", 0), End: messageID(t, "e", 0)}, // it crosses placement groups
		command.TableSpan(table.ID),
	}})
	m.NoteWrite(table, keysOf(t, "b"))
	m.CountWritten(table, 1)
	clock.now = clock.now.Add(4 * time.Second)
	m.Pause()
	clock.now = clock.now.Add(time.Hour)
	m.Resume()
	clock.now = clock.now.Add(time.Second)
	m.Charge(l, 40)
	m.Charge(l, 40)
	want := map[string]status.Work{
		"a": {RowsRead: 20, Time: 2 * time.Second}, "b": {RowsRead: 10, RowsWritten: 1, Time: 2 * time.Second}, "c": {RowsRead: 10, Time: time.Second},
	}
	if got := workOf(t, l); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestNestedTimeIsChargedOnce(t *testing.T) {
	clock, l, session := new(setClock), NewLedger(nil), new(Session)
	var run func(rooms ...string)
	run = func(rooms ...string) {
		m := NewMeter(clock, session)
		if rooms[0] != "" {
			m.NoteAccess(messages(), keysOf(t, rooms[0]))
		}
		clock.now = clock.now.Add(time.Second)
		if len(rooms) > 1 {
			run(rooms[1:]...)
		}
		m.Charge(l, 0)
	}
	run("outer", "", "inner")
	want := map[string]status.Work{"outer": {Time: 2 * time.Second}, "inner": {Time: time.Second}}
	if got := workOf(t, l); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestStatementsWithoutLimitsDoNotAllocate(t *testing.T) {
	table, ids, snap := messages(), keysOf(t, "a").IDs, new(catalog.Snapshot)
	m, l := NewMeter(new(setClock), nil), NewLimiter(func() *catalog.Snapshot { return snap }, nil)
	allocations := testing.AllocsPerRun(100, func() {
		keys := plan.ResolvedKeys{IDs: ids}
		full, err := m.AdmitWrite(t.Context(), table, &keys, func(i int) int { return len(keys.IDs[i]) })
		if full || err != nil || l.Limits(table) || m.Admit(t.Context(), table, &keys) != nil {
			t.Error("the statement is limited")
		}
		m.NoteAccess(table, &keys)
	})
	if allocations > 0 {
		t.Errorf("got %v allocations", allocations)
	}
}

func TestLedgerCapacity(t *testing.T) {
	for _, test := range []struct{ groups, keyBytes int }{{100_000, 10}, {10_000, maxCountedKey}} {
		l := NewLedger(nil)
		for n := range test.groups {
			l.add(object.ID(fmt.Sprintf("%0*d", test.keyBytes, n)), status.Work{RowsRead: 1})
		}
		if l.Evicted() > 0 {
			t.Errorf("%d of %d placement groups with ids of %d bytes were evicted", l.Evicted(), test.groups, test.keyBytes)
		}
	}
}

func TestLedgerKeepsTheHeaviest(t *testing.T) {
	l := NewLedger(nil)
	add := func(room string, took time.Duration) {
		l.add(messages().DirectoryID(messageID(t, room, 0)), status.Work{Time: took})
	}
	add("heavy", time.Second)
	for n := range 30_000 {
		add(fmt.Sprint(strings.Repeat("x", 900), n), time.Millisecond)
	}
	got := workOf(t, l)
	if len(got)*900 > ledgerShards*maxShardBytes || int(l.Evicted())+len(got) != 30_001 || got["heavy"].Time != time.Second {
		t.Errorf("%d placement groups remain, %d were evicted, and the heavy one has %v", len(got), l.Evicted(), got["heavy"])
	}
	l.Retain(func(object.TableID) bool { return false })
	if len(l.Reports()) > 0 || l.shards[0].bytes != 0 {
		t.Error("dropped placement groups remain")
	}
}

func FuzzReport(f *testing.F) {
	f.Add([]byte(Report(nil).Append("group", status.Work{RowsRead: 1, RowsWritten: 2, Time: 3})))
	f.Fuzz(func(_ *testing.T, b []byte) { _ = Report(b).AddTo(make(map[object.ID]status.Work)) })
}

func TestRowsAddToLoadOfGroup(t *testing.T) {
	table, clock := messages(), &setClock{now: time.Unix(1, 0)}
	counter := New(clock.Now)
	l := NewLedger(counter)
	for room, rows := range map[string]int64{"light": 3, "heavy": 3200} {
		m, keys := NewMeter(clock, nil), keysOf(t, room)
		counter.Record(table, keys)
		m.NoteAccess(table, keys)
		m.Charge(l, rows)
	}
	got := make(map[string]float64)
	for _, g := range counter.Groups() {
		got[status.PlacementGroupKey(nil, table, object.ID(g.Group))[0]] = g.CommandsPerSecond + g.RowLoad
	}
	if want := map[string]float64{"light": 1, "heavy": 101}; !maps.Equal(got, want) {
		t.Errorf("got the loads %v, want %v", got, want)
	}
	counter.Record(table, keysOf(t, "light"))
	if busiest := counter.Busiest(1); len(busiest) != 1 || busiest[0].CommandsPerSecond != 2 {
		t.Errorf("got %v, want only the placement group with two commands", busiest)
	}
}
