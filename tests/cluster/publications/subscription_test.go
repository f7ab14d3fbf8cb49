//go:build integration

package publications

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// writeUntilStopped runs statements through a node. It tolerates constraint violations, and errors that invite a retry.
func writeUntilStopped(t *testing.T, d *databases, node int, statement func(i int) string) (stop func()) {
	conn := connect(t, d.node(node))
	running, cancel := context.WithCancel(context.Background())
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; running.Err() == nil; i++ {
			sql := statement(i)
			_, err := conn.Exec(context.Background(), sql).ReadAll()
			if code := harness.SQLState(err); err != nil && !strings.HasPrefix(code, "23") && !strings.HasPrefix(code, "40") && code != "57P03" {
				t.Errorf("%s: %v", sql, err)
				return
			}
		}
	})
	stop = func() { cancel(); writer.Wait() }
	t.Cleanup(stop)
	return stop
}

// writes are the statements of the workload. They have two random keys and one new number.
var writes = []string{
	"INSERT INTO account VALUES ($a, $n, 0) ON CONFLICT (id) DO UPDATE SET balance = account.balance + 1",
	"INSERT INTO account VALUES ($a, $n, 0) ON CONFLICT (id) DO NOTHING",
	"UPDATE account a SET code = b.code FROM account b WHERE (a.id, b.id) IN (($a, $b), ($b, $a))",
	"INSERT INTO slot VALUES ($a, int4range($a, $a + 1)) ON CONFLICT (id) DO NOTHING; " +
		"UPDATE slot a SET hours = b.hours FROM slot b WHERE (a.id, b.id) IN (($a, $b), ($b, $a))",
	"UPDATE account SET id = $b WHERE id = $a",
	"UPDATE account SET id = $a + $b - id WHERE id IN ($a, $b)",
	"INSERT INTO seat VALUES ($a, $a) ON CONFLICT (id) DO NOTHING; UPDATE seat SET number = (number + 1) % 8",
	"DELETE FROM account WHERE id = $a AND balance > 2",
	"INSERT INTO document VALUES ($n, $a, 'draft'); INSERT INTO page VALUES ($n, $n)",
	"UPDATE document SET account = $b WHERE account = $a",
	"INSERT INTO rate VALUES ($a, $n) ON CONFLICT (id) DO UPDATE SET value = $n",
	"INSERT INTO event VALUES ($a), ($a); UPDATE event SET kind = $a WHERE kind = $b",
	"DELETE FROM event WHERE kind = $a",
	"MOVE GROUP account WHERE id = $a TO PARTITION 2",
}

// testSubscription lets PostgreSQL copy and follow a database that is being written, while the sender's node stops twice.
func testSubscription(t *testing.T, d *databases) {
	schema, err := os.ReadFile("testdata/subscription.sql")
	if err != nil {
		t.Fatal(err)
	}
	run(t, d.ssmr, string(schema)+"CREATE PUBLICATION p FOR ALL TABLES")
	run(t, d.pg, placementOptions.ReplaceAllString(string(schema), ""))
	const sample = `INSERT INTO sample VALUES (%d, true, 1.50, 1e100, 'x', '\x00ff', 'infinity', '2024-02-29 12:00+05', '1 mon -2 s', '{"a": [1]}',
		gen_random_uuid(), '{{1,NULL},{3,4}}', 'sad', '{ok}', (1, 'a "b"'), 7, '10.0.0.1/8', B'101', 'a fat cat', '16/B374D848', repeat(md5('%[1]d'), 100000))`
	run(t, d.ssmr, fmt.Sprintf(sample, 1))
	rnd := testrand.New(t)
	stop := writeUntilStopped(t, d, 2, func(i int) string {
		return strings.NewReplacer("$a", fmt.Sprint(rnd.IntN(8)), "$b", fmt.Sprint(rnd.IntN(8)), "$n", fmt.Sprint(i)).Replace(writes[rnd.IntN(len(writes))])
	})
	admin := connect(t, d.node(2))
	poll.Until(t, "the tables have rows", func() bool { return run(t, admin, "SELECT count(*) > 0 FROM page") == "t" })

	run(t, d.pg, "ALTER SYSTEM SET wal_retrieve_retry_interval = '100ms'")
	run(t, d.pg, "SELECT pg_reload_conf()")
	run(t, d.pg, "CREATE SUBSCRIPTION s CONNECTION '"+d.allNodes()+" options=-cwork_mem=64kB' PUBLICATION p")
	poll.Equal(t, "all tables are copied", "t", func() (string, error) {
		return try(t, d.pg, "SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel")
	})
	catchUp := func() {
		t.Helper()
		end, began := currentLSN(t, admin), time.Now()
		defer func() { t.Logf("caught up in %s", time.Since(began)) }()
		poll.Equal(t, "the subscriber has confirmed "+end.String(), "t", func() (string, error) {
			return try(t, admin, fmt.Sprintf("SELECT confirmed_flush_lsn >= '%s' FROM pg_replication_slots WHERE slot_name = 's'", end))
		})
	}
	run(t, d.pg, "ALTER TABLE backfilled ADD added int")
	for _, sql := range []string{
		"INSERT INTO backfilled VALUES (1)", "ALTER TABLE backfilled ADD added int DEFAULT 7", "UPDATE backfilled SET added = 7",
		"INSERT INTO retyped VALUES (1.5, 'a'), (2.5, 'b')",
		"DELETE FROM retyped WHERE label = 'a'; ALTER TABLE retyped ALTER n TYPE float; UPDATE retyped SET n = 3",
		fmt.Sprintf(sample, 2), "UPDATE sample SET flag = false", "TRUNCATE event",
		"INSERT INTO bulk SELECT g, g FROM generate_series(1, 3000) g", "UPDATE bulk SET code = code % 3000 + 1",
		"ALTER TABLE bulk ALTER id TYPE numeric", "ALTER TABLE rate SET (placement = 'hash')",
	} {
		poll.NoError(t, sql, func() error { _, err := try(t, admin, sql); return err })
	}
	catchUp()
	wantRows(t, d.pg, "SELECT apply_error_count + sync_error_count FROM pg_stat_subscription_stats", "0")
	d.cluster.Nodes[0].Kill()
	poll.NoError(t, "the cluster has leaders", func() error { _, err := try(t, admin, "SELECT pg_current_wal_lsn()"); return err })
	catchUp()
	d.cluster.Nodes[0].Start()
	d.cluster.Nodes[0].WaitReady(poll.Timeout)
	if code := d.cluster.Nodes[1].Terminate(); code != 0 {
		t.Errorf("the sender's node exited with code %d", code)
	}
	stop()
	catchUp()
	catchUp() // without any change
	for _, table := range []string{"account", "document", "page", "rate", "slot", "seat", "event", "bulk", "sample", "backfilled", "retyped"} {
		rows := fmt.Sprintf("SELECT t::text FROM %s t ORDER BY 1", table)
		wantSameLines(t, "the rows of "+table, run(t, d.pg, rows), run(t, admin, rows))
	}
	run(t, d.pg, "DROP SUBSCRIPTION s")
	wantRows(t, admin, "SELECT count(*) FROM pg_replication_slots WHERE database = 'subscription'", "0")
}
