package datadir

import (
	"log/slog"
	"strings"
	"testing"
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
		{0, 50, ""}, {0, 11, ""}, {0, 9, "almost full"}, {0, 8, ""}, {0, 11, ""}, {0, 9, ""}, {0, 4, "available=4096MiB percent=4.0"},
		{time.Hour, 4, "almost full"}, {0, 0, "almost full"}, {0, 0, ""}, {0, 12, "enough free space"}, {0, 13, ""}, {0, 9, "almost full"},
	} {
		log.Reset()
		now = now.Add(step.after)
		l.observe(now, Space{Size: 100 << 30, Available: step.percentFree << 30})
		if got := log.String(); !strings.Contains(got, step.want) || step.want == "" && got != "" {
			t.Errorf("step %d: logged %q, want %q", i, got, step.want)
		}
	}
}
