package partitions

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
)

// A large transaction is staged, and carried out, in steps, and so is an index built. Each partition sends its next one as soon as the last is applied, so
// that every entry of a log would be full of them, and whoever else writes would wait for two or three of those. Therefore the
// leader spaces them out while others write: one step at a time, and a pause behind it where others have come meanwhile.
const (
	// stepCost is the least that a command costs which counts as a step.
	stepCost = 500 * time.Microsecond
	// stepSpacing is the time from one step to the next, as a multiple of what a step takes, while others keep coming. That of
	// an index is longer: its entries are compacted again and again, which takes as long as the steps, and nobody waits for it but who has made it.
	stepSpacing  = 2
	indexSpacing = 3
	// sharedTime is for how long after another's command steps come one at a time.
	sharedTime = time.Second
	// longestStep bounds what counts of a step's time, which may have waited for something else, and longestPause what a step
	// waits, however many large transactions there are: well below orderedTime.
	longestStep  = 25 * time.Millisecond
	longestPause = 250 * time.Millisecond
)

// pace spaces out the steps of large transactions in the log of one group. Nobody waits for anything but a time.
type pace struct {
	mu     sync.Mutex    // guards what follows
	others uint64        // commands of others before the last step
	shared time.Time     // until when the log counts as used by others
	next   time.Time     // when the next step may begin
	step   time.Duration // what a step takes, smoothed
}

// reserve returns how long a step has to wait. others counts the commands of others so far, and times is the spacing where some have come.
func (p *pace) reserve(now time.Time, others uint64, times time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	spacing := p.step
	if others != p.others {
		p.others, p.shared, spacing = others, now.Add(sharedTime), times*p.step
	}
	if now.After(p.shared) {
		return 0
	}
	wait := min(max(p.next.Sub(now), 0), longestPause)
	p.next = now.Add(wait + spacing)
	return wait
}

// took notes how long a step has taken.
func (p *pace) took(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.step += (min(d, longestStep) - p.step) / 4
}

// isStep reports whether a command of that cost stages, or carries out, a part of a large transaction, or builds one of an index.
func isStep(body command.Body, cost time.Duration) bool {
	switch b := body.(type) {
	case *command.Prepare:
		return cost >= stepCost && (b.More || b.Continues)
	case *command.Conclude:
		return cost >= stepCost*time.Duration(max(len(b.Commit), 1))
	case *command.BuildIndex:
		return cost >= stepCost
	}
	return false
}

// isSmall reports whether a command is all that a client's statement or transaction has for a partition.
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
func (a *admission) awaitStep(ctx context.Context, step command.Body) error {
	a.mu.Lock()
	others := a.small
	a.mu.Unlock()
	times := time.Duration(stepSpacing)
	if _, builds := step.(*command.BuildIndex); builds {
		times = indexSpacing
	}
	wait := a.pace.reserve(time.Now(), others, times)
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
