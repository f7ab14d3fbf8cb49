package replication

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

func TestIdleMessagesShareRounds(t *testing.T) { bubble.Test(t, testIdleMessagesShareRounds) }

func testIdleMessagesShareRounds(t *testing.T) {
	const rounds = 100
	c := newStableLeaderCluster(t, nil)
	c.add("x 1")
	leader := c.leader()
	interval := leader.host.idleRounds.interval
	time.Sleep(5 * interval)
	instants, last := map[time.Time]bool{}, map[object.NodeID]time.Time{}
	c.net.block(func(_, to object.NodeID, _ uint16) bool {
		if previous, ok := last[to]; ok && time.Since(previous) > interval {
			t.Errorf("%s got no message for %s, want at most %s", to, time.Since(previous), interval)
		}
		instants[time.Now()], last[to] = true, time.Now()
		return false
	})
	time.Sleep(rounds * interval)
	c.net.block(nil)
	// The network asks again when the response returns.
	if got := len(instants) / 2; got < rounds-1 || got > rounds+rounds/10 {
		t.Errorf("the leader sent messages at %d instants, want about %d", got, rounds)
	}
}

func TestRoundsDelayNoRequest(t *testing.T) { bubble.Test(t, testRoundsDelayNoRequest) }

func testRoundsDelayNoRequest(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.add("x 1")
	leader := c.leader()
	interval := leader.host.idleRounds.interval
	for name, request := range map[string]func(){
		"a write": func() { c.add("x 1") },
		"a read without a lease": func() {
			if err := leader.group.RaftGroup.ConfirmMajority(t.Context()); err != nil {
				t.Error(err)
			}
		},
	} {
		for range 100 {
			time.Sleep(2*interval + interval/37)
			began := time.Now()
			request()
			if took := time.Since(began); took > 10*testLatency {
				t.Fatalf("%s took %s, want at most %s", name, took, 10*testLatency)
			}
		}
	}
}
