package main

import (
	"context"
	"os"
	"runtime"
	"runtime/metrics"
	"syscall"
	"time"
)

const (
	// lookEvery is the time between two looks at who has the processors.
	lookEvery = 20 * time.Millisecond
	// tooLate is how long a goroutine may wait for a processor where none computes for long.
	tooLate = 3 * time.Millisecond
	// longRun is what goroutines compute at a time, on average, where some do not stop. A look-up keeps a processor for
	// some 30 µs; transactions that read ranges of a hundred rows come to 400 µs on a slow machine.
	longRun = 500 * time.Microsecond
	// leastWork is what the process has to compute between two looks for the average to say anything.
	leastWork = 2 * time.Millisecond
	// moreThreads are added at a time, mostThreads at most, and stay for calm after the last long computation.
	moreThreads = 16
	mostThreads = 4 * moreThreads
	calm        = time.Second
)

// shareProcessors leaves it to the operating system to divide the processors, until ctx ends, while long computations
// keep them busy. Go's scheduler has a goroutine that becomes ready wait behind each of these, for 10 ms, and a
// statement passes several goroutines; the operating system lets a thread that has slept go first. So the runtime
// gets more threads than there are processors. They would cost short statements a tenth of their processor time, and
// are there only while they help. One more is there while the process writes to disk: the thread that syncs the log
// keeps its place in the runtime meanwhile. Whoever has set GOMAXPROCS stays the master.
func shareProcessors(ctx context.Context) {
	if os.Getenv("GOMAXPROCS") != "" {
		return
	}
	var threads addedThreads
	defer threads.set(0)
	more, busy, writing := 0, time.Time{}, time.Time{}
	work := newWorkMeter()
	for ctx.Err() == nil {
		asleep := time.Now()
		time.Sleep(lookEvery)
		now := time.Now()
		if work.long() {
			busy = now
		}
		if work.wrote {
			writing = now
		}
		switch {
		case busy == now && now.Sub(asleep) > lookEvery+tooLate && more < mostThreads:
			more += moreThreads
		case more > 0 && now.Sub(busy) > calm:
			more = 0
		}
		if now.Sub(writing) < calm {
			threads.set(max(more, 1))
		} else {
			threads.set(more)
		}
	}
}

// addedThreads are those beyond what the runtime takes by itself. Without any it follows a container's changed limit again.
type addedThreads int

func (a *addedThreads) set(n int) {
	switch {
	case n == int(*a):
	case n == 0:
		runtime.SetDefaultGOMAXPROCS()
	default:
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) - int(*a) + n)
	}
	*a = addedThreads(n)
}

// workMeter measures how long goroutines compute at a time.
type workMeter struct {
	waits []metrics.Sample // how long goroutines that were ready have waited: one in eight is counted
	begun uint64
	spent time.Duration

	blocks int64 // written so far
	wrote  bool  // between the last two calls of long
}

func newWorkMeter() *workMeter {
	m := &workMeter{waits: []metrics.Sample{{Name: "/sched/latencies:seconds"}}}
	m.long()
	return m
}

// long reports whether some have computed for long since the last call.
func (m *workMeter) long() bool {
	const counted = 8
	metrics.Read(m.waits)
	begun := uint64(0)
	for _, n := range m.waits[0].Value.Float64Histogram().Counts {
		begun += counted * n
	}
	var usage syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &usage) != nil {
		return false
	}
	spent := time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	work, runs := spent-m.spent, begun-m.begun
	m.spent, m.begun = spent, begun
	m.wrote, m.blocks = int64(usage.Oublock) != m.blocks, int64(usage.Oublock)
	return work >= leastWork && work > time.Duration(runs)*longRun
}
