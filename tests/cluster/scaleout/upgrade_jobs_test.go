//go:build cluster

package scaleout

import (
	"fmt"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestUpgradedNodesTakeOverJobs lists, cancels and resumes the jobs of a node that runs the last release.
func TestUpgradedNodesTakeOverJobs(t *testing.T) {
	u := &rollingUpgrade{T: t, oldBinary: harness.BuildRelease(t), newBinary: harness.Binary(t)}
	stopWriter := u.start()
	defer stopWriter()
	n1, n2, old := u.cluster.Nodes[0], u.cluster.Nodes[1], u.cluster.Nodes[2]
	u.restart(n1, u.newBinary)
	u.restart(n2, u.newBinary)
	stopWriter()
	admin, holder := harness.Connect(t, n1), harness.Connect(t, n2)
	await := func(query, want string) {
		t.Helper()
		poll.Equal(t, query, want, func() (got string, err error) {
			err = admin.QueryRow(t.Context(), "SELECT ("+query+")::text").Scan(&got)
			return got, err
		})
	}
	harness.MustExec(t, admin, `CREATE TABLE placed (id int PRIMARY KEY, tenant int NOT NULL); CREATE TABLE canceled (LIKE placed INCLUDING ALL);
		INSERT INTO placed SELECT g, g % 10 FROM generate_series(1, 2100) g; INSERT INTO canceled TABLE placed;
		CREATE TABLE indexed AS SELECT 1 AS n; CREATE TABLE large AS SELECT generate_series(1, 100000) AS n;
		CREATE FUNCTION hangs(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS
		$$BEGIN PERFORM pg_sleep(3600); RETURN n; END$$`)
	harness.MustExec(t, holder, "BEGIN; LOCK placed, canceled IN ACCESS SHARE MODE")
	var clients sync.WaitGroup
	start := func(sql string) {
		conn := harness.Connect(t, old)
		clients.Go(func() {
			_, err := conn.Exec(t.Context(), sql)
			t.Logf("%s: %v", sql, err)
		})
		t.Cleanup(clients.Wait)
	}
	start("ALTER TABLE placed SET ('placement.group' = 'tenant')")
	start("ALTER TABLE canceled SET ('placement.group' = 'tenant')")
	start("CREATE UNIQUE INDEX ON indexed (hangs(n))") // it is built in a transaction, and so has no record
	const owned = "SELECT string_agg(concat_ws(' ', kind, name), ', ' ORDER BY name) FROM ssmr.jobs WHERE pid IS NOT NULL"
	await(owned, "rewrite canceled, statement indexed, rewrite placed")

	var id int64
	if err := admin.QueryRow(t.Context(), "SELECT id FROM ssmr.jobs WHERE name = 'canceled'").Scan(&id); err != nil {
		t.Fatal(err)
	}
	harness.MustExec(t, admin, fmt.Sprint("CANCEL JOB ", id))
	start("CREATE UNIQUE INDEX CONCURRENTLY made ON large (n)")
	await(owned, "statement indexed, build made, rewrite placed")
	old.Kill()
	harness.MustExec(t, holder, "ROLLBACK")
	await("SELECT indisvalid FROM pg_index WHERE indexrelid = 'made'::regclass", "true")
	await("SELECT sum(value) >= 2 FROM ssmr.counters WHERE name = 'jobs_resumed'", "true")
	await("SELECT count(*) FROM ssmr.jobs", "0")
	await("SELECT string_agg(relname, ' ') FROM pg_class WHERE reloptions::text LIKE '%placement.group%'", "placed")
}
