package replication

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// A log entry that has crashed the replica twice is quarantined. It is not applied again until that is explicitly
// requested.
func TestQuarantine(t *testing.T) { bubble.Test(t, testQuarantine) }

func testQuarantine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "attempts")
	open := func() *ApplyAttempts {
		a, err := OpenApplyAttempts(path)
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	c := newTestCluster(t, 1, func(_ object.NodeID, cfg *Config) { cfg.Attempts = open() })
	c.add("x 1")
	_, _ = c.leader().group.Propose(t.Context(), []byte("panic boom"))
	// stopped waits until the replica has stopped, and reports whether it tried to apply the entry.
	stopped := func() (tried bool) {
		r := c.replicas["a"]
		<-r.group.Done()
		var quarantined *quarantinedError
		if err := r.group.Err(); errors.As(err, &quarantined) {
			return false
		} else if !strings.Contains(err.Error(), "panicked: boom") || !strings.Contains(err.Error(), "command for state machine 7") {
			t.Fatalf("the replica has stopped: %v", err)
		}
		return true
	}
	for start, want := range []bool{true, true, false, false} {
		if tried := stopped(); tried != want {
			t.Fatalf("start %d: the entry was applied: %v", start+1, tried)
		}
		if list := open().Quarantined(); (len(list) == 1 && list[0].Group == 7) != (start > 0) {
			t.Errorf("start %d: quarantined entries are %v", start+1, list)
		}
		if start == 3 {
			open().Retry()
		}
		c.stop("a")
		c.start("a")
	}
	if !stopped() {
		t.Error("the entry was not retried")
	}
}

// Recorded attempts survive a process that exits without cleanup, and count only against the entry that was being
// applied.
func TestApplyAttemptsSurviveCrash(t *testing.T) {
	path := filepath.Join(t.TempDir(), "attempts")
	for i, step := range []struct {
		entry   uint64
		allowed bool
	}{{5, true}, {6, true}, {5, true}, {5, true}, {5, false}, {5, false}, {6, true}} {
		a, err := OpenApplyAttempts(path)
		if err != nil {
			t.Fatal(err)
		}
		other, err := a.start(1)
		if err != nil || other.begin(4) != nil {
			t.Fatal(err)
		}
		other.end()
		s, err := a.start(2)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.begin(step.entry); (err == nil) != step.allowed {
			t.Errorf("step %d: %v", i, err)
		}
	}
}
