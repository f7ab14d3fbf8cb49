//go:build cluster

package restore

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestRestoreOfLargeObjects restores more objects of each kind than one entry of the oracle's log can hold.
func TestRestoreOfLargeObjects(t *testing.T) {
	const objects = 48
	comment := strings.Repeat("<", 60000) // each takes six bytes in JSON
	for _, kind := range []string{"SCHEMA", "DATABASE", "PUBLICATION", "ROLE"} {
		t.Run(kind, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				source, url := connect(t, testcluster.Start(t, 1).Nodes[0], "postgres"), "file://"+t.TempDir()
				for i := range objects {
					query(t, source, "CREATE %s o%d", kind, i)
				}
				for i := range objects {
					query(t, source, "COMMENT ON %s o%d IS '%s'", kind, i, comment)
				}
				query(t, source, "BACKUP TO '%s'", url)
				target := connect(t, testcluster.Start(t, 1, "--limits-memory", "2GiB").Nodes[0], "postgres")
				query(t, target, "RESTORE FROM '%s'", url)
				expect(t, target, `SELECT count(*) FROM (SELECT description FROM pg_description UNION ALL SELECT description FROM pg_shdescription) d
					WHERE length(description) = 60000`, fmt.Sprintf("[%d]", objects))
			})
		})
	}
}

// TestRestoreIgnoresQuotas checks that an owner's quota limits the copy of a template, but not a restore.
func TestRestoreIgnoresQuotas(t *testing.T) { testcluster.Run(t, testRestoreIgnoresQuotas) }

func testRestoreIgnoresQuotas(t *testing.T) {
	nodes, url := testcluster.Start(t, 3, "--limits-catalog", "32MiB").Nodes, "file://"+t.TempDir()
	admin := connect(t, nodes[0], "postgres")
	query(t, admin, "CREATE USER tenant; ALTER ROLE tenant SET ssmr.catalog_share = 1")
	query(t, admin, "CREATE DATABASE shop")
	shop := connect(t, nodes[1], "shop")
	for i := range 60 { // the quota is about 100
		query(t, shop, "CREATE SCHEMA s%d AUTHORIZATION tenant", i)
	}
	if _, err := admin.Exec(harness.StepContext(t), "CREATE DATABASE clone TEMPLATE shop"); harness.SQLState(err) != "53400" {
		t.Errorf("copying the template returned %v, want 53400", err)
	}
	query(t, admin, "BACKUP TO '%s'", url)
	query(t, admin, "RESTORE DATABASE shop AS copy FROM '%s'", url)
}

func TestBackupIgnoresUncommittedSchemaChanges(t *testing.T) {
	testcluster.Run(t, testBackupIgnoresUncommittedSchemaChanges)
}

func testBackupIgnoresUncommittedSchemaChanges(t *testing.T) {
	nodes, url := testcluster.Start(t, 3).Nodes, "file://"+t.TempDir()
	admin := connect(t, nodes[0], "postgres")
	changes := []string{
		"CREATE INDEX ON t%d (md5(n::text))", "ALTER TABLE t%d ADD more int DEFAULT 1", "ALTER TABLE t%[1]d DROP n; DELETE FROM t%[1]d",
		"ALTER TABLE t%d ALTER n TYPE text USING 'x'", "ALTER TABLE t%d ALTER id TYPE text", "TRUNCATE t%d", "DROP TABLE t%d",
	}
	for i, change := range changes {
		query(t, admin, "CREATE TABLE t%d (id int PRIMARY KEY) WITH (placement = '%s')", i, []string{"auto", "hash"}[i%2])
		query(t, admin, "INSERT INTO t%d SELECT generate_series(1, 100)", i)
		query(t, admin, "ALTER TABLE t%d ADD n int DEFAULT 7", i) // only the descriptor has this value
		query(t, connect(t, nodes[i%3], "postgres"), "BEGIN; "+change, i)
	}
	query(t, admin, "SET lock_timeout = '5s'")
	query(t, admin, "BACKUP TO '%s'", url)
	target := connect(t, testcluster.Start(t, 1).Nodes[0], "postgres")
	query(t, target, "RESTORE FROM '%s'", url)
	for i := range changes {
		expect(t, target, fmt.Sprintf("SELECT count(*) FROM t%d t WHERE t::text = '(' || id || ',7)'", i), "[100]")
	}
}

// TestLargeSchemaChanges runs statements whose descriptors do not fit into one log entry, and restores their result.
func TestLargeSchemaChanges(t *testing.T) { testcluster.Run(t, testLargeSchemaChanges) }

func testLargeSchemaChanges(t *testing.T) {
	const subtables = 45 // with 100 kB each
	nodes, url := testcluster.Start(t, 3, "--limits-memory", "2GiB").Nodes, "file://"+t.TempDir()
	admin := connect(t, nodes[0], "postgres")
	query(t, admin, "CREATE DATABASE shop")
	shop := connect(t, nodes[1], "shop")
	query(t, shop, "CREATE TABLE event (id int PRIMARY KEY, note text DEFAULT '%s') PARTITION BY LIST (id)", strings.Repeat("x", 45_000))
	for i := range subtables {
		query(t, shop, "CREATE TABLE event_%d PARTITION OF event FOR VALUES IN (%[1]d); COMMENT ON TABLE event_%[1]d IS '%s'", i, strings.Repeat("x", 30_000))
	}
	for _, sql := range []string{
		"INSERT INTO event (id) VALUES (1)", "TRUNCATE event", "INSERT INTO event (id) VALUES (2)",
		"ALTER TABLE event ADD COLUMN n int DEFAULT 7", "GRANT SELECT ON ALL TABLES IN SCHEMA public TO PUBLIC",
	} {
		query(t, shop, "%s", sql)
	}
	query(t, admin, "BACKUP TO '%s'", url)
	query(t, admin, "RESTORE DATABASE shop AS copy FROM '%s'", url)
	expect(t, connect(t, nodes[2], "copy"), "SELECT id + n FROM event", "[9]")
	query(t, shop, "DROP TABLE event")
	query(t, admin, "DROP DATABASE copy WITH (FORCE)")
	expect(t, shop, "SELECT count(*) FROM pg_class WHERE relname LIKE 'event%'", "[0]")
}
