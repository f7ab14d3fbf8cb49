package execution

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// claimedKeys is the number of keys that a test tries, so that most of their entries are in other Raft groups than their rows.
const claimedKeys = 8

const membersSchema = `
	CREATE TABLE org (id int PRIMARY KEY) WITH ('placement.group' = 'id');
	CREATE TABLE member (id int PRIMARY KEY, org int CONSTRAINT m REFERENCES org, code int UNIQUE, n int) WITH ('placement.follow' = 'm');
	INSERT INTO org SELECT generate_series(1, 4)`

func startMembers(t *testing.T) session {
	s := startNode(t, harness.Hash, "--raft-groups", "4")
	s.exec(membersSchema)
	return s
}

// forEachKey runs the statements of a script separately, for each key in place of #. "sql => result" checks a result.
func (s session) forEachKey(script string) {
	s.Helper()
	for key := 1; key <= claimedKeys; key++ {
		for line := range strings.SplitSeq(strings.ReplaceAll(script, "#", strconv.Itoa(key)), ";") {
			sql, want, _ := strings.Cut(line, " => ")
			s.want(sql, want)
		}
	}
}

// total returns the sum of a counter over all nodes.
func (s session) total(counter string) int {
	s.Helper()
	n, err := strconv.Atoi(s.exec("SELECT sum(value) FROM ssmr.counters WHERE name = '" + counter + "'"))
	if err != nil {
		s.Fatalf("counter %s: %v", counter, err)
	}
	return n
}

func (s session) twoPhaseCommits() int {
	return s.total("commands_several_partitions") - s.total("commands_one_entry")
}

// leaveDeadClaims inserts and deletes a member of org 1 for each key. Its code is the key too.
func (s session) leaveDeadClaims() {
	s.Helper()
	s.forEachKey("INSERT INTO member VALUES (#, 1, #); DELETE FROM member WHERE org = 1 AND n IS NULL")
}

func TestUniqueKeysNeedNoTwoPhaseCommit(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 6, harness.Hash, "--partitions", "16", "--raft-groups", "4")
		nodes[0].exec(membersSchema + "; INSERT INTO member VALUES (0, 1, 0)")
		before := nodes[0].twoPhaseCommits()
		for i, s := range nodes {
			s.forEachKey(strings.ReplaceAll(`INSERT INTO member VALUES (@1#, 1, @1#);
				BEGIN; INSERT INTO member VALUES (@2#, 2, @2#), (@3#, 2, @3#); SELECT id FROM member WHERE code = @2# => @2#; COMMIT;
				INSERT INTO member VALUES (@4#, 3, @4#); DELETE FROM member WHERE code = @4#;
				DELETE FROM member WHERE id = @1#;
				BEGIN; DELETE FROM member WHERE id = @2#; COMMIT`, "@", strconv.Itoa(i+1)))
		}
		if n := nodes[0].twoPhaseCommits() - before; n != 0 {
			t.Errorf("there were %d two-phase commits, want 0", n)
		}
		if n := nodes[0].total("claims_written"); n < len(nodes)*claimedKeys {
			t.Errorf("only %d claims were written", n)
		}
		nodes[0].checkTables()
	})
}

func TestDeadClaimsChangeNoResult(t *testing.T) {
	const children = `CREATE TABLE by_id (m int REFERENCES member); CREATE TABLE by_code (m int REFERENCES member (code));
		CREATE TABLE task (id int PRIMARY KEY, m int CONSTRAINT k REFERENCES member) WITH ('placement.follow' = 'k')`
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		s.exec(children)
		for _, script := range []string{
			"SELECT * FROM member WHERE id = #; SELECT * FROM member WHERE code = #; SELECT * FROM member WHERE code = # FOR UPDATE",
			"UPDATE member SET n = 1 WHERE id = # RETURNING id; DELETE FROM member WHERE code = # RETURNING id",
			"INSERT INTO member VALUES (#, 1, #, 1); INSERT INTO member VALUES (#, 2, -#) => 23505; INSERT INTO member VALUES (-#, 2, #) => 23505",
			"INSERT INTO member VALUES (#, 2, #, 1); SELECT org FROM member WHERE id = # => 2; SELECT org FROM member WHERE code = # => 2",
			// The claim of the old code names a row that exists.
			"INSERT INTO member VALUES (#, 1, -#, 1); SELECT id FROM member WHERE code = #; SELECT id FROM member WHERE code IN (#, -#) => #;" +
				"INSERT INTO by_code VALUES (#) => 23503; INSERT INTO member VALUES (-#, 3, #, 1) ON CONFLICT (code) DO NOTHING RETURNING id => -#",
			"INSERT INTO member VALUES (-#, 2, -#, 1); UPDATE member SET id = #, code = # WHERE id = -# RETURNING org => 2",
			"INSERT INTO member VALUES (#, 2, #, 1) ON CONFLICT DO NOTHING RETURNING org => 2; INSERT INTO member VALUES (#, 3) ON CONFLICT DO NOTHING RETURNING org",
			"INSERT INTO member VALUES (#, 2, #, 1) ON CONFLICT (code) DO UPDATE SET n = 2 RETURNING n => 1;" +
				"INSERT INTO member VALUES (#, 2, #, 1) ON CONFLICT (id) DO UPDATE SET n = 2 RETURNING n => 2",
			"INSERT INTO by_id VALUES (#) => 23503; INSERT INTO by_code VALUES (#) => 23503; INSERT INTO task VALUES (#, #) => 23503",
			"BEGIN ISOLATION LEVEL REPEATABLE READ; INSERT INTO by_id VALUES (#) => 23503; ROLLBACK",
			"BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT 1 FROM member WHERE code = #; INSERT INTO member VALUES (#, 2, #, 1); COMMIT",
			"CREATE TABLE late (m int); INSERT INTO late VALUES (#); ALTER TABLE late ADD FOREIGN KEY (m) REFERENCES member (code) => 23503; DROP TABLE late",
			"BEGIN; INSERT INTO member VALUES (#0, 1, #0); SAVEPOINT s; DELETE FROM member WHERE id = #0; INSERT INTO member VALUES (#0, 2, #0);" +
				"ROLLBACK TO s; COMMIT; SELECT org FROM member WHERE code = #0 => 1; DELETE FROM member WHERE id = #0",
		} {
			s.leaveDeadClaims()
			s.forEachKey(script)
			s.checkTables()
			s.exec("DELETE FROM member")
		}
	})
}

// The validation of a foreign key, a bulk load and a deferred check each find the entries in their own way.
func TestDeadClaimsInLargeStatements(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		s.leaveDeadClaims()
		s.exec("CREATE TABLE late (m int); INSERT INTO late SELECT 1 + i % 8 FROM generate_series(1, 3000) i")
		s.want("ALTER TABLE late ADD FOREIGN KEY (m) REFERENCES member (code)", "23503")

		s.exec("ALTER TABLE member ADD filler text")
		s.exec("INSERT INTO member SELECT i, 2, i, 1, repeat('x', 100000) FROM generate_series(1, 200) i")
		s.want("SELECT count(*) FROM member WHERE code IN (1, 2, 3, 4, 5, 6, 7, 8)", "8")
		s.checkTables()

		s.exec("CREATE UNIQUE INDEX by_n ON member (n, id)")
		s.forEachKey("DELETE FROM member WHERE id = #")
		s.exec("ALTER TABLE member ADD UNIQUE USING INDEX by_n DEFERRABLE INITIALLY DEFERRED")
		s.forEachKey("BEGIN; INSERT INTO member VALUES (#, 3, #, 1); COMMIT")
		s.checkTables()
	})
}

func TestWritersWaitForClaims(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		other, observer := s.another(), s.another()
		s.exec("CREATE TABLE by_code (m int REFERENCES member (code))")
		const insert, present = "INSERT INTO member VALUES (#, 1, #)", "INSERT INTO member VALUES (#, 1, #);"
		key := 0
		for _, c := range []struct{ setup, first, second, committed, rolledBack string }{
			{"", insert, "INSERT INTO member VALUES (#, 2) RETURNING org", "23505", "2"},
			{"", insert, "INSERT INTO member VALUES (-#, 2, -#), (#000, 3, #) RETURNING org", "23505", "2,3"},
			{"", insert, "INSERT INTO member VALUES (-#, 2, #) ON CONFLICT DO NOTHING RETURNING org", "", "2"},
			{"", insert, "INSERT INTO member VALUES (-#, 2, #) ON CONFLICT (code) DO UPDATE SET n = 1 RETURNING org", "1", "2"},
			// The first transaction needs the entry while the second waits for its row.
			{"", insert + "; UPDATE member SET code = -# WHERE id = #", "INSERT INTO member VALUES (#, 2) RETURNING org", "23505", "2"},
			{present, "DELETE FROM member WHERE id = #", "INSERT INTO member VALUES (-#, 2, #) RETURNING org", "2", "23505"},
			{present, "DELETE FROM member WHERE id = #", "INSERT INTO member VALUES (-#, 2, #) ON CONFLICT (code) DO UPDATE SET n = 1 RETURNING org", "2", "1"},
			{present, "DELETE FROM member WHERE id = #", "INSERT INTO by_code VALUES (#) RETURNING 'added'", "23503", "added"},
			{present, "INSERT INTO by_code VALUES (#)", "DELETE FROM member WHERE id = # RETURNING org", "23503", "1"},
		} {
			for range claimedKeys / 2 {
				for end, want := range map[string]string{"COMMIT": c.committed, "ROLLBACK": c.rolledBack} {
					key++
					withKey := strings.NewReplacer("#", strconv.Itoa(key)).Replace
					s.exec(withKey(c.setup + "SELECT"))
					s.exec("BEGIN; " + withKey(c.first))
					result := other.inBackground(withKey(c.second), observer)
					observer.exec("VACUUM member")
					s.exec(end)
					if got := <-result; got != want {
						t.Errorf("%s after %s; %s: got %q, want %q", withKey(c.second), c.first, end, got, want)
					}
				}
			}
		}
		s.checkTables()
	})
}

// A transaction that spills releases the locks of its new rows, but not of those that have claims.
func TestClaimsSurviveLargeTransaction(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		other := s.another()
		s.exec("BEGIN")
		s.forEachKey("INSERT INTO member VALUES (#, 1, #)")
		s.exec("INSERT INTO member SELECT i, 1, i FROM generate_series(100, 120000) i ON CONFLICT DO NOTHING")
		if s.total("lock_escalations") == 0 {
			t.Fatal("the transaction has kept all its locks")
		}
		other.exec("VACUUM member")
		s.exec("COMMIT")
		other.forEachKey("INSERT INTO member VALUES (-#, 2, #) => 23505; SELECT org FROM member WHERE id = # => 1")
	})
}

// The first row of a placement group is locked where the oracle has placed that group, so the group must keep its location.
func TestEmptyGroupWithClaimKeepsItsLocation(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t, harness.Hash, "--raft-groups", "4")
		other, observer := s.another(), s.another()
		s.exec("CREATE TABLE member (id int PRIMARY KEY, org int NOT NULL) WITH (placement = 'least_loaded', 'placement.group' = 'org')")
		s.exec("BEGIN")
		s.forEachKey("INSERT INTO member VALUES (#, #)")
		observer.exec("SELECT pg_sleep(200)") // the oracle tries to release it within two sweeps
		other.exec("SET lock_timeout = '100ms'")
		other.forEachKey("INSERT INTO member VALUES (#, 0) => 55P03")
		s.exec("COMMIT")
		s.checkTables()
	})
}

func TestVacuumRemovesDeadClaims(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		const entries = "SELECT sum(objects) - (SELECT count(*) FROM org) - 3 * (SELECT count(*) FROM member) FROM ssmr.partitions"
		s.forEachKey("INSERT INTO member VALUES (-#, 2, -#, 1)")
		s.leaveDeadClaims()
		dead := s.exec(entries)
		s.exec("VACUUM member")
		s.await(entries, "0")
		if removed := strconv.Itoa(s.total("claims_removed")); removed != dead || dead == "0" {
			t.Errorf("VACUUM removed %s of %s dead claims", removed, dead)
		}

		s.exec("INSERT INTO member SELECT i, 1, i FROM generate_series(1, 200) i")
		s.exec("DELETE FROM member WHERE org = 1")
		s.want(fmt.Sprintf("SELECT (%s) > 100", entries), "t")
		s.exec("SELECT pg_sleep(60)")
		s.want(entries, "0")
		s.checkTables()
	})
}

func TestSnapshotFindsOwnRowWithReusedKey(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		other := s.another()
		s.exec("INSERT INTO member VALUES (1, 1)")
		s.exec("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM org")
		other.exec("DELETE FROM member WHERE org = 1; INSERT INTO member VALUES (2, 1)")
		other.exec("INSERT INTO member VALUES (1, 1); DELETE FROM member WHERE id = 1")
		s.exec("INSERT INTO member VALUES (1, 2)")
		other.exec("SELECT FROM member WHERE id = 1") // replaces the node's hint
		s.want("SELECT count(*) FROM member WHERE org = 1", "1")
		s.want("SELECT org FROM member WHERE id = 1", "2")
	})
}
