package execution

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestCatalogLookupsMatchScans looks up every value of every column that has an access path, after each of several schema
// changes. The lookups together must find each row once.
func TestCatalogLookupsMatchScans(t *testing.T) { testcluster.Run(t, testCatalogLookupsMatchScans) }

func testCatalogLookupsMatchScans(t *testing.T) {
	s := startIndexTest(t)
	for _, change := range []string{
		`CREATE SCHEMA other; CREATE EXTENSION citext; CREATE TYPE mood AS ENUM ('calm', 'wild'); CREATE TYPE other.pair AS (m mood, n int);
		CREATE DOMAIN positive AS int CHECK (VALUE > 0); CREATE COLLATION plain FROM "C"; CREATE SEQUENCE other.numbers;
		CREATE FUNCTION twice(positive) RETURNS int IMMUTABLE RETURN $1 * 2; CREATE OPERATOR ## (RIGHTARG = positive, FUNCTION = twice);
		CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
		CREATE TABLE a (id serial PRIMARY KEY, code text COLLATE plain NOT NULL UNIQUE, m mood[], p positive CONSTRAINT same CHECK (p < 9));
		CREATE TABLE other.a (id int DEFAULT nextval('other.numbers') REFERENCES a, code text CONSTRAINT same REFERENCES a (code), pair other.pair, c citext);
		CREATE TABLE placed (id int PRIMARY KEY) WITH (placement = 'replicated');
		CREATE INDEX by_code ON other.a (lower(code)); CREATE VIEW v AS SELECT id, code FROM a GROUP BY id;
		CREATE MATERIALIZED VIEW mv AS SELECT * FROM v; CREATE INDEX ON mv (id);
		CREATE TRIGGER keep BEFORE INSERT ON a FOR EACH ROW EXECUTE FUNCTION keep(); CREATE POLICY own ON a USING (id > 0);
		CREATE CONSTRAINT TRIGGER late AFTER INSERT ON a FOR EACH ROW EXECUTE FUNCTION keep();
		COMMENT ON TABLE a IS 'x'; COMMENT ON COLUMN a.m IS 'x'; COMMENT ON INDEX other.by_code IS 'x'; COMMENT ON INDEX a_pkey IS 'x';
		COMMENT ON CONSTRAINT same ON other.a IS 'x'; COMMENT ON TYPE mood IS 'x'; COMMENT ON COLUMN other.pair.n IS 'x';
		COMMENT ON TRIGGER keep ON a IS 'x'; COMMENT ON POLICY own ON a IS 'x'; COMMENT ON SCHEMA other IS 'x'; COMMENT ON FUNCTION keep IS 'x'`,
		`ALTER INDEX other.by_code RENAME TO renamed; ALTER TABLE other.a DROP CONSTRAINT same; ALTER TABLE a RENAME TO b;
		ALTER TABLE b SET SCHEMA other; CREATE TABLE a (id int CONSTRAINT a_pkey PRIMARY KEY REFERENCES other.b); DROP TABLE placed`,
	} {
		s.exec(change)
		relations := s.exec("SELECT relnamespace::regnamespace, relname FROM pg_class WHERE oid < 16384")
		for relation := range strings.SplitSeq(relations, ",") {
			schema, name, _ := strings.Cut(relation, " ")
			table := pgcatalog.Lookup(schema, name)
			for i := 0; table != nil && i < len(table.Columns); i++ {
				if c := table.Columns[i]; c.Matches > 0 {
					all := s.exec(fmt.Sprintf("SELECT count(%s) FROM %s.%s", c.Name, schema, name))
					s.want(fmt.Sprintf("SELECT count(*) FROM %s.%s WHERE %s = ANY (ARRAY(SELECT %[3]s FROM %[1]s.%[2]s))", schema, name, c.Name), all)
				}
			}
		}
	}
	s.want("SELECT count(*) FROM pg_class WHERE relname IN ('by_code', 'placed')", "0")
	s.want("SELECT conname FROM pg_constraint WHERE conrelid = 'a'::regclass OR conname = 'a_id_fkey' AND connamespace = 2200 ORDER BY 1", "a_id_fkey,a_pkey")
	s.want("SELECT obj_description('other.renamed'::regclass), col_description('other.pair'::regclass, 2)", "x x")
}

// TestIntrospectionOfOneTable checks that the queries of ORMs and of psql read only the rows of the table that they ask
// about, and that they list its columns by position.
func TestIntrospectionOfOneTable(t *testing.T) { testcluster.Run(t, testIntrospectionOfOneTable) }

func testIntrospectionOfOneTable(t *testing.T) {
	if testing.Short() {
		t.Skip("many plans in one session")
	}
	s := startIndexTest(t)
	s.exec(`DO $$ BEGIN FOR i IN 1..60 LOOP
		EXECUTE format('CREATE TABLE m%s (id serial PRIMARY KEY, name text UNIQUE, t int REFERENCES t, n int CHECK (n > 0))', i);
		END LOOP; END $$`)
	s.exec(`CREATE TABLE my_item (z text, id serial, b bool, a text DEFAULT '', k int REFERENCES t, PRIMARY KEY (k, z, id)); COMMENT ON COLUMN my_item.b IS 'flag'`)
	const columns = "z,id,b,a,k"
	for _, c := range [][2]string{
		{`SELECT c.column_name FROM information_schema.columns c JOIN pg_type t ON c.udt_name = t.typname
			LEFT JOIN pg_description d ON d.objsubid = c.ordinal_position AND d.objoid = (SELECT oid FROM pg_class
				WHERE relname = c.table_name AND relnamespace = (SELECT oid FROM pg_namespace WHERE nspname = c.table_schema))
			WHERE table_schema = current_schema() AND table_name = 'my_item' AND (d.description = 'flag') IS NOT FALSE`, columns},
		{`SELECT attname FROM pg_attribute a JOIN pg_class c ON a.attrelid = c.oid AND relnamespace = (SELECT oid FROM pg_namespace WHERE nspname = 'public')
			WHERE attnum > 0 AND NOT attisdropped AND relname = 'my_item'`, columns},
		{`SELECT attname FROM pg_type t, pg_namespace n, pg_attribute a LEFT JOIN pg_attrdef d ON adrelid = attrelid AND adnum = attnum, pg_class c
			WHERE t.oid = atttypid AND c.oid = attrelid AND n.oid = relnamespace AND nspname LIKE 'public' AND relname LIKE 'my_item' AND attnum > 0`, columns},
		{`SELECT attname FROM pg_attribute LEFT JOIN pg_type t ON t.oid = atttypid LEFT JOIN pg_collation c ON c.oid = attcollation
			WHERE attrelid = 'my_item'::regclass AND attnum > 0`, columns},
		{`SELECT column_name FROM information_schema.key_column_usage k JOIN information_schema.table_constraints c USING (constraint_schema, constraint_name)
			WHERE c.table_name = 'my_item' AND constraint_type = 'PRIMARY KEY'`, "k,z,id"},
		{`SELECT u.table_name, u.column_name FROM information_schema.table_constraints c JOIN information_schema.constraint_column_usage u USING (constraint_name)
			WHERE c.table_name = 'my_item' AND constraint_type = 'FOREIGN KEY'`, "t id"},
		{`SELECT relname FROM pg_class c LEFT JOIN pg_namespace n ON n.oid = relnamespace
			WHERE relname OPERATOR(pg_catalog.~) '^(m1)$' COLLATE pg_catalog.default AND pg_table_is_visible(c.oid)`, "m1"},
		{`SELECT s.relname FROM pg_class s, pg_attribute a, pg_depend d WHERE s.oid = objid AND s.relkind = 'S'
			AND attrelid = refobjid AND attnum = refobjsubid AND refobjid = 'my_item'::regclass`, "my_item_id_seq"},
		{`SELECT i.relname FROM pg_class t JOIN pg_index x ON t.oid = indrelid JOIN pg_class i ON i.oid = indexrelid
			LEFT JOIN pg_constraint ON conindid = i.oid AND contype <> 'f' WHERE t.relname = 'm7'`, "m7_pkey,m7_name_key"},
		{`SELECT relname FROM pg_class WHERE oid IN (SELECT indexrelid FROM pg_index WHERE indrelid = 'm7'::regclass AND indisprimary)`, "m7_pkey"},
		{`SELECT count(*) FROM pg_constraint WHERE conrelid = 'm7'::regclass OR confrelid = 'm7'::regclass`, "4"},
		{`SELECT attname FROM pg_attribute JOIN pg_type t ON t.oid = atttypid LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
			JOIN pg_class c ON c.oid = attrelid WHERE relname = 'my_item' AND attnum > 0`, columns},
		{`SELECT attname FROM pg_attribute LEFT JOIN (pg_type t JOIN pg_namespace n ON n.oid = typnamespace) ON t.oid = atttypid
			LEFT JOIN (SELECT adrelid, count(*) FROM pg_attrdef GROUP BY adrelid) d ON adrelid = attrelid WHERE attrelid = 'my_item'::regclass AND attnum > 0`, columns},
		{`SELECT indexname FROM pg_indexes WHERE tablename = 'my_item'`, "my_item_pkey"},
	} {
		s.wantFewRows(c[0], c[1])
	}
	s.want(`SELECT column_name FROM pg_type JOIN information_schema.columns ON udt_name = typname WHERE table_name || '' = 'my_item'`, columns)
	s.want(`SELECT column_name FROM information_schema.columns JOIN (SELECT ('{bool,int4,text}'::name[])[g] FROM generate_series(1, 3) g) v (n) ON udt_name = n
		WHERE table_name = 'my_item'`, columns)

	for _, sql := range []string{
		"SELECT count(*) FROM pg_proc p WHERE NOT EXISTS (SELECT FROM pg_depend d WHERE d.objid = p.oid AND deptype = 'i')",
		"SELECT sum((SELECT count(*) FROM pg_attribute WHERE atttypid = t.oid)) FROM pg_type t",
		"SELECT sum((SELECT count(*) FROM pg_depend WHERE objid = c.oid OR refclassid = c.oid)) FROM pg_class c",
		"SELECT count(*) FROM pg_class c, LATERAL (SELECT * FROM pg_constraint WHERE conname || '' = c.relname LIMIT 1) k",
		"SELECT count(*) FROM pg_index i JOIN pg_attribute a ON a.attrelid = ANY (ARRAY[indrelid, indexrelid])",
	} {
		plan := s.exec("EXPLAIN ANALYZE " + sql)
		if n, _ := strconv.Atoi(rowsScanned.FindStringSubmatch(plan)[1]); n > 20_000 {
			t.Errorf("%s: scanned %d rows: %s", sql, n, plan)
		}
	}
}

var actualRows = regexp.MustCompile(`actual[^)]* rows=(\d+)`)

// TestCorrelatedSearchOfComputedRows checks that a computed relation is not read again for each of 1,000 outer rows.
func TestCorrelatedSearchOfComputedRows(t *testing.T) {
	testcluster.Run(t, testCorrelatedSearchOfComputedRows)
}

func testCorrelatedSearchOfComputedRows(t *testing.T) {
	s := startIndexTest(t)
	const with = "WITH w AS MATERIALIZED (SELECT id, nullif(id + 1, 3) AS next, id::text AS label FROM t) "
	for _, c := range [][2]string{
		{with + "SELECT sum((SELECT next FROM w WHERE w.id = t.id)) FROM t", "501497"},
		{with + "SELECT sum((SELECT count(*) FROM w WHERE w.id = t.id OR next = t.id)) FROM t", "1998"},
		{with + "SELECT sum((SELECT count(*) FROM w WHERE w.id IN (t.id, t.id, NULL))) FROM t", "1000"},
		{with + "SELECT count((SELECT b.label FROM w a JOIN w b ON b.id = a.next WHERE a.id = t.id)) FROM t", "998"},
		{with + "SELECT count(*) FROM t, LATERAL (SELECT FROM w WHERE label = t.id::text LIMIT 1) l", "1000"},
		{with + "SELECT count(*) FROM w a JOIN w b ON b.id = ANY (ARRAY[a.id, a.next])", "1998"},
		{with + "SELECT sum((SELECT count(*) FROM w WHERE w.id <> 5 AND 1000 / (w.id - 5) = t.id)) FROM t", "995"},
		{"SELECT sum((SELECT count(*) FROM generate_series(1, 1000) g WHERE g = t.id)) FROM t", "1000"},
		{"SELECT sum((SELECT n FROM (SELECT id, row_number() OVER (ORDER BY id) n FROM t) r WHERE r.id = t.id)) FROM t", "500500"},
		{"SELECT sum((SELECT r.id FROM (SELECT id, row_number() OVER (ORDER BY id) n FROM t) r WHERE n = t.id)) FROM t", "500500"},
	} {
		s.want(c[0], c[1])
		plan := s.exec("EXPLAIN ANALYZE " + c[0])
		if !strings.Contains(plan, "Materialize") {
			t.Errorf("%s: %s", c[0], plan)
		}
		for _, m := range actualRows.FindAllStringSubmatch(plan, -1) {
			if n, _ := strconv.Atoi(m[1]); n > 5000 {
				t.Errorf("%s: a stage returned %d rows: %s", c[0], n, plan)
			}
		}
	}
	// These relations differ for each outer row, or are too large to compute in full.
	s.want("SELECT sum((SELECT count(*) FROM generate_series(t.id, 3) g WHERE g = t.id + 1)) FROM t WHERE id < 4", "2")
	s.want("SELECT sum((WITH c AS MATERIALIZED (SELECT t.id AS n) SELECT count(*) FROM c WHERE n = t.id)) FROM t", "1000")
	s.want("SELECT sum((SELECT count(*) FROM (SELECT t.id AS n UNION SELECT 0 LIMIT 5) u WHERE n = t.id)) FROM t", "1000")
	s.want("SELECT count(*) FROM t WHERE EXISTS (SELECT FROM generate_series(1, 1000000000000) g WHERE g = t.id)", "1000")
}

// TestCatalogSnapshot checks that the system relations of a transaction do not change, and that it cannot read rows that
// disagree with them.
func TestCatalogSnapshot(t *testing.T) { testcluster.Run(t, testCatalogSnapshot) }

func testCatalogSnapshot(t *testing.T) {
	s := startIndexTest(t)
	other, worker := s.another(), s.another()
	const state = `SELECT (SELECT count(*) FROM pg_class), (SELECT count(*) FROM information_schema.columns WHERE table_name = 't'),
		(SELECT string_agg(pg_get_functiondef(oid), '') FROM pg_proc WHERE proname = 'f')`
	other.exec("CREATE FUNCTION f() RETURNS int RETURN 0")
	for i, mode := range []string{"REPEATABLE READ READ ONLY", "REPEATABLE READ", "SERIALIZABLE", "READ COMMITTED"} {
		s.exec("BEGIN ISOLATION LEVEL " + mode)
		before := s.exec(state)
		other.exec(fmt.Sprintf("ALTER TABLE t ADD c%d int; CREATE TABLE n%[1]d (); CREATE OR REPLACE FUNCTION f() RETURNS int RETURN %[1]d + 1", i))
		if after := s.exec(state); (after == before) != (mode != "READ COMMITTED") {
			t.Errorf("%s: first %s, then %s", mode, before, after)
		}
		s.exec("COMMIT")
	}
	s.want("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM pg_class; CREATE TABLE own (); SELECT count(*) FROM pg_tables WHERE tablename = 'own'", "1")
	s.exec("COMMIT")

	const dump = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; "
	id := s.exec(dump + "SELECT pg_export_snapshot()")
	other.exec("CREATE TABLE archived AS SELECT id FROM t WHERE id > 10; DELETE FROM t WHERE id > 10")
	worker.exec(dump + "SET TRANSACTION SNAPSHOT '" + id + "'")
	for _, reader := range []session{s, worker} {
		reader.want("LOCK t IN ACCESS SHARE MODE; SELECT count(*), (SELECT count(*) FROM pg_class WHERE relname = 'archived') FROM t", "1000 0")
		other.want("SET LOCAL lock_timeout = 50; ALTER TABLE t ADD blocked int", "55P03")
	}
	s.exec("COMMIT")
	worker.exec("COMMIT")

	for _, change := range []string{
		"ALTER TABLE x ADD b int; UPDATE x SET a = 2",
		"TRUNCATE x",
		"ALTER TABLE x ALTER a TYPE text",
		"ALTER TABLE x RENAME a TO b; ALTER TABLE x ADD a int",
		"DROP TABLE x; CREATE TABLE x (a int)",
		"CREATE TABLE z (a int); ALTER TABLE x RENAME TO y; ALTER TABLE z RENAME TO x",
	} {
		other.exec("DROP TABLE IF EXISTS x; CREATE TABLE x AS SELECT 1 AS a")
		s.exec(dump + "SELECT pg_export_snapshot()") // otherwise the transaction would be replayed with a new snapshot
		other.exec(change)
		s.want("LOCK x IN ACCESS SHARE MODE; SELECT a FROM x", "40001")
		s.exec("ROLLBACK")
	}
}

// TestServerViewsAreNotTheUsers checks that schema ssmr is listed only by the relations that psql reads.
func TestServerViewsAreNotTheUsers(t *testing.T) { testcluster.Run(t, testServerViewsAreNotTheUsers) }

func testServerViewsAreNotTheUsers(t *testing.T) {
	s := startIndexTest(t)
	for _, relation := range []string{"tables", "views", "columns", "table_privileges", "column_privileges", "column_udt_usage"} {
		s.want("SELECT count(*) FROM information_schema."+relation+" WHERE table_schema = 'ssmr'", "0")
	}
	s.want("SELECT schema_name FROM information_schema.schemata ORDER BY 1", "information_schema,pg_catalog,public")
	s.want("SELECT schemaname FROM pg_tables WHERE schemaname = 'ssmr' UNION SELECT schemaname FROM pg_views WHERE schemaname = 'ssmr'", "")
	s.want("SELECT relkind FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname = 'ssmr' AND relname = 'nodes'", "v")
}

// TestCatalogListsReferencedTypes checks that tools can resolve every type that the system catalogs mention.
func TestCatalogListsReferencedTypes(t *testing.T) {
	testcluster.Run(t, testCatalogListsReferencedTypes)
}

func testCatalogListsReferencedTypes(t *testing.T) {
	s := startIndexTest(t)
	for name := range strings.SplitSeq(s.exec("SELECT name FROM pg_available_extensions"), ",") {
		s.exec(fmt.Sprintf("CREATE EXTENSION IF NOT EXISTS %q", name))
	}
	for relation, types := range map[string]string{
		"pg_proc":      "proargtypes::oid[] || proallargtypes || prorettype || provariadic",
		"pg_operator":  "ARRAY[oprleft, oprright, oprresult]",
		"pg_cast":      "ARRAY[castsource, casttarget]",
		"pg_aggregate": "ARRAY[aggtranstype]",
		"pg_attribute": "ARRAY[atttypid]",
		"pg_opclass":   "ARRAY[opcintype]",
		"pg_type":      "ARRAY[typelem, typarray, typbasetype]",
	} {
		s.want(fmt.Sprintf("SELECT DISTINCT t FROM %s, unnest(%s) t WHERE t <> 0 AND t NOT IN (SELECT oid FROM pg_type)", relation, types), "")
	}
}
