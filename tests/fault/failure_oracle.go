package main

import (
	"context"
	"time"
)

// oracleLost kills or pauses the oracle's leader during a move. The delay is random, so that repeated runs hit
// every step of a move.
func oracleLost(s *injector) {
	leader := s.oracleLeader(s.randomNode())
	other := leader
	if len(s.nodes) > 1 {
		other = s.otherNode(leader)
	}
	t := randomMovableTable(s.rnd, s.tables)
	move := t.move(s.rnd)
	moved := other.execAsync(move)
	s.wait(1, 60*time.Millisecond)
	if s.rnd.IntN(2) == 0 {
		s.announce("kill -9 %s, which leads the oracle, during %s", leader.Name, move)
		leader.kill()
		s.wait(50*time.Millisecond, 2*time.Second)
		leader.start()
	} else {
		s.announce("SIGSTOP %s, which leads the oracle, during %s", leader.Name, move)
		leader.Stop()
		s.wait(time.Second, 5*time.Second)
		leader.Continue()
	}
	<-moved
}

// execAsync executes a statement in the background and ignores the result. The returned channel is closed when the
// statement has finished.
func (n *node) execAsync(sql string) <-chan struct{} {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		conn, err := n.Connect(ctx)
		if err != nil {
			return
		}
		defer conn.Close(context.Background())
		_, _ = conn.Exec(ctx, sql)
	}()
	return ended
}
