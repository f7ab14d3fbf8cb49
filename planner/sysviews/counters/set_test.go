package counters

import (
	"testing"

	"github.com/ssmr/ssmr/internal/object"
)

const database, table, index object.OID = 20000, 20001, 20002

func TestCountingDoesNotAllocate(t *testing.T) {
	var root Set
	ids := []object.OID{database, table, index}
	if n := testing.AllocsPerRun(100, func() { root.Child(ids[0]).Child(ids[1]).Child(ids[2]).Add(IndexScans, 1) }); n != 0 {
		t.Errorf("counting a scan made %v allocations, want 0", n)
	}
}

func TestSweep(t *testing.T) {
	var root Set
	exists := map[object.OID]bool{database: true}
	sweep := func(want int) {
		t.Helper()
		root.Sweep(exists)
		got := 0
		root.walk(func(object.OID, *Set) bool { got++; return true })
		if got != want {
			t.Errorf("the sweep left %d sets, want %d", got, want)
		}
	}
	for range 3 { // the table is uncommitted, and in use
		root.Child(database).Child(table).Child(index).Add(IndexScans, 1)
		sweep(3)
	}
	sweep(1)
	if got := Sum(root.Handle(Request{}))[database][IndexScans]; got != 3 {
		t.Errorf("the database has %d scans after its table was freed, want 3", got)
	}
	clear(exists)
	sweep(1)
	sweep(0)
}

func TestSum(t *testing.T) {
	got := Sum([]Report{{table, Values{Inserted: 1, LastAnalyze: 9}}, {table, Values{Inserted: 2, LastAnalyze: 5}}})[table]
	if want := (Values{Inserted: 3, LastAnalyze: 9}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
