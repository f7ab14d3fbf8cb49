package oracle

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/elapsed/elapsedtest"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/oracle/state"
)

// sequenceNodes is a sequence with two nodes that use it. Their clock advances by a nanosecond per reading, and by pass.
type sequenceNodes struct {
	*oracleUnderTest
	id      object.OID
	a, b    *Cache
	elapsed atomic.Int64
}

func startSequenceNodes(t *testing.T, ordered bool) *sequenceNodes {
	s := &sequenceNodes{oracleUnderTest: startOracle(t)}
	sequence := catalog.NewSequence(datum.Int8)
	sequence.Ordered = ordered
	s.id = s.define(catalog.Definition{Class: catalog.SequenceClass, Schema: catalog.PublicSchema, Name: "s", Sequence: sequence})
	start := time.Now()
	for _, c := range []**Cache{&s.a, &s.b} {
		var err error
		if *c, err = NewCache(CacheConfig{Now: func() time.Time { return start.Add(time.Duration(s.elapsed.Add(1))) }}, s.client); err != nil {
			t.Fatal(err)
		}
		t.Cleanup((*c).Close)
	}
	return s
}

func (s *sequenceNodes) pass(d time.Duration) { s.elapsed.Add(int64(d)) }

// draw takes n values one by one, and returns the last.
func (s *sequenceNodes) draw(c *Cache, n int) (last int64) {
	s.t.Helper()
	for range n {
		v, err := c.AllocateSequence(s.ctx(), s.id, 1)
		if err != nil {
			s.t.Error(err)
		}
		last = v.First
	}
	return last
}

func (s *sequenceNodes) wantNext(c *Cache, want int64) {
	s.t.Helper()
	if got := s.draw(c, 1); got != want {
		s.t.Fatalf("got the value %d, want %d", got, want)
	}
}

func TestSequenceBlockExpiresDuringSuspension(t *testing.T) {
	s := startSequenceNodes(t, false)
	s.draw(s.a, 100)
	later, b := s.draw(s.b, 1), s.a.sequences.block(s.id)
	if err := b.lock(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.asked = elapsedtest.AfterSuspension(t, b.asked, -sequenceLease)
	b.unlock()
	s.wantNext(s.a, later+1)
}

func TestSequenceBlocksExpire(t *testing.T) { bubble.Test(t, testSequenceBlocksExpire) }

func testSequenceBlocksExpire(t *testing.T) {
	s := startSequenceNodes(t, false) // pass fires no timer, so idle blocks are not returned
	s.draw(s.a, 100)
	s.pass(time.Minute)
	s.wantNext(s.a, 101) // no other node has used the sequence
	later := s.draw(s.b, 1)
	s.wantNext(s.a, 102)
	s.pass(sequenceLease)
	s.wantNext(s.a, later+1)
}

func TestQuietSequenceSkipsNothing(t *testing.T) { bubble.Test(t, testQuietSequenceSkipsNothing) }

func testQuietSequenceSkipsNothing(t *testing.T) {
	s := startSequenceNodes(t, false)
	for i := range int64(20) {
		s.wantNext([]*Cache{s.a, s.b}[i%2], i+1)
		s.pass(blockDuration)
	}
	if now := s.group.machine.SequenceStatus(s.id, s.a.Catalog().Definitions.Get(s.id).Sequence.State); now.Holder != 0 {
		t.Errorf("setval would wait for the holder %d", now.Holder)
	}
}

func TestSequenceBlocksFollowRate(t *testing.T) { bubble.Test(t, testSequenceBlocksFollowRate) }

func testSequenceBlocksFollowRate(t *testing.T) {
	s := startSequenceNodes(t, false)
	for _, perSecond := range []int{10_000, 100} {
		before := s.transport.count(methodSequence)
		var last int64
		for range 5 * perSecond {
			last = s.draw(s.a, 1)
			s.pass(time.Second / time.Duration(perSecond))
		}
		if calls := s.transport.count(methodSequence) - before; calls > 40 {
			t.Errorf("%d values per second: %d calls in 5 s", perSecond, calls)
		}
		if skipped := s.draw(s.b, 1) - last - 1; skipped > int64(perSecond/2) {
			t.Errorf("%d values per second: %d are reserved", perSecond, skipped)
		}
	}
}

func TestUnusedSequenceValuesAreReturned(t *testing.T) {
	bubble.Test(t, testUnusedSequenceValuesAreReturned)
}

func testUnusedSequenceValuesAreReturned(t *testing.T) {
	s := startSequenceNodes(t, false)
	s.draw(s.a, 1000)
	key := s.a.Catalog().Definitions.Get(s.id).Sequence.State
	reserved := s.group.machine.SequenceStatus(s.id, key)
	if reserved.Last <= 1000 {
		t.Fatalf("a burst has reserved only %d values", reserved.Last)
	}
	s.pass(blockIdleTime)
	poll.Until(t, "the idle block is returned", func() bool { return s.group.machine.SequenceStatus(s.id, key).Last == 1000 })

	// The command is resent after another node has reserved the same values.
	if v, err := s.b.AllocateSequence(s.ctx(), s.id, int(reserved.Last-1000)); err != nil || v.First != 1001 {
		t.Fatalf("got %v, %v", v, err)
	}
	s.group.apply(&state.ReturnSequenceValues{Sequence: s.id, State: key, Epoch: reserved.Epoch, Reserved: reserved.Last, Used: 1000})
	s.wantNext(s.a, reserved.Last+1)

	// A node that stops returns its values, unless later ones were reserved.
	s.draw(s.a, 100)
	last := s.draw(s.b, 100)
	s.a.Close()
	s.b.Close()
	s.wantNext(s.cache, last+1)
}

func TestEndOfSequenceIsNotPrefetched(t *testing.T) { bubble.Test(t, testEndOfSequenceIsNotPrefetched) }

func testEndOfSequenceIsNotPrefetched(t *testing.T) {
	s := startSequenceNodes(t, false)
	if err := s.a.RestartSequence(s.ctx(), s.id, catalog.SequencePosition{Last: math.MaxInt64 - 20}); err != nil {
		t.Fatal(err)
	}
	s.draw(s.a, 20)
	s.wantNext(s.b, math.MaxInt64)
}

func TestOrderedCallsShareWrites(t *testing.T) { bubble.Test(t, testOrderedCallsShareWrites) }

func testOrderedCallsShareWrites(t *testing.T) {
	s := startSequenceNodes(t, true)
	for i := range int64(10) {
		s.wantNext([]*Cache{s.a, s.a, s.b}[i%3], i+1)
	}
	block, before := s.a.sequences.block(s.id), s.transport.count(methodSequence)
	if err := block.lock(s.ctx()); err != nil { // as if a call to the oracle were in flight
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	values := make([]int64, 8)
	for i := range values {
		wg.Go(func() { values[i] = s.draw(s.a, 1) })
	}
	poll.Until(t, "all callers wait for the block", func() bool { return block.demand.Load() >= 8 })
	block.unlock()
	wg.Wait()
	slices.Sort(values)
	if calls := s.transport.count(methodSequence) - before; calls != 1 || !slices.Equal(values, []int64{11, 12, 13, 14, 15, 16, 17, 18}) {
		t.Errorf("%d calls returned %v", calls, values)
	}
	s.wantNext(s.b, 19)
}
