package diskspace

import (
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestDiskSpaceWarnings(t *testing.T) {
	var log strings.Builder
	l, now := diskSpaceLog{log: slog.New(slog.NewTextHandler(&log, nil))}, time.Now()
	for i, step := range []struct {
		after       time.Duration
		percentFree int64
		want        string
	}{
		{0, 50, ""}, {0, 11, ""}, {0, 9, "almost full"}, {0, 8, ""}, {0, 11, ""}, {0, 9, ""}, {0, 4, "available=4096MiB"},
		{time.Hour, 4, "almost full"}, {0, 0, "almost full"}, {0, 0, ""}, {0, 12, "enough free space"}, {0, 13, ""}, {0, 9, "almost full"},
	} {
		log.Reset()
		now = now.Add(step.after)
		l.observe(now, Status{Space: Space{Size: 100 << 30, Available: step.percentFree << 30}})
		if got := log.String(); !strings.Contains(got, step.want) || step.want == "" && got != "" {
			t.Errorf("step %d: logged %q, want %q", i, got, step.want)
		}
	}
}

// TestBallast lets another program fill the disk, and then free it.
func TestBallast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, reserve = 64 << 20, 16 << 20
		path := filepath.Join(t.TempDir(), "ballast")
		var used atomic.Int64
		onDisk := func() int64 { return OpenBallast(path).Bytes() }
		m := NewMonitor(Config{
			Ballast: OpenBallast(path), Logger: slog.New(slog.DiscardHandler),
			Measure: func() (Space, error) { return Space{size, max(0, size-used.Load()-onDisk())}, nil },
		})
		go m.Run(t.Context())
		want := func(level Level, ballast int64) {
			t.Helper()
			time.Sleep(time.Minute)
			if got := m.Status().Level; got != level || onDisk() != ballast {
				t.Fatalf("level %d with a ballast of %d bytes, want %d and %d", got, onDisk(), level, ballast)
			}
		}
		want(Enough, reserve/2)
		used.Store(size)
		want(Full, reserve/2)
		m.AwaitSpace(100)
		want(Full, reserve/2-ballastStep-100)
		m.AwaitSpace(size)
		want(Exhausted, 0)
		if began := time.Now(); !m.AwaitSpace(1) || time.Since(began) == 0 {
			t.Error("a write without ballast must pause and be repeated")
		}
		if m.StopWaiting(); m.AwaitSpace(1) {
			t.Error("a write still waits while the node stops")
		}
		used.Store(size - reserve - 1)
		want(Full, 0)
		used.Store(0)
		want(Enough, reserve/2)
	})
}
