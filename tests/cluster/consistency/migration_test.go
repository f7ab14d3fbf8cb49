//go:build cluster

package consistency

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestMigrationsAreAtomic checks the atomicity of transactions that create a table, alter another table and
// insert rows. Nodes are killed meanwhile, including the client's own node at any point during COMMIT.
func TestMigrationsAreAtomic(t *testing.T) { testcluster.Run(t, testMigrationsAreAtomic) }

func testMigrationsAreAtomic(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash)
	admin := harness.Connect(t, cluster.Nodes[0])
	harness.MustExec(t, admin, "CREATE TABLE migrations (version int PRIMARY KEY)")
	harness.MustExec(t, admin, "CREATE TABLE shared (id int PRIMARY KEY)")
	cluster.Network.SetRoundTrip(20 * time.Millisecond) // the migrations last for several kills
	const migrations, workers = 30, 3
	random := rand.New(rand.NewPCG(1, 1))
	committed := make([]bool, migrations)
	var running sync.WaitGroup
	for w := range workers {
		running.Go(func() {
			for i := w; i < migrations; i += workers {
				committed[i] = migrate(cluster.Nodes[w], i)
			}
		})
	}
	done := make(chan struct{})
	go func() { running.Wait(); close(done) }()
	for killing := true; killing; {
		select {
		case <-done:
			killing = false
		case <-time.After(time.Duration(500+random.IntN(1500)) * time.Millisecond):
			node := cluster.Nodes[random.IntN(3)]
			node.Kill()
			time.Sleep(time.Duration(random.IntN(300)) * time.Millisecond)
			node.Start()
			node.WaitReady(60 * time.Second)
		}
	}
	admin = harness.Connect(t, cluster.Nodes[1])
	took := 0
	for i, reported := range committed {
		ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
		var noted, rows int
		if err := admin.QueryRow(ctx, "SELECT count(*) FROM migrations WHERE version = $1", i).Scan(&noted); err != nil {
			t.Fatal(err)
		}
		err := admin.QueryRow(ctx, fmt.Sprintf("SELECT count(*) FROM made%d", i)).Scan(&rows)
		made := err == nil
		var column int
		if err := admin.QueryRow(ctx, fmt.Sprintf("SELECT count(c%d) FROM shared", i)).Scan(&column); (err == nil) != made {
			t.Errorf("migration %d: table exists: %v, column exists: %v", i, made, err)
		}
		if made != (noted == 1) || made && rows != 3 || reported && !made {
			t.Errorf("migration %d: committed %v, recorded %d times, querying its table returned %v and %d rows", i, reported, noted, err, rows)
		}
		if made {
			took++
		}
		cancel()
	}
	t.Logf("%d of %d migrations took effect", took, migrations)
	if took == 0 {
		t.Error("no migration took effect")
	}
}

// migrate runs one migration and reports whether its COMMIT succeeded.
func migrate(node *harness.Node, i int) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	conn, err := node.Connect(ctx)
	if err != nil {
		time.Sleep(200 * time.Millisecond)
		return false
	}
	defer conn.Close(ctx)
	for _, sql := range []string{
		"BEGIN", fmt.Sprintf("CREATE TABLE made%d (id serial PRIMARY KEY, n int)", i),
		fmt.Sprintf("INSERT INTO made%d (n) VALUES (1), (2), (3)", i), fmt.Sprintf("ALTER TABLE shared ADD COLUMN c%d int", i),
		fmt.Sprintf("INSERT INTO migrations VALUES (%d)", i), "COMMIT",
	} {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return false
		}
	}
	return true
}

// TestSchemaLocks checks that a session waits for a table that another transaction is altering, that lock_timeout
// bounds the wait, and that deadlocks are detected.
func TestSchemaLocks(t *testing.T) { testcluster.Run(t, testSchemaLocks) }

func testSchemaLocks(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash)
	one, two := harness.Connect(t, cluster.Nodes[0]), harness.Connect(t, cluster.Nodes[1])
	harness.MustExec(t, one, "CREATE TABLE a (id int PRIMARY KEY, n int); CREATE TABLE b (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 1); INSERT INTO b VALUES (1, 1)")
	for name, statements := range map[string][4]string{
		"tables":         {"ALTER TABLE a ADD COLUMN x int", "ALTER TABLE b ADD COLUMN x int", "ALTER TABLE b ADD COLUMN y int", "ALTER TABLE a ADD COLUMN y int"},
		"names":          {"CREATE TABLE c (id int PRIMARY KEY)", "CREATE TABLE d (id int PRIMARY KEY)", "CREATE TABLE d (id int PRIMARY KEY)", "CREATE TABLE c (id int PRIMARY KEY)"},
		"table and row":  {"ALTER TABLE a ADD COLUMN x int", "UPDATE b SET n = n + 1", "UPDATE b SET n = n + 1", "SELECT * FROM a"},
		"drop and write": {"DROP TABLE a", "DROP TABLE b", "INSERT INTO b VALUES (2, 2)", "DROP TABLE a"},
	} {
		t.Log(name)
		harness.MustExec(t, one, "BEGIN")
		harness.MustExec(t, two, "BEGIN")
		harness.MustExec(t, one, statements[0])
		harness.MustExec(t, two, statements[1])
		for i, sql := range statements[2:] {
			if !strings.HasPrefix(sql, "ALTER") && !strings.HasPrefix(sql, "CREATE") && !strings.HasPrefix(sql, "DROP") {
				awaitLock(t, cluster.Nodes[i], sql)
			}
		}
		errs := make(chan error, 2)
		for i, conn := range []*pgx.Conn{one, two} {
			go func() {
				ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
				defer cancel()
				_, err := conn.Exec(ctx, statements[2+i])
				if _, end := conn.Exec(ctx, "ROLLBACK"); end != nil {
					err = end
				}
				errs <- err
			}()
		}
		codes := map[string]int{harness.SQLState(<-errs): 1}
		codes[harness.SQLState(<-errs)]++
		if codes["40P01"] != 1 || codes[""] != 1 {
			t.Errorf("got %v, want one deadlock and one success", codes)
		}
	}
	harness.MustExec(t, one, "BEGIN")
	harness.MustExec(t, one, "ALTER TABLE a ADD COLUMN x int")
	awaitLock(t, cluster.Nodes[1], "SELECT * FROM a")
	harness.MustExec(t, two, "SET lock_timeout = '100ms'")
	for _, sql := range []string{"SELECT * FROM a", "DROP TABLE a", "ALTER TABLE a ADD COLUMN y int", "BEGIN; DROP TABLE a"} {
		if _, err := two.Exec(context.Background(), sql); harness.SQLState(err) != "55P03" {
			t.Errorf("%s: %v, want 55P03", sql, err)
		}
	}
	harness.MustExec(t, one, "COMMIT")
	harness.MustExec(t, two, "ROLLBACK")
	harness.MustExec(t, two, "SET lock_timeout = 0") // its node learns of the COMMIT slightly later
	harness.MustExec(t, two, "SELECT x FROM a")
}

// TestSchemaChangeWaitsForRowLocks checks that a schema change waits for transactions that hold row locks in the table.
// Those transactions must be able to continue and commit, and other sessions must still be able to access the
// table.
func TestSchemaChangeWaitsForRowLocks(t *testing.T) {
	testcluster.Run(t, testSchemaChangeWaitsForRowLocks)
}

func testSchemaChangeWaitsForRowLocks(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash)
	one, two, three := harness.Connect(t, cluster.Nodes[0]), harness.Connect(t, cluster.Nodes[1]), harness.Connect(t, cluster.Nodes[2])
	harness.MustExec(t, one, "CREATE TABLE a (id int PRIMARY KEY, n int)")
	for _, sql := range []string{"ALTER TABLE a ADD COLUMN x int", "BEGIN; ALTER TABLE a DROP COLUMN x; COMMIT", "CREATE INDEX ON a (n)", "CREATE UNIQUE INDEX ON a (id, n)", "TRUNCATE a", "DROP TABLE a"} {
		harness.MustExec(t, one, "INSERT INTO a SELECT g, 0 FROM generate_series(1, 3) g ON CONFLICT DO NOTHING")
		harness.MustExec(t, one, "BEGIN")
		harness.MustExec(t, one, "UPDATE a SET n = n + 1 WHERE id = 1")
		harness.MustExec(t, two, "SET lock_timeout = '50ms'")
		if _, err := two.Exec(context.Background(), sql); harness.SQLState(err) != "55P03" {
			t.Errorf("%s: %v, want 55P03", sql, err)
		}
		harness.MustExec(t, two, "ROLLBACK")
		harness.MustExec(t, two, "SET lock_timeout = 0")
		changed := make(chan error, 1)
		go func() {
			_, err := two.Exec(context.Background(), sql)
			changed <- err
		}()
		poll.Until(t, "the DDL waits for a lock", func() bool { return hasLockWaiter(t, three) })
		harness.MustExec(t, three, "UPDATE a SET n = 7 WHERE id = 2") // waits only until the DDL yields
		harness.MustExec(t, one, "UPDATE a SET n = n + 1 WHERE id = 3")
		harness.MustExec(t, one, "COMMIT")
		if err := <-changed; err != nil {
			t.Errorf("%s: %v", sql, err)
		}
	}
}

// TestSchemaChangeWaitsForReaders checks that a schema change waits for transactions that have only read the table.
// Those transactions must be able to write other tables and commit, and other sessions must still be able to use
// the table.
func TestSchemaChangeWaitsForReaders(t *testing.T) {
	testcluster.Run(t, testSchemaChangeWaitsForReaders)
}

func testSchemaChangeWaitsForReaders(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash)
	one, two, three := harness.Connect(t, cluster.Nodes[0]), harness.Connect(t, cluster.Nodes[1]), harness.Connect(t, cluster.Nodes[2])
	harness.MustExec(t, one, "CREATE TABLE a (id int PRIMARY KEY, n int); CREATE TABLE b (n int)")
	for _, level := range []string{"SERIALIZABLE", "READ COMMITTED"} {
		for _, sql := range []string{"ALTER TABLE a ADD COLUMN x int", "BEGIN; ALTER TABLE a DROP COLUMN x; COMMIT",
			"BEGIN; CREATE INDEX i ON a (n); ALTER TABLE a ALTER n SET DEFAULT 0; COMMIT", "DROP INDEX i", "TRUNCATE a"} {
			harness.MustExec(t, one, "INSERT INTO a SELECT g, 0 FROM generate_series(1, 3) g ON CONFLICT DO NOTHING")
			harness.MustExec(t, one, "BEGIN ISOLATION LEVEL "+level)
			harness.MustExec(t, one, "SELECT * FROM a WHERE id = 1")
			harness.MustExec(t, two, "SET lock_timeout = '50ms'")
			if _, err := two.Exec(context.Background(), sql); harness.SQLState(err) != "55P03" {
				t.Errorf("%s: %v, want 55P03", sql, err)
			}
			harness.MustExec(t, two, "ROLLBACK")
			harness.MustExec(t, two, "SET lock_timeout = 0")
			changed := make(chan error, 1)
			go func() {
				_, err := two.Exec(context.Background(), sql)
				changed <- err
			}()
			poll.Until(t, "a statement waits for a lock", func() bool { return hasLockWaiter(t, three) })
			harness.MustExec(t, three, "SELECT * FROM a")
			harness.MustExec(t, three, "BEGIN; SELECT * FROM a; COMMIT") // waits only until the DDL yields
			harness.MustExec(t, one, "SELECT * FROM a WHERE id = 2")
			harness.MustExec(t, one, "INSERT INTO b VALUES (1)")
			harness.MustExec(t, one, "COMMIT")
			if err := <-changed; err != nil {
				t.Errorf("%s: %v", sql, err)
			}
		}
	}
	// Deadlock: each transaction alters the table that the other one has read.
	harness.MustExec(t, one, "BEGIN; SELECT * FROM a")
	harness.MustExec(t, two, "BEGIN; SELECT * FROM b")
	errs := make(chan error, 2)
	for sql, conn := range map[string]*pgx.Conn{"ALTER TABLE b ADD COLUMN y int": one, "ALTER TABLE a ADD COLUMN y int": two} {
		go func() {
			_, err := conn.Exec(context.Background(), sql)
			if _, end := conn.Exec(context.Background(), "ROLLBACK"); end != nil {
				err = end
			}
			errs <- err
		}()
	}
	codes := map[string]int{harness.SQLState(<-errs): 1}
	codes[harness.SQLState(<-errs)]++
	if codes["40P01"] != 1 || codes[""] != 1 {
		t.Errorf("got %v, want one deadlock and one success", codes)
	}
}

func hasLockWaiter(t *testing.T, conn *pgx.Conn) (waits bool) {
	t.Helper()
	if err := conn.QueryRow(t.Context(), "SELECT count(*) > 0 FROM ssmr.locks WHERE NOT granted").Scan(&waits); err != nil {
		t.Fatal(err)
	}
	return waits
}

// awaitLock retries a statement on a node until it blocks on a lock. Remote nodes learn of a transaction's schema
// changes slightly later than its own node, and use the committed schema until then.
func awaitLock(t *testing.T, node *harness.Node, sql string) {
	t.Helper()
	conn := harness.Connect(t, node)
	harness.MustExec(t, conn, "SET lock_timeout = '50ms'")
	poll.Until(t, sql+" waits", func() bool {
		harness.MustExec(t, conn, "BEGIN")
		_, err := conn.Exec(context.Background(), sql)
		harness.MustExec(t, conn, "ROLLBACK")
		return harness.SQLState(err) == "55P03"
	})
}
