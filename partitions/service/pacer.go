package service

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
)

// Large transactions are staged and applied in steps, and indexes are built in steps. Each partition sends its next
// step as soon as the previous one is applied. Without pacing, steps would fill every log entry, and other writers
// would wait for two or three such entries. While other clients are writing, the leader therefore admits one step
// at a time. It adds a pause if other commands have arrived since the previous step.
const (
	// minStepCost is the minimum cost for a command to count as a step.
	minStepCost = 500 * time.Microsecond
	// stepSpacing is the interval between steps while other commands keep arriving, as a multiple of a step's
	// duration. indexSpacing replaces it for the steps of an index build, and is larger for two reasons. Compacting
	// the index entries takes as long as the steps themselves, and a slower build delays only the session that
	// created the index.
	stepSpacing  = 2
	indexSpacing = 3
	// pacingWindow is how long steps are paced after another client's command.
	pacingWindow = time.Second
	// maxStepDuration caps the measured duration of a step, which may include unrelated waits. maxStepDelay caps the
	// delay of a step, however many large transactions are running. maxStepDelay must stay well below
	// LockHolderTimeout.
	maxStepDuration = 25 * time.Millisecond
	maxStepDelay    = 250 * time.Millisecond
)

// stepPacer spaces out the steps of large transactions in one Raft group's log. Steps only wait for a timer, never
// for each other.
type stepPacer struct {
	mu            sync.Mutex    // guards the fields below
	smallCommands uint64        // number of small commands admitted before the previous step
	paceUntil     time.Time     // steps are paced until this time
	next          time.Time     // earliest start of the next step
	step          time.Duration // moving average of a step's duration
}

// reserve schedules a step and returns how long the step must wait. The parameter others is the number of small
// commands (see isSmall) admitted so far. If that number has grown since the previous call, the next step is
// scheduled after a step's duration multiplied by the parameter times. Otherwise it is scheduled after one step's
// duration. Steps do not wait if no small command has arrived for pacingWindow.
func (p *stepPacer) reserve(now time.Time, others uint64, times time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	spacing := p.step
	if others != p.smallCommands {
		p.smallCommands, p.paceUntil, spacing = others, now.Add(pacingWindow), times*p.step
	}
	if now.After(p.paceUntil) {
		return 0
	}
	wait := min(max(p.next.Sub(now), 0), maxStepDelay)
	p.next = now.Add(wait + spacing)
	return wait
}

// recordDuration adds a step's duration to the moving average.
func (p *stepPacer) recordDuration(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.step += (min(d, maxStepDuration) - p.step) / 4
}

// isStep reports whether a command of the given cost stages or applies part of a large transaction, or builds part
// of an index.
func isStep(body command.Body, cost time.Duration) bool {
	switch b := body.(type) {
	case *command.Prepare:
		return cost >= minStepCost && (b.More || b.Continues)
	case *command.Finalize:
		return cost >= minStepCost*time.Duration(max(len(b.Commit), 1))
	case *command.BuildIndex, *command.LoadIndex:
		return cost >= minStepCost
	}
	return false
}

// isSmall reports whether body is the only command that its statement or transaction sends to the partition.
func isSmall(body command.Body) bool {
	switch b := body.(type) {
	case *command.Write:
		return true
	case *command.Prepare:
		return !b.More && !b.Continues
	}
	return false
}

// awaitStep waits until a step may enter the log.
func (a *logAdmission) awaitStep(ctx context.Context, step command.Body) error {
	a.mu.Lock()
	others := a.smallCommands
	a.mu.Unlock()
	times := time.Duration(stepSpacing)
	switch step.(type) {
	case *command.BuildIndex, *command.LoadIndex:
		times = indexSpacing
	}
	wait := a.pacer.reserve(time.Now(), others, times)
	if wait == 0 {
		return nil
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
