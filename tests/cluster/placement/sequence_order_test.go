//go:build cluster

package placement

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// startSessions starts a cluster with default settings, and connects to each node.
func startSessions(t *testing.T, nodes int) (c *testcluster.Cluster, sessions []keySession) {
	c = testcluster.Start(t, nodes)
	for _, n := range c.Nodes {
		sessions = append(sessions, keySession{t, harness.Connect(t, n)})
	}
	return c, sessions
}

func (s keySession) copyFrom(sql, data string) {
	s.Helper()
	if err := harness.CopyFrom(harness.StepContext(s), s.conn.PgConn(), strings.NewReader(data), sql); err != nil {
		s.Fatalf("%s: %v", sql, err)
	}
}

// TestLaterRowsHaveHigherIDs inserts through random nodes, one statement after the other.
func TestLaterRowsHaveHigherIDs(t *testing.T) { testcluster.Run(t, testLaterRowsHaveHigherIDs) }

func testLaterRowsHaveHigherIDs(t *testing.T) {
	_, sessions := startSessions(t, 6)
	s := sessions[0]
	s.exec("CREATE TABLE t (id bigserial PRIMARY KEY, step int)")
	s.exec("CREATE FUNCTION add(n int) RETURNS void LANGUAGE plpgsql AS 'BEGIN INSERT INTO t (step) VALUES (n); END'")
	single := []string{
		"INSERT INTO t (step) VALUES (%d)",
		"INSERT INTO t VALUES (nextval('t_id_seq'), %d)",
		"BEGIN; INSERT INTO t (step) VALUES (%d); COMMIT",
		"SELECT add(%d)",
	}
	bulk := []string{
		"INSERT INTO t (step) SELECT %d FROM generate_series(1, 20)",
		"INSERT INTO t SELECT nextval('t_id_seq'), %d FROM generate_series(1, 20)",
		"UPDATE t SET id = nextval('t_id_seq'), step = %[1]d WHERE step = %[1]d - 1",
	}
	random := rand.New(rand.NewPCG(1, 2))
	for step := 1; step <= 200; step++ {
		sessions[random.IntN(6)].exec(single[random.IntN(len(single))], step)
	}
	s.want("SELECT count(*) FROM t WHERE id = step", "200")
	sessions[5].want("SELECT last_value FROM t_id_seq", "200")

	forms := append(bulk, single...)
	for step := 201; step <= 500; step++ {
		s := sessions[random.IntN(6)]
		if i := random.IntN(len(forms) + 1); i < len(forms) {
			s.exec(forms[i], step)
		} else {
			s.copyFrom("COPY t (step) FROM STDIN", strings.Repeat(fmt.Sprintln(step), 20))
		}
	}
	s.want("SELECT count(*) FROM (SELECT step < lag(step) OVER (ORDER BY id) AS older FROM t) w WHERE older", "0")
}

// TestIDFollowsLockedRow checks that a statement's values also follow those of a transaction for which it has waited.
func TestIDFollowsLockedRow(t *testing.T) { testcluster.Run(t, testIDFollowsLockedRow) }

func testIDFollowsLockedRow(t *testing.T) {
	_, sessions := startSessions(t, 3)
	a, b := sessions[1], sessions[2]
	a.exec("CREATE TABLE account (id int PRIMARY KEY, version bigint); INSERT INTO account VALUES (1, 0); CREATE SEQUENCE versions")
	a.exec(`CREATE FUNCTION bump() RETURNS bigint LANGUAGE plpgsql AS $$ BEGIN
		PERFORM count(nextval('versions')) FROM generate_series(1, 100);
		PERFORM FROM account FOR UPDATE;
		RETURN nextval('versions') - (SELECT version FROM account);
		END $$`)
	b.exec("BEGIN; SELECT FROM account FOR UPDATE")
	committed := make(chan error)
	go func() {
		time.Sleep(100 * time.Millisecond) // in virtual time, bump is waiting by then
		_, err := b.conn.Exec(t.Context(), "UPDATE account SET version = nextval('versions'); COMMIT")
		committed <- err
	}()
	a.want("SELECT bump()", "1")
	if err := <-committed; err != nil {
		t.Fatal(err)
	}
}

// TestSequenceRoundTrips checks in virtual time which statements avoid a round trip for each value.
func TestSequenceRoundTrips(t *testing.T) { testcluster.Run(t, testSequenceRoundTrips) }

func testSequenceRoundTrips(t *testing.T) {
	const roundTrip, rows = time.Millisecond, 5000
	c, sessions := startSessions(t, 3)
	sessions[0].exec("CREATE TABLE t (id bigserial PRIMARY KEY, n bigint); CREATE SEQUENCE plain; CREATE SEQUENCE cached CACHE 100")
	c.Network.SetRoundTrip(roundTrip)
	for i, s := range sessions {
		s.exec("TRUNCATE t")
		for _, sql := range []string{
			"SELECT count(nextval('plain')) FROM generate_series(1, %d)",
			"INSERT INTO t (n) SELECT generate_series(1, %d)",
			"UPDATE t SET n = nextval('plain') WHERE n <= %d",
			"INSERT INTO t SELECT nextval('t_id_seq'), generate_series(1, %d)",
			"ALTER TABLE t ADD COLUMN added bigint DEFAULT nextval('plain') + %d; ALTER TABLE t DROP COLUMN added",
			"DO 'BEGIN FOR i IN 1..%d LOOP PERFORM nextval(''cached''); END LOOP; END'",
			"COPY",
		} {
			began := time.Now()
			if sql == "COPY" {
				s.copyFrom("COPY t (n) FROM STDIN", strings.Repeat("1\n", rows))
			} else {
				s.exec(sql, rows)
			}
			if trips := time.Since(began) / roundTrip; trips > rows/5 {
				t.Errorf("node %d: %s took %d round trips for %d rows", i+1, sql, trips, rows)
			}
		}
	}
}

// TestAdviceKeepsOrderOfIDs inserts through random nodes after the advice has made the keys local.
func TestAdviceKeepsOrderOfIDs(t *testing.T) { testcluster.Run(t, testAdviceKeepsOrderOfIDs) }

func testAdviceKeepsOrderOfIDs(t *testing.T) {
	_, sessions := startSessions(t, 6)
	s := sessions[0]
	s.exec(`CREATE TABLE tenant (id int PRIMARY KEY); INSERT INTO tenant SELECT generate_series(1, 20);
		CREATE TABLE task (id bigserial PRIMARY KEY, tenant_id int NOT NULL REFERENCES tenant, step int)`)
	s.exec("APPLY PLACEMENT ADVICE FOR tenant")
	s.want("SELECT reloptions::text FROM pg_class WHERE relname = 'task_id_seq'", "{local_to_group=true}")
	random := rand.New(rand.NewPCG(1, 2))
	for step := range 300 {
		sessions[random.IntN(6)].exec("INSERT INTO task (tenant_id, step) SELECT %d, %d FROM generate_series(1, %d)", 1+random.IntN(20), step, 1+step%3)
		sessions[random.IntN(6)].exec("INSERT INTO task (tenant_id, step) VALUES (%d, %d)", 1+random.IntN(20), step)
	}
	s.want("SELECT count(*) FROM (SELECT step < lag(step) OVER (ORDER BY id) AS older FROM task) w WHERE older", "0")
	s.want("SELECT max(id) < 4 * count(*) * (SELECT count(*) FROM ssmr.partitions) FROM task", "true")
}
