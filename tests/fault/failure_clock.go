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
