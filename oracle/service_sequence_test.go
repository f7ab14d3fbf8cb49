package oracle

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/oracle/state"
)

// alternate takes the values from first to last, through both nodes in turn.
func (s *sequenceNodes) alternate(first, last int64) {
	s.t.Helper()
	for v := first; v <= last; v++ {
		s.wantNext([]*Cache{s.a, s.b}[v%2], v)
	}
}

// logged returns the state of the sequence in the oracle's log.
func (s *sequenceNodes) logged() state.SequenceAllocation {
	return s.group.machine.SequenceStatus(s.id, s.a.Catalog().Definitions.Get(s.id).Sequence.State)
}

// startWithReserve returns an ordered sequence that has issued 100 values, and of which the leader has a reserve.
func startWithReserve(t *testing.T) *sequenceNodes {
	s := startSequenceNodes(t, true)
	s.alternate(1, 100)
	if s.logged().Last <= 100 {
		t.Fatal("the leader has no reserve")
	}
	return s
}

func TestReserveSavesLogWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startSequenceNodes(t, true)
		before := len(s.group.log)
		s.alternate(1, 1000)
		if writes := len(s.group.log) - before; writes > 10 {
			t.Errorf("1000 values took %d log writes", writes)
		}
		if holder := s.logged().Holder; holder != 0 {
			t.Errorf("setval would wait for the holder %d", holder)
		}
	})
}

func TestPositionOmitsReserve(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithReserve(t)
		if p, err := s.cache.SequencePosition(s.ctx(), s.id); err != nil || p != (catalog.SequencePosition{Last: 100, Called: true}) {
			t.Errorf("got %+v, %v; want 100", p, err)
		}
	})
}

func TestResetDiscardsReserve(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithReserve(t)
		end := s.logged().Last // only the epoch shows this reset
		if err := s.a.RestartSequence(s.ctx(), s.id, catalog.SequencePosition{Last: end, Called: true}); err != nil {
			t.Fatal(err)
		}
		s.alternate(end+1, end+10)
	})
}

func TestValuesOfAnotherLeaderDiscardReserve(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithReserve(t)
		key := s.a.Catalog().Definitions.Get(s.id).Sequence.State
		s.group.apply(&state.AllocateSequence{Sequence: s.id, State: key, Count: 1})
		issued := s.logged().Last
		s.alternate(issued+1, issued+10)
	})
}

func TestDeposedLeaderServesNoReserve(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithReserve(t)
		key := s.a.Catalog().Definitions.Get(s.id).Sequence.State
		s.group.lose()
		defer s.group.win()
		if got, err := s.service.drawSequenceValues(s.ctx(), state.AllocateSequence{Sequence: s.id, State: key, Count: 1}); err == nil {
			t.Errorf("got the value %d", got.First)
		}
	})
}

func TestIdleReserveLeavesNoGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithReserve(t)
		time.Sleep(2 * blockIdleTime)
		s.changeLeader()
		s.alternate(101, 110)
	})
}

func TestStoppingNodeReturnsReserve(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithReserve(t)
		s.client.SetLocal(s.service)
		s.a.Close()
		if last := s.logged().Last; last != 100 {
			t.Errorf("the log has the position %d, want 100", last)
		}
	})
}
