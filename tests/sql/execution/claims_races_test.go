package execution

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// replaceMembers leaves a dead claim for each code #. It names the member #, whose code is now -#.
func (s session) replaceMembers() {
	s.Helper()
	s.leaveDeadClaims()
	s.forEachKey("INSERT INTO member VALUES (#, 1, -#, 0)")
}

func TestDeadClaimOfUpdatedRowBlocksNobody(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		other := s.another()
		s.exec("CREATE TABLE by_code (m int REFERENCES member (code))")
		s.replaceMembers()
		other.exec("SET lock_timeout = '1s'")
		s.exec("BEGIN; UPDATE member SET n = 1 WHERE org = 1")
		other.forEachKey(`BEGIN; INSERT INTO member VALUES (10#, 2, #) RETURNING org => 2; ROLLBACK;
			BEGIN; INSERT INTO member VALUES (10#, 2, #) ON CONFLICT DO NOTHING RETURNING org => 2; ROLLBACK;
			SELECT id FROM member WHERE code = # FOR UPDATE NOWAIT; UPDATE member SET n = 2 WHERE code = #;
			SELECT id FROM member WHERE code IN (#, 99) FOR UPDATE NOWAIT; DELETE FROM member WHERE code IN (#, 99)`)
		s.exec("SELECT FROM member FOR UPDATE")
		other.forEachKey("INSERT INTO by_code VALUES (#) => 23503")
	})
}

// An insert under REPEATABLE READ makes no claims.
func TestUncommittedClaimBlocksNoLookup(t *testing.T) {
	for _, level := range []string{"REPEATABLE READ", "READ COMMITTED"} {
		t.Run(level, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				s := startMembers(t)
				other := s.another()
				other.exec("SET lock_timeout = '1s'; INSERT INTO member VALUES (99, 2, 99)")
				s.exec("BEGIN ISOLATION LEVEL " + level)
				s.forEachKey("INSERT INTO member VALUES (#, 1, #)")
				other.forEachKey("SELECT id FROM member WHERE code = # FOR UPDATE NOWAIT; UPDATE member SET n = 2 WHERE code = #;" +
					"SELECT id FROM member WHERE code = # FOR UPDATE; SELECT id FROM member WHERE code IN (#, 99) FOR UPDATE => 99;" +
					"UPDATE member SET n = 2 WHERE code IN (#, 99); BEGIN ISOLATION LEVEL SERIALIZABLE; DELETE FROM member WHERE code = #; ROLLBACK")
			})
		})
	}
}

// The two transactions share no key and no row in PostgreSQL, except for the last update.
func TestDeadClaimCausesNoDeadlock(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		other := s.another()
		s.replaceMembers()
		s.exec("INSERT INTO member VALUES (99, 2, 99)")
		s.exec("BEGIN; UPDATE member SET n = 1 WHERE org = 1")
		other.exec("BEGIN; UPDATE member SET n = 1 WHERE id = 99")
		var running sync.WaitGroup
		running.Go(func() { s.want("UPDATE member SET n = 2 WHERE id = 99; COMMIT", "") })
		other.want("INSERT INTO member SELECT 100 + i, 2, i FROM generate_series(1, 8) i; COMMIT", "")
		running.Wait()
	})
}

// The check must not hold the entries of its keys while it waits for a row, whose writer may need one.
func TestForeignKeyCheckHoldsNoEntryWhileWaiting(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		checker, blocker, observer := s.another(), s.another(), s.another()
		s.exec("CREATE TABLE by_code (m int REFERENCES member (code)); INSERT INTO member VALUES (99, 2, 99)")
		for key := 1; key <= claimedKeys; key++ {
			blocker.exec("BEGIN; SELECT FROM member WHERE id = 99 FOR UPDATE")
			result := checker.inBackground(fmt.Sprintf("BEGIN; INSERT INTO by_code VALUES (99), (%d)", key), observer)
			s.exec(fmt.Sprintf("BEGIN; INSERT INTO member VALUES (%d, 1, %[1]d)", key))
			blocker.exec("COMMIT; SELECT pg_sleep(0.1)")
			start := time.Now()
			s.want(fmt.Sprintf("UPDATE member SET code = -code WHERE id = %d", key), "")
			if waited := time.Since(start); waited > 100*time.Millisecond {
				t.Errorf("key %d: the UPDATE has waited %s for the check, which was waiting for it", key, waited)
			}
			s.exec("COMMIT")
			if got := <-result; got != "23503" {
				t.Errorf("key %d: the check ended with %q, want 23503", key, got)
			}
			checker.exec("ROLLBACK")
		}
	})
}

func TestSerializableReadOfUncommittedClaim(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		reader := s.another()
		s.exec(`CREATE TABLE flag (id int PRIMARY KEY, n int); INSERT INTO flag VALUES (1, 0);
			CREATE TABLE task (id int PRIMARY KEY, m int CONSTRAINT k REFERENCES member) WITH ('placement.follow' = 'k')`)
		reader.exec("SET lock_timeout = '1s'")
		key := 0
		for _, read := range []string{
			"SELECT id FROM member WHERE code = #", "SELECT id FROM member WHERE id = #", "SELECT id FROM member WHERE id IN (#, -1)",
			"SELECT id FROM member WHERE code = # FOR UPDATE", "SELECT id FROM member WHERE id = # FOR UPDATE",
			"SELECT id FROM member WHERE code = # FOR UPDATE SKIP LOCKED", "UPDATE member SET n = 1 WHERE code = # RETURNING id",
			"DELETE FROM member WHERE id = # RETURNING id", "SELECT id FROM task WHERE m = #",
			"SELECT m.id FROM (VALUES (#)) x (v) JOIN member m ON m.code = v",
		} {
			for range 4 {
				key++
				withKey := strings.NewReplacer("#", strconv.Itoa(key)).Replace
				s.exec(withKey("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT n FROM flag; INSERT INTO member VALUES (#, 1, #); INSERT INTO task VALUES (#, #)"))
				_, err := reader.query("BEGIN ISOLATION LEVEL SERIALIZABLE; " + withKey(read))
				s.exec("COMMIT")
				if err == nil { // a serializable transaction may also wait for the row that it locks
					_, err = reader.query("UPDATE flag SET n = n + 1; COMMIT")
				}
				if err == nil && !strings.Contains(read, "SKIP") {
					t.Errorf("%s: both transactions of a write skew have committed", withKey(read))
				}
				reader.exec("ROLLBACK")
			}
		}
	})
}

// PostgreSQL fails neither transaction, because the reader only has to precede an insert that never commits.
func TestRolledBackClaimFailsNoSerializableReader(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		other := s.another()
		for key := 1; key <= claimedKeys; key++ {
			s.exec(fmt.Sprintf("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM member WHERE code = %d; SELECT random()", key))
			other.exec(fmt.Sprintf("BEGIN; INSERT INTO member VALUES (%d, 1, %[1]d); ROLLBACK", key))
			s.want(fmt.Sprintf("INSERT INTO org VALUES (10%d); COMMIT", key), "")
			s.exec("ROLLBACK")
		}
	})
}

func TestOrphansOfDeadClaims(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		s.exec(`CREATE TABLE task (id int PRIMARY KEY, m int CONSTRAINT k REFERENCES member, name text, UNIQUE (m, name)) WITH ('placement.follow' = 'k');
			CREATE TABLE note (id int PRIMARY KEY, org int CONSTRAINT o REFERENCES org, m int REFERENCES member) WITH ('placement.follow' = 'o')`)
		s.forEachKey("INSERT INTO member VALUES (#, 1, #); INSERT INTO task VALUES (#, #, 'a'); INSERT INTO note VALUES (#, 1, #)")
		s.exec("SELECT pg_sleep(30); SET session_replication_role = replica")
		s.forEachKey("DELETE FROM member WHERE id = #; INSERT INTO note VALUES (10#, 2, #); INSERT INTO task VALUES (10#, #, 'b');" +
			"INSERT INTO task VALUES (20#, #, 'a') ON CONFLICT DO NOTHING RETURNING id; INSERT INTO task VALUES (20#, #, 'a') => 23505")
		for _, level := range []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"} {
			s.exec("SELECT pg_sleep(30)")
			s.exec("BEGIN ISOLATION LEVEL " + level)
			s.forEachKey("SELECT count(*) FROM note WHERE m = # => 2; SELECT count(*) FROM task WHERE m = # => 2; SELECT id FROM task WHERE m = # AND name = 'a' => #;" +
				"SELECT count(*) FROM task a JOIN task b USING (m) WHERE a.m = # => 4")
			s.exec("COMMIT")
		}
	})
}

func TestVacuumOnAnotherNodeSeesNewGroup(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 3, harness.Hash, "--raft-groups", "4")
		s, other := nodes[0], nodes[1]
		s.exec("CREATE TABLE member (id int PRIMARY KEY, org int NOT NULL) WITH (placement = 'least_loaded', 'placement.group' = 'org')")
		for range 3 {
			other.forEachKey("SELECT FROM member WHERE org = # AND id = #")
			s.exec("BEGIN")
			s.forEachKey("INSERT INTO member VALUES (#, #)")
			other.exec("VACUUM member")
			s.exec("COMMIT")
			other.checkTables()
			s.exec("DELETE FROM member")
			s.exec("VACUUM member")
			s.exec("SELECT pg_sleep(200)") // the oracle releases the groups
		}
	})
}

func TestDeadClaimOfHotRowStarvesNoInsert(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		s.replaceMembers()
		s.slowDownSyncs()
		var writers sync.WaitGroup
		end := time.Now().Add(20 * time.Second)
		for range 3 {
			writer := s.another()
			writers.Go(func() {
				for time.Now().Before(end) {
					_, _ = writer.query("BEGIN; UPDATE member SET n = n + 1 WHERE org = 1; SELECT pg_sleep(0.05); COMMIT")
				}
			})
		}
		s.exec("SELECT pg_sleep(0.5); SET statement_timeout = '2s'")
		s.forEachKey("INSERT INTO member VALUES (10#, 2, #)")
		writers.Wait()
	})
}

func TestClaimsDuringBulkLoad(t *testing.T) {
	for end, want := range map[string]string{"ROLLBACK": "", "COMMIT": "23505", "SELECT": "40001"} {
		t.Run(end, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				s := startMembers(t)
				other := s.another()
				s.exec("ALTER TABLE member ADD filler text")
				s.exec("BEGIN; INSERT INTO member SELECT i, 1, i, 1, repeat('x', 100000) FROM generate_series(1, 200) i")
				for key, before := 1, s.another().total("claims_written"); other.another().total("claims_written") < before+3; key++ {
					other.exec(fmt.Sprintf("ROLLBACK; BEGIN; INSERT INTO member VALUES (-%d, 2, %[1]d)", key))
				}
				other.exec(end)
				s.want("SET lock_timeout = '10s'; COMMIT", want)
				other.exec("ROLLBACK")
				s.checkTables()
			})
		})
	}
}

func TestClaimsAndBulkLoadInOneTransaction(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		s.exec("ALTER TABLE member ADD filler text")
		const load = "INSERT INTO member SELECT i, 2, i, 1, repeat('x', 100000) FROM generate_series(1, 200) i"
		s.exec("BEGIN; " + load)
		s.forEachKey("SAVEPOINT s; INSERT INTO member VALUES (-#, 1, #) => 23505; ROLLBACK TO s; DELETE FROM member WHERE id = #; INSERT INTO member VALUES (#, 3, #)")
		s.want("COMMIT", "")
		s.checkTables()
		s.exec("DELETE FROM member")
		s.forEachKey("BEGIN; INSERT INTO member VALUES (-#, 1, #); " + load + " => 23505; ROLLBACK")
		s.want(load, "")
		s.checkTables()
	})
}

func TestClaimIsGuardedAfterOtherLocks(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		other := s.another()
		other.exec("SET lock_timeout = '100ms'")
		const lock, insert = "SELECT FROM member WHERE org = 1 AND id = # FOR UPDATE;", "INSERT INTO member VALUES (#, 1, #);"
		for _, level := range []string{"READ COMMITTED", "SERIALIZABLE"} {
			for _, delegation := range []string{"DEFAULT", "always"} {
				s.exec("SET ssmr.delegation = " + delegation)
				for _, c := range []struct{ setup, script string }{
					{"", lock + insert},
					{"", insert + lock},
					{"", "LOCK member IN ROW EXCLUSIVE MODE;" + insert},
					{"", insert + "SAVEPOINT s; DELETE FROM member WHERE id = #; ROLLBACK TO s;"},
					{"", insert + "INSERT INTO member VALUES (#, 1, #) ON CONFLICT DO NOTHING; UPDATE member SET n = 1 WHERE id = # AND n = 5;"},
					{"", "SAVEPOINT s;" + insert + "ROLLBACK TO s;" + insert},
					{"", "INSERT INTO member VALUES (#, 1, #) ON CONFLICT (id) DO NOTHING;"},
					{"INSERT INTO member VALUES (#, 1, -#);", lock + "DELETE FROM member WHERE id = #;" + insert},
					{"INSERT INTO member VALUES (#, 1, -#);", lock + "SAVEPOINT s; DELETE FROM member WHERE id = #; ROLLBACK TO s; DELETE FROM member WHERE id = #;" + insert},
				} {
					s.forEachKey(c.setup + "SELECT")
					s.exec("BEGIN ISOLATION LEVEL " + level)
					s.forEachKey(c.script + "SELECT")
					other.exec("VACUUM member")
					s.want("COMMIT", "")
					other.want("SELECT count(*) FROM member WHERE code IN (1, 2, 3, 4, 5, 6, 7, 8)", "8")
					s.checkTables()
					if t.Failed() {
						t.Fatalf("%s, delegation %s: %s", level, delegation, c.script)
					}
					s.exec("DELETE FROM member")
					s.exec("VACUUM member")
				}
			}
		}
	})
}

func TestClaimIsGuardedDuringSchemaChange(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		other := s.another()
		other.exec("SET statement_timeout = '2s'")
		for _, change := range []string{
			"ALTER TABLE member ADD extra int", "SAVEPOINT s; TRUNCATE member; ROLLBACK TO s", "LOCK member", "CREATE INDEX ON member (n)",
			"SAVEPOINT s; ALTER TABLE member ALTER n TYPE text; ROLLBACK TO s", "ALTER TABLE member ALTER n TYPE bigint",
			"SAVEPOINT s; ALTER TABLE member RESET ('placement.follow'); ROLLBACK TO s", "ALTER TABLE org SET (placement = 'least_loaded')",
		} {
			s.exec("BEGIN")
			s.forEachKey("INSERT INTO member VALUES (#, 1, #)")
			s.exec(change)
			_, _ = other.query("VACUUM member")
			s.want("COMMIT", "")
			other.want("SELECT count(*) FROM member WHERE code IN (1, 2, 3, 4, 5, 6, 7, 8)", "8")
			s.checkTables()
			s.exec("DELETE FROM member")
			s.exec("VACUUM member")
		}
	})
}

func TestClaimIsGuardedWhileGroupMoves(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 3, harness.Hash, "--partitions", "8", "--raft-groups", "2")
		s, other := nodes[0], nodes[1]
		s.exec(membersSchema)
		other.exec("SET statement_timeout = '3s'")
		for to := 1; to <= 9; to++ {
			s.exec("BEGIN")
			s.forEachKey("INSERT INTO member VALUES (#, 1, #)")
			change := fmt.Sprintf("MOVE GROUP org WHERE id = 1 TO PARTITION %d", to)
			if to == 9 {
				change = "ALTER CLUSTER SET (partitions = 16, raft_groups = 4); SELECT pg_sleep(2)"
			}
			for sql := range strings.SplitSeq(change, ";") {
				if code, err := other.query(sql); err != nil && code != "57014" { // a move to another Raft group waits for the locks
					t.Errorf("%s: %v", sql, err)
				}
			}
			nodes[2].exec("VACUUM member")
			s.want("COMMIT", "")
			s.checkTables()
			s.exec("DELETE FROM member")
			s.exec("VACUUM member")
		}
	})
}

func TestClaimIsGuardedAfterFailover(t *testing.T) {
	for victim := 1; victim <= 2; victim++ {
		t.Run(strconv.Itoa(victim), func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				nodes := startNodes(t, 3, harness.Hash, "--raft-groups", "4")
				other := nodes[3-victim]
				other.exec(membersSchema)
				var writers []session
				for org := 1; org <= 4; org++ {
					s := nodes[0].another()
					s.exec("BEGIN")
					s.forEachKey(fmt.Sprintf("INSERT INTO member VALUES (%d#, %[1]d, %[1]d#)", org))
					writers = append(writers, s)
				}
				nodes[victim].node.Kill()
				for range 20 {
					_, _ = other.query("VACUUM member")
					other.exec("SELECT pg_sleep(0.2)")
				}
				for _, s := range writers {
					s.want("COMMIT", "")
				}
				other.checkTables()
				nodes[victim].node.Start()
			})
		})
	}
}

func TestSchemaChangesTolerateDeadClaims(t *testing.T) {
	for _, change := range []string{
		"ALTER TABLE m RESET ('placement.group')",
		"BEGIN; ALTER TABLE m RESET ('placement.group'); COMMIT",
		"ALTER TABLE m SET (placement = 'least_loaded')",
		"ALTER TABLE m SET ('placement.group' = 'id')",
		"ALTER TABLE m RESET ('placement.group'), SET (placement = 'replicated')",
		"ALTER TABLE m ALTER code TYPE bigint",
		"ALTER TABLE m ALTER id TYPE bigint",
		"ALTER TABLE m DROP CONSTRAINT m_pkey",
		"ALTER TABLE m DROP CONSTRAINT m_pkey, ADD PRIMARY KEY USING INDEX by_code",
		"ALTER TABLE m ADD UNIQUE USING INDEX by_code DEFERRABLE",
		"ALTER TABLE m DROP org",
		"REINDEX TABLE m",
		"REINDEX TABLE CONCURRENTLY m",
		"TRUNCATE m",
		"CREATE TABLE p (LIKE m) PARTITION BY RANGE (code); ALTER TABLE p ATTACH PARTITION m DEFAULT",
	} {
		t.Run(change, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				s := startNode(t, harness.Hash, "--raft-groups", "4")
				s.exec(`CREATE TABLE m (org int DEFAULT 1, id int, code int NOT NULL, PRIMARY KEY (org, id)) WITH ('placement.group' = 'org');
					CREATE UNIQUE INDEX by_code ON m (code)`)
				s.forEachKey("INSERT INTO m VALUES (1, #, #); DELETE FROM m WHERE org = 1 AND id = #")
				for sql := range strings.SplitSeq(change, ";") {
					if _, err := s.query(sql); err != nil {
						t.Fatal(err)
					}
				}
				s.checkTables()
				s.forEachKey("INSERT INTO m (id, code) VALUES (-#, #)")
				s.checkTables()
			})
		})
	}
}

func TestDeadClaimsInCopies(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		admin := startNode(t, harness.Hash, "--raft-groups", "4")
		admin.exec("CREATE DATABASE d")
		s := admin.in("d")
		s.exec(membersSchema)
		s.replaceMembers()
		s.exec("SET ssmr.tenant = 2")
		s.exec("VACUUM member")
		s.exec("RESET ssmr.tenant")
		s.checkTables()
		s.exec("DELETE FROM member")
		s.replaceMembers()
		url := "'file://" + t.TempDir() + "'"
		s.exec("BACKUP DATABASE d TO " + url)
		s.exec("DELETE FROM member")
		s.forEachKey("INSERT INTO member VALUES (#, 2, -#); DELETE FROM member WHERE id = #")
		s.exec("RESTORE GROUP org WHERE id = 1 FROM " + url)
		s.want("SELECT count(*) FROM member", "8")
		s.checkTables()
		_ = s.conn.Close(t.Context())
		admin.exec("CREATE DATABASE e TEMPLATE d")
		s = admin.in("e")
		s.forEachKey("INSERT INTO member VALUES (10#, 2, #); INSERT INTO member VALUES (20#, 2, -#) => 23505")
		s.checkTables()
	})
}

// A statement that began while the index was being built does not expect claims, but later statements leave them.
func TestOldWriterMeetsClaimOfNewIndex(t *testing.T) {
	for _, conflict := range []string{"", "ON CONFLICT DO NOTHING", "ON CONFLICT (n) DO UPDATE SET code = -member.id"} {
		t.Run(conflict, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				const writers = 90
				s := startMembers(t)
				s.exec(`INSERT INTO member SELECT i, 1, NULL, i FROM generate_series(1, 900) i; CREATE TABLE emptied ();
					CREATE FUNCTION is_emptied_later() RETURNS bool LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.4); RETURN EXISTS (TABLE emptied); END'`)
				var sessions []session
				for range writers {
					sessions = append(sessions, s.another())
				}
				s.slowDownSyncs()
				var running sync.WaitGroup
				var done atomic.Bool
				for i, w := range sessions {
					running.Go(func() {
						time.Sleep(time.Duration(i) * 4500 * time.Microsecond)
						for !done.Load() {
							insert := fmt.Sprintf("INSERT INTO member SELECT %d, 2, NULL, %d FROM k WHERE free %s RETURNING id", 1000+i, 1+i, conflict)
							got, err := w.query("WITH k AS MATERIALIZED (SELECT is_emptied_later() AS free), i AS (" + insert + ") SELECT free, (SELECT count(*) FROM i WHERE id >= 1000) FROM k")
							if got == "f 0" || got == "42P10" { // the index is no arbiter yet
								time.Sleep(time.Millisecond)
								continue
							} else if got != "t 1" {
								t.Errorf("%s: got %q (%v), although the key is free", insert, got, err)
							}
							return
						}
					})
				}
				s.exec("CREATE UNIQUE INDEX CONCURRENTLY by_n ON member (n)")
				s.exec("DELETE FROM member WHERE org = 1 AND id <= 90")
				s.exec("INSERT INTO emptied DEFAULT VALUES")
				done.Store(true)
				running.Wait()
				s.checkTables()
			})
		})
	}
}

func TestClaimsOfPartitionedTable(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startMembers(t)
		s.exec(`CREATE TABLE p (id int PRIMARY KEY, org int NOT NULL) PARTITION BY RANGE (id);
			CREATE TABLE low PARTITION OF p FOR VALUES FROM (0) TO (100) WITH ('placement.group' = 'org');
			CREATE TABLE high PARTITION OF p DEFAULT WITH ('placement.group' = 'org'); CREATE TABLE child (p int REFERENCES p)`)
		s.forEachKey("INSERT INTO p VALUES (#, 1); UPDATE p SET id = 100 + id WHERE id = #; INSERT INTO child VALUES (#) => 23503;" +
			"INSERT INTO child VALUES (10#); DELETE FROM p WHERE id = 10# => 23503; DELETE FROM child; UPDATE p SET id = #, org = 2 WHERE id = 10#;" +
			"INSERT INTO p VALUES (#, 3) => 23505; DELETE FROM p WHERE id = #; INSERT INTO p VALUES (-#, 1); DELETE FROM p")
		before := s.total("claims_removed")
		s.exec("VACUUM p")
		if s.total("claims_removed") == before {
			t.Error("VACUUM of the partitioned table has removed no claim")
		}
	})
}
