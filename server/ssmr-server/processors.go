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
	// sampleInterval is the interval between samples of the CPU load.
	sampleInterval = 20 * time.Millisecond
	// idleInterval replaces it after the process has used less than 1/idleShare of a processor for coolDown.
	idleInterval = 100 * time.Millisecond
	idleShare    = 4
	// maxSchedulingDelay is the wakeup delay above which the processors count as saturated.
	maxSchedulingDelay = 3 * time.Millisecond
	// longRun is the threshold for detecting CPU-bound work: such work is assumed if goroutines run longer than
	// this, on average, each time they are scheduled. For comparison, a key lookup runs for about 30 µs, and a read
	// of 100 rows for up to 400 µs on a slow machine.
	longRun = 500 * time.Microsecond
	// minCPUTime is the CPU time that a sample must cover for its average to be meaningful.
	minCPUTime = 2 * time.Millisecond
	// GOMAXPROCS is raised in steps of threadStep, by at most maxExtraThreads. It is reset when
	// no CPU-bound work has been seen for coolDown.
	threadStep      = 16
	maxExtraThreads = 4 * threadStep
	coolDown        = time.Second
)

// shareProcessors raises GOMAXPROCS while CPU-bound statements saturate the processors. It runs
// until ctx is done, and does nothing if GOMAXPROCS is set in the environment.
//
// Go's scheduler makes a runnable goroutine wait up to 10 ms for each CPU-bound goroutine, and a
// statement passes through several goroutines. With more threads than processors, the kernel
// schedules instead, and it prefers threads that have just woken up. The extra threads cost short
// statements a tenth of their CPU time, so they are removed when the load ends.
//
// One extra thread is also kept while the process writes to disk, because the thread that syncs
// the log keeps its scheduler slot during the system call.
func shareProcessors(ctx context.Context) {
	if os.Getenv("GOMAXPROCS") != "" {
		return
	}
	var threads addedThreads
	defer threads.set(0)
	more, busy, writing := 0, time.Time{}, time.Time{}
	work := newWorkMeter()
	for active := time.Now(); ctx.Err() == nil; {
		asleep, spent, interval := time.Now(), work.spent, sampleInterval
		if asleep.Sub(active) > coolDown {
			interval = idleInterval
		}
		time.Sleep(interval)
		now := time.Now()
		if work.long() {
			busy = now
		}
		if work.spent-spent >= interval/idleShare {
			active = now
		}
		if work.wrote {
			writing = now
		}
		switch {
		case busy == now && now.Sub(asleep) > interval+maxSchedulingDelay && more < maxExtraThreads:
			more += threadStep
		case more > 0 && now.Sub(busy) > coolDown:
			more = 0
		}
		if now.Sub(writing) < coolDown {
			threads.set(max(more, 1))
		} else {
			threads.set(more)
		}
	}
}

// addedThreads is the amount by which GOMAXPROCS exceeds its default. Setting it to 0 restores the runtime's default
// behaviour, in which GOMAXPROCS follows changes of the container's CPU limit.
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

// workMeter measures the average CPU time per goroutine run.
type workMeter struct {
	waits []metrics.Sample // scheduling latencies; the runtime samples one run in eight
	begun uint64
	spent time.Duration

	blocks int64 // disk blocks written so far
	wrote  bool  // whether blocks were written between the last two calls of long
}

func newWorkMeter() *workMeter {
	m := &workMeter{waits: []metrics.Sample{{Name: "/sched/latencies:seconds"}}}
	m.long()
	return m
}

// long reports whether, since the previous call, goroutines ran for more than longRun on average each time they were
// scheduled.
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
	return work >= minCPUTime && work > time.Duration(runs)*longRun
}
