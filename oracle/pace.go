package oracle

import (
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
)

// A large group is copied in steps, and what is left of it is discarded in steps. Nobody waits for them, but they take time of the
// machines. Where the processors are busy a pause of up to restFor steps follows each, so that others have most of that time: they lose
// about three times the share that the steps take, since stores flush and compact more often.
const (
	// stepRows take some milliseconds of each replica's time. A group that has no more moves in one step.
	stepRows    = 512
	restFor     = 15
	longestRest = 650 * time.Millisecond
	// A group that grows faster than it is copied would never arrive: with each restHalfLife for which steps have followed each other,
	// within longestGap, pauses become half as long.
	restHalfLife = 30 * time.Minute
	longestGap   = time.Minute
	// Nor would one whose rows are written faster: pauses also halve with each halfSteps that try to catch up. While these make progress
	// they do so only gainingHalves times: behind steps without pauses the group's writers would queue up.
	halfSteps     = 16
	gainingHalves = 2
)

// pace is that of all large groups which the oracle moves. It is in the leader's memory.
type pace struct {
	crowded func() float64 // says how busy the processors are, from 0 to 1; nil: crowd does

	mu    sync.Mutex
	crowd crowd     // guarded by mu
	until time.Time // guarded by mu: when all pauses so far are over
	since time.Time // guarded by mu: from when on steps have followed each other
	late  int       // guarded by mu: steps that have not caught up, since the last switch
}

// switched notes that a copy has caught up for good.
func (p *pace) switched() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.late = 0
}

// copyRows is how many rows the next step of a copy may take. Those that catch up read each from a block of its own, maybe from the disk,
// while the log waits: they take fewer, unless they have stalled often.
func (p *pace) copyRows() uint32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.late > 0 && p.late < (gainingHalves+1)*halfSteps {
		return stepRows / 2
	}
	return stepRows
}

// took notes how long a step has taken, and how it has left its copy, and returns how long to wait for the next one. Groups that move side by side
// wait for each other.
func (p *pace) took(step time.Duration, state command.CopyState, now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	crowded := p.crowded
	if crowded == nil {
		crowded = p.crowd.look
	}
	if now.Sub(p.until) >= longestGap {
		p.since, p.late = now, 0
	}
	if p.until.Before(now) {
		p.until = now
	}
	rest := min(restFor*step, longestRest) >> (max(now.Sub(p.since), 0) / restHalfLife)
	if state == command.CatchingUp || state == command.Stalled {
		rest >>= p.late / halfSteps
		if state == command.Stalled || p.late < gainingHalves*halfSteps {
			p.late++
		}
	}
	p.until = p.until.Add(time.Duration(crowded() * float64(rest)))
	return p.until.Sub(now)
}
