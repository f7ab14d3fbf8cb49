package execute_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// asked runs a statement and returns the partitions that it read, and its result rows.
func (f *fixture) asked(sql string) (parts []object.PartitionID, rows string) {
	f.t.Helper()
	var mu sync.Mutex
	f.w.SetHook(func(step string, p object.PartitionID) error {
		mu.Lock()
		defer mu.Unlock()
		if step == "read" || step == "snapshot" {
			parts = append(parts, p)
		}
		return nil
	})
	defer f.w.SetHook(nil)
	rows = f.must(nil, sql)
	slices.Sort(parts)
	return slices.Compact(parts), rows
}

func (f *fixture) checked(table string) {
	f.t.Helper()
	t := f.w.Catalog().TablesByName.Get(catalog.QualifiedName{Schema: catalog.PublicSchema, Name: table})
	problems, err := f.x.CheckTable(context.Background(), t.OID, &f.s)
	for tries := 0; err != nil && tries < 10; tries++ { // some partitions may still lack a table descriptor
		problems, err = f.x.CheckTable(context.Background(), t.OID, &f.s)
	}
	if err != nil || len(problems) > 0 {
		f.t.Errorf("%s: %q %v", table, problems, err)
	}
}

// TestNonUniqueGlobalIndexLookup checks that a lookup in a non-unique global index reads only the partition with the
// value's index entries and the partitions with the matching rows. It also checks that the entries are maintained
// when rows change.
func TestNonUniqueGlobalIndexLookup(t *testing.T) { bubble.Test(t, testNonUniqueGlobalIndexLookup) }

func testNonUniqueGlobalIndexLookup(t *testing.T) {
	f := newFixture(t)
	f.run("CREATE TABLE g (id int PRIMARY KEY, a int, b int)")
	f.run("INSERT INTO g SELECT g, g % 100, g FROM generate_series(1, 300) AS g")
	f.run("CREATE INDEX ga ON g (a) WITH (scope = 'global')")
	f.run("INSERT INTO g SELECT g, g % 100, g FROM generate_series(301, 400) AS g")
	f.checked("g")
	if parts, rows := f.asked("SELECT id FROM g WHERE a = 1000"); rows != "" || len(parts) != 1 {
		t.Errorf("a lookup without matches contacted %v: %q", parts, rows)
	}
	if _, rows := f.asked("SELECT id FROM g WHERE a = 7 ORDER BY id"); rows != "7 107 207 307" {
		t.Errorf("found %q", rows)
	}
	if _, rows := f.asked("SELECT id FROM g WHERE a IN (7, 8) AND b > 200 ORDER BY id"); rows != "207 208 307 308" {
		t.Errorf("found %q", rows)
	}
	f.run("UPDATE g SET a = 8 WHERE a = 7 AND id > 200")
	f.run("DELETE FROM g WHERE a = 8 AND id < 200")
	f.run("UPDATE g SET a = NULL WHERE id = 7")
	f.run("UPDATE g SET id = 1000 WHERE id = 107")
	f.checked("g")
	for sql, want := range map[string]string{
		"SELECT id FROM g WHERE a = 7 ORDER BY id": "1000", "SELECT id FROM g WHERE a = 8 ORDER BY id": "207 208 307 308",
		"SELECT id FROM g WHERE a IS NULL": "7", "SELECT count(*) FROM g WHERE a > 97": "8",
	} {
		if rows := f.must(nil, sql); rows != want {
			t.Errorf("%s: %q, not %q", sql, rows, want)
		}
	}
	f.run("DROP INDEX ga")
	if parts, rows := f.asked("SELECT id FROM g WHERE a = 7"); rows != "1000" || len(parts) < 4 {
		t.Errorf("without the index %q, from %v", rows, parts)
	}
}

// TestGlobalIndexIsValidatedAtCommit checks that a transaction fails if a concurrent write changes the result of one
// of its global index lookups, including an empty result.
func TestGlobalIndexIsValidatedAtCommit(t *testing.T) {
	bubble.Test(t, testGlobalIndexIsValidatedAtCommit)
}

func testGlobalIndexIsValidatedAtCommit(t *testing.T) {
	f := newFixture(t)
	f.run("CREATE TABLE g (id int PRIMARY KEY, a int)")
	f.run("CREATE INDEX ga ON g (a) WITH (scope = 'global')")
	f.run("INSERT INTO g SELECT g, g % 10 FROM generate_series(1, 40) AS g")
	for _, c := range []struct {
		read, others string
		fails        bool
	}{
		{"SELECT count(*) FROM g WHERE a = 77", "INSERT INTO g VALUES (100, 77)", true},
		{"SELECT count(*) FROM g WHERE a = 5", "INSERT INTO g VALUES (101, 5)", true},
		{"SELECT count(*) FROM g WHERE a = 5", "UPDATE g SET a = 6 WHERE id = 5", true},
		{"SELECT count(*) FROM g WHERE a = 5", "DELETE FROM g WHERE id = 15", true},
		{"SELECT count(*) FROM g WHERE a = 5", "INSERT INTO g VALUES (102, 4)", false},
	} {
		tx := f.x.Begin(txn.Options{})
		f.must(tx, c.read)
		f.must(tx, "UPDATE t SET a = a + 1 WHERE id = 1")
		f.must(nil, c.others)
		if err := tx.Commit(t.Context()); c.fails != (code(err) == pgerror.SerializationFailure) {
			t.Errorf("%s, then %s: %v", c.read, c.others, err)
		}
		tx.Rollback()
	}
	tx := f.x.Begin(txn.Options{})
	f.must(tx, "INSERT INTO g VALUES (200, 200)")
	if rows := f.must(tx, "SELECT id FROM g WHERE a = 200"); rows != "200" {
		t.Errorf("a transaction finds %q of its own writes", rows)
	}
	tx.Rollback()
	if rows := f.must(nil, "SELECT id FROM g WHERE a = 200"); rows != "" {
		t.Errorf("rolled-back rows were found: %q", rows)
	}
	f.checked("g")
}

// TestGlobalIndexWithCommonValue checks that the rows for a very common value are not fetched one by one through the
// index.
func TestGlobalIndexWithCommonValue(t *testing.T) { bubble.Test(t, testGlobalIndexWithCommonValue) }

func testGlobalIndexWithCommonValue(t *testing.T) {
	f := newFixture(t, func(c *execute.Config, _ *execute.Dependencies) { c.LookUpRows = 100 })
	f.run("CREATE TABLE g (id int PRIMARY KEY, a int)")
	f.run("INSERT INTO g SELECT g, 1 FROM generate_series(1, 200) AS g")
	f.run("CREATE INDEX ga ON g (a) WITH (scope = 'global')")
	tx := f.x.Begin(txn.Options{})
	defer tx.Rollback()
	for _, in := range []*txn.Transaction{nil, tx} {
		if rows := f.must(in, "SELECT count(*) FROM g WHERE a = 1"); rows != "200" {
			t.Errorf("got %s", rows)
		}
		if rows := strings.Fields(f.must(in, "SELECT id FROM g WHERE a = 1")); len(rows) != 200 {
			t.Errorf("%d rows were found", len(rows))
		}
	}
	f.run("CREATE TABLE z (id int PRIMARY KEY)")
	for _, c := range [][2]string{ // these write or lock, so they cannot be restarted on a snapshot
		{"WITH w AS (INSERT INTO z VALUES (5) RETURNING id) SELECT (SELECT id FROM w), count(*) FROM g WHERE a = 1", "5,200"},
		{"SELECT id FROM z WHERE EXISTS (SELECT FROM g WHERE a = 1) FOR UPDATE", "5"},
		{"SELECT id FROM z WHERE EXISTS (SELECT FROM g WHERE a = 1 AND g.id <> z.id) FOR UPDATE", "5"},
		{"WITH w AS (DELETE FROM z RETURNING id) SELECT (SELECT id FROM w), count(*) FROM g WHERE a = 1", "5,200"},
		{"SELECT count(*) FROM z", "0"},
	} {
		if rows := f.must(nil, c[0]); rows != c[1] {
			t.Errorf("%s: %q, not %q", c[0], rows, c[1])
		}
	}
}

// TestGlobalIndexAsQueue checks that a transaction that locks the first row with an indexed value does not lock the
// other matching rows, and does not fail if they change.
func TestGlobalIndexAsQueue(t *testing.T) { bubble.Test(t, testGlobalIndexAsQueue) }

func testGlobalIndexAsQueue(t *testing.T) {
	f := newFixture(t)
	f.run("CREATE TABLE g (id int PRIMARY KEY, a int)")
	f.run("CREATE INDEX ga ON g (a) WITH (scope = 'global')")
	f.run("INSERT INTO g SELECT g, g % 10 FROM generate_series(1, 80) AS g")
	for _, order := range []string{"", "ORDER BY id "} {
		taken := make(map[string]*txn.Transaction)
		for range 4 {
			tx := f.x.Begin(txn.Options{})
			taken[f.must(tx, "SELECT id FROM g WHERE a = 5 "+order+"LIMIT 1 FOR UPDATE SKIP LOCKED")] = tx
		}
		if len(taken) != 4 || taken[""] != nil {
			t.Fatalf("%s: four take %v", order, taken)
		}
		for id, tx := range taken {
			f.must(tx, "UPDATE g SET a = 6 WHERE id = "+id)
			f.commit(tx)
		}
	}
}

// TestDescriptorNotYetInstalled checks that a query that has already returned rows does not fail because a partition
// lacked the descriptor of a new index when the snapshot was taken.
func TestDescriptorNotYetInstalled(t *testing.T) { bubble.Test(t, testDescriptorNotYetInstalled) }

func testDescriptorNotYetInstalled(t *testing.T) {
	f := newFixture(t)
	f.run("CREATE TABLE g (b int UNIQUE)")
	f.run("INSERT INTO g SELECT -id FROM t") // now every partition has the index's descriptor
	entries := f.w.Catalog().Relation("public", "g").EntryTables(nil)[0]
	const sql = "SELECT 1 FROM t WHERE NOT EXISTS (SELECT FROM g WHERE g.b = t.id LIMIT 1 OFFSET 1)"
	for p := object.PartitionID(1); p <= 4; p++ {
		f.w.DelayInstall(p, entries.ID)
		if rows, _, err := f.rows(t.Context(), sql); err != nil || len(rows) != 200 {
			t.Errorf("partition %d is late: %d rows, and %v", p, len(rows), err)
		}
	}
	f.w.DelayInstall(1, entries.ID)
	tx := f.x.Begin(txn.Options{ReadOnly: true})
	defer tx.Rollback()
	f.must(tx, "SELECT count(*) FROM t")
	f.must(tx, sql)
}
