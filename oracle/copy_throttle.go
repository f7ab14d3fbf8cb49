package oracle

import (
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/resource/throttle"
)

// A large placement group is copied in steps, and its old copy is discarded in steps. The steps run in the
// background but compete with clients for the machines. If there is foreground work and the CPUs are busy, each
// step is followed by a pause of up to pauseFactor times its duration.
//
// The pauses are long because the steps also make the stores flush and compact more often. If the steps take a given
// fraction of the time, clients slow down by about three times that fraction.
const (
	// stepRows is the number of rows per step, which takes a few milliseconds on each replica. A placement group
	// with no more rows than this moves in one step.
	stepRows     = 512
	pauseFactor  = 15
	maxCopyPause = 650 * time.Millisecond
	// A placement group that grows faster than it is copied would never arrive. Pauses therefore halve after every
	// pauseHalfLife of continuous copying. Copying is continuous if the gaps between steps are shorter than
	// maxStepGap.
	pauseHalfLife = 30 * time.Minute
	maxStepGap    = time.Minute
	// A placement group would also never arrive if its rows were updated faster than they are copied. Pauses
	// therefore also halve after every stepsPerHalving catch-up steps, which are the steps that copy updated rows
	// again. Unless the copy has stalled, this rule halves the pauses at most maxHalvingsWithProgress times, because
	// back-to-back steps would make the group's writers queue up.
	stepsPerHalving         = 16
	maxHalvingsWithProgress = 2
)

// copyThrottle paces the copying of all large placement groups that are being moved. It exists only in the leader's
// memory.
type copyThrottle struct {
	foreground *throttle.Throttle
	cpuLoad    func() float64 // returns the CPU load from 0 to 1; if nil, monitor is used

	mu           sync.Mutex
	monitor      cpuLoadMonitor // guarded by mu
	until        time.Time      // guarded by mu; end of all pauses scheduled so far
	since        time.Time      // guarded by mu; start of the current run of steps
	catchUpSteps int            // guarded by mu; catch-up steps since the last switchover
}

// switched records that a copy has caught up and switched over.
func (p *copyThrottle) switched() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.catchUpSteps = 0
}

// copyRows returns the row limit for the next copy step. A catch-up step reads each row from a different block,
// possibly from disk, and no other log entry is applied while it runs. Catch-up steps therefore get a lower limit,
// unless the copy has stalled repeatedly.
func (p *copyThrottle) copyRows() uint32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.catchUpSteps > 0 && p.catchUpSteps < (maxHalvingsWithProgress+1)*stepsPerHalving {
		return stepRows / 2
	}
	return stepRows
}

// pauseAfter records the duration of a copy step and the copy's state after that step, and returns how long to wait
// before the next step. All moving placement groups share the throttle, so a new pause begins only when the pauses
// already handed out have ended.
func (p *copyThrottle) pauseAfter(step time.Duration, state command.CopyState, now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	cpuLoad := p.cpuLoad
	if cpuLoad == nil {
		cpuLoad = p.monitor.measure
	}
	if now.Sub(p.until) >= maxStepGap {
		p.since, p.catchUpSteps = now, 0
	}
	if p.until.Before(now) {
		p.until = now
	}
	rest := min(pauseFactor*step, maxCopyPause) >> (max(now.Sub(p.since), 0) / pauseHalfLife)
	if state == command.CatchingUp || state == command.Stalled {
		rest >>= p.catchUpSteps / stepsPerHalving
		if state == command.Stalled || p.catchUpSteps < maxHalvingsWithProgress*stepsPerHalving {
			p.catchUpSteps++
		}
	}
	p.until = p.until.Add(p.foreground.Pause(time.Duration(cpuLoad() * float64(rest))))
	return p.until.Sub(now)
}
