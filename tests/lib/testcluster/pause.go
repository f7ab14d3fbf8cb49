package testcluster

import (
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// Pause holds one goroutine of a node at a step of a protocol. The rest of the node keeps running.
type Pause struct {
	t        harness.Reporter
	step     string
	selector crashpoint.Selector // guarded by Cluster.mu
	node     *harness.Node       // set before reached is closed
	reached  chan struct{}
	resumed  chan struct{}
	resume   sync.Once
}

// PauseAt holds the first goroutine of any node that reaches a step, such as "after Depart", until Resume or until its node
// is killed. Package crashpoint explains the names of the steps.
func (c *Cluster) PauseAt(step string) *Pause {
	p := &Pause{t: c.t, step: step, selector: crashpoint.Select(step), reached: make(chan struct{}), resumed: make(chan struct{})}
	if !p.selector.Valid() {
		c.t.Fatalf("unknown step %q; see package crashpoint", step)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pauses = append(c.pauses, p)
	return p
}

// Wait waits until a node has reached the step, and returns that node. It fails the test if none does.
func (p *Pause) Wait() *harness.Node {
	p.t.Helper()
	select {
	case <-p.reached:
	case <-time.After(poll.Timeout):
		p.t.Fatalf("no node has reached the step %q after %s", p.step, poll.Timeout)
	}
	return p.node
}

// Resume lets the goroutine continue.
func (p *Pause) Resume() { p.resume.Do(func() { close(p.resumed) }) }

// reachPause returns the Pause that holds a node at a point, or nil.
func (c *Cluster) reachPause(n *harness.Node, point crashpoint.Point) *Pause {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.pauses {
		if p.selector.Pass(point) {
			p.node = n
			close(p.reached)
			return p
		}
	}
	return nil
}
