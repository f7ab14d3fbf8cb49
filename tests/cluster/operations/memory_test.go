//go:build cluster

package operations

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestGreedySessions runs sessions that take and hold as much memory as they can. They must be rejected or made to
// wait, while a client with small statements is still served. The process must stay within its memory limit, and
// release the memory when the sessions end.
func TestGreedySessions(t *testing.T) {
	t.Parallel()
	const limit = 768 << 20
	node := harness.Start(t, 1, "--limits-memory", "768MiB", "--storage-cache", "32MiB").Nodes[0]
	wellBehavedClient := harness.Connect(t, node)
	harness.MustExec(t, wellBehavedClient, "CREATE TABLE account (id int PRIMARY KEY, n int)")
	harness.MustExec(t, wellBehavedClient, "CREATE TABLE victim (id int PRIMARY KEY, v text)")
	harness.MustExec(t, wellBehavedClient, "INSERT INTO account VALUES (1, 0)")
	harness.MustExec(t, wellBehavedClient, "INSERT INTO victim SELECT g, repeat('x', 1000) FROM generate_series(1, 5000) g")

	numbers := strings.Repeat("1000000,", 200_000)
	greedy := []string{
		"SELECT 1 FROM victim WHERE id IN (" + numbers + "1)",
		"SELECT length('" + strings.Repeat("x", 20<<20) + "')",
		"SELECT 1 /*" + strings.Repeat("x", 30<<20) + "*/",
		"PREPARE p%d AS SELECT 1 FROM victim WHERE id IN (" + numbers + "1)",
		"BEGIN ISOLATION LEVEL SERIALIZABLE; UPDATE victim SET v = repeat('y', 20000)",
		"BEGIN; DECLARE c%d CURSOR FOR SELECT * FROM victim ORDER BY v, id; FETCH 1 FROM c%[1]d",
		"SET work_mem = '1GB'; SELECT DISTINCT g::text FROM generate_series(1, 1000000) g",
		"SELECT g, repeat('x', 100000) FROM generate_series(1, 2000) g",
	}
	slowDSN := strings.Replace(node.DSN(), "connect_timeout=30", "connect_timeout=60", 1) // the sessions also slow down the test process
	ctx, stop := context.WithCancel(context.Background())
	var all sync.WaitGroup
	var done, rejected atomic.Int64
	for i := range 24 {
		all.Go(func() {
			for n := i; ctx.Err() == nil; {
				conn, err := pgx.Connect(context.Background(), slowDSN)
				if err != nil {
					t.Errorf("a session could not connect: %v", err)
					return
				}
				for range 5 {
					sql := greedy[n%len(greedy)]
					if strings.Contains(sql, "%d") {
						sql = fmt.Sprintf(sql, n)
					}
					switch state := run(ctx, conn, sql); state {
					case "":
						done.Add(1)
					case "53200", "54000":
						rejected.Add(1)
					}
					n++
				}
				_ = conn.PgConn().Conn().Close() // disconnect while still holding memory
			}
		})
	}
	for until := time.Now().Add(15 * time.Second); time.Now().Before(until); {
		harness.MustExec(t, wellBehavedClient, "UPDATE account SET n = n + 1 WHERE id = 1")
	}
	stop()
	all.Wait()
	t.Logf("%d greedy statements were served, %d rejected; peak %d MiB", done.Load(), rejected.Load(), node.PeakMemory()>>20)
	if rejected.Load() == 0 {
		t.Error("nothing was rejected: the test is too easy")
	}
	if peak, maximum := node.PeakMemory(), int64(limit*5/4); int64(peak) > maximum {
		t.Errorf("the process used %d MiB, the limit is %d", peak>>20, maximum>>20)
	}
	poll.NoError(t, "the memory of the clients that left is released", func() error {
		var taken int64
		if err := wellBehavedClient.QueryRow(harness.StepContext(t), "SELECT value FROM ssmr.counters WHERE name = 'memory_taken'").Scan(&taken); err != nil {
			t.Fatal(err)
		}
		if taken > 256<<10 {
			return fmt.Errorf("%d bytes are reserved with one client left", taken)
		}
		return nil
	})
}

// TestCursorsOverLargeValues checks that rows which partitions prefetch for a cursor count against the memory
// budget.
func TestCursorsOverLargeValues(t *testing.T) {
	t.Parallel()
	const limit = 512 << 20
	node := harness.Start(t, 1, harness.Hash, "--limits-memory", "512MiB", "--storage-cache", "32MiB").Nodes[0]
	harness.MustExec(t, harness.Connect(t, node), "CREATE TABLE seed AS SELECT 'x' AS v FROM generate_series(1, 100)")
	state, served := "", -1
	for ; state == "" && served < 20; served++ {
		state = run(harness.StepContext(t), harness.Connect(t, node), "BEGIN; DECLARE c CURSOR FOR SELECT repeat(v, 4000000) FROM seed; FETCH 1 FROM c")
	}
	if peak := node.PeakMemory(); peak > limit || served == 0 || state != "53200" {
		t.Errorf("the process used %d MiB for %d cursors, and returned %q for the next", peak>>20, served, state)
	}
}

// repeating are templates of statements that refer to a column v many times. Their writes are rolled back. The
// placeholders are:
//
//	@    the table to read
//	{v}  v itself, repeated
//	{x}  distinct expressions that all evaluate to v
//	{c}  the same expressions, named c0, c1 and so on
//	{n}  the names c0, c1 and so on
var repeating = []string{
	"SELECT {v} FROM @",
	"SELECT 1 FROM @ GROUP BY {x}",
	"SELECT 1 FROM @ ORDER BY {x} LIMIT 1",
	"SELECT 1 FROM @ ORDER BY {x}",
	"SELECT count(*) FROM (SELECT DISTINCT {x} FROM @) d",
	"SELECT {max} FROM @",
	"SELECT count(*) OVER (PARTITION BY {x}) FROM @",
	"SELECT count(*) FROM (SELECT {c} FROM @ OFFSET 0) a JOIN (SELECT {c} FROM @ OFFSET 0) b USING ({n})",
	"SELECT {x} FROM @ EXCEPT SELECT {x} FROM @",
	"WITH w AS MATERIALIZED (SELECT {c} FROM @) SELECT count(*) FROM w a, w b WHERE a < b",
	"SELECT 1 FROM (SELECT {c} FROM @ OFFSET 0) a, LATERAL (SELECT FROM @ WHERE v IN ({n}) OFFSET 0) b",
	"BEGIN; CREATE TEMP TABLE copied AS SELECT {c} FROM @; ROLLBACK",
	"BEGIN; DECLARE c SCROLL CURSOR FOR SELECT {v} FROM @; FETCH LAST FROM c; ROLLBACK",
}

// repeated expands a template such as those in repeating, with n references to v.
func repeated(sql, from string, n int) string {
	list := func(item string) string {
		items := make([]string, n)
		for i := range items {
			items[i] = strings.ReplaceAll(item, "#", fmt.Sprint(i))
		}
		return strings.Join(items, ", ")
	}
	return strings.NewReplacer("@", from, "{v}", list("v"), "{x}", list("coalesce(v, '#')"), "{c}", list("coalesce(v, '#') AS c#"), "{n}", list("c#"),
		"{max}", list("length(max(coalesce(v, '#')))"), "{set}", list("c# = v"), "{columns}", list("c# text")).Replace(sql)
}

// TestRepeatedLargeValueIsCharged checks that neither the partitions nor the session's node copy a large value for each
// reference to it without reserving memory first. Many rows with one large value each must spill to disk.
func TestRepeatedLargeValueIsCharged(t *testing.T) {
	t.Parallel()
	const limit, times = 512 << 20, 300
	node := harness.Start(t, 1, harness.Hash, "--limits-memory", "512MiB", "--storage-cache", "32MiB").Nodes[0]
	conn := harness.Connect(t, node)
	harness.MustExec(t, conn, repeated("CREATE TABLE large (id int PRIMARY KEY, v text); CREATE TABLE wide (id int PRIMARY KEY, v text, {columns})", "", times))
	harness.MustExec(t, conn, "INSERT INTO large SELECT g, repeat(g::text, 3000000) FROM generate_series(1, 4) g")
	harness.MustExec(t, conn, "INSERT INTO wide SELECT * FROM large WHERE id = 1")
	harness.MustExec(t, conn, "CREATE TABLE middling AS SELECT repeat(g::text, 30000) AS v FROM generate_series(10, 40) g")
	statements := []string{repeated("SELECT {max} FROM middling", "", 1500), repeated("DELETE FROM large RETURNING {v}", "", times), repeated("UPDATE wide SET {set} WHERE id = 1", "", times)}
	for _, sql := range repeating {
		statements = append(statements, repeated(sql, "large", times), repeated(sql, "(SELECT repeat(g::text, 3000000) AS v FROM generate_series(1, 4) g OFFSET 0) made", times))
	}
	for _, sql := range statements {
		state := run(harness.StepContext(t), conn, sql)
		if peak := node.PeakMemory(); peak > limit || state != "" && state != "53200" && state != "54000" {
			t.Fatalf("%.100s: %q, and the process used %d MiB", sql, state, peak>>20)
		}
		harness.MustExec(t, conn, "ROLLBACK")
	}
	var sum int
	err := conn.QueryRow(harness.StepContext(t), `SELECT sum(length(l)) FROM (SELECT lag(v) OVER (ORDER BY g DESC) AS l
		FROM (SELECT g, repeat(g::text, 500000) AS v FROM generate_series(100, 399) g OFFSET 0) made) lagged`).Scan(&sum)
	if peak := node.PeakMemory(); err != nil || sum != 299*1_500_000 || peak > limit {
		t.Errorf("a window over large values: %d, %v, and the process used %d MiB", sum, err, peak>>20)
	}
}

// TestLargeValueInManyRowsIsCharged checks that a large value is not copied for each of many rows, keys or constraints
// without reserving memory first. A statement that processes many large values, but only a few at a time, must not
// be rejected.
func TestLargeValueInManyRowsIsCharged(t *testing.T) {
	t.Parallel()
	const limit, times = 512 << 20, 300
	node := harness.Start(t, 1, "--limits-memory", "512MiB", "--storage-cache", "32MiB").Nodes[0]
	conn := harness.Connect(t, node)
	const grouped = "WITH (placement = 'least_loaded', 'placement.group' = 'g', 'placement.group_name' = 'together')"
	for _, sql := range []string{
		repeated("CREATE TABLE wide (id int PRIMARY KEY, {columns}); INSERT INTO wide SELECT generate_series(1, 400)", "", 100),
		"CREATE TABLE keyed (v text, n int, PRIMARY KEY (v, n)); CREATE TABLE parent (v text PRIMARY KEY)",
		"CREATE TABLE short (id int PRIMARY KEY, v text); INSERT INTO short SELECT generate_series(1, 300), 'x'",
		"CREATE TABLE child (v text" + strings.Repeat(" REFERENCES parent INITIALLY DEFERRED", times) + ")",
		"CREATE TABLE added (id int PRIMARY KEY); INSERT INTO added SELECT generate_series(1, 10000)",
		"ALTER TABLE added ADD v text DEFAULT repeat('x', 60000)",
		"CREATE TABLE one (g int PRIMARY KEY, v text) " + grouped + "; CREATE TABLE many (g int, n int, PRIMARY KEY (g, n)) " + grouped,
		"INSERT INTO one VALUES (1, repeat('x', 200000)); INSERT INTO many SELECT 1, generate_series(1, 500)",
	} {
		harness.MustExec(t, conn, sql)
	}
	const large, numbers = "(SELECT repeat('x', 4000000))", "ANY (ARRAY(SELECT generate_series(1, 400)))"
	const made = "(SELECT g, repeat(g::text, 100000) AS v FROM generate_series(100, 499) g OFFSET 0) made"
	for _, c := range []struct{ sql, want string }{
		{"PREPARE p (text) AS UPDATE wide SET " + strings.ReplaceAll(repeated("{set}", "", 100), "v", "$1") + " WHERE id = " + numbers +
			"; BEGIN; EXECUTE p (repeat('x', 20000))", ""}, // 800 MB of rows spill to disk
		{"SELECT FROM keyed WHERE v = " + large + " AND n = " + numbers, ""}, // the lookup keys are truncated
		{"SELECT FROM keyed WHERE v = " + large + " AND n = ANY (ARRAY(SELECT generate_series(1, 25000)))", "53200"},
		{"BEGIN; INSERT INTO child SELECT repeat('x', 2000000)", ""}, // the deferred keys spill to disk
		{"COPY (SELECT NULL" + strings.Repeat(", NULL", times) + ") TO STDOUT (NULL '" + strings.Repeat("x", 2000000) + "')", "53200"},
		{"BEGIN; DELETE FROM short RETURNING repeat(v, 2000000)", ""}, // the result spills to disk
		{strings.Repeat("SELECT count(v) FROM added; ", 3), ""},
		{"SELECT length(max(v) OVER ()) FROM " + made + " LIMIT 1", ""},
		{"SELECT count(*) FROM one JOIN many USING (g) GROUP BY v, n % 2", ""},
	} {
		state := run(harness.StepContext(t), conn, c.sql)
		if peak := node.PeakMemory(); peak > limit || state != c.want {
			t.Fatalf("%.100s: %q, and the process used %d MiB", c.sql, state, peak>>20)
		}
		harness.MustExec(t, conn, "ROLLBACK")
	}
}

// TestStoredArrayDecodingIsCharged checks that memory is reserved before stored arrays are decoded. An element may take one
// byte in a stored row, but takes 48 bytes when decoded.
func TestStoredArrayDecodingIsCharged(t *testing.T) {
	t.Parallel()
	const limit, columns = 512 << 20, 24
	node := harness.Start(t, 1, "--limits-memory", "512MiB", "--storage-cache", "32MiB").Nodes[0]
	conn := harness.Connect(t, node)
	var names []string
	harness.MustExec(t, conn, "CREATE TABLE long (g int, id int, PRIMARY KEY (g, id)) WITH (placement = 'least_loaded', 'placement.group' = 'g')")
	harness.MustExec(t, conn, "INSERT INTO long VALUES (1, 1)")
	for i := range columns {
		names = append(names, fmt.Sprint("a", i))
		harness.MustExec(t, conn, fmt.Sprintf("ALTER TABLE long ADD a%d int[]", i))
		harness.MustExec(t, conn, fmt.Sprintf("UPDATE long SET a%d = array_fill(1, '{340000}')", i))
	}
	harness.MustExec(t, conn, "CREATE INDEX ON long (id) INCLUDE ("+strings.Join(names, ", ")+") WHERE 1 = ANY (a0)")
	harness.MustExec(t, conn, "SET enable_seqscan = off")
	var length int
	if err := conn.QueryRow(harness.StepContext(t), "SELECT cardinality(a1) FROM long WHERE id = 1 AND 1 = ANY (a0)").Scan(&length); length != 340000 {
		t.Errorf("by an index: %d, %v", length, err)
	}
	if state := run(harness.StepContext(t), conn, "SELECT a0, a1 FROM long WHERE cardinality(a2) > 0"); state != "" {
		t.Errorf("some of the arrays: %s", state)
	}
	lengths := "cardinality(" + strings.Join(names, ") + cardinality(") + ")"
	for _, sql := range []string{
		"SELECT * FROM long", "SELECT * FROM long WHERE g = 1", "SELECT * FROM long WHERE g = 1 AND id = 1", "SELECT * FROM long FOR UPDATE",
		"SELECT FROM long WHERE " + lengths + " = 0", "DELETE FROM long WHERE " + lengths + " = 0", "BEGIN; DELETE FROM long RETURNING *",
		"INSERT INTO long VALUES (1, 1) ON CONFLICT (g, id) DO UPDATE SET a0 = NULL WHERE false", "ANALYZE long",
		"DELETE FROM long WHERE g = 1 AND id = 1 AND " + strings.Join(names, " IS NULL AND ") + " IS NULL",
		"UPDATE long SET a0 = NULL WHERE g = 1 AND id = 1 RETURNING *", "DELETE FROM long WHERE g = 1 AND id = 1 RETURNING *",
	} {
		state := run(harness.StepContext(t), conn, sql)
		if peak := node.PeakMemory(); peak > limit*5/4 || state != "" && state != "53200" { // garbage from the updates nearly reaches the limit
			t.Errorf("%.60s: %q, and the process used %d MiB", sql, state, peak>>20)
		}
		harness.MustExec(t, conn, "ROLLBACK")
	}
}

// run executes sql, discards the results and returns the SQLSTATE.
func run(ctx context.Context, conn *pgx.Conn, sql string) string {
	results := conn.PgConn().Exec(ctx, sql)
	for results.NextResult() {
		for rows := results.ResultReader(); rows.NextRow(); {
		}
	}
	return harness.SQLState(results.Close())
}
