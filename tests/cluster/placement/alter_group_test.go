//go:build cluster

package placement

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestAlterPlacementGroup changes static placement groups to a policy that needs directory entries, and back, while
// clients write. No row may be rewritten, moved, lost or reported as missing.
func TestAlterPlacementGroup(t *testing.T) { testcluster.Run(t, testAlterPlacementGroup) }

func testAlterPlacementGroup(t *testing.T) {
	node := testcluster.Start(t, 1, harness.Hash, "--raft-groups", "4").Nodes[0]
	conn := harness.Connect(t, node)
	run := func(script string) {
		t.Helper()
		if err := Apply(t.Context(), conn, script); err != nil {
			t.Fatal(err)
		}
	}
	want := func(sql, want string) {
		t.Helper()
		var got string
		if err := conn.QueryRow(t.Context(), "SELECT ("+sql+")::text").Scan(&got); err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", sql, got, err, want)
		}
	}
	wantError := func(sql, code string) {
		t.Helper()
		if _, err := conn.Exec(t.Context(), sql); harness.SQLState(err) != code {
			t.Errorf("%s: %v, want %s", sql, err, code)
		}
	}
	const shared = "'placement.group_name' = 'rooms'"
	run(`CREATE TABLE room (id int PRIMARY KEY) WITH ('placement.group' = 'id', ` + shared + `);
		CREATE TABLE post (room int, id int, slug text, PRIMARY KEY (room, id), UNIQUE (room, slug)) WITH ('placement.group' = 'room', ` + shared + `);
		CREATE TABLE link (id serial PRIMARY KEY, room int REFERENCES room, slug text, FOREIGN KEY (room, slug) REFERENCES post (room, slug));
		CREATE TABLE topic (id int PRIMARY KEY, room int NOT NULL REFERENCES room) WITH ('placement.follow' = 'topic_room_fkey');
		INSERT INTO room SELECT generate_series(1, 5000);
		INSERT INTO topic VALUES (1, 1), (2, 4000);
		INSERT INTO post SELECT g, 0, 'first' FROM generate_series(1, 5100) g;
		MOVE GROUP rooms WHERE id <= 20 TO PARTITION 2;
		CREATE TABLE before AS SELECT room, _partition AS p FROM post`)

	var clients sync.WaitGroup
	var stop atomic.Bool
	var posts atomic.Int64
	for n, level := range []string{"read committed", "serializable"} {
		client := harness.Connect(t, node)
		harness.MustExec(t, client, "SET default_transaction_isolation = '"+level+"'")
		clients.Go(func() {
			for i := 1; !stop.Load(); i++ {
				for _, sql := range []string{
					fmt.Sprintf("INSERT INTO link (room, slug) VALUES (%d, 'first')", 1+i*37%5000),
					fmt.Sprintf("INSERT INTO post VALUES (%d, %d, 'new %[2]d')", 1+i*401%6000, 2*i+n), // some rooms are new
				} {
					if _, err := client.Exec(t.Context(), sql); err != nil {
						t.Errorf("%s: %v", sql, err)
						return
					}
				}
				posts.Add(1)
			}
		})
	}
	linker := harness.Connect(t, node) // it does not wait, so it also checks foreign keys while the entries are being created
	harness.MustExec(t, linker, "SET lock_timeout = '2ms'")
	clients.Go(func() {
		for i := 1; !stop.Load(); i++ {
			if _, err := linker.Exec(t.Context(), "INSERT INTO link (room, slug) VALUES ($1, 'first')", 1+i*41%5000); err != nil && harness.SQLState(err) != "55P03" {
				t.Errorf("foreign key check: %v", err)
				return
			}
		}
	})
	defer clients.Wait()
	defer stop.Store(true)
	if _, err := conn.Exec(t.Context(), "ALTER TABLE post SET (placement = 'least_loaded')"); !strings.Contains(hintOf(err), "ALTER PLACEMENT GROUP rooms") {
		t.Errorf("changing one of the tables: %v", err)
	}
	node.SetDisk("slow 5ms") // the clients run during each step of the change
	run("ALTER PLACEMENT GROUP rooms SET (placement = 'least_loaded', move_limit = 7)")
	node.SetDisk("")
	stop.Store(true)
	clients.Wait()

	check := func(policy string) {
		t.Helper()
		want("SELECT string_agg(DISTINCT placement, ',') FROM ssmr.tables WHERE name IN ('room', 'post', 'topic')", policy)
		want("SELECT count(*) FROM topic t JOIN room r ON r.id = t.room AND r._partition = t._partition WHERE t.id IN (1, 2)", "2")
		want("SELECT count(*) FROM post", fmt.Sprint(5100+posts.Load()))
		want("SELECT count(*) FROM post WHERE id = 0 AND room IN (SELECT generate_series(1, 5100))", "5100")
		want("SELECT count(*) FROM (SELECT room FROM post GROUP BY room HAVING min(_partition) <> max(_partition)) split", "0")
		for _, room := range []int{1, 4000, 5050} {
			want(fmt.Sprintf("SELECT slug FROM post WHERE room = %d AND id = 0", room), "first")
			wantError(fmt.Sprintf("INSERT INTO post VALUES (%d, -1, 'first')", room), "23505")
			share, err := SinglePartitionShare(t.Context(), conn, func() error {
				return Run(t.Context(), conn, []string{fmt.Sprintf("SELECT * FROM post WHERE room = %d", room)})
			})
			if err != nil || share != 100 {
				t.Errorf("the search of room %d asks several partitions: %v", room, err)
			}
		}
	}
	check("least_loaded")
	want("SELECT count(*) FROM post JOIN before USING (room) WHERE post._partition <> p", "0")
	if history := rowsOf(t, conn, "SHOW PLACEMENT HISTORY FOR room WHERE id = 1"); !strings.Contains(history, "true") {
		t.Errorf("the pin was lost: %s", history)
	}

	run("MOVE GROUP rooms WHERE id BETWEEN 3990 AND 4010 TO PARTITION 3 NO PIN; ALTER PLACEMENT GROUP rooms RESET (placement, move_limit)")
	check("hash")
	node.Kill()
	node.Start()
	node.WaitReady(time.Minute)
	conn = harness.Connect(t, node)
	run(`MOVE GROUP rooms WHERE id BETWEEN 3990 AND 4010 TO POLICY;
		CREATE TABLE member (room int PRIMARY KEY) WITH ('placement.group' = 'room', ` + shared + `);
		INSERT INTO member VALUES (1), (4000)`)
	check("hash")
	want("SELECT count(*) FROM post JOIN before USING (room) WHERE post._partition <> p", "0")
	want("SELECT count(*) FROM member JOIN before USING (room) WHERE member._partition = p", "2")

	run("ALTER TABLE post RENAME slug TO name; ALTER TABLE room RENAME id TO number")
	for options, code := range map[string]string{
		"placement = 'nope'": "42704", "placement = 'replicated'": "22023", "'placement.group' = 'id'": "22023", "fillfactor = 10": "22023",
		"placement = 'list', 'list.column' = 'nope', 'list.map' = 'a:1'": "22023", "require_column = 'name'": "0A000",
	} {
		wantError("ALTER PLACEMENT GROUP rooms SET ("+options+")", code)
	}
	wantError("ALTER PLACEMENT GROUP post SET (move_limit = 1)", "42704")
	wantError("BEGIN; ALTER PLACEMENT GROUP rooms SET (move_limit = 1)", "25001")
	run("ROLLBACK; CREATE ROLE other; ALTER TABLE room OWNER TO other; SET ROLE other")
	wantError("ALTER PLACEMENT GROUP rooms SET (move_limit = 1)", "42501")
}

func rowsOf(t *testing.T, conn *pgx.Conn, sql string) string {
	t.Helper()
	rows, _ := conn.Query(t.Context(), sql)
	values, err := pgx.CollectRows(rows, func(r pgx.CollectableRow) ([]any, error) { return r.Values() })
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return fmt.Sprint(values)
}

func hintOf(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Hint
	}
	return ""
}

// A static placement group that has returned to its home has no directory entry, but nodes still cache its location. If it is
// empty when the groups stop being static, its next row must get an entry. A cascade would otherwise not find that row.
func TestInsertIntoGroupThatWasStatic(t *testing.T) {
	for name, insert := range map[string]string{
		"one row":        "INSERT INTO note VALUES (1)",
		"several rows":   "INSERT INTO note VALUES (1), (2), (3)",
		"query":          "INSERT INTO note SELECT generate_series(1, 3)",
		"upsert":         "INSERT INTO note VALUES (1) ON CONFLICT DO NOTHING",
		"read committed": "BEGIN ISOLATION LEVEL READ COMMITTED; INSERT INTO purchase VALUES (1, 1, 1); COMMIT",
		"serializable":   "BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO purchase VALUES (1, 1, 1); COMMIT",
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) { testInsertIntoGroupThatWasStatic(t, insert) })
		})
	}
}

func testInsertIntoGroupThatWasStatic(t *testing.T, insert string) {
	c := testcluster.Start(t, 1, harness.Hash, "--partitions", "4", "--raft-groups", "1")
	conn := harness.Connect(t, c.Nodes[0])
	const grouped = " WITH ('placement.group' = 'id', 'placement.group_name' = 'purchases')"
	harness.MustExec(t, conn, "CREATE TABLE customer (id int PRIMARY KEY)")
	harness.MustExec(t, conn, "CREATE TABLE note (id int PRIMARY KEY)"+grouped)
	harness.MustExec(t, conn, "CREATE TABLE purchase (id int PRIMARY KEY, customer int REFERENCES customer ON DELETE CASCADE, code int, UNIQUE (id, code))"+grouped)
	for _, sql := range []string{
		"CREATE INDEX ON purchase (customer) WITH (scope = 'global')",
		"INSERT INTO customer VALUES (1)",
		"INSERT INTO note VALUES (1)",
		"MOVE GROUP purchases WHERE id = 1 TO PARTITION 1",
		"MOVE GROUP purchases WHERE id = 1 TO PARTITION 2",
		"MOVE GROUP purchases TO POLICY UNPIN",
		"DELETE FROM note",
		"ALTER PLACEMENT GROUP purchases SET (placement = 'least_loaded')",
		insert,
	} {
		harness.MustExec(t, conn, sql)
		c.Settle()
	}

	c.Nodes[0].Kill() // empties the cache
	c.Start()
	conn = harness.Connect(t, c.Nodes[0])
	// Whether or not this insert finds the key, it leaves a directory entry. A new one may name another partition.
	_, _ = conn.Exec(t.Context(), "BEGIN; INSERT INTO purchase VALUES (1, 1, 2)")
	harness.MustExec(t, conn, "ROLLBACK")
	harness.MustExec(t, conn, "DELETE FROM customer WHERE id = 1")
	harness.MustExec(t, conn, "DELETE FROM note WHERE id = 1")
	var orphans, notes int
	err := conn.QueryRow(t.Context(), "SELECT (SELECT count(*) FROM purchase), (SELECT count(*) FROM note WHERE id + 0 = 1)").Scan(&orphans, &notes)
	if err != nil || orphans != 0 || notes != 0 {
		t.Errorf("the deletes have left %d purchases without a customer and %d notes (%v), want none", orphans, notes, err)
	}
}

// A transaction takes the versions of its descriptors from a range that it has reserved earlier. A table that joins placement
// groups must still be newer than the locations that nodes cached while the groups were static.
func TestOldTransactionJoinsGroupThatWasStatic(t *testing.T) {
	const grouped = "'placement.group' = 'id', 'placement.group_name' = 'notes'"
	const options = "(placement = 'least_loaded', " + grouped + ")"
	for name, steps := range map[string]struct{ before, join string }{
		"create": {"CREATE TABLE tag (); DROP TABLE tag", "CREATE TABLE tag (id int PRIMARY KEY) WITH " + options},
		"alter":  {"CREATE TABLE tag (id int PRIMARY KEY)", "ALTER TABLE tag SET " + options},
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				c := testcluster.Start(t, 1, harness.Hash, "--partitions", "4", "--raft-groups", "1")
				conn, old := harness.Connect(t, c.Nodes[0]), harness.Connect(t, c.Nodes[0])
				harness.MustExec(t, conn, "CREATE TABLE note (id int PRIMARY KEY) WITH ("+grouped+")")
				harness.MustExec(t, old, "BEGIN; "+steps.before)
				for _, sql := range []string{
					"INSERT INTO note VALUES (1)",
					"MOVE GROUP notes WHERE id = 1 TO PARTITION 1",
					"MOVE GROUP notes WHERE id = 1 TO PARTITION 2",
					"MOVE GROUP notes TO POLICY UNPIN",
					"DELETE FROM note",
					"ALTER PLACEMENT GROUP notes SET (placement = 'least_loaded')",
				} {
					harness.MustExec(t, conn, sql)
					c.Settle()
				}
				harness.MustExec(t, old, steps.join+"; COMMIT")
				harness.MustExec(t, conn, "INSERT INTO tag VALUES (1)")

				c.Nodes[0].Kill() // empties the cache
				c.Start()
				conn = harness.Connect(t, c.Nodes[0])
				var found int
				if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM tag WHERE id = 1").Scan(&found); err != nil || found != 1 {
					t.Errorf("a lookup by key found %d rows (%v), want 1", found, err)
				}
			})
		})
	}
}
