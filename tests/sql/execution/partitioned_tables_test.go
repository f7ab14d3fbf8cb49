package execution

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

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

func TestConfinedSessionRejectsUnplacedParent(t *testing.T) {
	testcluster.Run(t, testConfinedSessionRejectsUnplacedParent)
}

func testConfinedSessionRejectsUnplacedParent(t *testing.T) {
	s := startNode(t)
	s.exec(`CREATE TABLE org (id int PRIMARY KEY);
		CREATE TABLE t (org int NOT NULL REFERENCES org, k int PRIMARY KEY) PARTITION BY LIST (k);
		CREATE TABLE a PARTITION OF t DEFAULT;
		INSERT INTO org VALUES (1), (2); INSERT INTO t VALUES (1, 1), (2, 2)`)
	s.exec("APPLY PLACEMENT ADVICE FOR org")
	s.exec("SET ssmr.tenant = 1")
	s.want("SELECT k FROM a", "1")
	s.want("SELECT k FROM t", "0A000")
}
