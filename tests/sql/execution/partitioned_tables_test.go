package execution

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// startNodes starts a cluster, and opens a session on each node.
func startNodes(t *testing.T, n int, args ...string) (list []session) {
	for _, node := range testcluster.Start(t, n, args...).Nodes {
		list = append(list, session{T: t, node: node}.another())
	}
	return list
}

func TestCachedPlansFollowAttachAndDetach(t *testing.T) {
	testcluster.Run(t, testCachedPlansFollowAttachAndDetach)
}

func testCachedPlansFollowAttachAndDetach(t *testing.T) {
	nodes := startNodes(t, 3, harness.Hash, "--partitions", "2")
	admin := nodes[0]
	admin.exec(`CREATE TABLE t (k int PRIMARY KEY) PARTITION BY RANGE (k);
		CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (10);
		CREATE TABLE mid PARTITION OF t FOR VALUES FROM (10) TO (30) PARTITION BY LIST (k);
		CREATE TABLE leaf (k int PRIMARY KEY); INSERT INTO t VALUES (1); INSERT INTO leaf VALUES (11)`)
	for _, s := range nodes {
		s.exec("PREPARE one (int) AS SELECT count(*) FROM t WHERE k = $1")
	}
	for range 3 {
		for _, s := range nodes {
			s.want("EXECUTE one (11)", "0")
			s.want("SELECT count(*) FROM t", "1")
			s.want("DELETE FROM t WHERE k = 11 RETURNING k", "")
			s.want("INSERT INTO t VALUES (12)", "23514")
		}
		admin.exec("ALTER TABLE mid ATTACH PARTITION leaf FOR VALUES IN (11, 12)")
		for _, s := range nodes {
			s.want("INSERT INTO leaf VALUES (13)", "23514")
			s.want("EXECUTE one (11)", "1")
			s.want("SELECT count(*) FROM t", "2")
			s.exec("INSERT INTO t VALUES (12); DELETE FROM leaf WHERE k = 12")
		}
		admin.exec("ALTER TABLE mid DETACH PARTITION leaf")
	}
}

// Writers move rows between keys, and write to the subtables directly, while a subtable comes and goes.
func TestRowsStayWithinBounds(t *testing.T) { testcluster.Run(t, testRowsStayWithinBounds) }

func testRowsStayWithinBounds(t *testing.T) {
	nodes := startNodes(t, 3, harness.Hash, "--partitions", "2")
	admin := nodes[0].another()
	admin.exec(`CREATE TABLE t (id int, k int) PARTITION BY LIST (k); CREATE TABLE zero PARTITION OF t FOR VALUES IN (0);
		CREATE TABLE rest PARTITION OF t DEFAULT; CREATE TABLE one (id int, k int)`)
	var stop atomic.Bool
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop.Store(true)
	for i, s := range nodes {
		s.slowDownSyncs()
		writers.Go(func() {
			writes := []string{"INSERT INTO t VALUES (%d, 1)", "INSERT INTO one VALUES (%d, 2)", "INSERT INTO rest VALUES (%d, 1)",
				"UPDATE t SET k = (k + 1) %% 3 WHERE id = %d"}
			for n := i; !stop.Load(); n++ {
				sql := fmt.Sprintf(writes[n%len(writes)], i)
				if code, err := s.query(sql); err != nil && code != "23514" && code != "40P01" && code != "40001" {
					t.Errorf("%s: %v", sql, err)
				}
				s.exec("SELECT pg_sleep(0.1)")
			}
		})
	}
	for attached, tries := 0, 0; attached < 8; tries++ {
		if tries == 200 {
			t.Fatalf("only %d of %d attempts to attach succeeded", attached, tries)
		}
		_, _ = admin.query("DELETE FROM one; DELETE FROM t") // a deadlock only makes the next statement fail
		if code, err := admin.query("ALTER TABLE t ATTACH PARTITION one FOR VALUES IN (1)"); code == "23514" || code == "40P01" {
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		attached++
		admin.exec("SELECT pg_sleep(0.3)")
		admin.want("SELECT k + 0 FROM one WHERE k + 0 <> 1 UNION ALL SELECT k + 0 FROM rest WHERE k + 0 < 2", "")
		for code := "40P01"; code == "40P01"; {
			code, _ = admin.query("ALTER TABLE t DETACH PARTITION one")
		}
	}
}

// An update that waits for a row finds it in the subtable that it has moved to.
func TestConcurrentRowMovement(t *testing.T) { testcluster.Run(t, testConcurrentRowMovement) }

func testConcurrentRowMovement(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "2")
	s.slowDownSyncs()
	s.exec(`CREATE TABLE t (id int, n int, PRIMARY KEY (id, n)) PARTITION BY HASH (n);
		CREATE TABLE a PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER 0);
		CREATE TABLE b PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER 1); INSERT INTO t VALUES (1, 0)`)
	var updates atomic.Int64
	var writers sync.WaitGroup
	for range 4 {
		w := s.another()
		writers.Go(func() {
			for range 15 {
				switch got, err := w.query("UPDATE t SET n = n + 1 WHERE id = 1 RETURNING id"); got {
				case "1":
					updates.Add(1)
				case "40001":
				default:
					t.Errorf("the update returned %q (%v), want 1 or 40001", got, err)
				}
			}
		})
	}
	writers.Wait()
	s.want("SELECT n FROM t", fmt.Sprint(updates.Load()))
}

func TestSkipLockedOverSubtables(t *testing.T) { testcluster.Run(t, testSkipLockedOverSubtables) }

func testSkipLockedOverSubtables(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "2")
	s.exec(`CREATE TABLE job (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE odd PARTITION OF job FOR VALUES IN (1, 3);
		CREATE TABLE even PARTITION OF job DEFAULT; INSERT INTO job SELECT generate_series(1, 4)`)
	for _, want := range []string{"1", "2", "3", "4", ""} {
		s.another().want("BEGIN; SELECT id FROM job ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED", want)
	}
}

func TestSubtablesShareTenants(t *testing.T) { testcluster.Run(t, testSubtablesShareTenants) }

func testSubtablesShareTenants(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "2")
	s.exec(`CREATE TABLE t (tenant text, k int, PRIMARY KEY (tenant, k)) PARTITION BY LIST (k)
			WITH ('placement.group' = 'tenant', 'placement.group_name' = 'tenant');
		CREATE TABLE a PARTITION OF t FOR VALUES IN (1); CREATE TABLE b PARTITION OF t DEFAULT;
		INSERT INTO t VALUES ('x', 1), ('x', 2), ('y', 1), ('y', 2)`)
	for _, to := range []string{"1", "2"} {
		s.exec("MOVE GROUP tenant WHERE tenant = 'x' TO PARTITION " + to)
		s.want("SELECT _partition FROM t WHERE tenant = 'x'", to+","+to)
	}
	s.exec("SET ssmr.tenant = 'x'")
	s.want("SELECT * FROM t ORDER BY k", "x 1,x 2")
	s.want("INSERT INTO t VALUES ('y', 3)", "42501")
	s.want("UPDATE t SET tenant = 'y', k = 4 WHERE k = 1", "42501")
	s.want("UPDATE t SET k = 5 WHERE k = 1 RETURNING *", "x 5")
	s.exec("DELETE FROM t; RESET ssmr.tenant")
	s.want("SELECT * FROM t ORDER BY k", "y 1,y 2")
}

// wantSubtables checks which tables with the prefix "sub_" the plan of a statement reads.
func (s session) wantSubtables(sql, want string) {
	s.Helper()
	names := regexp.MustCompile(`sub_[a-z]+`).FindAllString(s.exec("EXPLAIN "+sql), -1)
	slices.Sort(names)
	if got := strings.Join(slices.Compact(names), " "); got != want {
		s.Errorf("%s reads %q, want %q", sql, got, want)
	}
}

func TestPruningByTime(t *testing.T) {
	for _, typ := range []string{"timestamptz", "timestamp", "date"} {
		t.Run(typ, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				s := startNodes(t, 3, harness.Hash, "--partitions", "2")[2]
				s.exec(`CREATE TABLE t (at ` + typ + `) PARTITION BY RANGE (at);
					CREATE TABLE sub_old PARTITION OF t FOR VALUES FROM (MINVALUE) TO (current_date - 5);
					CREATE TABLE sub_new PARTITION OF t FOR VALUES FROM (current_date - 5) TO (MAXVALUE);
					INSERT INTO t VALUES (current_date - 9), (current_date)`)
				for _, value := range []string{"now() - interval '1 day'", "current_date", "current_date - interval '1 day'"} {
					s.wantSubtables("SELECT * FROM t WHERE at >= "+value, "sub_new")
					s.want("SELECT count(*) FROM t WHERE at >= "+value, "1")
				}
				s.wantSubtables("DELETE FROM t WHERE at < now() - interval '8 days'", "sub_old")
				s.wantSubtables("SELECT * FROM t WHERE at > clock_timestamp()", "sub_new sub_old")
			})
		})
	}
}

func TestCachedPlansPruneAgain(t *testing.T) { testcluster.Run(t, testCachedPlansPruneAgain) }

func testCachedPlansPruneAgain(t *testing.T) {
	s := startNodes(t, 3, harness.Hash, "--partitions", "2")[2]
	s.exec(`CREATE TABLE t (at timestamptz, name text) PARTITION BY RANGE (at);
		CREATE TABLE sub_a PARTITION OF t FOR VALUES FROM (MINVALUE) TO (now() + interval '20 s');
		CREATE TABLE sub_b PARTITION OF t FOR VALUES FROM (now() + interval '20 s') TO (MAXVALUE);
		INSERT INTO t VALUES (now() - interval '1 s', 'a'), (now() + interval '20 s', 'b')`)
	const past = "SELECT name FROM t WHERE at <= now() ORDER BY at"
	s.exec("PREPARE past AS " + past)
	for _, want := range []string{"a", "a", "a,b"} {
		for range 3 {
			s.want(past, want)
			s.want("EXECUTE past", want)
		}
		s.exec("SELECT pg_sleep(11)")
	}
	const chosen = "SELECT name FROM t WHERE at = current_setting('app.at')::timestamptz"
	for _, name := range []string{"a", "b", "a", "b"} {
		s.exec("SELECT set_config('app.at', at::text, false) FROM t WHERE name = '" + name + "'")
		s.want(chosen, name)
		s.wantSubtables(chosen, "sub_"+name)
	}
}

// DETACH PARTITION CONCURRENTLY waits for a long transaction, and lets other sessions use the table meanwhile.
func TestDetachConcurrently(t *testing.T) { testcluster.Run(t, testDetachConcurrently) }

func testDetachConcurrently(t *testing.T) {
	nodes := startNodes(t, 3, harness.Hash, "--partitions", "2")
	admin, long, client := nodes[0], nodes[1], nodes[2]
	admin.exec(`CREATE TABLE t (k int) PARTITION BY LIST (k); CREATE TABLE a PARTITION OF t FOR VALUES IN (1);
		CREATE TABLE b PARTITION OF t FOR VALUES IN (2)`)
	client.exec("SET lock_timeout = '500ms'")
	for _, table := range []string{"t", "a"} {
		long.exec("BEGIN; INSERT INTO " + table + " VALUES (1)")
		done := admin.start("ALTER TABLE t DETACH PARTITION a CONCURRENTLY")
		for range 10 {
			client.exec("SELECT pg_sleep(0.3)")
			client.want("INSERT INTO t VALUES (2) RETURNING k", "2")
			client.want("SELECT count(*) FROM pg_inherits", "2")
		}
		long.exec("COMMIT")
		if got := <-done; got != "" {
			t.Fatalf("DETACH returned %s", got)
		}
		client.want("SELECT k FROM t WHERE k = 1", "")
		client.want("DELETE FROM a RETURNING k", "1")
		admin.exec("ALTER TABLE t ATTACH PARTITION a FOR VALUES IN (1)")
	}
}

// An insert that references a row of a subtable and the removal of that subtable must not both succeed.
func TestReferencesRaceWithDetach(t *testing.T) {
	for name, remove := range map[string]string{
		"detach":       "ALTER TABLE parent DETACH PARTITION leaf",
		"concurrently": "ALTER TABLE parent DETACH PARTITION leaf CONCURRENTLY",
		"drop":         "ALTER TABLE parent DETACH PARTITION leaf; DROP TABLE leaf",
		"branch":       "ALTER TABLE root DETACH PARTITION parent",
	} {
		t.Run(name, func(t *testing.T) { testcluster.Run(t, func(t *testing.T) { raceWithDetach(t, remove) }) })
	}
}

func raceWithDetach(t *testing.T, remove string) {
	nodes := startNodes(t, 3, harness.Hash, "--partitions", "2")
	admin := nodes[0]
	for _, s := range nodes {
		s.slowDownSyncs()
	}
	admin.exec(`CREATE TABLE root (id int PRIMARY KEY) PARTITION BY RANGE (id);
		CREATE TABLE parent PARTITION OF root FOR VALUES FROM (0) TO (10) PARTITION BY LIST (id);
		CREATE TABLE child (id int REFERENCES root DEFERRABLE)`)
	inserts := []string{
		"INSERT INTO child VALUES (1)",
		"BEGIN; INSERT INTO child VALUES (1); SELECT pg_sleep(0.1); COMMIT",
		"BEGIN; SET CONSTRAINTS ALL DEFERRED; INSERT INTO child VALUES (1); SELECT pg_sleep(0.1); COMMIT",
		"BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM child; SELECT pg_sleep(0.1); INSERT INTO child VALUES (1); COMMIT",
	}
	wins := map[bool]int{}
	for round := range 6 * len(inserts) {
		if admin.exec("SELECT count(*) FROM root") == "0" {
			if admin.exec("SELECT relispartition FROM pg_class WHERE relname = 'parent'") == "f" {
				admin.exec("ALTER TABLE root ATTACH PARTITION parent FOR VALUES FROM (0) TO (10)")
			} else {
				admin.exec("DROP TABLE IF EXISTS leaf; CREATE TABLE leaf PARTITION OF parent FOR VALUES IN (1); INSERT INTO root VALUES (1)")
			}
		}
		writer, insert := nodes[1+round%3%2], inserts[round%len(inserts)]
		writer.exec("SELECT FROM root")
		lead := round/len(inserts)*2 - 5 // by how many steps the removal starts earlier
		var inserted, removed string
		after := func(s session, steps int, sql string, result *string) {
			time.Sleep(time.Duration(max(steps, 0)*steps) * 5 * time.Millisecond)
			*result, _ = s.query(sql)
		}
		var both sync.WaitGroup
		both.Go(func() { after(writer, lead, insert, &inserted) })
		both.Go(func() { after(admin, -lead, remove, &removed) })
		both.Wait()
		writer.exec("ROLLBACK")
		expected := []string{"", "23503", "40001", "40P01"}
		if inserted == "" && removed == "" || !slices.Contains(expected, inserted) || !slices.Contains(expected, removed) {
			t.Fatalf("round %d: %s returned %q, and the removal %q; want at most one to succeed", round, insert, inserted, removed)
		}
		wins[removed == ""]++
		admin.want("SELECT id FROM child EXCEPT SELECT id FROM root", "")
		if removed != "" {
			admin.want("DROP TABLE leaf", "2BP01")
		}
		admin.exec("DELETE FROM child")
	}
	if wins[true] == 0 || wins[false] == 0 {
		t.Errorf("the removal succeeded %d times and failed %d times: the test has little coverage", wins[true], wins[false])
	}
}

func TestCascadeToFreedKeyMovesNoRow(t *testing.T) {
	testcluster.Run(t, testCascadeToFreedKeyMovesNoRow)
}

func testCascadeToFreedKeyMovesNoRow(t *testing.T) {
	s := startNode(t)
	s.exec(`CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent VALUES (1), (2);
		CREATE TABLE t (k int REFERENCES parent ON UPDATE CASCADE) PARTITION BY LIST (k);
		CREATE TABLE two PARTITION OF t FOR VALUES IN (2); CREATE TABLE rest PARTITION OF t DEFAULT; INSERT INTO t VALUES (1), (2)`)
	s.want("UPDATE parent SET id = id - 1", "0A000")
	s.want("UPDATE parent SET id = id + 2; SELECT k FROM rest ORDER BY k", "3,4")
}
