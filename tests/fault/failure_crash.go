package main

import (
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
)

// crashes lists the failures that start a multi-step protocol and stop a node between two of its durable steps.
var crashes = []failure{
	crashIn(crashpoint.Commit, 40, failure{inject: func(*injector) {}}),
	crashIn(crashpoint.SchemaCommit, 60, failure{inject: ledgerStatements((*ledgerSession).createTable)}),
	crashIn(crashpoint.BulkLoad, 60, failure{inject: ledgerStatements((*ledgerSession).loadTable)}),
	crashIn(crashpoint.Move, 40, failure{inject: scatter}),
	crashIn(crashpoint.SchemaChange, 50, failure{inject: backgroundStatements(changeSchema)}),
	crashIn(crashpoint.IndexBuild, 20, failure{inject: backgroundStatements(changeIndexes)}),
	crashIn(crashpoint.SlotSplit, 40, failure{inject: (*injector).requestPartitions}),
	crashIn(crashpoint.RaftGroupSplit, 10, failure{inject: splitRaftGroups, minNodes: replicationFactor + 1}),
	crashIn(crashpoint.ReplicaChange, 12, failure{inject: join, addedNodes: 1}),
	crashIn(crashpoint.Membership, 10, failure{name: "join", inject: join, addedNodes: 1}),
	crashIn(crashpoint.Membership, 10, failure{name: "decommission", inject: (*injector).requestDecommission, minNodes: replicationFactor + 1, removedNodes: 1}),
	crashIn(crashpoint.Backup, 24, failure{inject: backUp}),
	crashIn(crashpoint.Restore, 300, failure{inject: restore}),
	crashIn(crashpoint.Restore, 300, failure{name: "copy", inject: copyDatabase}),
	crashIn(crashpoint.Restore, 12, failure{name: "restore-group", inject: restoreGroup}),
	crashIn(crashpoint.ChangeLog, 40, failure{inject: backgroundStatements(createTemporarySlot)}),
}

// crashIn returns a failure that performs the operation start. The first node to reach a random one of the protocol's
// first points is killed or paused there. Sometimes all other nodes are then killed too, so that recovery has only the
// disks to work from.
func crashIn(protocol crashpoint.Protocol, points int, start failure) failure {
	f := start
	if f.name == "" {
		f.name = string(protocol)
	}
	f.name, f.help, f.needsHooks = "crash-in-"+f.name, "kill or pause a node at a random step of the protocol "+string(protocol), true
	f.inject = func(s *injector) {
		if !s.settle() {
			return
		}
		point := fmt.Sprintf("%s at %s %d", pick(s.rnd, "kill", "kill", "kill", "stop"), protocol, 1+s.rnd.IntN(points))
		killAll := s.rnd.IntN(3) == 0
		s.armCrashPoint(point)
		start.inject(s)
		met := s.awaitCrashPoint(8 * time.Second)
		s.armCrashPoint("")
		if met == nil {
			s.announce("no node reached the crash point: %s", point)
		} else if s.announce("%s on %s", point, met.Name); killAll {
			restart(s)
		} else {
			s.wait(50*time.Millisecond, 3*time.Second)
		}
		s.recoverFromCrashPoint()
	}
	return f
}

// createTemporarySlot starts the change log, unless it has a consumer already. The end of the session stops it again.
func createTemporarySlot(s *backgroundState) string {
	s.number++
	return fmt.Sprintf("SELECT pg_create_logical_replication_slot('slot%d', 'pgoutput', true)", s.number)
}

// ledgerStatements returns an operation that runs a few transactions of the ledger, each with one action.
func ledgerStatements(action func(*ledgerSession) []ledgerStatement) func(*injector) {
	return func(s *injector) {
		s.inBackground(func(c *client) {
			for i := 0; i < 2 && c.ensureConnected(s.stop); i++ {
				s.ledger.transact(c, "block", func(t *ledgerSession) error {
					return t.block("COMMIT", func() error { return t.exec(append(action(t), t.insertReceipt())...) })
				})
			}
		})
	}
}

// backgroundStatements returns an operation that runs a few statements of a background task.
func backgroundStatements(next func(*backgroundState) string) func(*injector) {
	return func(s *injector) {
		s.inBackground(func(c *client) {
			state := newBackgroundState(c.rnd, s.tables)
			state.number = c.rnd.IntN(1 << 30) // keeps the names apart from those of other clients
			for i := 0; i < 4 && c.ensureConnected(s.stop); i++ {
				backgroundTask{statement: next}.runOne(c, state)
			}
		})
	}
}
