//go:build integration

package migration

import "testing"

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

// testPartitionChange changes the source's partitions during the migration.
func testPartitionChange(t *testing.T, p pair) {
	for _, c := range []struct{ change, undo, want string }{
		{newPartition + "INSERT INTO event VALUES (21)", "DROP TABLE future", "TABLE public.future was created"},
		{"ALTER TABLE event DETACH PARTITION early; INSERT INTO early VALUES (2)",
			"ALTER TABLE event ATTACH PARTITION early FOR VALUES FROM (0) TO (10)", "TABLE ATTACH public.early was dropped"},
	} {
		run := p.follow()
		p.source.as("app", c.change)
		p.expectExit(run, 1, "the source's schema has changed", c.want)
		contains(t, p.Run(1, "cutover", "--yes"), c.want)
		p.source.as("app", c.undo)
	}
	run := p.follow()
	p.target.await("SELECT sum(day) FROM event", "14")

	// The dump is the same afterwards, but the new table is not published.
	p.source.as("app", "BEGIN; DROP TABLE rest; CREATE TABLE rest PARTITION OF later DEFAULT; INSERT INTO event VALUES (12); COMMIT")
	const want = "TABLE public.rest was dropped and created again"
	p.expectExit(run, 1, want)
	contains(t, p.Run(1, "cutover", "--yes"), want)
	p.Run(0, "abort")
	p.source.expectNoReplication()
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
