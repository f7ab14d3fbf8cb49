package oracle

import (
	"math"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// startStandingBlocks returns two nodes that each have a standing block.
func startStandingBlocks(t *testing.T) *sequenceNodes {
	s := startSequenceNodes(t, false)
	sequence := catalog.NewSequence(datum.Int8)
	sequence.LocalToGroup = true
	sequence.Cache = 100
	s.id = s.define(catalog.Definition{Class: catalog.SequenceClass, Schema: catalog.PublicSchema, Name: "local", Sequence: sequence})
	s.draw(s.a, 2)
	s.draw(s.b, 2)
	return s
}

// inspect returns when a caller last waited for new values, and whether n values are available without waiting.
func (s *sequenceNodes) inspect(c *Cache, n int64) (waited time.Time, available bool) {
	b := c.sequences.block(s.id)
	if err := b.lock(s.ctx()); err != nil {
		s.t.Fatal(err)
	}
	defer b.unlock()
	return b.asked, b.N >= n && c.cfg.Now().Before(b.expiry(&b.definition))
}

func TestStandingBlocksServeSlowClients(t *testing.T) {
	bubble.Test(t, testStandingBlocksServeSlowClients)
}

func testStandingBlocksServeSlowClients(t *testing.T) {
	s := startStandingBlocks(t)
	const values = minStandingRows / 4
	first, _ := s.inspect(s.a, 0)
	owners := make(map[int64]*Cache)
	for round := range 100 {
		s.pass(time.Minute)
		for _, c := range []*Cache{s.a, s.b} {
			poll.Until(t, "the block is renewed", func() bool {
				if round > 0 { // the first round waits for the background work
					c.renewBlocks()
				}
				_, available := s.inspect(c, values)
				return available
			})
			for range values {
				v := s.draw(c, 1)
				if owners[v] != nil {
					t.Fatalf("the value %d was returned twice", v)
				}
				owners[v] = c
			}
		}
	}
	if last, _ := s.inspect(s.a, 0); !last.Equal(first) {
		t.Errorf("a caller waited for values after %s", last.Sub(first))
	}
}

func TestIdleStandingBlockIsKept(t *testing.T) { bubble.Test(t, testIdleStandingBlockIsKept) }

func testIdleStandingBlockIsKept(t *testing.T) {
	s := startStandingBlocks(t)
	s.pass(2 * renewalPeriod)
	if s.a.renewBlocks() || s.a.sequences.returnBlocks(s.ctx(), blockIdleTime) {
		t.Error("an idle block still causes work")
	}
	s.wantNext(s.a, 3)
	latest := s.draw(s.b, 1)
	if v, err := s.a.AllocateOrdered(s.ctx(), s.id, 1); err != nil || v.First <= latest {
		t.Errorf("an ordered call returned %v, %v after the value %d", v, err, latest)
	}
}

func TestResetEndsStandingBlocks(t *testing.T) { bubble.Test(t, testResetEndsStandingBlocks) }

func testResetEndsStandingBlocks(t *testing.T) {
	s := startStandingBlocks(t)
	if err := s.a.RestartSequence(s.ctx(), s.id, catalog.SequencePosition{Last: math.MaxInt64 - 20}); err != nil {
		t.Fatal(err)
	}
	s.pass(sequenceLease)
	poll.Until(t, "the other node notices the reset", func() bool { return !s.b.renewBlocks() })
	s.draw(s.a, 20)
	s.wantNext(s.b, math.MaxInt64)
}
