package execute_test

import (
	"slices"
	"strings"
	"testing"
)

// forgetHints continues the test on the other node, which has no hints and loads none, as if the tables were large.
func (f *tenants) forgetHints() { f.fixture, f.other = f.other, f.fixture }

func TestPreloadsStayInTheGroupOfTheirList(t *testing.T) {
	withFollowers(t, func(t *testing.T, f *tenants) {
		f.run("INSERT INTO project SELECT generate_series(1001, 1400), 2")
		f.run("INSERT INTO note VALUES (3, 1, NULL), (3, 2, 31), (3, 3, 32)")
		f.forgetHints()
		ids, _ := f.do("SELECT id FROM project WHERE tenant = 2 ORDER BY id DESC")
		f.local("SELECT id FROM task WHERE project IN ("+strings.ReplaceAll(ids, " ", ",")+") ORDER BY id", "211 212 221 222 231 232")
		f.local("SELECT count(*) FROM comment WHERE task = ANY ('{211,232}')", "2")
		f.do("SELECT project FROM note WHERE tenant = 3")
		f.local("SELECT tenant FROM project WHERE id IN (31, 32)", "3 3")
		if n := f.counter("group_hint_misses"); n != 0 {
			t.Errorf("%d keys were looked up in a global index, want none", n)
		}
		if rows, _ := f.do("SELECT count(*) FROM task WHERE project IN (21, 41, 51, 99)"); rows != "6" {
			t.Errorf("the projects of three tenants have %s tasks, want 6", rows)
		}
	})
}

func TestPreloadWithoutHintsReadsOneIndexEntry(t *testing.T) {
	withFollowers(t, func(t *testing.T, f *tenants) {
		f.forgetHints()
		rows, requests := f.do("SELECT count(*) FROM task WHERE project IN (21, 22, 23)")
		if misses := f.counter("group_hint_misses"); rows != "6" || misses != 1 || len(slices.Compact(slices.Sorted(slices.Values(requests)))) > 2 {
			t.Errorf("got %s tasks from partitions %v with %d index entries, want 6 from at most two with 1", rows, requests, misses)
		}
	})
}
