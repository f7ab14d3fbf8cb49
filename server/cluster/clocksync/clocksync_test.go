package clocksync

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport/transporttest"
	"github.com/ssmr/ssmr/server/cluster/membership"
	"github.com/ssmr/ssmr/server/node/rpc"
)

const (
	decade = 10 * 365 * 24 * time.Hour
	// A node with one of these offsets does not answer.
	down, lost = time.Duration(-1), time.Duration(-2)
)

// newCluster returns a Synchronizer for each node that answers. Each node's wall clock is ahead by its offset.
func newCluster(t *testing.T, log *strings.Builder, offsets ...time.Duration) (running []*Synchronizer) {
	var names []object.NodeID
	for i := range offsets {
		names = append(names, object.NodeID(fmt.Sprint("n", i+1)))
	}
	record, networks := new(catalog.Cluster), transporttest.Connect(t, names...)
	for i, offset := range offsets {
		node := catalog.Node{Name: names[i], Address: networks[i].Addr().String(), State: catalog.NodeActive}
		if offset == lost {
			node.DataDirID = membership.LostDataDirID
		}
		record.Nodes = append(record.Nodes, node)
	}
	for i, offset := range offsets {
		name, network := names[i], networks[i]
		if offset != down && offset != lost {
			running = append(running, New(Config{
				Peers: &rpc.Peers{Transport: network, Members: membership.NewList(name, record)},
				Now:   func() time.Time { return time.Now().Add(offset) }, Logger: slog.New(slog.NewTextHandler(log, nil)).With("node", name),
			}))
		}
	}
	return running
}

func TestOneWrongClockHasNoEffect(t *testing.T) { bubble.Test(t, testOneWrongClockHasNoEffect) }

func testOneWrongClockHasNoEffect(t *testing.T) {
	for _, offsets := range [][]time.Duration{
		{decade, 0}, {decade, 0, 0}, {decade, 0, down}, {decade, 0, 0, down, down, down}, {-decade, 0, 0, 0, 0, 0},
	} {
		var log strings.Builder
		for i, s := range newCluster(t, &log, offsets...) {
			poll.Until(t, "enough nodes answer", func() bool { return s.synchronize(t.Context(), Skew{}) })
			if off := time.Until(s.cfg.Peers.Transport.Clock().Now().Time()); off.Abs() > time.Hour {
				t.Errorf("offsets %v: the clock of node %d is off by %s", offsets, i+1, off)
			}
			if got := s.Offset(); (got - offsets[i]).Abs() > time.Hour {
				t.Errorf("offsets %v: node %d reports the offset %s", offsets, i+1, got)
			}
		}
		if !strings.Contains(log.String(), `clocks" node=n1`) {
			t.Errorf("offsets %v: the wrong node did not warn:\n%s", offsets, &log)
		}
	}
}

func TestTooFewAnswers(t *testing.T) {
	for _, offsets := range [][]time.Duration{{decade, down}, {decade, down, down}, {decade, decade, down, down, down}, {decade, down, lost}} {
		s := newCluster(t, new(strings.Builder), offsets...)[0]
		if ok, now := s.synchronize(t.Context(), Skew{}), s.cfg.Peers.Transport.Clock().Now(); ok || now != 0 {
			t.Errorf("offsets %v: the clock was set to %s", offsets, now)
		}
	}
}

func TestRecoveredNodeNeedsNoPeer(t *testing.T) { bubble.Test(t, testRecoveredNodeNeedsNoPeer) }

func testRecoveredNodeNeedsNoPeer(t *testing.T) {
	s := newCluster(t, new(strings.Builder), 0, lost, lost)[0]
	poll.Until(t, "the node's own answer suffices", func() bool { return s.synchronize(t.Context(), Skew{}) })
}

// TestClockSetBack checks that timestamps keep their order, and that Lead reports the difference.
func TestClockSetBack(t *testing.T) { bubble.Test(t, testClockSetBack) }

func testClockSetBack(t *testing.T) {
	s := newCluster(t, new(strings.Builder), 0)[0]
	clock := s.cfg.Peers.Transport.Clock()
	poll.Until(t, "the clock starts", func() bool { return s.synchronize(t.Context(), Skew{}) })
	before := clock.Now()
	poll.Until(t, "the clock is set back", func() bool { return s.synchronize(t.Context(), Skew{Physical: -24 * time.Hour}) && s.Lead() > 0 })
	if after := clock.Now(); after < before || s.Lead() < 23*time.Hour {
		t.Errorf("the clock went from %s to %s, and leads by %s", before, after, s.Lead())
	}
}

func TestAwait(t *testing.T) {
	for _, peer := range []time.Duration{lost, down} {
		s := newCluster(t, new(strings.Builder), 0, peer)[0]
		s.Await()
		if got, want := s.cfg.Peers.Transport.Clock().Physical() != 0, peer == lost; got != want {
			t.Errorf("with the peer's offset %d, the clock is synchronized: %t, want %t", peer, got, want)
		}
	}
}
