//go:build cluster

package scaleout

import (
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// A database whose tables have the policy auto needs only its own Raft group and the oracle.
func TestUnavailableRaftGroupAffectsOnlyItsTables(t *testing.T) {
	testcluster.Run(t, testUnavailableRaftGroupAffectsOnlyItsTables)
}

func testUnavailableRaftGroupAffectsOnlyItsTables(t *testing.T) {
	c := testcluster.Start(t, 6, "--timing-leader-wait", "3s")
	conn := harness.Connect(t, c.Nodes[0])
	harness.MustExec(t, conn, "CREATE DATABASE other")
	inOther := func(cfg *pgx.ConnConfig) { cfg.Database = "other" }
	harness.MustExec(t, harness.Connect(t, c.Nodes[0], inOther), "CREATE TABLE spread (id int PRIMARY KEY) WITH (placement = 'hash')")
	backup := "'file://" + t.TempDir() + "'"
	harness.MustExec(t, conn, "CREATE TABLE saved AS SELECT 1 n")
	harness.MustExec(t, conn, "BACKUP DATABASE postgres TO "+backup)
	var needed []string
	must(t, conn.QueryRow(t.Context(), "SELECT replicas FROM ssmr.raft_groups WHERE raft_group = 0 AND 1 = ANY (partitions)").Scan(&needed))
	var survivor *harness.Node
	for _, n := range c.Nodes {
		if slices.Contains(needed, n.Name) {
			survivor = n
		} else {
			n.Kill()
		}
	}
	conn, other := harness.Connect(t, survivor), harness.Connect(t, survivor, inOther)
	poll.Until(t, "a scan of all partitions fails", func() bool {
		_, err := other.Exec(harness.StepContext(t), "TABLE spread")
		return harness.SQLState(err) == "57P03"
	})
	for _, sql := range []string{
		"CREATE TABLE author (id serial PRIMARY KEY, email text UNIQUE)",
		"BEGIN; CREATE TABLE post (id serial PRIMARY KEY, author int REFERENCES author); INSERT INTO author VALUES (0, 'a'); COMMIT",
		"INSERT INTO author (email) SELECT g::text FROM generate_series(1, 20000) g",
		"INSERT INTO post (author) SELECT id FROM author WHERE id < 100",
		"CREATE INDEX ON post (author)",
		"CREATE UNIQUE INDEX CONCURRENTLY ON post (author, id)",
		"ALTER TABLE post ADD CHECK (id > 0), ADD COLUMN n int",
		"ALTER TABLE post ALTER COLUMN id TYPE bigint",
		"CREATE VIEW joined AS SELECT email FROM post p JOIN author a ON a.id = p.author",
		"CREATE FUNCTION posts() RETURNS bigint STABLE LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT count(*) FROM joined); END'",
		"SELECT posts() FROM joined",
		"BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE joined; COMMIT",
		"ANALYZE post",
		"BEGIN; LOCK post; UPDATE post SET n = 1; SELECT * FROM author WHERE email = '7' FOR UPDATE; COMMIT",
		"BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE joined; DELETE FROM post WHERE n = 2; COMMIT",
		"SELECT * FROM ssmr.check_table('post')",
		"TRUNCATE post",
		"DROP TABLE post CASCADE",
	} {
		harness.MustExec(t, conn, sql)
	}
	awaitReadiness(t, survivor, "ok")
	for _, name := range []string{"first", "second"} { // the lightest Raft groups are the unavailable ones
		harness.MustExec(t, conn, "CREATE DATABASE "+name)
		harness.MustExec(t, harness.Connect(t, survivor, func(cfg *pgx.ConnConfig) { cfg.Database = name }), "CREATE TABLE t AS SELECT 1 n")
	}
	harness.MustExec(t, conn, "RESTORE DATABASE postgres AS restored FROM "+backup)
	harness.MustExec(t, harness.Connect(t, survivor, func(cfg *pgx.ConnConfig) { cfg.Database = "restored" }), "UPDATE saved SET n = 2")
	for i := range 70 { // more than the jobs on spread tables that the oracle admits
		harness.MustExec(t, conn, fmt.Sprintf("BEGIN; CREATE TEMP TABLE t%d ON COMMIT DROP AS SELECT 1 n; COMMIT", i))
	}
}

// Open transactions keep their snapshots and their own writes while the database gets another partition. A row that was pinned
// at its home stays behind.
func TestTransactionsOutlastTheMoveOfTheirDatabase(t *testing.T) {
	testcluster.Run(t, testTransactionsOutlastTheMoveOfTheirDatabase)
}

func testTransactionsOutlastTheMoveOfTheirDatabase(t *testing.T) {
	c := testcluster.Start(t, 4, "--partitions", "1")
	admin := harness.Connect(t, c.Nodes[0])
	harness.MustExec(t, admin, `CREATE TABLE item (id int PRIMARY KEY, code int UNIQUE, n int DEFAULT 0); CREATE TABLE kept (id int PRIMARY KEY);
		INSERT INTO item SELECT g, g FROM generate_series(1, 10) g; INSERT INTO kept VALUES (1), (2); MOVE kept WHERE id = 1 TO PARTITION 1`)
	var open []*pgx.Conn
	for i, level := range []string{"READ COMMITTED", "REPEATABLE READ"} {
		open = append(open, harness.Connect(t, c.Nodes[1+i]))
		harness.MustExec(t, open[i], fmt.Sprintf("BEGIN ISOLATION LEVEL %s; INSERT INTO item VALUES (%[2]d, %[2]d)", level, 20+i))
	}
	harness.MustExec(t, admin, "MOVE DATABASE postgres TO NODE n4")
	for i, conn := range open {
		harness.MustExec(t, conn, fmt.Sprintf("INSERT INTO item VALUES (%[1]d, %[1]d); UPDATE item SET n = 1 WHERE id > 10", 30+i))
		wantAnswer(t, conn, "SELECT count(*) + 100 * sum(n) FROM item", 212)
		wantAnswer(t, conn, "SELECT count(*) FROM kept", 2)
	}
	for _, conn := range open {
		harness.MustExec(t, conn, "COMMIT")
	}
	wantAnswer(t, admin, "SELECT sum(n) FROM item WHERE _partition = 2", 4)
	awaitAnswer(t, c.Nodes[0], "SELECT string_agg(_partition::text, ' ' ORDER BY id) FROM kept", "1 2")
}
