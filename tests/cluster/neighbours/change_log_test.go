//go:build cluster

package neighbours

import (
	"testing"
	"time"
)

func TestFullChangeLogSparesOtherDatabases(t *testing.T) {
	run(t, 3, []string{"--limits-change-log", "1MiB"}, func(t *testing.T, c *cluster) {
		const (
			create = "CREATE TABLE t (id serial PRIMARY KEY, body text) WITH (placement = 'hash')"
			lost   = "SELECT string_agg(name || ': ' || lost_because, ', ') FROM ssmr.change_log_consumers"
			reason = `loud: unconfirmed changes of database "loud" filled the change log beyond its size limit (1 MiB)`
		)
		quiet, loud := c.connect(1, "quiet"), c.connect(2, "loud")
		quiet.exec(create)
		loud.exec(create)
		quiet.exec("SELECT pg_create_logical_replication_slot('quiet', 'pgoutput')") // the slowest consumer
		quiet.exec("INSERT INTO t (body) SELECT repeat('x', 10000) FROM generate_series(1, 20)")
		for _, flood := range []string{
			"INSERT INTO t (body) SELECT repeat('x', 10000) FROM generate_series(1, 150)", // the oracle's limit
			"INSERT INTO t (body) VALUES (repeat('x', 3000000))",                          // the partition's limit
			"CREATE SCHEMA s; CREATE TABLE s.copy AS TABLE t",
			"CREATE TEMP TABLE scratch AS TABLE t",
			"ALTER TABLE s.copy ALTER id TYPE text",
		} {
			loud.exec("SELECT pg_create_logical_replication_slot('loud', 'pgoutput')")
			t.Log(flood)
			loud.exec(flood)
			c.admin.await(lost, reason)
			c.admin.await("SELECT bytes / 100000 FROM ssmr.change_log", "2")
			c.admin.await(lost, reason)
			loud.exec("SELECT pg_drop_replication_slot('loud')")
		}
		_ = loud.conn.Close(t.Context())
		c.admin.exec("CREATE DATABASE twin TEMPLATE loud")
		time.Sleep(10 * time.Second)
		c.admin.await("SELECT count(*) FROM ssmr.change_log_consumers WHERE lost_because IS NULL", "1")
	})
}

func TestSlotQuota(t *testing.T) {
	run(t, 1, nil, func(t *testing.T, c *cluster) {
		c.connect(0, "loud").exhaust("SELECT pg_create_logical_replication_slot('loud%d', 'pgoutput')")
		c.connect(0, "quiet").exec("SELECT pg_create_logical_replication_slot('quiet', 'pgoutput')")
	})
}
