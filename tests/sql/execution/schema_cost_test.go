package execution

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// schemaChanges are common statements that together leave the catalog as it was.
var schemaChanges = []string{
	"CREATE TABLE parent (id serial PRIMARY KEY, code text UNIQUE)",
	"CREATE TABLE child (id int NOT NULL, code text, parent int)",
	"ALTER TABLE child ADD PRIMARY KEY (id)",
	"ALTER TABLE child ADD UNIQUE (code)",
	"CREATE INDEX ON child (parent)",
	"ALTER TABLE child ADD FOREIGN KEY (parent) REFERENCES parent",
	"ALTER TABLE child ADD COLUMN note text, DROP COLUMN code",
	"COMMENT ON TABLE child IS 'c'",
	"GRANT SELECT ON child TO PUBLIC",
	"CREATE SCHEMA s; CREATE VIEW s.v AS SELECT id FROM child; CREATE TYPE s.e AS ENUM ('a')",
	"CREATE FUNCTION s.f(n int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN n; END'",
	"SELECT s.f(id) FROM child",
	"TRUNCATE parent, child RESTART IDENTITY",
	"DROP SCHEMA s CASCADE",
	"DROP TABLE parent, child",
	"CREATE TEMP TABLE scratch (id int PRIMARY KEY) ON COMMIT DROP; INSERT INTO scratch VALUES (1)",
}

// TestSchemaChangesDoNotCopyCatalog compares the memory that schema changes allocate in a small and in a large catalog. It
// counts the allocations of the whole process, so it must not run in parallel with other tests.
func TestSchemaChangesDoNotCopyCatalog(t *testing.T) {
	testcluster.Run(t, testSchemaChangesDoNotCopyCatalog)
}

func testSchemaChangesDoNotCopyCatalog(t *testing.T) {
	s := startNode(t, "--partitions", "2")
	addTables := func(from, to int) {
		for ; from < to; from += 50 {
			s.exec(fmt.Sprintf(`DO $$ BEGIN FOR i IN %d..%d LOOP
				EXECUTE format('CREATE TABLE other%%s (id serial PRIMARY KEY, at date DEFAULT now())', i); END LOOP; END $$`, from, from+49))
		}
	}
	allocated := func() uint64 {
		least := ^uint64(0)
		for range 4 { // background work can only add to a round
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			for _, sql := range schemaChanges {
				s.exec(sql)
			}
			runtime.ReadMemStats(&after)
			least = min(least, after.TotalAlloc-before.TotalAlloc)
		}
		return least
	}
	addTables(0, 100)
	small := allocated()
	addTables(100, 1000)
	if large := allocated(); large > small*3/2 {
		t.Errorf("the statements allocate %d bytes with 100 other tables, and %d with 1,000", small, large)
	}
}

// TestTransientTablesLeaveCatalogAlone checks that a transaction that drops the tables that it has created publishes
// nothing, and still commits its other writes.
func TestTransientTablesLeaveCatalogAlone(t *testing.T) {
	testcluster.Run(t, testTransientTablesLeaveCatalogAlone)
}

func testTransientTablesLeaveCatalogAlone(t *testing.T) {
	s := startIndexTest(t)
	s.exec("CREATE TEMP TABLE kept (id int)")
	before := testcluster.Server(s.node).Catalog().Version
	for i := range 3 {
		s.exec("CREATE TEMP TABLE scratch (id int PRIMARY KEY) ON COMMIT DROP; INSERT INTO scratch VALUES (1)")
		s.exec(fmt.Sprintf(`CREATE TEMP TABLE scratch (id serial, n int UNIQUE) ON COMMIT DROP; INSERT INTO scratch (n) VALUES (%d);
			INSERT INTO t (id) SELECT n FROM scratch`, 2000+i))
		s.exec("CREATE TEMP TABLE scratch ON COMMIT DROP AS SELECT id FROM t WHERE id < 5; INSERT INTO kept SELECT id FROM scratch")
	}
	s.another().want("SELECT id FROM t WHERE id >= 2000 ORDER BY 1", "2000,2001,2002")
	s.want("SELECT count(*) FROM kept", "12")
	if after := testcluster.Server(s.node).Catalog().Version; after != before {
		t.Errorf("the catalog version has changed from %d to %d", before, after)
	}
}

// TestConstraintsOnEmptyTables checks that constraints that need no build are enforced, and that a table with rows is
// never taken for empty.
func TestConstraintsOnEmptyTables(t *testing.T) { testcluster.Run(t, testConstraintsOnEmptyTables) }

func testConstraintsOnEmptyTables(t *testing.T) {
	s := startIndexTest(t)
	fails := func(sql, code string) {
		t.Helper()
		if _, err := s.query(sql); err == nil || !strings.Contains(err.Error(), code) {
			t.Errorf("%s: got %v, want %s", sql, err, code)
		}
	}
	const create = "CREATE TABLE e (id int, code text, parent int);"
	steps := []string{
		"ALTER TABLE e ADD UNIQUE (code);", "ALTER TABLE e ADD PRIMARY KEY (id);", "CREATE INDEX by_parent ON e (parent);",
		"ALTER TABLE e ADD FOREIGN KEY (parent) REFERENCES t;",
	}
	for _, script := range [][]string{append([]string{create}, steps...), {create + strings.Join(steps, "")}, {create, strings.Join(steps, "")}} {
		for _, sql := range script {
			s.exec(sql)
		}
		s.exec("INSERT INTO e VALUES (1, 'a', 1)")
		fails("INSERT INTO e VALUES (1, 'b', 1)", pgerror.UniqueViolation)
		fails("INSERT INTO e VALUES (2, 'a', 1)", pgerror.UniqueViolation)
		fails("INSERT INTO e VALUES (2, 'b', -1)", pgerror.ForeignKeyViolation)
		s.want("SELECT count(*) FROM ssmr.jobs", "0")
		s.want("SELECT * FROM ssmr.check_table('e')", "")
		s.exec("DROP TABLE e")
	}
	const insert = "INSERT INTO e VALUES (1, 'a', -1), (1, 'a', -1);"
	for i, code := range map[int]string{0: pgerror.UniqueViolation, 1: pgerror.UniqueViolation, 3: pgerror.ForeignKeyViolation} {
		fails(create+insert+steps[i], code)
		s.exec(create)
		fails(insert+steps[i], code)

		other, committed := s.another(), make(chan error)
		other.exec("BEGIN;" + insert)
		go func() { // the table seems empty until the schema change waits for this transaction
			_, err := other.query("SELECT pg_sleep(0.1); COMMIT")
			committed <- err
		}()
		fails(steps[i], code)
		if err := <-committed; err != nil {
			t.Fatal(err)
		}
		s.want("SELECT count(*) FROM e", "2")
		s.exec("DROP TABLE e")
	}
}
