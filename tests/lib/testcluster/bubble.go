package testcluster

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

const (
	// gcPercent replaces GOGC, as a server does. The heap is small, so the default would add a fifth to the CPU time.
	gcPercent = 400
	// timeLimit ends a test that waits forever, in virtual time.
	timeLimit = 2 * time.Hour
	// watchInterval is the real time between two checks for a stopped clock.
	watchInterval = 3 * time.Second
	// If one tick of virtual time takes spinLimit of CPU time, a goroutine is looping without a wait.
	tick      = 50 * time.Millisecond
	spinLimit = time.Minute
)

// startTime is the virtual time at which a test begins. A bubble's own start is PostgreSQL's epoch, whose timestamp is 0.
var startTime = time.Date(2026, time.March, 2, 9, 0, 0, 0, time.UTC)

// oneBubble is held during Run, because libraries pool objects that belong to a bubble.
var oneBubble sync.Mutex

// Run calls test in a testing/synctest bubble, in which it can start clusters. Concurrent calls run one after another.
func Run(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	oneBubble.Lock()
	defer oneBubble.Unlock()
	defer emptyPools()
	defer debug.SetGCPercent(debug.SetGCPercent(gcPercent))
	ended := make(chan struct{})
	defer close(ended)
	var ticks atomic.Int64
	go watchClock(t.Name(), &ticks, ended)

	bubble.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(startTime))
		ctx, cancel := context.WithCancel(context.Background())
		t.Cleanup(cancel)
		go func() {
			for backoff.Sleep(ctx, tick) {
				if ticks.Add(1) > int64(timeLimit/tick) {
					panic(fmt.Sprintf("%s has not ended after %s of virtual time:\n\n%s", t.Name(), timeLimit, allStacks()))
				}
			}
		}()
		test(t)
	})
}

// emptyPools drops the content of every sync.Pool, which survives one garbage collection.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

// watchClock panics if the bubble's clock has stopped. The decision depends on the states of the goroutines and on CPU
// time, so a busy machine cannot cause it.
func watchClock(test string, ticks *atomic.Int64, ended <-chan struct{}) {
	var before string
	lastTick, cpuAtTick := ticks.Load(), cpuTime()
	for {
		select {
		case <-ended:
			return
		case <-time.After(watchInterval):
		}
		if now := ticks.Load(); now != lastTick {
			lastTick, cpuAtTick = now, cpuTime()
			continue
		}
		stacks := allStacks()
		if cpuTime()-cpuAtTick > spinLimit {
			panic(fmt.Sprintf("%s: virtual time has stopped; look for a runnable goroutine that loops without a pause:\n\n%s", test, stacks))
		}
		waiters := stoppedBy(stacks)
		if waiters != "" && waiters == before { // a holder outside the bubble would have finished
			panic(fmt.Sprintf("%s: virtual time has stopped, because these goroutines wait for a mutex whose holder waits too; "+
				"use package sleeplock for that mutex:\n\n%sAll goroutines:\n\n%s", test, waiters, stacks))
		}
		before = waiters
	}
}

// stoppedBy returns the stacks of a bubble's goroutines that wait for a mutex, or "" if another one can still run.
func stoppedBy(stacks string) (waiters string) {
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		switch state, _, _ := strings.Cut(stack, "\n"); {
		case !strings.Contains(state, "synctest bubble"), strings.Contains(state, "(durable)"):
		case strings.Contains(state, "Mutex."):
			waiters += stack + "\n\n"
		default:
			return ""
		}
	}
	return waiters
}

// cpuTime returns the time that the process has spent in user mode.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano())
}

func allStacks() string {
	for size := 4 << 20; ; size *= 2 {
		buffer := make([]byte, size)
		if n := runtime.Stack(buffer, true); n < size {
			return string(buffer[:n])
		}
	}
}

// quiescing is held during synctest.Wait, which only one goroutine may call at a time.
var quiescing sleeplock.Mutex

// atomically calls f while all other goroutines of the bubble are blocked. f must not wake one or wait for one.
func atomically(f func()) {
	quiescing.Lock()
	defer quiescing.Unlock()
	synctest.Wait()
	f()
}
