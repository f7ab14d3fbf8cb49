//go:build integration

package migration

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

const partitionedSchema = `SET ROLE app; CREATE TABLE event (day int PRIMARY KEY, n int) PARTITION BY RANGE (day); CREATE INDEX ON event (n);
	CREATE TABLE early PARTITION OF event FOR VALUES FROM (0) TO (10);
	CREATE TABLE later PARTITION OF event FOR VALUES FROM (10) TO (20) PARTITION BY LIST (day);
	CREATE TABLE rest PARTITION OF later DEFAULT;
	INSERT INTO event VALUES (1), (11);`

const newPartition = "CREATE TABLE future PARTITION OF event FOR VALUES FROM (20) TO (30);"

func testSkipPartitions(t *testing.T, p pair) {
	p.source.run(`CREATE TABLE note (day int PRIMARY KEY REFERENCES event); INSERT INTO note VALUES (11);
		CREATE TABLE base (fee money); CREATE TABLE derived () INHERITS (base)`)
	contains(t, p.Run(0, "check", "--skip", "event", "--skip", "base"), "checked 1 table ",
		"skipping TABLE public.rest\n", "skipping TABLE public.derived\n", "skipping FK CONSTRAINT public.note")
	run := p.follow("--skip", "rest", "--skip", "base", "--skip", "INDEX public.event_n_idx *")
	contains(t, run.Log(100), "skipping FK CONSTRAINT public.note", "skipping INDEX public.early_n_idx")
	p.source.run("INSERT INTO event VALUES (2), (12); INSERT INTO derived VALUES (1)")
	contains(t, p.Run(0, "cutover", "--yes"), "2 tables with 3 rows")
	p.target.expect("app", "SELECT day FROM event ORDER BY 1", "1\n2")
}

// expectSamePartitions waits until the target has the rows of the source's table event. It then compares their partitions.
func (p pair) expectSamePartitions() {
	p.t.Helper()
	const rows = "SELECT tableoid::regclass, * FROM event ORDER BY day"
	p.target.await(rows, p.source.run(rows))
	const schema = `SELECT relname::text COLLATE "C", relispartition, coalesce(relacl, acldefault('r', relowner)), pg_get_userbyid(relowner), obj_description(c.oid, 'pg_class'),
		(SELECT inhparent::regclass FROM pg_inherits WHERE inhrelid = c.oid), (SELECT indisvalid FROM pg_index WHERE indexrelid = c.oid),
		(SELECT tgenabled FROM pg_trigger WHERE tgrelid = c.oid AND tgname = 'same')
		FROM pg_class c WHERE relnamespace = 'public'::regnamespace ORDER BY 1`
	p.target.await(schema, p.source.run(schema))
}

// testPartitionChange changes the source's partitions during the migration.
func testPartitionChange(t *testing.T, p pair) {
	p.source.run(`ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO readers; SET ROLE app;
		CREATE TABLE note (day int PRIMARY KEY REFERENCES event); CREATE TABLE kind (n int PRIMARY KEY); INSERT INTO kind VALUES (1);
		CREATE TRIGGER same BEFORE UPDATE ON event FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()`)
	run := p.follow()
	for _, change := range []string{
		"BEGIN;" + newPartition + "INSERT INTO event VALUES (21); INSERT INTO note VALUES (21); COMMIT",
		"INSERT INTO event VALUES (22), (15); UPDATE event SET day = 23 WHERE day = 1",
		// Like pg_partman, move rows from the default partition to a new one.
		`BEGIN; CREATE TABLE mid (LIKE event INCLUDING ALL, FOREIGN KEY (n) REFERENCES kind); GRANT INSERT ON mid TO ann; COMMENT ON TABLE mid IS 'moved';
			WITH moved AS (DELETE FROM rest WHERE day = 15 RETURNING *) INSERT INTO mid TABLE moved;
			ALTER TABLE later ATTACH PARTITION mid FOR VALUES IN (15); ALTER TABLE mid DISABLE TRIGGER same; COMMIT`,
		`BEGIN; CREATE TABLE far PARTITION OF event FOR VALUES FROM (30) TO (40) PARTITION BY LIST (day);
			CREATE TABLE far_rest PARTITION OF far DEFAULT; INSERT INTO event VALUES (31); COMMIT`,
		"BEGIN; INSERT INTO event VALUES (32); ALTER TABLE event DETACH PARTITION far; DROP TABLE far; COMMIT",
		"ALTER TABLE event DETACH PARTITION early; INSERT INTO early VALUES (2)",
		"ALTER TABLE event ATTACH PARTITION early FOR VALUES FROM (0) TO (10)",
		"DELETE FROM note; ALTER TABLE event DETACH PARTITION future",
		"DROP TABLE future",
		// The dump is the same afterwards, but the new table is not published.
		"BEGIN; ALTER TABLE later DETACH PARTITION rest; DROP TABLE rest; CREATE TABLE rest PARTITION OF later DEFAULT; INSERT INTO event VALUES (12); COMMIT",
	} {
		p.source.as("app", change)
		p.expectSamePartitions()
	}
	contains(t, run.Log(200), "created TABLE public.future", "replaced TABLE public.early", "dropped TABLE public.future")

	// An open transaction delays the snapshot of a new partition. The TRUNCATE is applied after the copy, and must not cascade to it.
	gate := p.source.connect("app")
	harness.MustExec(t, gate, "BEGIN; SELECT txid_current()")
	p.source.as("app", "CREATE TABLE slow PARTITION OF event (FOREIGN KEY (n) REFERENCES kind) FOR VALUES FROM (40) TO (50)")
	run.WaitLog("created TABLE public.slow")
	p.source.as("app", "TRUNCATE kind CASCADE; INSERT INTO kind VALUES (1); INSERT INTO event VALUES (41, 1)")
	harness.MustExec(t, gate, "COMMIT")
	p.source.as("app", "INSERT INTO kind VALUES (2)")
	p.target.await("SELECT count(*) FROM kind", "2")
	p.expectSamePartitions()

	// A partition that fails the check stops the command before it is published.
	p.source.as("app", "BEGIN;"+newPartition+"ALTER TABLE future REPLICA IDENTITY NOTHING; INSERT INTO event VALUES (24); COMMIT")
	p.expectExit(run, 1, "TABLE public.future: it has no usable replica identity", "It keeps the other tables")
	p.source.as("app", "UPDATE event SET n = 1; ALTER TABLE future REPLICA IDENTITY DEFAULT")
	contains(t, p.Run(1, "cutover", "--yes"), "the target lacks the current state of TABLE public.future")
	run = p.follow()
	if out := run.Log(100); strings.Count(out, "copied ") != 1 {
		t.Errorf("the command must copy only the new partition:\n%s", out)
	}
	p.Run(0, "cutover", "--yes")
	p.expectExit(run, 0)
	p.expectSamePartitions()
}

// testPartitionsDuringCopy changes the source's partitions while a lock blocks the copy of the first table.
func testPartitionsDuringCopy(t *testing.T, p pair) {
	p.source.as("app", `CREATE FUNCTION pass(int) RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN true; END $$;
		CREATE TABLE blocked (n int PRIMARY KEY CHECK (public.pass(n))); INSERT INTO blocked VALUES (1); CREATE TABLE note (day int PRIMARY KEY REFERENCES event)`)
	gate := p.target.connect("postgres")
	harness.MustExec(t, gate, "SELECT pg_advisory_lock(1)")
	run := p.Start("run")
	p.source.await("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'COPY public.blocked %'", "1")
	p.source.as("app", newPartition+"INSERT INTO event VALUES (21); INSERT INTO note VALUES (21); ALTER TABLE event DETACH PARTITION early; DROP TABLE early")
	harness.MustExec(t, gate, "SELECT pg_advisory_unlock(1)")
	run.WaitLog(following)
	p.Run(0, "cutover", "--yes")
	p.expectSamePartitions()
}

// testPartitionFailBack changes the target's partitions after the cutover.
func testPartitionFailBack(t *testing.T, p pair) {
	// The owner of a partitioned table is not trusted, even if a superuser owns the partitions.
	p.source.run("ALTER TABLE early OWNER TO postgres; ALTER TABLE rest OWNER TO postgres")
	p.follow()
	contains(t, p.Run(1, "cutover", "--yes", "--fail-back"), "become superusers of PostgreSQL: app")
	p.Run(0, "cutover", "--yes", "--fail-back", "--trust-owners")

	const write = "SET default_transaction_read_only = off;"
	p.target.run("DROP TABLE early;" + newPartition + "INSERT INTO event VALUES (12), (21)")
	contains(t, p.Run(1, "failback", "--yes"), "table public.future is missing in the source")
	p.source.run(write + newPartition)
	contains(t, p.Run(1, "failback", "--yes"), "table public.early was attached, detached or dropped")
	p.source.run(write + "DROP TABLE early")
	contains(t, p.Run(1, "failback", "--yes"), "does not receive the changes of table public.future")
	p.target.run("ALTER PUBLICATION ssmr_migration ADD TABLE future")
	p.source.run(write + "ALTER SUBSCRIPTION ssmr_migration REFRESH PUBLICATION")
	p.source.await("SELECT count(*) FROM pg_subscription_rel WHERE srsubstate <> 'r'", "0")
	p.Run(0, "failback", "--yes")
	p.source.expect("app", "SELECT day FROM event ORDER BY 1", "11\n12\n21")
}
