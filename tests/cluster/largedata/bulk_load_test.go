//go:build cluster

package largedata

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// smallTransactions are server flags that make a statement spill to disk from about 1,000 rows, and limit a
// transaction to about 5,000 rows in memory. They also make its commit cross partitions.
var smallTransactions = []string{harness.Hash, "--limits-transaction", "2MiB"}

// loader is a client that loads rows of (id, name, parent) with COPY.
type loader struct {
	t    *testing.T
	conn *pgx.Conn
}

// lines returns COPY data for count rows in shuffled order, with ids starting at first, followed by the text more.
func lines(first, count int, more string) io.Reader {
	r, pipe := io.Pipe()
	go func() {
		w := bufio.NewWriter(pipe)
		for i := range count {
			id := first + i*7919%count
			fmt.Fprintf(w, "%d\tname %d\t%d\n", id, id, id%10)
		}
		_, _ = w.WriteString(more)
		pipe.CloseWithError(w.Flush())
	}()
	return r
}

func (l loader) copy(table string, data io.Reader) error {
	_, err := l.conn.PgConn().CopyFrom(harness.StepContext(l.t), data, "COPY "+table+" (id, name, parent) FROM STDIN")
	return err
}

// loads copies the rows from lines into table. The error must contain want; if want is empty, the COPY must
// succeed.
func (l loader) loads(table string, first, count int, more, want string) {
	l.t.Helper()
	l.ends(fmt.Sprintf("%d rows from %d and %q into %s", count, first, more, table), l.copy(table, lines(first, count, more)), want)
}

// does executes sql. The error must contain want; if want is empty, the statement must succeed.
func (l loader) does(sql, want string) {
	l.t.Helper()
	_, err := l.conn.Exec(harness.StepContext(l.t), sql)
	l.ends(sql, err, want)
}

func (l loader) ends(what string, err error, want string) {
	l.t.Helper()
	got := fmt.Sprint(err)
	if e := (*pgconn.PgError)(nil); errors.As(err, &e) {
		got += " " + e.Detail + " " + e.Hint
	}
	if (err == nil) != (want == "") || !strings.Contains(got, want) {
		l.t.Fatalf("%s: %s, want %q", what, got, want)
	}
}

func (l loader) finds(query string, want int) {
	l.t.Helper()
	var got int
	if err := l.conn.QueryRow(harness.StepContext(l.t), query).Scan(&got); err != nil || got != want {
		l.t.Fatalf("%s: %d, %v; want %d", query, got, err, want)
	}
}

func newLoader(t *testing.T, node *harness.Node) loader { return loader{t, harness.Connect(t, node)} }

// TestBulkLoad checks that COPY atomically loads more rows than a transaction may keep in memory, for tables with
// various constraints and placements.
func TestBulkLoad(t *testing.T) {
	node := harness.Start(t, 1, smallTransactions...).Nodes[0]
	newLoader(t, node).does("CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent SELECT generate_series(0, 9)", "")
	const rows = 8000
	for table, rest := range map[string]string{
		"hashed":  "PRIMARY KEY (id))",
		"placed":  "PRIMARY KEY (id)) WITH (placement = 'least_loaded')",
		"grouped": "PRIMARY KEY (parent, id)) WITH (placement = 'least_loaded', 'placement.group' = 'parent')",
	} {
		t.Run(table, func(t *testing.T) {
			l := newLoader(t, node)
			l.does("CREATE TABLE "+table+" (id int, name text UNIQUE, parent int REFERENCES parent, n serial, d int DEFAULT 7, "+rest, "")
			l.does("CREATE INDEX ON "+table+" (n)", "")
			l.loads(table, 0, rows, "", "")
			l.finds("SELECT max(n) FROM "+table, rows)
			l.loads(table, rows, rows, "x\ty\t1\n", "22P02")
			l.loads(table, rows, rows, "8000\tother\t0\n", "8000) already exists")
			l.loads(table, rows, rows, "10\tother\t0\n", "10) already exists")
			l.loads(table, rows, rows, "-1\tname 8000\t0\n", "(name)=(name 8000) already exists")
			l.loads(table, rows, rows, "-1\tname 10\t0\n", "(name)=(name 10) already exists")
			l.loads(table, rows, rows, "-1\tother\t10\n", "23503")
			l.finds("SELECT count(*) FROM "+table, rows)
			l.loads(table, rows, rows, "-1\tother\t0\n", "")
			l.finds("SELECT sum(d) FROM "+table, 7*(2*rows+1))
			l.finds("SELECT id FROM "+table+" WHERE name = 'name 12345'", 12345)
			l.finds("SELECT id FROM "+table+" WHERE n = 1", 0)
			l.does("INSERT INTO "+table+" VALUES (-2, 'name 9000', 0)", "23505")
		})
	}
}

// TestBulkLoadDuplicateKeys checks that a duplicate key is detected among rows that spill to disk together, whether or
// not the input is sorted.
func TestBulkLoadDuplicateKeys(t *testing.T) {
	l := newLoader(t, harness.Start(t, 1, smallTransactions...).Nodes[0])
	l.does("CREATE TABLE t (id int PRIMARY KEY, name text, parent int)", "")
	l.loads("t", 0, 8000, "9000\tone\t0\n8500\tother\t0\n9000\tthird\t0\n", "(id)=(9000) already exists")
	l.does("INSERT INTO t SELECT least(g, 7999) FROM generate_series(1, 8000) g", "(id)=(7999) already exists")
	l.does("INSERT INTO t SELECT g * 7919 % 7999 FROM generate_series(0, 7999) g", "(id)=(0) already exists")
	l.does("BEGIN; INSERT INTO t SELECT g * 7919 % 7999 FROM generate_series(0, 7999) g", "(id)=(0) already exists")
	l.does("ROLLBACK", "")
	l.finds("SELECT count(*) FROM t", 0)
}

// TestBulkLoadInTransaction checks that rows spilled to disk have the same transactional semantics as other rows.
func TestBulkLoadInTransaction(t *testing.T) {
	node := harness.Start(t, 1, smallTransactions...).Nodes[0]
	l, other := newLoader(t, node), newLoader(t, node)
	l.does("CREATE TABLE t (id int PRIMARY KEY, name text UNIQUE, parent int)", "")
	l.does("CREATE TABLE child (id int REFERENCES t ON DELETE CASCADE); INSERT INTO t VALUES (1, 'name 1'), (2, 'name 2')", "")

	l.does("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM t; DELETE FROM t WHERE id <= 2", "")
	l.loads("t", 0, 8000, "", "")
	l.does("SAVEPOINT s", "")
	l.loads("t", 8000, 8000, "", "")
	l.loads("t", 16000, 10, "77\tother\t0\n", "(id)=(77) already exists")
	l.does("ROLLBACK TO s", "")
	l.finds("SELECT count(*) FROM t", 8000)
	l.loads("t", 8000, 10, "", "")
	other.finds("SELECT count(*) FROM t", 2)
	l.does("COMMIT", "")
	other.finds("SELECT count(*) FROM t WHERE name = 'name ' || id AND parent = id % 10", 8010)

	// Spilled rows that are read back into memory must survive a rollback to a savepoint that was created after the
	// load.
	l.does("BEGIN; TRUNCATE t, child; SAVEPOINT before", "")
	l.loads("t", 0, 1500, "", "")
	l.does("SAVEPOINT behind; INSERT INTO child VALUES (5); DELETE FROM t WHERE name = 'name 5'", "")
	l.finds("SELECT count(*) FROM t", 1499)
	l.does("ROLLBACK TO behind", "")
	l.finds("SELECT count(*) FROM t", 1500)
	l.does("ROLLBACK TO before", "")
	l.finds("SELECT count(*) FROM t", 0)
	l.does("COMMIT", "")

	l.does("BEGIN", "")
	l.loads("t", 0, 8000, "", "")
	l.does("ALTER TABLE t ADD d int DEFAULT 1; COMMIT", "")
	l.finds("SELECT sum(d) FROM t", 8000)
	l.does("TRUNCATE t, child", "")

	// A concurrent transaction that inserts one of the loaded keys wins, and the bulk load fails at COMMIT.
	l.does("BEGIN ISOLATION LEVEL SERIALIZABLE", "")
	l.loads("t", 0, 8000, "", "")
	other.does("INSERT INTO t VALUES (7999, 'first')", "")
	l.does("COMMIT", "(id)=(7999) already exists")
	l.does("BEGIN ISOLATION LEVEL READ COMMITTED", "")
	l.loads("t", 0, 7999, "", "")
	other.does("UPDATE t SET name = 'name 5'", "")
	l.does("COMMIT", "(name)=(name 5) already exists")
	other.finds("SELECT count(*) FROM t", 1)
	other.does("INSERT INTO t VALUES (1, 'name 1')", "")
}

// TestRestore runs the statements that pg_dump emits, on a table that exceeds a transaction's memory limit.
func TestRestore(t *testing.T) {
	l := newLoader(t, harness.Start(t, 1, smallTransactions...).Nodes[0])
	l.does("CREATE TABLE t (id int, name text, parent int)", "")
	l.loads("t", 0, 10_000, "", "")
	l.does("ALTER TABLE ONLY t ADD CONSTRAINT t_name_key UNIQUE (name)", "")
	l.does("ALTER TABLE ONLY t ADD CONSTRAINT t_pkey PRIMARY KEY (parent)", "could not create unique index")
	l.does("ALTER TABLE ONLY t ADD CONSTRAINT t_pkey PRIMARY KEY (id)", "")
	l.does("SELECT _id FROM t", "42703") // the primary key has replaced the hidden key
	l.does("ALTER TABLE ONLY t ADD CONSTRAINT t_fkey FOREIGN KEY (parent) REFERENCES t (id)", "")
	l.loads("t", 10_000, 10_000, "", "")
	l.finds("SELECT id FROM t WHERE name = 'name 9999'", 9999)
	l.does("INSERT INTO t VALUES (-1, 'name 17')", "23505")
	l.does("CREATE TABLE u AS SELECT * FROM t", "")
	l.finds("SELECT count(*) FROM t JOIN u USING (id, name)", 20_000)
}

// TestBulkLoadForTableRewrite checks that ALTER TABLE can rewrite the primary keys of more rows than a transaction may keep in
// memory.
func TestBulkLoadForTableRewrite(t *testing.T) {
	l := newLoader(t, harness.Start(t, 1, smallTransactions...).Nodes[0])
	l.does("CREATE TABLE t (id int PRIMARY KEY, name text UNIQUE, parent int); CREATE INDEX ON t (parent)", "")
	l.loads("t", 0, 10_000, "", "")
	l.does("ALTER TABLE t ALTER id TYPE bigint USING id % 9999", "23505")
	l.does("ALTER TABLE t ALTER id TYPE bigint, ADD CHECK (id < 9999)", "23514")
	l.does("ALTER TABLE t ALTER id TYPE bigint USING id + 1, ALTER name SET NOT NULL", "")
	l.finds("SELECT id FROM t WHERE name = 'name 9999'", 10_000)
	l.finds("SELECT count(*) FROM t WHERE parent = 3", 1000)
	l.does("INSERT INTO t VALUES (-1, 'name 17')", "23505")
}

// TestBulkLoadFollowsMoves checks that bulk-loaded rows reach the right partition if their placement groups move
// between COPY and COMMIT.
func TestBulkLoadFollowsMoves(t *testing.T) {
	node := harness.Start(t, 1, smallTransactions...).Nodes[0]
	l, other := newLoader(t, node), newLoader(t, node)
	l.does("CREATE TABLE t (id int, name text, parent int, PRIMARY KEY (parent, id)) WITH ('placement.group' = 'parent')", "")
	l.does("INSERT INTO t SELECT -1, 'first', generate_series(0, 9)", "")
	l.does("BEGIN", "")
	l.loads("t", 0, 20_000, "", "")
	for parent := range 5 {
		other.does(fmt.Sprintf("MOVE GROUP t WHERE parent = %d TO PARTITION 2", parent), "")
	}
	l.does("COMMIT", "")
	l.finds("SELECT count(name) FROM t", 20_010)
	l.finds("SELECT count(*) FROM t WHERE parent < 5 AND _partition = 2", 10_005)
}

// TestBulkLoadRestarts checks that COPY restarts, rereading its input from disk, if its table is altered
// concurrently.
func TestBulkLoadRestarts(t *testing.T) {
	node := harness.Start(t, 1, smallTransactions...).Nodes[0]
	l, other := newLoader(t, node), newLoader(t, node)
	l.does("CREATE TABLE t (id int PRIMARY KEY, name text, parent int)", "")
	alter := readerFunc(func([]byte) (int, error) {
		for copying := false; !copying; {
			const query = "SELECT count(*) > 0 FROM pg_stat_activity WHERE query LIKE 'COPY%'"
			if err := other.conn.QueryRow(context.Background(), query).Scan(&copying); err != nil {
				return 0, err
			}
		}
		_, err := other.conn.Exec(context.Background(), "ALTER TABLE t ADD d int DEFAULT 1")
		return 0, cmp.Or(err, io.EOF)
	})
	l.ends("COPY", l.copy("t", io.MultiReader(lines(0, 70_000, ""), alter, lines(70_000, 1000, ""))), "")
	l.finds("SELECT sum(d) FROM t", 71_000)
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// TestBulkLoadTemporaryFileLimit checks that COPY respects limits.temporary-files, and that a failed COPY frees its temporary
// files.
func TestBulkLoadTemporaryFileLimit(t *testing.T) {
	l := newLoader(t, harness.Start(t, 1, append(smallTransactions, "--limits-temporary-files", "2MiB")...).Nodes[0])
	l.does("CREATE TABLE t (id int PRIMARY KEY, name text, parent int)", "")
	for range 3 {
		l.loads("t", 0, 60_000, "", "limits.temporary-files")
	}
	l.loads("t", 0, 10_000, "", "")
	l.finds("SELECT count(*) FROM t", 10_000)
}

// TestInterruptedBulkLoadLeavesNothing checks that COPY leaves no rows or locks behind if it is cancelled, or loses its client or node,
// while the partitions are staging its rows.
func TestInterruptedBulkLoadLeavesNothing(t *testing.T) {
	cluster := harness.Start(t, 3, smallTransactions...)
	other := newLoader(t, cluster.Nodes[1])
	other.does("CREATE TABLE t (id int PRIMARY KEY, name text, parent int)", "")
	const rows = 60_000
	for _, end := range []func(loader){
		func(l loader) { _ = l.conn.PgConn().CancelRequest(context.Background()) },
		func(l loader) { _ = l.conn.PgConn().Conn().Close() },
		func(loader) { cluster.Nodes[0].Kill() },
	} {
		l, failed := newLoader(t, cluster.Nodes[0]), make(chan error, 1)
		go func() { failed <- l.copy("t", lines(0, rows, "")) }()
		for staging := false; !staging && len(failed) == 0; {
			const query = "SELECT count(*) > 0 FROM ssmr.transactions WHERE state = 'preparing'"
			if err := other.conn.QueryRow(harness.StepContext(t), query).Scan(&staging); err != nil {
				t.Fatal(err)
			}
		}
		end(l)
		err := <-failed
		other.does("INSERT INTO t VALUES (7), (8), (9), (10) ON CONFLICT DO NOTHING", "")
		var found int
		if err := other.conn.QueryRow(harness.StepContext(t), "SELECT count(name) FROM t").Scan(&found); err != nil {
			t.Fatal(err)
		}
		t.Logf("%d rows, %v", found, err)
		if found != 0 && (found != rows || harness.SQLState(err) == "57014") || found == 0 && err == nil { // COPY may have committed first
			t.Fatalf("%d rows after a COPY that ended with %v", found, err)
		}
		other.does("DELETE FROM t", "")
	}
}

// TestBulkLoadSurvivesReplicaCrash checks that a replica which is killed while writing a bulk load to SSTables converges
// with the other replicas.
func TestBulkLoadSurvivesReplicaCrash(t *testing.T) {
	cluster := harness.Start(t, 3, append(smallTransactions, "--storage-memtable", "1MiB")...)
	l := newLoader(t, cluster.Nodes[0])
	l.does("CREATE TABLE t (id int PRIMARY KEY, name text, parent int)", "")
	const rows = 150_000
	for _, victim := range cluster.Nodes[1:] {
		l.does("TRUNCATE t", "")
		done, dir := make(chan error, 1), victim.Argument("--data-dir")
		go func() { done <- l.copy("t", lines(0, rows, "")) }()
		files := make(map[string]bool)
		for len(files) < 6 && len(done) == 0 { // by then, each partition has ingested its first files
			names, _ := filepath.Glob(filepath.Join(dir, "*", "replace-*.tmp"))
			for _, name := range names {
				files[name] = true
			}
			time.Sleep(time.Millisecond)
		}
		victim.Kill()
		t.Logf("killed at file %d", len(files))
		victim.Start()
		l.ends("COPY", <-done, "")
		victim.WaitReady(time.Minute)
		newLoader(t, victim).finds("SELECT count(name) FROM t", rows)
		for known := 0; known < len(cluster.Nodes); { // the restarted replica may still lag
			var sums int
			const query = "SELECT min(known), max(sums) FROM (SELECT count(checksum) known, count(DISTINCT checksum) sums FROM ssmr.replicas GROUP BY partition) p"
			if err := l.conn.QueryRow(harness.StepContext(t), query).Scan(&known, &sums); err != nil || sums > 1 {
				t.Fatalf("%d checksums of one partition, %v", sums, err)
			}
		}
	}
}

// TestBulkLoadWithConcurrentReaders checks that a bulk load into an empty table, which is written in place, becomes visible
// atomically. This must hold on all nodes, for key lookups and scans, and for a transaction that saw the table
// empty during the load.
func TestBulkLoadWithConcurrentReaders(t *testing.T) {
	cluster := harness.Start(t, 3, smallTransactions...)
	l, early := newLoader(t, cluster.Nodes[0]), newLoader(t, cluster.Nodes[1])
	l.does("CREATE TABLE t (id int PRIMARY KEY, name text, parent int); CREATE TABLE seen (id serial PRIMARY KEY)", "")
	const rows = 30_000
	queries := []string{
		fmt.Sprintf("SELECT count(*)::float8 / %d FROM t", rows),
		fmt.Sprintf("SELECT count(name)::float8 / %d FROM t", rows),
		fmt.Sprintf("SELECT count(*)::float8 / 4 FROM t WHERE id IN (0, 1, 2, %d)", rows-1),
		"SELECT count(*)::float8 FROM t WHERE id = 0",
	}
	var readers []loader
	for _, node := range cluster.Nodes {
		readers = append(readers, newLoader(t, node))
	}
	for range 3 {
		done := make(chan error, 1)
		go func() { done <- l.copy("t", lines(0, rows, "")) }()
		shown := 0.0
		for round, ended := 0, false; !ended; round++ {
			ended = len(done) > 0
			query, fraction := queries[round%len(queries)], 0.0
			err := readers[round%len(readers)].conn.QueryRow(harness.StepContext(t), query).Scan(&fraction)
			if err != nil || fraction != shown && fraction != 1 || ended && fraction != 1 {
				t.Fatalf("%s: %v, %v; before it was %v", query, fraction, err, shown)
			}
			if shown = fraction; shown == 0 && round%8 == 0 {
				early.does("ROLLBACK; BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO seen DEFAULT VALUES", "")
				if err := early.conn.QueryRow(harness.StepContext(t), queries[1]).Scan(&shown); err != nil || shown != 0 {
					early.does("ROLLBACK", "")
				}
			}
		}
		l.ends("COPY", <-done, "")
		if early.conn.PgConn().TxStatus() == 'T' {
			early.does("COMMIT", "40001")
		}
		l.does("TRUNCATE t", "")
	}
}
