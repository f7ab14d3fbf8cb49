package main

import "time"

// patchClock makes the wall clock of a newly started node adjustable.
func (n *node) patchClock() {
	c, err := newClock(n.Pid())
	if err != nil {
		select {
		case <-n.Exited(): // patching failed because the process exited
		default:
			n.cluster.verdict.markInconclusive("could not patch the clock of %s: %v", n.Name, err)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.clock = c
}

// setClockOffset skews the node's wall clock by offset, truncated to whole seconds.
func (n *node) setClockOffset(offset time.Duration) {
	if n.isVirtual() { // only server/cluster/clocksync can see another time
		n.SetSkew(offset, 0)
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.clock == nil {
		return
	}
	if err := n.clock.set(offset); err != nil && n.alive() {
		n.cluster.verdict.markInconclusive("could not set the clock offset of %s: %v", n.Name, err)
	}
}
