package oracle

import (
	"sync"
	"time"
)

// A large group moves in steps. Unless they go at once (Partitions.Transfer), its rows cannot be used until they have arrived. A step takes as
// many rows as have arrived after stepTime, which its writers may wait: where others keep the machines busy these are fewer, down to
// what pays for its entries of logs. Where the processors are busy, a pause of up to restFor steps follows, so that others have most of the
// machines' time: they lose somewhat more than the share that the steps take, since stores have work with the rows afterwards.
const (
	stepTime    = 25 * time.Millisecond
	restFor     = 12
	longestRest = 500 * time.Millisecond
	// A group that grows faster than it moves would never arrive: with each restHalfLife for which steps have followed each other,
	// within longestGap, pauses become half as long.
	restHalfLife = 20 * time.Minute
	longestGap   = time.Minute
	leastRows    = 128
	mostRows     = 1024
	// leastAtOnce rows take some milliseconds of each replica's time, and nobody has to wait for them.
	leastAtOnce = 512
)

// pace is that of all large groups which the oracle moves. It is in the leader's memory.
type pace struct {
	crowded func() float64 // says how busy the processors are, from 0 to 1; nil: crowd does

	mu    sync.Mutex
	crowd crowd     // guarded by mu
	rows  uint32    // guarded by mu: that the next step may take
	until time.Time // guarded by mu: when all pauses so far are over
	since time.Time // guarded by mu: from when on steps have followed each other
}

// next returns how many rows a step may take.
func (p *pace) next() uint32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(leastRows, p.rows)
}

// took notes how long a step has taken, and returns how long to wait for the next one. Groups that move side by side wait for each other.
func (p *pace) took(step time.Duration, now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rows = max(leastRows, p.rows)
	switch {
	case step > stepTime:
		p.rows /= 2
	case step < stepTime*3/4:
		p.rows = min(mostRows, p.rows+p.rows/4)
	}
	crowded := p.crowded
	if crowded == nil {
		crowded = p.crowd.look
	}
	if now.Sub(p.until) >= longestGap {
		p.since = now
	}
	if p.until.Before(now) {
		p.until = now
	}
	rest := min(restFor*step, longestRest) >> (max(now.Sub(p.since), 0) / restHalfLife)
	p.until = p.until.Add(time.Duration(crowded() * float64(rest)))
	return p.until.Sub(now)
}
