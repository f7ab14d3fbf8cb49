package replication

import (
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"
)

const (
	// A log entry is reported as slow if it uses at least slowCPUTime of CPU time, because it blocks its Raft group
	// for that long. If its CPU time was not measured, it is reported if its elapsed time reaches slowWallTime. That
	// threshold is higher because elapsed time includes time spent waiting for a CPU.
	slowCPUTime  = 20 * time.Millisecond
	slowWallTime = 100 * time.Millisecond
	// slowLogInterval is the minimum time between two warnings.
	slowLogInterval = 10 * time.Second
	// Measuring CPU time takes two system calls, which cost more than some entries do. Large entries are therefore
	// always measured, and other entries only once per cpuSampleInterval.
	largeEntryBytes   = 4 << 10
	cpuSampleInterval = time.Millisecond
	// maxDescribedKinds limits how many kinds of commands one message lists.
	maxDescribedKinds = 4
)

// slowEntryLog warns about log entries that are slow to execute.
type slowEntryLog struct {
	logged  time.Time
	skipped int
	sampled time.Time // when CPU time was last measured
}

// measure executes a log entry, and logs a warning that describes its commands if it was slow.
func (s *slowEntryLog) measure(a *applier, l *raft.Log, execute func(*raft.Log) ([]any, error)) ([]any, error) {
	began := time.Now()
	measured := len(l.Data) >= largeEntryBytes || began.Sub(s.sampled) >= cpuSampleInterval
	var before time.Duration
	if measured {
		s.sampled = began
		runtime.LockOSThread() // CPU time is measured per thread
		defer runtime.UnlockOSThread()
		before = threadTime()
	}
	out, err := execute(l)
	took := time.Since(began)
	if took < slowCPUTime {
		return out, err
	}
	if measured {
		if spent := threadTime() - before; spent >= slowCPUTime {
			s.warn(a, l, "processor", spent.Round(time.Millisecond), "took", took.Round(time.Millisecond))
		}
	} else if took >= slowWallTime {
		s.warn(a, l, "took", took.Round(time.Millisecond))
	}
	return out, err
}

// warn logs a slow entry, at most once per slowLogInterval.
func (s *slowEntryLog) warn(a *applier, l *raft.Log, times ...any) {
	now := time.Now()
	if now.Sub(s.logged) < slowLogInterval {
		s.skipped++
		return
	}
	a.g.log.Warn("slow log entry", append(times, "entry", l.Index,
		"commands", len(a.commands), "what", a.describe(a.commands), "others", s.skipped)...)
	s.logged, s.skipped = now, 0
}

// threadTime returns the CPU time that the calling thread has used.
func threadTime() time.Duration {
	var t unix.Timespec
	if unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) != nil {
		return 0
	}
	return time.Duration(t.Nano())
}

// describe returns a summary of commands for log and error messages.
func (a *applier) describe(commands []AddressedCommand) (text string) {
	defer func() {
		if recover() != nil { // a state machine that has panicked may panic again
			text = "unknown"
		}
	}()
	var kinds []string
	times := make(map[string]int)
	for _, c := range commands {
		what := fmt.Sprintf("command for state machine %d", c.To)
		if m := a.machines[c.To]; m != nil {
			if d, ok := m.sm.(CommandDescriber); ok {
				what = d.Describe(c.Command)
			}
		}
		if times[what]++; times[what] == 1 {
			kinds = append(kinds, what)
		}
	}
	more := len(kinds) - maxDescribedKinds
	for i := range kinds[:min(len(kinds), maxDescribedKinds)] {
		if n := times[kinds[i]]; n > 1 {
			kinds[i] = fmt.Sprintf("%s (%d times)", kinds[i], n)
		}
	}
	if more > 0 {
		kinds = append(kinds[:maxDescribedKinds], fmt.Sprintf("%d other kinds", more))
	}
	return strings.Join(kinds, ", ")
}
