package main

import (
	"fmt"
	"time"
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
