package main

import "time"

// jumps lists the amounts by which clocks jump forward or backward.
var jumps = []time.Duration{
	time.Second, 2 * time.Second, 5 * time.Second, 30 * time.Second, 10 * time.Minute, time.Hour, 24 * time.Hour,
}

// jumpClocks makes the wall clocks of some nodes jump, either once or repeatedly back and forth.
func jumpClocks(s *injector) {
	strobe := 1
	if s.rnd.IntN(3) == 0 {
		strobe = 30
	}
	for range strobe {
		for _, n := range s.nodes {
			if s.rnd.IntN(2) == 0 {
				continue
			}
			offset := jumps[s.rnd.IntN(len(jumps))]
			if s.rnd.IntN(2) == 0 {
				offset = -offset
			}
			if strobe == 1 {
				s.announce("clock of %s jumps by %s", n.Name, offset)
			}
			n.setClockOffset(offset)
		}
		if strobe > 1 {
			s.wait(10*time.Millisecond, 100*time.Millisecond)
		}
	}
	if strobe > 1 {
		s.announce("clocks jumped back and forth")
	}
	s.wait(500*time.Millisecond, 5*time.Second)
	for _, n := range s.nodes {
		n.setClockOffset(0)
	}
}

// maxPhysicalSkew limits the error of a node's physical time, in either direction.
const maxPhysicalSkew = 4 * time.Second

// skewClocks gives the nodes' hybrid logical clocks different physical times, so that the order of their timestamps depends on
// their messages. One node's wall clock is also off by up to ten years. The skew lasts until the next call, so that it overlaps with
// other failures.
func skewClocks(s *injector) {
	wrong := s.randomNode()
	for _, n := range s.nodes {
		wall, physical := time.Duration(0), s.between(-maxPhysicalSkew, maxPhysicalSkew).Round(time.Millisecond)
		if n == wrong && len(s.nodes) >= replicationFactor {
			wall = pick(s.rnd, -time.Hour, time.Minute, 10*365*24*time.Hour)
		}
		s.announce("physical time of %s is off by %s, and its wall clock by %s", n.Name, physical, wall)
		n.SetSkew(wall, physical)
	}
	s.wait(500*time.Millisecond, 3*time.Second)
}
