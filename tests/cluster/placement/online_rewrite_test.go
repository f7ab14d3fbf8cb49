//go:build cluster

package placement

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestOnlineRewriteOutlivesItsNode kills the node of two jobs. Other nodes resume both with their client's role and search path.
// The first is then canceled, and the second completes.
func TestOnlineRewriteOutlivesItsNode(t *testing.T) {
	testcluster.Run(t, testOnlineRewriteOutlivesItsNode)
}

func testOnlineRewriteOutlivesItsNode(t *testing.T) {
	nodes := testcluster.Start(t, 3, harness.Hash).Nodes
	conn, holder := harness.Connect(t, nodes[0]), harness.Connect(t, nodes[0])
	await := func(sql, want string) {
		t.Helper()
		poll.Equal(t, sql, want, func() (got string, err error) {
			err = conn.QueryRow(t.Context(), "SELECT coalesce(("+sql+")::text, '')", pgx.QueryExecModeSimpleProtocol).Scan(&got)
			return got, err
		})
	}
	const become = "SET ROLE owner; SET search_path = app;"
	harness.MustExec(t, conn, "CREATE ROLE owner; CREATE SCHEMA app AUTHORIZATION owner;"+become+`
		CREATE TABLE a (id int PRIMARY KEY, tenant int NOT NULL);
		CREATE TABLE b (LIKE a INCLUDING ALL);
		INSERT INTO a SELECT g, g % 10 FROM generate_series(1, 3000) g;
		INSERT INTO b TABLE a; RESET ROLE`)
	harness.MustExec(t, holder, "BEGIN; LOCK app.a, app.b IN ACCESS SHARE MODE")
	ended := make(chan error, 2)
	for _, table := range []string{"a", "b"} {
		client := harness.Connect(t, nodes[2])
		harness.MustExec(t, client, become)
		go func() {
			_, err := client.Exec(t.Context(), "ALTER TABLE "+table+" SET ('placement.group' = 'tenant')")
			ended <- err
		}()
	}
	const waiting = " FROM ssmr.jobs WHERE phase = 'waiting for transactions'"
	await("SELECT count(*)"+waiting, "2")
	nodes[2].Kill()
	<-ended
	<-ended
	await("SELECT pg_cancel_backend(min(pid))"+waiting, "true")
	await("SELECT count(*) FROM ssmr.change_log_consumers", "1")
	harness.MustExec(t, holder, "DELETE FROM app.a WHERE id > 2500; DELETE FROM app.b WHERE id > 2500; COMMIT")
	await("SELECT count(*) FROM ssmr.change_log_consumers", "0")
	await("SELECT count(*) FROM pg_class WHERE reloptions::text LIKE '%placement.group%'", "1")
	await("SELECT count(*) FROM a JOIN b USING (id, tenant)", "2500")
	await("SELECT sum(objects) FROM ssmr.partitions", "7500") // the rows of both tables, and the primary key of one
}
