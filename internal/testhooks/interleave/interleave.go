// Package interleave pauses goroutines at named points, so that a test in virtual time reaches rare orders of events.
//
//	schedule := interleave.New(seed)
//	hook := func(point string) { schedule.Pass("n1", point) }
//	schedule.Choose(0.1, 2*time.Second) // pause at a tenth of the points
//	...
//	schedule.Stop()
//
// Three rules favor the orders in which races show:
//
//   - A race needs long pauses at a few points, while everything else makes progress. Choose therefore selects a subset.
//   - Each selected point gets about as many pauses as any other, however often it is passed. A snapshot is not drowned out by
//     heartbeats.
//   - A pause may end exactly when another goroutine of its node passes a rare point. The resumed goroutine then overtakes that
//     one, and may pause again at its next point.
//
// The seed fixes the subsets. The order of the goroutines stays random, so a run cannot be repeated exactly.
package interleave

import (
	"hash/fnv"
	"math"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// window is the period over which the frequency of a point is measured.
	window = 2 * time.Second
	// turns is about the number of pauses that a selected point gets within the window.
	turns = 3
	// maxPauses limits the concurrent pauses. Few races need more, and with more, a cluster hardly makes progress.
	maxPauses = 2
	// resumeChance is the probability that the rarest point ends a pause on its node. It falls with the square of a point's
	// frequency, so that the many frequent points do not cut every pause short.
	resumeChance = 0.5
	// headStart is how long a goroutine waits after it has ended a pause.
	headStart = time.Microsecond
)

// Schedule decides where goroutines pause. It is safe for concurrent use.
type Schedule struct {
	paused chan string

	mu      sync.Mutex // guards the fields below
	subsets *rand.Rand // separate from random, whose use depends on the order of the goroutines
	random  *rand.Rand
	subset  uint64
	share   float64
	longest time.Duration
	points  map[use]*frequency
	waiting map[chan struct{}]pause // closing the key ends the pause
	resumed map[string]bool         // a pause has just ended on the node
}

type pause struct {
	node  string
	fixed bool // other goroutines do not end it, so that it can span many events
}

// use is a point, and the purpose for which it is counted.
type use struct{ purpose, point string }

// frequency counts the recent passes of a point. Older passes have exponentially less weight.
type frequency struct {
	hash  uint64
	count float64
	at    time.Time
}

// New returns a Schedule that pauses nowhere until Choose is called.
func New(seed uint64) *Schedule {
	return &Schedule{
		paused: make(chan string, 1), subsets: rand.New(rand.NewPCG(seed, 0)), random: rand.New(rand.NewPCG(seed, 1)),
		points: make(map[use]*frequency), waiting: make(map[chan struct{}]pause), resumed: make(map[string]bool),
	}
}

// Choose selects a new random share of all points, from 0 to 1. A pause at one of them lasts up to longest.
func (s *Schedule) Choose(share float64, longest time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.subset = s.subsets.Uint64()
	s.share, s.longest = share, longest
	select {
	case <-s.paused:
	default:
	}
}

// Stop ends all pauses. No new one begins until the next call of Choose.
func (s *Schedule) Stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.share = 0
	for resume := range s.waiting {
		s.end(resume)
	}
}

// Resume ends the pauses of a node.
func (s *Schedule) Resume(node string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for resume, p := range s.waiting {
		if p.node == node {
			s.end(resume)
		}
	}
}

// Paused delivers the node on which a pause has begun, so that a test can aim a failure at it. Nothing waits for the receiver.
func (s *Schedule) Paused() <-chan string { return s.paused }

// Selects reports whether something other than a pause should happen at a point now, by the same rules as for pauses. Each
// purpose has its own share of the points. The result is false while the Schedule is stopped.
func (s *Schedule) Selects(purpose, point string, share float64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.share > 0 && s.draw(s.count(use{purpose, point}), share)
}

// Pass is called by a goroutine of a node at a point, and may block it.
func (s *Schedule) Pass(node, point string) {
	length, resume := s.begin(node, point)
	if resume == nil {
		time.Sleep(length)
		return
	}
	select {
	case s.paused <- node:
	default:
	}
	timer := time.NewTimer(length)
	defer timer.Stop()
	select {
	case <-resume:
	case <-timer.C:
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.waiting, resume)
	}
}

// begin decides how long a goroutine waits at a point. resume is nil unless the wait is a pause.
func (s *Schedule) begin(node, point string) (length time.Duration, resume chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.share == 0 {
		return 0, nil
	}
	f := s.count(use{point: point})
	again := s.resumed[node] && s.random.IntN(2) == 0
	delete(s.resumed, node)
	if s.resumeSome(node, resumeChance/(f.count*f.count)) {
		s.resumed[node] = true
		return headStart, nil
	}
	if len(s.waiting) >= maxPauses || !again && !s.draw(f, s.share) {
		return 0, nil
	}
	resume = make(chan struct{})
	s.waiting[resume] = pause{node: node, fixed: s.random.IntN(2) == 0}
	return time.Duration(s.random.Int64N(int64(s.longest))), resume
}

// count records a pass of a point. The caller holds mu.
func (s *Schedule) count(u use) *frequency {
	f, now := s.points[u], time.Now()
	if f == nil {
		h := fnv.New64a()
		h.Write([]byte(u.purpose + "/" + u.point))
		f = &frequency{hash: h.Sum64(), at: now}
		s.points[u] = f
	}
	f.count = f.count*math.Exp(-float64(now.Sub(f.at))/float64(window)) + 1
	f.at = now
	return f
}

// draw reports whether a point belongs to the current subset, and its turn has come. The caller holds mu.
func (s *Schedule) draw(f *frequency, share float64) bool {
	return s.random.Float64()*f.count < turns && rand.New(rand.NewPCG(s.subset, f.hash)).Float64() < share
}

// resumeSome ends each of a node's pauses that are not fixed with the given probability, and reports whether it has ended any.
// The caller holds mu.
func (s *Schedule) resumeSome(node string, chance float64) (ended bool) {
	for resume, p := range s.waiting {
		if p.node == node && !p.fixed && s.random.Float64() < chance {
			s.end(resume)
			ended = true
		}
	}
	return ended
}

func (s *Schedule) end(resume chan struct{}) {
	delete(s.waiting, resume)
	close(resume)
}
