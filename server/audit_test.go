package server_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestAuditRecordsReplication(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		n := testcluster.Start(t, 3, "--audit", "log").Nodes[1]
		harness.MustExec(t, harness.Connect(t, n), "CREATE USER reader REPLICATION; CREATE PUBLICATION p FOR ALL TABLES")
		conn := harness.Connect(t, n, func(c *pgx.ConnConfig) { c.User, c.RuntimeParams["replication"] = "reader", "database" }).PgConn()
		const start = "START_REPLICATION SLOT s LOGICAL 0/0 (proto_version '1', publication_names 'p')"
		for _, c := range []struct{ sql, want string }{
			{"IDENTIFY_SYSTEM", "IDENTIFY_SYSTEM"},
			{"BASE_BACKUP", "BASE_BACKUP sqlstate=0A000"},
			{start, "START_REPLICATION slot=s publications=p lsn=0/0 sqlstate=42704"},
			{"SELECT pg_create_logical_replication_slot('f', 'pgoutput')", "pg_create_logical_replication_slot slot=f"},
			{"SELECT pg_replication_slot_advance('f', pg_current_wal_lsn())", "pg_replication_slot_advance slot=f"},
			{"DROP_REPLICATION_SLOT" + strings.Repeat(" ", 5000) + "f", "DROP_REPLICATION_SLOT slot=f"},
			{"SELECT pg_drop_replication_slot('f')", "pg_drop_replication_slot slot=f sqlstate=42704"},
			{"CREATE_REPLICATION_SLOT s LOGICAL pgoutput", "CREATE_REPLICATION_SLOT slot=s"},
		} {
			conn.Exec(t.Context(), c.sql).ReadAll()
			if log := n.Log(50) + "\n"; strings.Count(log, " command="+c.want+"\n") != 1 {
				t.Errorf("%.60s: want one record with %q in:\n%s", c.sql, c.want, log)
			}
		}

		conn.Frontend().Send(&pgproto3.Query{String: start})
		conn.Frontend().Flush()
		_, err := conn.ReceiveMessage(t.Context())
		if log := n.Log(50) + "\n"; err != nil || !strings.Contains(log, "slot=s publications=p lsn=0/0\n") {
			t.Errorf("the running stream (error %v) has no record in:\n%s", err, log)
		}
	})
}

func TestAuditRecordsTenantStatements(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		n := testcluster.Start(t, 1, "--audit", "log").Nodes[0]
		conn := harness.Connect(t, n)
		harness.MustExec(t, conn, "CREATE TABLE shop (name text PRIMARY KEY) WITH ('placement.group' = 'name'); INSERT INTO shop VALUES ('acme')")
		for _, c := range []struct{ sql, want string }{
			{"MOVE GROUP shop WHERE name = 'acme' TO NODE n1", `command=MOVE statement="MOVE GROUP shop .* TO NODE n1"`},
			{"MOVE GROUP shop WHERE name = 'acme' TO NODE n9", `TO NODE n9" sqlstate=42704`},
			{"LIMIT GROUP shop WHERE name = 'acme' SET (rate_limit = 500)", `command=LIMIT statement="LIMIT GROUP shop .*rate_limit = 500\)"`},
			{"LIMIT ALL SCHEMAS RESET (size_limit)", `command=LIMIT statement="LIMIT ALL SCHEMAS RESET \(size_limit\)"`},
		} {
			conn.Exec(t.Context(), c.sql)
			if log := n.Log(50); !regexp.MustCompile(`(?m)`+c.want+`$`).MatchString(log) || strings.Contains(log, "acme") {
				t.Errorf("%s: want a record with %s, and no key, in:\n%s", c.sql, c.want, log)
			}
		}
	})
}
