package service

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

func TestReadsAreSpreadOnlyIfFollowersCanHoldLeases(t *testing.T) {
	var reports readReports
	now := time.Now()
	for _, step := range []struct {
		name      string
		from      object.NodeID
		perSecond int
		applied   uint64
		want      bool
	}{
		{"first report", "d", 5000, 1, false},
		{"one reader", "d", 5000, 1, false},
		{"unknown rate of writes", "e", 100, 1, false},
		{"two readers", "d", 5000, 2, true},
		{"many writes", "d", 5000, 50, false},
		{"few reads", "d", 100, 50, false},
	} {
		now = now.Add(250 * time.Millisecond)
		if got := reports.add(step.from, readReport{now, step.perSecond, step.applied}); got != step.want {
			t.Errorf("%s: spreads: %t, want %t", step.name, got, step.want)
		}
	}
}
