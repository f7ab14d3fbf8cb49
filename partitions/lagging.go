package partitions

import (
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// The copy of a large group never catches up with writers who change more than a step takes between any two steps. So the leader keeps
// them out of the log until the switch is in it, for longestHold at most. Where that was in vain they have holdGap for themselves.
const (
	longestHold = time.Second
	holdGap     = 4 * longestHold
)

// lagging holds the writers of a group whose copy lags, if this node leads its partition and has not held any lately.
func (s *Service) lagging(p object.PartitionID, spans []command.Span) {
	r, err := s.replica(p)
	if err != nil || !r.group.IsLeader() || !r.holds.CompareAndSwap(false, true) {
		return
	}
	time.AfterFunc(longestHold, r.admission.holdWriters(p, spans).close)
	time.AfterFunc(longestHold+holdGap, func() { r.holds.Store(false) })
}

// holdWriters latches the spans of a group until a Depart is let in that may take it, or until close.
func (a *admission) holdWriters(p object.PartitionID, spans []command.Span) *readSet {
	s := a.read(p, nil, command.NewSpanSet(spans))
	a.mu.Lock()
	s.forMove = true
	a.mu.Unlock()
	s.latch()
	return s
}

// heldFor returns the read set that is latched for one of the commands, if that is a Depart that may take its group. mu is held.
func (a *admission) heldFor(commands []jointCommand) *readSet {
	for _, c := range commands {
		if b, ok := c.body.(*command.Depart); ok && !b.CopyOnly {
			for _, s := range a.reads {
				if s.forMove && s.latched != nil && s.partition == c.partition && slices.ContainsFunc(b.Spans, s.crosses) {
					return s
				}
			}
		}
	}
	return nil
}
