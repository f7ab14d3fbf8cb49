//go:build cluster

package largedata

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestLargeInsert checks that a single INSERT can write 20 MB regardless of work_mem and limits.transaction, and that an
// INSERT which exceeds the temporary space names that limit in its error.
func TestLargeInsert(t *testing.T) {
	cluster := harness.Start(t, 1, harness.Hash, "--limits-transaction", "8MiB", "--limits-temporary-files", "128MiB")
	conn := harness.Connect(t, cluster.Nodes[0])
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, v text)")
	harness.MustExec(t, conn, "SET work_mem = '1MB'")
	insert := func(size int) error {
		_, err := conn.Exec(context.Background(), fmt.Sprintf("INSERT INTO t SELECT g, repeat('x', %d) FROM generate_series(1, 20000) g ON CONFLICT DO NOTHING", size))
		return err
	}
	var rejected *pgconn.PgError
	if err := insert(5000); !errors.As(err, &rejected) || rejected.Code != "53400" || !strings.Contains(rejected.Hint, "limits.temporary-files") {
		t.Errorf("100 MB: %v, %+v", err, rejected)
	}
	if err := insert(1000); err != nil {
		t.Fatalf("20 MB: %v", err)
	}
	var rows, bytes int
	if err := conn.QueryRow(context.Background(), "SELECT count(*), sum(length(v)) FROM t").Scan(&rows, &bytes); err != nil || rows != 20000 || bytes != 20_000_000 {
		t.Errorf("%d rows of %d bytes, %v", rows, bytes, err)
	}
}

// TestLargeStatementInOnePartition checks that an autocommit statement can atomically write as much to one
// partition as a transaction block can.
func TestLargeStatementInOnePartition(t *testing.T) {
	conn := harness.Connect(t, harness.Start(t, 1, "--partitions", "1").Nodes[0])
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, v text)")
	harness.MustExec(t, conn, "INSERT INTO t VALUES (30000, 'old')")
	var data strings.Builder
	for i := range 30000 {
		fmt.Fprintf(&data, "%d\t%01000d\n", i, i)
	}
	load := func(more string) error {
		_, err := conn.PgConn().CopyFrom(context.Background(), strings.NewReader(data.String()+more), "COPY t FROM STDIN")
		return err
	}
	rows := func() (n int) {
		if err := conn.QueryRow(context.Background(), "SELECT count(*) FROM t").Scan(&n); err != nil {
			t.Fatal(err)
		}
		return n
	}
	if err := load("30000\tnew\n"); harness.SQLState(err) != "23505" {
		t.Errorf("a row that exists: %v", err)
	}
	if n := rows(); n != 1 {
		t.Errorf("a rejected COPY left %d rows", n-1)
	}
	if err := load(""); err != nil {
		t.Fatal(err)
	}
	if n := rows(); n != 30001 {
		t.Errorf("%d rows, want 30001", n)
	}
	harness.MustExec(t, conn, "INSERT INTO t SELECT g, repeat('y', 1000) FROM generate_series(0, 30000) g ON CONFLICT (id) DO UPDATE SET v = excluded.v")
	harness.MustExec(t, conn, "INSERT INTO t SELECT g, repeat('z', 1000) FROM generate_series(30001, 60000) g")
	if n := rows(); n != 60001 {
		t.Errorf("%d rows, want 60001", n)
	}
}

// TestSelectiveQueriesScanFewRows checks that pagination, min and max of a key, and prefix searches scan only a few of
// 5,000 objects. This must hold for any page, and also in a transaction that has written rows.
func TestSelectiveQueriesScanFewRows(t *testing.T) {
	conn := harness.Connect(t, harness.Start(t, 1, harness.Hash).Nodes[0])
	harness.MustExec(t, conn, "CREATE TABLE page (tenant int, at timestamptz, id int, kind int, PRIMARY KEY (tenant, at, id))")
	harness.MustExec(t, conn, "INSERT INTO page SELECT 1, timestamptz '2024-01-01 00:00+00' + g * interval '1 min', g, g % 4 FROM generate_series(1, 5000) g")
	harness.MustExec(t, conn, "CREATE INDEX ON page (id)")
	harness.MustExec(t, conn, "CREATE INDEX ON page (kind)")
	harness.MustExec(t, conn, "CREATE TABLE name (k text PRIMARY KEY)")
	harness.MustExec(t, conn, "INSERT INTO name SELECT 'user/' || g FROM generate_series(1, 5000) g")
	harness.MustExec(t, conn, "CREATE TABLE blob (k bytea PRIMARY KEY)")
	harness.MustExec(t, conn, "INSERT INTO blob SELECT k::bytea FROM name")
	harness.MustExec(t, conn, "CREATE TABLE sparse AS SELECT nullif(g % 5, 0) AS a, nullif(g, 7) AS b FROM generate_series(1, 5000) g")
	harness.MustExec(t, conn, "CREATE INDEX ON sparse (a, b)")
	harness.MustExec(t, conn, "ANALYZE")
	wanted := []string{
		"SELECT * FROM page WHERE tenant = 1 ORDER BY at DESC, id DESC LIMIT 5",
		"SELECT * FROM page WHERE tenant = 1 AND (at, id) < ('2024-01-03 00:00+00', 2880) ORDER BY at DESC, id DESC LIMIT 5",
		"SELECT * FROM page WHERE tenant = 1 AND (at, id) > ('2024-01-02 00:00+00', 1440) ORDER BY at, id LIMIT 5",
		"SELECT * FROM page WHERE tenant = 1 AND (at < '2024-01-03 00:00+00' OR at = '2024-01-03 00:00+00' AND id < 2880) ORDER BY at DESC, id DESC LIMIT 5",
		"SELECT * FROM page WHERE (tenant, at, id) < (1, '2024-01-03 00:00+00', 2880) ORDER BY tenant DESC, at DESC, id DESC LIMIT 5",
		"SELECT * FROM page WHERE tenant = 1 ORDER BY at DESC, id LIMIT 5",
		"SELECT * FROM page WHERE tenant = 1 AND (at < '2024-01-03 00:00+00' OR at = '2024-01-03 00:00+00' AND id > 2880) ORDER BY at DESC, id LIMIT 5",
		"SELECT * FROM page WHERE tenant = 1 AND (at, id) < (date '2024-01-03', 0) ORDER BY at DESC, id DESC LIMIT 5",
		"SELECT * FROM page WHERE tenant = 1 AND at >= timestamp '2024-01-03' AND at < timestamp '2024-01-03 00:10'",
		"SELECT * FROM page WHERE tenant = 1 AND (at, id) < (SELECT at, id FROM page WHERE id = 2880) ORDER BY at DESC, id DESC LIMIT 5",
		"SELECT * FROM page WHERE tenant = 1 AND (now() IS NULL OR (at, id) > ('2024-01-03 00:00+00', 2880)) ORDER BY at, id LIMIT 5",
		"SELECT * FROM name WHERE now() IS NULL OR k > 'user/4' ORDER BY k LIMIT 5",
		"SELECT * FROM sparse WHERE (a, b) > (2, 2500) ORDER BY a, b LIMIT 5",
		"SELECT max(at), min(at) FROM page WHERE tenant = 1",
		"SELECT min(at), max(at), max(at) - min(at) FROM page WHERE tenant = 1 HAVING max(at) > '2024-01-02'",
		"SELECT max(k) FROM name",
		"SELECT min(k) FROM name",
		"SELECT k FROM name WHERE k LIKE 'user/499%'",
		"SELECT k FROM blob WHERE k LIKE 'user/499%'",
		"SELECT k FROM name WHERE k ^@ 'user/499'",
		"SELECT k FROM name WHERE starts_with(k, 'user/499')",
		"SELECT k FROM name WHERE k ~ '^user/499'",
		"SELECT k FROM name WHERE k ~ '^(user/499)'",
		"SELECT * FROM page ORDER BY id DESC LIMIT 5",
		"SELECT * FROM page WHERE id > 2000 AND at > '2024-01-02 00:00+00' ORDER BY id LIMIT 5",
		"SELECT max(id), min(id) FROM page",
		"SELECT * FROM page WHERE kind = 1 ORDER BY id DESC LIMIT 2",
		"SELECT * FROM page WHERE (id, at) < (2880, '2024-01-03 00:00+00') ORDER BY id DESC, at DESC LIMIT 5",
		"SELECT * FROM page WHERE id = 77 FOR UPDATE",
		"SELECT * FROM page WHERE id IN (77, 78) ORDER BY at LIMIT 1 FOR SHARE NOWAIT",
		"SELECT * FROM page WHERE id = 77 FOR UPDATE SKIP LOCKED",
		"SELECT * FROM page WHERE id IN (SELECT id FROM page WHERE tenant = 1 AND at < '2024-01-01 00:03+00')",
		"SELECT * FROM page p WHERE EXISTS (SELECT FROM page o WHERE o.id = 77 AND o.tenant = p.tenant AND o.at = p.at)",
		"SELECT p.* FROM page p JOIN (SELECT DISTINCT tenant, at FROM page WHERE id = 77) o USING (tenant, at)",
		"SELECT p.* FROM page p JOIN (SELECT id FROM page ORDER BY id DESC LIMIT 2) o ON o.id = p.id",
		"SELECT * FROM page p WHERE id = 77 AND NOT EXISTS (SELECT FROM name WHERE k = 'user/' || p.id)",
		"SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY id ORDER BY at) AS n FROM page) p WHERE n = 1 AND id = 77",
		"DELETE FROM page WHERE id IN (SELECT id FROM page WHERE id = 78)",
		"UPDATE page SET id = -page.id FROM (SELECT DISTINCT id FROM page WHERE id = 79) o WHERE o.id = page.id",
	}
	for i, sql := range slices.Concat(wanted, wanted, wanted) {
		if i > 0 && i%len(wanted) == 0 {
			harness.MustExec(t, conn, "ROLLBACK; BEGIN ISOLATION LEVEL "+[]string{"READ COMMITTED", "SERIALIZABLE"}[i/len(wanted)-1])
			harness.MustExec(t, conn, "UPDATE page SET id = -id WHERE id IN (1, 4999)")
			harness.MustExec(t, conn, "INSERT INTO name VALUES ('user/4990a')")
		}
		if looked, plan := scannedObjects(t, conn, sql); looked > 100 { // each partition may scan one page of results
			t.Errorf("%s (%d): %d objects were scanned\n%s", sql, i/len(wanted), looked, plan)
		}
	}
}

// TestSelectiveJoinsScanFewRows checks that paginated joins and per-group min and max scan only a few rows of large
// tables, with or without statistics.
func TestSelectiveJoinsScanFewRows(t *testing.T) {
	conn := harness.Connect(t, harness.Start(t, 1, harness.Hash).Nodes[0])
	harness.MustExec(t, conn, "CREATE TABLE room (id bigint PRIMARY KEY, name text)")
	harness.MustExec(t, conn, "INSERT INTO room SELECT g, 'r' || g FROM generate_series(1, 6) g")
	harness.MustExec(t, conn, "CREATE TABLE said (room int, ts int, body text, PRIMARY KEY (room, ts))")
	harness.MustExec(t, conn, "INSERT INTO said SELECT 1 + g % 5, g, 'b' FROM generate_series(1, 8000) g")
	harness.MustExec(t, conn, "CREATE TABLE noted (id int PRIMARY KEY, room int, ts int)")
	harness.MustExec(t, conn, "INSERT INTO noted SELECT g, 1 + g % 5, g FROM generate_series(1, 8000) g")
	harness.MustExec(t, conn, "CREATE INDEX ON noted (room, ts)")
	for round := range 2 {
		for sql, maximum := range map[string]int{
			"SELECT id, (SELECT max(ts) FROM said WHERE room = r.id) FROM room r":                                                    100,
			"SELECT id, (SELECT min(ts) FROM noted WHERE room = r.id) FROM room r ORDER BY id LIMIT 3":                               100,
			"SELECT * FROM room r, LATERAL (SELECT min(ts), max(ts) FROM noted WHERE room = r.id) e WHERE id = 2":                    100,
			"SELECT * FROM room r WHERE 7998 < (SELECT max(ts) FROM said WHERE room = r.id)":                                         100,
			"SELECT * FROM room r JOIN said s ON s.room = r.id WHERE r.id = 2 AND ts = (SELECT max(ts) FROM said WHERE room = r.id)": 100,
			"SELECT * FROM noted n JOIN room r ON r.id = n.room WHERE n.id > 1000 ORDER BY n.id LIMIT 20":                            1000,
		} {
			if looked, plan := scannedObjects(t, conn, sql); looked > maximum {
				t.Errorf("%s (%d): %d objects were scanned\n%s", sql, round, looked, plan)
			}
		}
		harness.MustExec(t, conn, "ANALYZE")
	}
}

// scannedObjects runs a statement under EXPLAIN ANALYZE and returns the number of rows scanned and the plan.
func scannedObjects(t *testing.T, conn *pgx.Conn, sql string) (int, string) {
	t.Helper()
	rows, err := conn.Query(context.Background(), "EXPLAIN ANALYZE "+sql)
	if err != nil {
		t.Fatal(err)
	}
	plan, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	looked := 5000
	for _, line := range plan {
		_, _ = fmt.Sscanf(line, "Rows Scanned: %d", &looked)
	}
	return looked, strings.Join(plan, "\n")
}
