package execution

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// A session drops its temporary tables while it still holds its advisory locks.
func TestSessionEndLeavesNothing(t *testing.T) { testcluster.Run(t, testSessionEndLeavesNothing) }

func testSessionEndLeavesNothing(t *testing.T) {
	s := startNode(t)
	s.exec("CREATE DATABASE app")
	for _, last := range []string{"SELECT", "BEGIN; INSERT INTO scratch VALUES (1)", "BEGIN READ ONLY; SELECT pg_advisory_xact_lock(2)"} {
		job := s.in("app")
		job.exec("SELECT pg_advisory_lock(1)")
		job.want("SELECT count(*) FROM pg_class WHERE relname = 'scratch'", "0")
		job.exec("CREATE TEMP TABLE scratch (a int)")
		job.exec(last)
		job.conn.Close(t.Context())
	}
	time.Sleep(time.Second)
	s.want("SELECT count(*) FROM pg_locks WHERE mode = 'AccessExclusiveLock'", "0")
	s.exec("SET statement_timeout = '10s'")
	s.want("DROP DATABASE app", "")
}
