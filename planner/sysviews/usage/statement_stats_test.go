package usage

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestSumsOfAllSessions(t *testing.T) {
	var table StatementStats
	var sessions sync.WaitGroup
	for session, took := range []time.Duration{2, 4, 4, 4, 5, 5, 7, 9} {
		sessions.Go(func() {
			for range 100 {
				table.Count(Key{Query: 1}, "q", uint32(2*session), Call{Time: took * time.Second, Rows: 3, RowsRead: 5, Partitions: 2, Rounds: 1})
			}
		})
	}
	sessions.Wait()
	s := table.Statements()[0]
	if s.Calls != 800 || s.Call != (Call{4000 * time.Second, 2400, 4000, 1600, 800}) || s.Fastest != 2*time.Second || s.Slowest != 9*time.Second {
		t.Errorf("%+v", s)
	}
	if s.Mean() != 5*time.Second || s.Deviation().Round(time.Millisecond) != 2*time.Second {
		t.Errorf("mean %v, deviation %v", s.Mean(), s.Deviation())
	}
}

// TestMemoryLimit checks that one-off statements neither exceed the memory limit nor evict a frequently used statement.
func TestMemoryLimit(t *testing.T) {
	for _, text := range []string{"q", strings.Repeat("q", MaxText)} {
		var table StatementStats
		used := Key{Query: -1}
		for i := range int64(2 * MaxStatements) {
			if i%20 == 0 {
				table.Count(used, "used", 0, Call{})
			}
			table.Count(Key{Query: i}, text, 0, Call{})
		}
		list := table.Statements()
		if len(list) > MaxStatements || (len(list)-1)*len(text) > maxTotalTextBytes {
			t.Errorf("%d statements of %d bytes", len(list), len(text))
		}
		if !slices.ContainsFunc(list, func(s Statement) bool { return s.Key == used && s.Calls == 2*MaxStatements/20 }) {
			t.Errorf("calls of a statement in use were lost among texts of %d bytes", len(text))
		}
		if evictions, _ := table.History(); evictions == 0 {
			t.Error("no eviction was reported")
		}
	}
}

func TestReset(t *testing.T) {
	for only, left := range map[Key]int{{}: 0, {Role: 1}: 1, {Database: 2}: 2, {Role: 1, Query: 7}: 2, {Query: 9}: 3} {
		var table StatementStats
		for _, key := range []Key{{1, 1, 7}, {1, 2, 8}, {2, 1, 7}} {
			table.Count(key, "q", 0, Call{})
		}
		table.Reset(only, time.Now())
		if got := len(table.Statements()); got != left {
			t.Errorf("%+v leaves %d statements, want %d", only, got, left)
		}
	}
}

func TestKnownStatementAllocatesNothing(t *testing.T) {
	var table StatementStats
	if n := testing.AllocsPerRun(10, func() { table.Count(Key{1000, 1000, 1000}, "q", 0, Call{}) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
