//go:build long

package main

import (
	"testing"
)

// schedules is what a test run looks at; go run looks at more.
func schedules() int {
	if testing.Short() {
		return 60
	}
	return 300
}

// Invariants 1, 3, 4, 5 and 7 of the design.
func TestSchedules(t *testing.T) {
	s := &seedSearch{first: 1, count: schedules(), maxFailures: 1, report: func(p *plan, err error) {
		t.Errorf("seed %d: %v\ngo run ./tests/simulation -seed %d -schedules 1", p.Seed, err, p.Seed)
	}}
	s.run(2)
	for _, k := range []string{"crashes", "elections", "moves", "locked moves", "batches of several groups", "recoveries", "snapshots", "unknown", "pauses", "reads of followers", "slot splits", "old layouts", "reads of copies", "writes without a new copy", "splits of Raft groups", "re-parented rows"} {
		if s.failed == 0 && s.counts[k] == 0 {
			t.Errorf("there were no %s in %d runs", k, s.done)
		}
	}
	t.Log(s.counts)
}
