package oracle

import (
	"fmt"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
)

// The pause after a copy step is proportional to the CPU load. Placement groups that move concurrently share the
// available time.
func TestCopyPauseFollowsCPULoad(t *testing.T) {
	busy := 1.0
	p := copyThrottle{cpuLoad: func() float64 { return busy }}
	now := time.Now()
	if rest := p.pauseAfter(10*time.Millisecond, command.Copying, now); rest != pauseFactor*10*time.Millisecond {
		t.Errorf("the pause is %v", rest)
	}
	if rest := p.pauseAfter(10*time.Millisecond, command.Copying, now); rest != 2*pauseFactor*10*time.Millisecond {
		t.Errorf("the pause for a second placement group is %v", rest)
	}
	now, busy = now.Add(time.Minute), 0.5
	if rest := p.pauseAfter(10*time.Millisecond, command.Copying, now); rest != pauseFactor*5*time.Millisecond {
		t.Errorf("the pause is %v at half the CPU load", rest)
	}
	now, busy = now.Add(time.Minute), 0
	if rest := p.pauseAfter(time.Second, command.Copying, now); rest != 0 {
		t.Errorf("the pause is %v with idle CPUs", rest)
	}
}

// Pauses get shorter the longer a move takes, and return to normal for the next move.
func TestCopyPauseShrinksOverTime(t *testing.T) {
	const step = 10 * time.Millisecond
	p := copyThrottle{cpuLoad: func() float64 { return 1 }}
	now := time.Now()
	var rest time.Duration
	for end := now.Add(2*pauseHalfLife + time.Minute); now.Before(end); now = now.Add(step + rest) {
		rest = p.pauseAfter(step, command.Copying, now)
	}
	if rest != pauseFactor*step/4 {
		t.Errorf("the final pause is %v", rest)
	}
	if rest := p.pauseAfter(step, command.Copying, now.Add(2*maxStepGap)); rest != pauseFactor*step {
		t.Errorf("the pause of the next move is %v", rest)
	}
}

// Pauses continue while a copy is catching up with concurrent writes, and stop while it makes no progress. They
// return to normal after the switch to the destination.
func TestCopyPauseDuringCatchUp(t *testing.T) {
	const step = 10 * time.Millisecond
	p := copyThrottle{cpuLoad: func() float64 { return 1 }}
	now := time.Now()
	var rest time.Duration
	for range 20 * stepsPerHalving {
		rest = p.pauseAfter(step, command.CatchingUp, now)
		now = now.Add(step + rest)
	}
	if rest != pauseFactor*step>>maxHalvingsWithProgress || p.copyRows() >= stepRows {
		t.Errorf("the pause is %v while the copy catches up, and a step has %d rows", rest, p.copyRows())
	}
	for range 20 * stepsPerHalving {
		rest = p.pauseAfter(step, command.Stalled, now)
		now = now.Add(step + rest)
	}
	if rest > time.Microsecond || p.copyRows() != stepRows {
		t.Errorf("the final pause is %v, and a step has %d rows", rest, p.copyRows())
	}
	p.switched()
	if rest := p.pauseAfter(step, command.Stalled, now); rest != pauseFactor*step {
		t.Errorf("the pause of the next move is %v", rest)
	}
}

// The CPU load estimate reflects recent goroutine scheduling latency, and old samples decay.
func TestCPULoadEstimateDecays(t *testing.T) {
	var c cpuLoadMonitor
	h := &metrics.Float64Histogram{Buckets: []float64{0, lateThreshold, 1}, Counts: make([]uint64, 2)}
	look := func(quick, late uint64) float64 {
		h.Counts[0] += quick
		h.Counts[1] += late
		return c.schedulerLoad(h)
	}
	if busy := look(0, 0); busy != 0 {
		t.Errorf("before anything ran: %v", busy)
	}
	if busy := look(50, 50); busy != 1 {
		t.Errorf("half of the goroutines waited: %v", busy)
	}
	last := 1.0
	for range 100 {
		busy := look(100, 0)
		if busy > last {
			t.Fatalf("no goroutine waited: %v after %v", busy, last)
		}
		last = busy
	}
	if last > 0.01 {
		t.Errorf("no goroutine has waited recently: %v", last)
	}
	if busy := new(cpuLoadMonitor).measure(); busy < 0 || busy > 1 {
		t.Errorf("this process: %v", busy)
	}
}

// CPUs with no idle time count as busy, even if other processes are using them.
func TestCPULoadIncludesOtherProcesses(t *testing.T) {
	var c cpuLoadMonitor
	user, idle := 1000, 1_000_000
	look := func(used, left int) (busy float64) {
		for range 20 {
			user, idle = user+used, idle+left
			busy = c.systemLoad(fmt.Appendf(nil, "cpu  %d 0 5 %d 3 0 1 0 %[1]d 0\ncpu0 1 2 3 4\n", user, idle))
		}
		return busy
	}
	if busy := look(18, 2); busy != 1 {
		t.Errorf("at 90 percent CPU usage: %v", busy)
	}
	if busy := look(15, 5); busy <= 0 || busy >= 1 {
		t.Errorf("at 75 percent CPU usage: %v", busy)
	}
	if busy := look(10, 10); busy != 0 {
		t.Errorf("at 50 percent CPU usage: %v", busy)
	}
	if busy := new(cpuLoadMonitor).systemLoad(nil); busy != 0 {
		t.Errorf("without CPU statistics: %v", busy)
	}
}
