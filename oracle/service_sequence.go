package oracle

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/codec"
	"github.com/ssmr/ssmr/oracle/state"
)

func (s *Service) handleSequence(ctx context.Context, req []byte) ([]byte, error) {
	d := codec.NewDecoder(req)
	c := state.AllocateSequence{Sequence: object.OID(d.Uvarint32()), State: object.OID(d.Uvarint32()), Count: d.Uvarint(), Holder: d.Uvarint()}
	if err := d.Done(); err != nil {
		return nil, err
	}
	answer, err := s.drawSequenceValues(ctx, c)
	if err != nil {
		return nil, err
	}
	return appendSequenceAllocation(nil, answer), nil
}

// drawSequenceValues returns the next c.Count values of a sequence, or only its position if that count is 0.
//
// The leader logs a reserve of values in advance, so that most calls need no log write. Callers never see the reserve:
// the position in the answer is the last value that any of them has received.
func (s *Service) drawSequenceValues(ctx context.Context, c state.AllocateSequence) (state.SequenceAllocation, error) {
	d := s.machine.Snapshot().Definitions.Get(c.Sequence)
	if d == nil || d.Sequence == nil || d.Sequence.State != c.State || c.Count > state.MaxSequenceBlock {
		return s.drawFromLog(ctx, c) // this replica may be behind, so only the log can reject the call
	}
	reserve, began := s.reserves.block(c.Sequence), time.Now()
	if err := reserve.lock(ctx); err != nil {
		return state.SequenceAllocation{}, err
	}
	if !reserve.definition.SameValues(d.Sequence) {
		s.returnReserve(ctx, reserve)
		reserve.definition = *d.Sequence
	}
	if reserve.N == 0 && (c.Count == 0 || c.Holder != 0) {
		reserve.unlock() // such calls need not wait for each other
		return s.drawFromLog(ctx, c)
	}
	defer reserve.unlock()

	// This read is linearizable. It reveals a reset, and any value that another leader has issued since the reserve was logged.
	now, err := s.sequencePosition(ctx, c)
	if err != nil || now.Stale {
		return now, err
	}
	if !reserve.isLatest(now.SequenceState) {
		reserve.SequenceBlock = catalog.SequenceBlock{}
	}
	reserve.state = now.SequenceState

	count := int64(c.Count)
	if reserve.N < count || c.Holder != 0 { // a holder must be logged, so that a reset waits for its lease
		if stale, err := s.fillReserve(ctx, reserve, c); stale || err != nil {
			return state.SequenceAllocation{Stale: stale}, err
		}
	}
	if c.Holder != 0 { // a node can return its unused values only if no reserve follows them
		count = reserve.N
	}
	answer := state.SequenceAllocation{SequenceState: reserve.state, Step: reserve.definition.Increment}
	if count > 0 {
		values := reserve.take(count, began)
		answer.First, answer.N = values.First, values.N
	}
	if reserve.N > 0 {
		answer.Last = reserve.First - reserve.Step
	}
	return answer, nil
}

// fillReserve logs the values that c asks for, and adds them to a locked reserve. It also prefetches, unless the caller does.
func (s *Service) fillReserve(ctx context.Context, reserve *sequenceBlock, c state.AllocateSequence) (stale bool, err error) {
	if c.Holder == 0 {
		c.Count = min(c.Count+uint64(reserve.prefetch(time.Now())), state.MaxSequenceBlock)
	}
	logged, err := s.drawFromLog(ctx, c)
	if err != nil || logged.Stale || logged.Step != reserve.definition.Increment {
		return true, err
	}
	reserve.add(logged)
	reserve.usage = blockUsage{since: time.Now()}
	wakeUp(s.reserves.unused)
	return false, nil
}

// drawFromLog is like drawSequenceValues, but counts the reserve as used.
func (s *Service) drawFromLog(ctx context.Context, c state.AllocateSequence) (state.SequenceAllocation, error) {
	if c.Count == 0 {
		return s.sequencePosition(ctx, c)
	}
	result, err := s.propose(ctx, &c)
	if err != nil {
		return state.SequenceAllocation{}, err
	}
	return result.(state.SequenceAllocation), nil
}

// sequencePosition reads the logged position of the sequence that c names.
func (s *Service) sequencePosition(ctx context.Context, c state.AllocateSequence) (now state.SequenceAllocation, err error) {
	err = s.group.Read(ctx, func() error {
		now = s.machine.SequenceStatus(c.Sequence, c.State)
		return nil
	})
	return now, err
}

// returnReserve empties a locked reserve. Its values become a gap if this replica no longer leads.
func (s *Service) returnReserve(ctx context.Context, reserve *sequenceBlock) {
	if unused := reserve.giveUp(); unused != nil {
		_, _ = s.propose(ctx, unused)
	}
}

func (s *Service) handleReturnSequenceValues(ctx context.Context, req []byte) ([]byte, error) {
	c, err := state.DecodeCommand(req)
	returned, ok := c.(*state.ReturnSequenceValues)
	if !ok || err != nil {
		return nil, codec.ErrMalformed
	}
	reserve := s.reserves.block(returned.Sequence)
	if err := reserve.lock(ctx); err != nil {
		return nil, err
	}
	defer reserve.unlock()
	// If the reserve follows the values, both go back in one command. It starts a new epoch, so a resent request has no effect.
	follows := reserve.definition.State == returned.State && reserve.state.Epoch == returned.Epoch && reserve.First-reserve.Step == returned.Reserved
	if follows && reserve.N > 0 {
		returned.Reserved = reserve.giveUp().Reserved
	}
	_, err = s.propose(ctx, c)
	return nil, err
}
