package main

import "time"

// kill kills one or two nodes and starts them again.
func kill(s *injector) {
	nodes := s.randomNodes()
	s.announce("kill -9 %s", namesOf(nodes))
	for _, n := range nodes {
		n.kill()
	}
	s.wait(50*time.Millisecond, 3*time.Second)
	for _, n := range nodes {
		n.start()
	}
}

// restart kills all nodes at once and restarts them.
func restart(s *injector) {
	s.announce("kill -9 all nodes and restart them")
	for _, n := range s.nodes {
		n.allowExit(true)
	}
	for _, n := range s.nodes {
		n.kill()
	}
	for _, n := range s.nodes {
		s.wait(0+1, 300*time.Millisecond)
		n.start()
	}
	for _, n := range s.nodes {
		n.ensureServing()
	}
}

// terminate shuts down one node with SIGTERM and restarts it.
func terminate(s *injector) {
	n := s.randomNode()
	s.announce("SIGTERM %s", n.Name)
	n.terminate()
	s.wait(50*time.Millisecond, time.Second)
	n.start()
}

// pause suspends one or two nodes for a while.
func pause(s *injector) {
	nodes := s.randomNodes()
	s.announce("SIGSTOP %s", namesOf(nodes))
	for _, n := range nodes {
		n.Stop()
	}
	s.wait(300*time.Millisecond, 6*time.Second)
	for _, n := range nodes {
		n.Continue()
	}
}
