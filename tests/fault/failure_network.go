package main

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// netsplit cuts nodes off from each other for a while.
func netsplit(s *injector) {
	isolated := s.randomNode()
	cut := func(from, to *node) { s.network.Cut(from.Name, to.Name) }
	what := ""
	switch kind := s.rnd.IntN(5); kind {
	case 0, 1: // isolate one node in both directions
		what = fmt.Sprintf("%s is cut off", isolated.Name)
		for _, n := range s.nodes {
			if n != isolated {
				cut(isolated, n)
				cut(n, isolated)
			}
		}
	case 2:
		what = fmt.Sprintf("%s cannot receive", isolated.Name)
		for _, n := range s.nodes {
			if n != isolated {
				cut(n, isolated)
			}
		}
	case 3:
		what = fmt.Sprintf("%s cannot send", isolated.Name)
		for _, n := range s.nodes {
			if n != isolated {
				cut(isolated, n)
			}
		}
	case 4: // cut only the link between two nodes
		other := s.otherNode(isolated)
		what = fmt.Sprintf("%s and %s cannot reach each other", isolated.Name, other.Name)
		cut(isolated, other)
		cut(other, isolated)
	}
	s.announce("netsplit: %s", what)
	s.wait(300*time.Millisecond, 8*time.Second)
	s.healNetwork(s.rnd.IntN(2) == 0)
}

// relayLimit bounds how long broken links may stop the writes through a node. They normally resume within ten seconds, and the
// rest is a margin for pauses, injected errors and a busy machine.
const relayLimit = time.Minute

// brokenLinks cuts so few links that each pair of nodes keeps a relay. Every node must accept writes before they are restored.
func brokenLinks(s *injector) {
	if !s.settle() || len(s.nodes) < replicationFactor {
		return
	}
	for range 1 + s.rnd.IntN(len(s.nodes)-2) {
		from := s.randomNode()
		to := s.otherNode(from)
		s.network.Cut(from.Name, to.Name)
		if s.rnd.IntN(2) == 0 {
			s.announce("broken link: %s cannot send to %s", from.Name, to.Name)
			continue
		}
		s.network.Cut(to.Name, from.Name)
		s.announce("broken link: %s and %s cannot reach each other", from.Name, to.Name)
	}
	defer s.healNetwork(s.rnd.IntN(2) == 0)
	time.Sleep(s.between(6*time.Second, 10*time.Second)) // the nodes notice the silence, and find relays
	for _, n := range s.nodes {
		err := poll.Retry(relayLimit, func() error {
			return s.onAnyNode([]*node{n}, func(ctx context.Context, conn *pgx.Conn) error {
				_, err := conn.Exec(ctx, probeWrite)
				return err
			})
		})
		if err != nil {
			s.verdict.addf(n.Name, "every broken link has a relay, but writes through the node have failed for %s: %v", relayLimit, err)
			return
		}
	}
	s.announce("all nodes accept writes despite the broken links")
}

// slowNet delays the messages between some pairs of nodes.
func slowNet(s *injector) {
	maxDelay := s.between(2*time.Millisecond, 300*time.Millisecond)
	s.announce("slow network, up to %s", maxDelay.Round(time.Millisecond))
	for _, from := range s.nodes {
		for _, to := range s.nodes {
			if from != to && s.rnd.IntN(2) == 0 {
				s.network.Slow(from.Name, to.Name, s.between(time.Millisecond, maxDelay))
			}
		}
	}
	s.wait(time.Second, 6*time.Second)
	s.healNetwork(false)
}
