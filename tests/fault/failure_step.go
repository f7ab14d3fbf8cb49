package main

import (
	"fmt"
	"time"
)

// The steps of moves and schema changes that the oracle's leader drives, under the names that internal/testhooks/crashpoint
// uses for them.
var (
	moveSteps         = []string{"Depart", "Arrive", "FinishBatch", "CleanUpMove", "RemoveCleanedUpMoves", "Discard"}
	schemaChangeSteps = []string{"InstallTable", "AdvanceJob"}
)

// failAtCrashPoint kills or pauses the oracle's leader right before or after a step of a move or of a schema
// change. It hits the next such step, regardless of which client caused it.
func failAtCrashPoint(s *injector) {
	t := randomMovableTable(s.rnd, s.tables)
	steps, sql := moveSteps, t.move(s.rnd)
	if s.rnd.IntN(3) == 0 && !t.longLocks {
		steps, sql = schemaChangeSteps, fmt.Sprintf("ALTER TABLE %s ADD COLUMN IF NOT EXISTS step text", t.columnOwner())
		if s.rnd.IntN(2) == 0 {
			sql = fmt.Sprintf("ALTER TABLE %s DROP COLUMN IF EXISTS step", t.columnOwner())
		}
	}
	how := []string{"kill", "stop"}[s.rnd.IntN(2)]
	step := []string{"before", "after"}[s.rnd.IntN(2)] + " " + steps[s.rnd.IntN(len(steps))]
	s.armCrashPoint(how + " " + step)
	asked := s.randomNode().execAsync(sql)
	met := s.awaitCrashPoint(3 * time.Second)
	if met != nil {
		s.announce("%s %s, which leads the oracle, %s, during %s", how, met.Name, step, sql)
		s.wait(50*time.Millisecond, 3*time.Second)
	}
	s.armCrashPoint("")
	<-asked
	s.recoverFromCrashPoint()
}

// armCrashPoint sets the crash point of all nodes, including those that have yet to join. Any process may exit until
// recoverFromCrashPoint has returned.
func (s *injector) armCrashPoint(text string) {
	s.crashing.Store(true)
	for _, n := range s.all {
		n.SetCrashPoint(text)
	}
}

// recoverFromCrashPoint restarts or resumes the nodes that have reached a crash point.
func (s *injector) recoverFromCrashPoint() {
	time.Sleep(300 * time.Millisecond) // a node may have just passed its crash point
	for _, n := range s.nodes {
		n.ensureServing()
	}
	s.crashing.Store(false)
}

// awaitCrashPoint waits for a node to reach the crash point and returns that node. It returns nil if no node does
// so in time.
func (s *injector) awaitCrashPoint(timeout time.Duration) *node {
	for deadline := time.Now().Add(timeout); time.Now().Before(deadline) && s.stop.Err() == nil; time.Sleep(5 * time.Millisecond) {
		for _, n := range s.nodes {
			if !n.HasCrashPoint() {
				return n
			}
		}
	}
	return nil
}
