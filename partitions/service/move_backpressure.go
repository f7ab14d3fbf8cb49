package service

import (
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// The copy of a large, moving placement group never catches up if writers change more rows than each copy step
// transfers. The leader then blocks those writers until the final switch is in the log, for at most maxWriterBlock.
// If the move still has not finished, the writers run unblocked writerBlockGap times as long.
// The same applies to a slot split.
const (
	maxWriterBlock = time.Second
	writerBlockGap = 4
)

// onCopyLagging blocks writes to a placement group whose copy is lagging. It does nothing if this node does not
// lead the partition or has blocked writers there recently.
func (s *Service) onCopyLagging(p object.PartitionID, spans []command.Span) {
	r, err := s.replica(p)
	if err != nil || !r.group.IsLeader() || !r.blockedWriters.CompareAndSwap(false, true) {
		return
	}
	if r.machine.AwaitsSwitch() {
		r.switchGate.close(time.Now())
	}
	block := maxWriterBlock + 16*s.roundTrip() // the last copy steps and the switch each pass through several logs
	time.AfterFunc(block, r.admission.blockWriters(p, spans).close)
	time.AfterFunc((1+writerBlockGap)*block, func() { r.blockedWriters.Store(false) })
}

// blockWriters blocks writes to the spans of a placement group by latching them. The latch is released when the
// returned read set is closed, or earlier if the leader admits a command.Depart that may move the placement group.
func (a *logAdmission) blockWriters(p object.PartitionID, spans []command.Span) *readSet {
	s := a.newReadSet(p, nil, command.NewSpanSet(spans))
	a.mu.Lock()
	s.forMove = true
	a.mu.Unlock()
	s.latch()
	return s
}

// moveLatchFor looks in commands for the switchover of a placement group or of slots whose writers were blocked by
// blockWriters. It returns the read set that holds that latch, or nil if there is none. The caller holds a.mu.
func (a *logAdmission) moveLatchFor(commands []rpc.Command) *readSet {
	for _, c := range commands {
		for _, s := range a.readSets {
			if s.forMove && s.latched != nil && s.partition == c.Partition && switchesOver(c.Body, s) {
				return s
			}
		}
	}
	return nil
}

func switchesOver(body command.Body, blocked *readSet) bool {
	switch b := body.(type) {
	case *command.Depart:
		return !b.CopyOnly && slices.ContainsFunc(b.Spans, blocked.overlaps)
	case *command.SplitSlots:
		return b.Step == command.SplitSwitch
	}
	return false
}
