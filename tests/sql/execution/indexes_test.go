package execution

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// startIndexTest starts a node with two partitions, and creates a table of 1,000 rows without indexes.
func startIndexTest(t *testing.T, args ...string) session {
	s := startNode(t, append(args, harness.Hash, "--partitions", "2")...)
	s.exec(`CREATE EXTENSION pg_trgm; CREATE EXTENSION btree_gin;
		CREATE TABLE t (id int PRIMARY KEY, k int, doc jsonb, tags text[], name varchar);
		INSERT INTO t SELECT g, g % 2, jsonb_build_object('n', g, 'all', true, 'key' || g, 0), ARRAY['all', 't' || g], 'Name ' || md5(g::text)
			FROM generate_series(1, 1000) g`)
	return s
}

var rowsScanned = regexp.MustCompile(`Rows Scanned: (\d+)`)

// wantLookup checks the result of a query, and that it uses an index to examine at most the given number of rows.
func (s session) wantLookup(sql, want, index string, rows int) {
	s.Helper()
	s.want(sql, want)
	plan, scanned := s.exec("EXPLAIN ANALYZE "+sql), 0
	if m := rowsScanned.FindStringSubmatch(plan); m != nil {
		scanned, _ = strconv.Atoi(m[1])
	}
	if !strings.Contains(plan, " using "+index+" on") || !strings.Contains(plan, "Index Cond: ") || scanned > rows {
		s.Errorf("%s: want %s and at most %d rows: %s", sql, index, rows, plan)
	}
}

// awaitIndexBuilds waits for the partitions, which build the local indexes of a transaction after its commit. They must also
// have installed its rows, because a lookup may examine those that are still staged.
func (s session) awaitIndexBuilds() {
	s.Helper()
	s.await("SELECT count(*) FROM ssmr.transactions WHERE state IN ('prepared', 'committed')", "0")
	s.await("SELECT count(*) FROM ssmr.jobs WHERE job = 'CREATE INDEX'", "0")
}

const selectIDs = "SELECT id FROM t WHERE "

func TestSimilarityThresholdAppliesToCachedPlans(t *testing.T) {
	testcluster.Run(t, testSimilarityThresholdAppliesToCachedPlans)
}

func testSimilarityThresholdAppliesToCachedPlans(t *testing.T) {
	s := startIndexTest(t)
	s.exec("CREATE INDEX name ON t USING gin (name gin_trgm_ops)")
	s.awaitIndexBuilds()
	const query = selectIDs + "name % '8f14e45fc'"
	s.exec("PREPARE similar_names AS " + query)
	for _, c := range [][2]string{{"0.3", ""}, {"0.15", "7"}, {"0.9", ""}} {
		s.exec("SET pg_trgm.similarity_threshold = " + c[0])
		s.want("EXECUTE similar_names", c[1])
		s.wantLookup(query, c[1], "name", 300)
	}
	s.wantLookup(selectIDs+"'8f14e45fc' <% name", "7", "name", 5)
	s.exec("SET pg_trgm.similarity_threshold = 0")
	s.want("SELECT count(*) FROM t WHERE name % '8f14e45fc'", "1000")
}

func TestIndexesOfExtensionsAreUsed(t *testing.T) {
	testcluster.Run(t, testIndexesOfExtensionsAreUsed)
}

func testIndexesOfExtensionsAreUsed(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "2")
	s.exec(`CREATE EXTENSION hstore; CREATE EXTENSION ltree; CREATE EXTENSION vector;
		CREATE TABLE t (id int PRIMARY KEY, attrs hstore, path ltree, links ltree[], v vector(1));
		INSERT INTO t SELECT g, hstore('n', g::text) || hstore('key' || g, NULL) || 'all=>1', text2ltree('top.n' || g || '.leaf'),
			ARRAY['top', text2ltree('link.n' || g)], ARRAY[g] FROM generate_series(1, 1000) g`)
	s.exec("CREATE INDEX attrs ON t USING gin (attrs)")
	s.exec("CREATE INDEX path ON t USING gist (path)")
	s.exec("CREATE INDEX links ON t USING gist (links)")
	for _, c := range [][2]string{
		{"attrs", `attrs @> 'n=>7, all=>1'`},
		{"attrs", `'key7=>NULL' <@ attrs`},
		{"attrs", `attrs ? 'key7'`},
		{"attrs", `attrs ?| '{key7,none}'`},
		{"attrs", `attrs ?& '{all,key7}'`},
		{"path", `path <@ 'top.n7'`},
		{"path", `path @> 'top.n7.leaf.below'`},
		{"path", `'top.n7' @> path`},
		{"path", `path = 'top.n7.leaf'`},
		{"path", `path ~ 'top.n7.*'`},
		{"path", `path ? '{top.n7.*,none}'`},
		{"path", `path ~ '*.n7|none.*'`},
		{"path", `path @ 'leaf & (n7 | none)'`},
		{"links", `links @ 'n7'::ltxtquery`},
		{"links", `links <@ 'link.n7'::ltree`},
	} {
		s.wantLookup(selectIDs+c[1], "7", c[0], 1)
	}
	const nearest = "SELECT id FROM t ORDER BY v <-> '[7.2]' LIMIT 1"
	s.want(nearest, "7")
	if plan := s.exec("EXPLAIN ANALYZE " + nearest); !strings.Contains(plan, "Gather Merge") {
		s.Errorf("the partitions do not select the nearest rows: %s", plan)
	}
}

func TestInvertedIndexesAreUsed(t *testing.T) { testcluster.Run(t, testInvertedIndexesAreUsed) }

func testInvertedIndexesAreUsed(t *testing.T) {
	s := startIndexTest(t)
	s.exec("CREATE INDEX doc ON t USING gin (doc)")
	s.exec("CREATE INDEX tags ON t USING gin (k, tags)")
	s.exec("CREATE INDEX name ON t USING gin (name gin_trgm_ops)")
	for _, c := range [][3]string{
		{"doc", `doc @> '{"n": 7.0, "all": true}'`, "7"},
		{"doc", `'{"n": 7}' <@ doc`, "7"},
		{"doc", `doc ? 'key7'`, "7"},
		{"doc", `doc ?| '{key7,none}'`, "7"},
		{"doc", `doc ?& '{all,key7}'`, "7"},
		{"tags", `tags @> '{all,t7}'`, "7"},
		{"tags", `tags && '{t7,t8}' AND k = 1`, "7"},
		{"tags", `tags = '{all,t7}'`, "7"},
		{"tags", `tags && '{}'`, ""},
		{"name", `name LIKE '%ceea167a%'`, "7"},
		{"name", `name ILIKE 'NAME 8F14E45F%'`, "7"},
		{"name", `name % '8f14e45fceea167a5a36dedd4bea2544'`, "7"},
		{"name", `name ILIKE ANY ('{%CEEA167A%,%nothing%,NULL}')`, "7"},
		{"name", `name IN ('nothing', 'Name ' || md5('7'))`, "7"},
		{"name", `name LIKE ANY ('{}')`, ""},
		{"doc", `(doc ? 'key7') = true`, "7"},
		{"doc", `(doc ? 'key7') IS TRUE`, "7"},
		{"doc, tags", `doc ? 'key7' OR tags @> '{t7}'`, "7"},
	} {
		s.wantLookup(selectIDs+c[1], c[2], c[0], 1)
	}
	s.want("SELECT count(*) FROM t WHERE tags @> '{all}'", "1000")
	s.want("SELECT count(*) FROM t WHERE tags @> '{}' AND name LIKE '%a%'", "1000")

	s.want("SELECT count(*) FROM t WHERE name LIKE ANY ('{%ceea167a%,%N%}')", "1000")
	s.want("SELECT count(*) FROM t WHERE (doc ? 'key7') = false", "999")

	s.exec("PREPARE p (jsonb) AS " + selectIDs + "doc @> $1")
	s.wantLookup(`EXECUTE p ('{"n": 8}')`, "8", "doc", 1)
	s.wantLookup(`EXECUTE p (NULL)`, "", "doc", 0)

	s.exec("DROP INDEX doc, tags")
	s.exec("CREATE INDEX paths ON t USING gin (doc jsonb_path_ops) WHERE k = 1")
	s.exec("CREATE INDEX tags ON t USING gin (tags)")
	s.wantLookup(selectIDs+`doc @> '{"n": 7}' AND k = 1`, "7", "paths", 1)
	s.want(selectIDs+`doc @> '{"n": 8}'`, "8")
	s.exec("UPDATE t SET tags = '{}' WHERE tags @> '{t9}'; UPDATE t SET tags = '{x}' WHERE id = 10")
	s.wantLookup(selectIDs+"tags <@ '{x,y}' ORDER BY id", "9,10", "tags", 2)

	// A row with too many terms is a candidate for every lookup.
	s.exec("UPDATE t SET tags = (SELECT array_agg('u' || g) FROM generate_series(1, 5000) g) WHERE id = 11")
	s.wantLookup(selectIDs+"tags @> '{u4999}'", "11", "tags", 1)
	s.wantLookup(selectIDs+"tags @> '{t7}'", "7", "tags", 2)

	s.exec("MOVE t WHERE id < 20 TO PARTITION 1")
	s.addPartitions(3)
	s.wantLookup(selectIDs+"tags && '{t7,t8,t900}' ORDER BY id", "7,8,900", "tags", 4)
	s.want("SELECT * FROM ssmr.check_table('t')", "")
}

// TestLongPostingLists intersects terms whose entries the partitions read in many blocks.
func TestLongPostingLists(t *testing.T) { testcluster.Run(t, testLongPostingLists) }

func testLongPostingLists(t *testing.T) {
	s := startIndexTest(t)
	s.exec("UPDATE t SET tags = ARRAY['all', 'a' || id % 2, 'b' || id % 3, 'c' || id % 5, 'd' || id / 100]")
	s.exec("CREATE INDEX tags ON t USING gin (tags)")
	for _, condition := range []string{
		"tags @> '{all,a0,b1,c2}'", "tags @> '{a1,d9,all}'", "tags @> '{a0,a1}'", "tags && '{b0,c1}' AND tags && '{d0,d7}' AND tags @> '{a1}'",
	} {
		want := s.exec(selectIDs + "CASE WHEN " + condition + " THEN true END ORDER BY id")
		s.wantLookup(selectIDs+condition+" ORDER BY id", want, "tags", len(strings.Split(want, ",")))
	}
}

func TestTextSearchIndexesAreUsed(t *testing.T) { testcluster.Run(t, testTextSearchIndexesAreUsed) }

func testTextSearchIndexesAreUsed(t *testing.T) {
	s := startIndexTest(t)
	s.exec("CREATE INDEX words ON t USING gin (to_tsvector('english', name))")
	s.exec("UPDATE t SET name = 'Name of the jumping foxes' WHERE id = 7; INSERT INTO t (id, name) VALUES (2000, 'A fox names jumpers')")
	for query, want := range map[string]string{"name & fox": "7,2000", "jumps <-> fox": "7", "name & jump:*": "7,2000", "fox & !jumper": "7", "jumper | none": "2000"} {
		s.wantLookup(selectIDs+"to_tsvector('english', name) @@ to_tsquery('english', '"+query+"') ORDER BY id", want, "words", 2)
	}
	s.want("SELECT count(*) FROM t WHERE to_tsvector('english', name) @@ '!fox'", "999")
	s.exec("ALTER TABLE t ADD v tsvector GENERATED ALWAYS AS (to_tsvector('simple', name)) STORED")
	s.exec("CREATE INDEX stored ON t USING gist (v)")
	s.wantLookup(selectIDs+"plainto_tsquery('simple', 'the name') @@ v", "7", "stored", 1)
	s.wantLookup(selectIDs+"v @@ plainto_tsquery('fox')", "2000", "stored", 1)
	s.want("SELECT * FROM ssmr.check_table('t')", "")
}

func TestJoinsUseInvertedIndexes(t *testing.T) { testcluster.Run(t, testJoinsUseInvertedIndexes) }

func testJoinsUseInvertedIndexes(t *testing.T) {
	s := startIndexTest(t)
	s.exec("CREATE INDEX words ON t USING gin (to_tsvector('english', name))")
	s.exec("CREATE INDEX tags ON t USING gin (tags)")
	s.exec("UPDATE t SET name = 'jumping foxes' WHERE id = 7")
	for _, query := range []string{
		"SELECT id FROM t, websearch_to_tsquery('english', 'fox') q WHERE to_tsvector('english', name) @@ q",
		"SELECT id FROM plainto_tsquery('fox') q JOIN t ON q @@ to_tsvector('english', name) ORDER BY ts_rank(to_tsvector(name), q) LIMIT 5",
		"WITH s AS (SELECT to_tsquery('jump:*') q) SELECT id FROM t, s WHERE to_tsvector('english', name) @@ q",
	} {
		s.wantLookup(query, "7", "words", 1)
	}
	const wanted = "(VALUES (1, '{t7,t8}'::text[]), (2, '{}'), (3, NULL)) v (n, wanted)"
	s.wantLookup("SELECT n, coalesce(id, 0) FROM "+wanted+" LEFT JOIN t ON tags && wanted ORDER BY 1, 2", "1 7,1 8,2 0,3 0", "tags", 2)
	s.wantLookup("SELECT n FROM "+wanted+" WHERE NOT EXISTS (SELECT FROM t WHERE tags && wanted) ORDER BY 1", "2,3", "tags", 2)
	s.wantLookup("SELECT b.id FROM t a JOIN t b ON b.tags @> a.tags WHERE a.id = 9", "9", "tags", 2)
}

// TestSpellingsOfIndexKeys checks the forms in which frameworks repeat the expression of an index.
func TestSpellingsOfIndexKeys(t *testing.T) { testcluster.Run(t, testSpellingsOfIndexKeys) }

func testSpellingsOfIndexKeys(t *testing.T) {
	s := startIndexTest(t)
	s.exec(`CREATE EXTENSION citext; ALTER TABLE t ADD at timestamp, ADD email citext;
		UPDATE t SET at = '2024-02-29 12:00', email = 'Ann@Example.org', name = 'Foxes' WHERE id = 7`)
	for _, index := range []string{
		"upper ON t USING gin (upper(name) gin_trgm_ops)", "lower ON t (lower(name::text))", "day ON t ((at::date))",
		"email ON t USING gin (email gin_trgm_ops)", "words ON t USING gin (to_tsvector('english'::regconfig, COALESCE(name, '')))",
		"n ON t (((doc ->> 'n')::int))", "scaled ON t (((id * 1.0)::text))",
	} {
		s.exec("CREATE INDEX " + index)
	}
	for condition, index := range map[string]string{
		"upper(name::text) LIKE upper('%foxe%')": "upper", "lower(name) = 'foxes'": "lower", "date(at) = '2024-02-29'": "day",
		"email LIKE '%ann@%'": "email", "email::text ILIKE '%example%'": "email",
		"to_tsvector('english', coalesce(name, '')::text) @@ to_tsquery('english', ''' ' || 'fox' || ' ''')": "words",
	} {
		s.wantLookup(selectIDs+condition, "7", index, 1)
	}
	s.want(selectIDs+"email = 'ANN@EXAMPLE.ORG'", "7")

	// Drivers send the constants of an expression as parameters.
	s.exec("PREPARE words (regconfig, text, text) AS " + selectIDs + "to_tsvector($1, coalesce(name, $2)) @@ plainto_tsquery($1, $3)")
	s.wantLookup("EXECUTE words ('english', '', 'fox')", "7", "words", 1)
	s.want("EXECUTE words ('simple', '', 'foxes')", "7")
	s.exec("PREPARE field (text, int) AS " + selectIDs + "(doc ->> $1)::int = $2")
	s.wantLookup("EXECUTE field ('n', 7)", "7", "n", 1)
	s.want("EXECUTE field ('key8', 0)", "8")
	s.want("EXECUTE field (NULL, 7)", "")
	s.exec("PREPARE scaled (numeric, text) AS " + selectIDs + "(id * $1)::text = $2")
	s.wantLookup("EXECUTE scaled (1.0, '7.0')", "7", "scaled", 1)
	s.want("EXECUTE scaled (1.00, '7.00')", "7")
}

func TestManyExpressionIndexes(t *testing.T) { testcluster.Run(t, testManyExpressionIndexes) }

func testManyExpressionIndexes(t *testing.T) {
	s := startIndexTest(t)
	s.exec("DELETE FROM t WHERE id > 100")
	sum := strings.Repeat(" + k", 25)
	for i := range 12 { // more than the partitions may compute themselves
		s.exec(fmt.Sprintf("CREATE INDEX key%d ON t ((id + %[1]d%s))", i, sum))
	}
	s.wantLookup(selectIDs+"id + 11"+sum+" = 21", "10", "key11", 1)
}

func TestExpressionIndexesServeAllRows(t *testing.T) {
	testcluster.Run(t, testExpressionIndexesServeAllRows)
}

// Partitions cannot search a large document while they apply the log.
func testExpressionIndexesServeAllRows(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "2")
	insert := func(from, to int) {
		s.exec(fmt.Sprintf(`INSERT INTO t SELECT g, jsonb_build_object('name', 'n' || g, 'text', repeat('x', 17000)), 'Zoë ' || g
			FROM generate_series(%d, %d) g`, from, to))
	}
	s.exec("CREATE TABLE t (id int PRIMARY KEY, doc jsonb, name text)")
	insert(1, 100)
	s.exec("CREATE INDEX field ON t ((doc ->> 'name'))")
	s.exec("CREATE INDEX CONCURRENTLY folded ON t (lower(name))")
	s.exec("BEGIN; CREATE INDEX partial ON t (upper(doc #>> '{name}')) WHERE doc ->> 'text' <> ''; COMMIT")
	s.awaitIndexBuilds()
	insert(101, 200)
	s.exec(`UPDATE t SET doc = doc || '{"name": "changed"}', name = 'Zoë ' || random() WHERE id = 8`)
	s.awaitIndexBuilds()
	for _, id := range []string{"7", "107"} {
		s.wantLookup(selectIDs+"doc ->> 'name' = 'n"+id+"'", id, "field", 1)
		s.wantLookup(selectIDs+"lower(name) = 'zoë "+id+"'", id, "folded", 1)
		s.wantLookup(selectIDs+"upper(doc #>> '{name}') = 'N"+id+"' AND doc ->> 'text' <> ''", id, "partial", 1)
	}
	s.wantLookup(selectIDs+"doc ->> 'name' > '' ORDER BY doc ->> 'name' LIMIT 2", "8,1", "field", 8)
	s.wantLookup(selectIDs+"lower(name) = '"+s.exec("SELECT lower(name) FROM t WHERE id = 8")+"'", "8", "folded", 1)
	s.want("SELECT * FROM ssmr.check_table('t')", "")
}

func TestIndexOnLowerCaseUpdatesNoRow(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t)
		s.exec("CREATE TABLE t (id int PRIMARY KEY, email varchar(80)); INSERT INTO t SELECT g, 'ZOË' || g FROM generate_series(1, 1000) g")
		const versions = "SELECT string_agg(DISTINCT xmin::text, ',') FROM t"
		before := s.exec(versions)
		s.exec("CREATE INDEX lower ON t (lower(email)); CREATE INDEX upper ON t (upper(email::text))")
		s.awaitIndexBuilds()
		s.want(versions, before)
		s.exec("UPDATE t SET email = 'Åsa' WHERE id = 9")
		s.wantLookup(selectIDs+"lower(email) = 'zoë7'", "7", "lower", 1)
		s.wantLookup(selectIDs+"upper(email) = 'ÅSA'", "9", "upper", 1)

		s.exec(`ALTER TABLE t ALTER email TYPE text COLLATE "C"`) // partitions cannot fold such keys
		s.awaitIndexBuilds()
		s.wantLookup(selectIDs+"lower(email) = 'zoË7'", "7", "lower", 1)
		s.want("SELECT * FROM ssmr.check_table('t')", "")
	})
}

func TestIndexesFoldNonASCIIKeys(t *testing.T) { testcluster.Run(t, testIndexesFoldNonASCIIKeys) }

// Unique indexes and citext keys have no value columns, so partitions convert the case themselves.
func testIndexesFoldNonASCIIKeys(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "2")
	s.exec("CREATE EXTENSION citext")
	s.exec(`CREATE TABLE t (tenant int, id int, name text, nick citext, tag text, ascii text COLLATE "C", PRIMARY KEY (tenant, id),
		CONSTRAINT nick UNIQUE (tenant, nick)) WITH ('placement.group' = 'tenant')`)
	s.exec("CREATE INDEX tag ON t (tag)")
	s.exec("INSERT INTO t SELECT g % 2, g, x, x, x, x FROM generate_series(1, 1000) g, concat('ZOË ', g) x")
	s.exec("CREATE UNIQUE INDEX name ON t (tenant, lower(name))")
	s.exec("CREATE UNIQUE INDEX ascii ON t (tenant, lower(ascii))")
	s.exec("ALTER TABLE t ALTER tag TYPE citext")
	s.exec("UPDATE t SET name = 'Åsa', nick = 'Åsa', tag = 'Åsa' WHERE id = 9")
	s.awaitIndexBuilds()
	s.wantLookup(selectIDs+"tenant = 1 AND lower(name) = 'zoë 7'", "7", "name", 1)
	s.wantLookup(selectIDs+"tenant = 1 AND lower(name) LIKE 'ås%'", "9", "name", 1)
	s.wantLookup(selectIDs+"tenant = 1 AND nick = 'åSA'", "9", "nick", 1)
	s.wantLookup(selectIDs+"tag = 'zoë 7'", "7", "tag", 1)
	s.wantLookup(selectIDs+"tag > '' ORDER BY tag DESC LIMIT 2", "9,999", "tag", 8)
	s.want(selectIDs+"tenant = 1 AND lower(ascii) = 'zoË 7'", "7")

	s.exec(`ALTER TABLE t ALTER name TYPE text COLLATE "C", ALTER ascii TYPE text COLLATE "default"`)
	s.awaitIndexBuilds()
	s.want(selectIDs+"tenant = 1 AND lower(name) = 'zoË 7'", "7")
	s.wantLookup(selectIDs+"tenant = 1 AND lower(ascii) = 'zoë 7'", "7", "ascii", 1)
	s.want("SELECT * FROM ssmr.check_table('t')", "")
}

func TestReindexAfterReplacingFunction(t *testing.T) {
	testcluster.Run(t, testReindexAfterReplacingFunction)
}

func testReindexAfterReplacingFunction(t *testing.T) {
	s := startIndexTest(t)
	define := func(result string) {
		s.exec("CREATE OR REPLACE FUNCTION f(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN " + result + "; END'")
	}
	define("n")
	s.exec("DELETE FROM t WHERE id > 100; CREATE INDEX local ON t (f(id)); CREATE UNIQUE INDEX global ON t (f(-id))")
	for i, statement := range []string{"TABLE t", "TABLE CONCURRENTLY t", "SCHEMA public"} {
		define("n + " + strconv.Itoa(i+1))
		s.exec("REINDEX " + statement)
		s.awaitIndexBuilds()
		s.wantLookup(selectIDs+"f(id) = 50", strconv.Itoa(49-i), "local", 1)
		s.want(selectIDs+"f(-id) = -50", strconv.Itoa(51+i))
	}
	define("0")
	s.want("REINDEX INDEX global", "23505")
	define("n + 3")
	s.want(selectIDs+"f(-id) = -50", "53")
	s.want("SELECT * FROM ssmr.check_table('t')", "")
}

func TestInvertedIndexInTransactions(t *testing.T) {
	testcluster.Run(t, testInvertedIndexInTransactions)
}

func testInvertedIndexInTransactions(t *testing.T) {
	s := startIndexTest(t)
	other := s.another()
	s.exec("CREATE INDEX tags ON t USING gin (tags)")
	const find = selectIDs + "tags @> '{t7}' ORDER BY id"
	for _, level := range isolationLevels {
		s.exec("BEGIN ISOLATION LEVEL " + level)
		s.exec("INSERT INTO t (id, tags) VALUES (2000, '{t7}'); UPDATE t SET tags = '{}' WHERE id = 7; UPDATE t SET tags = tags || '{t7}' WHERE id = 8")
		s.want(find, "8,2000")
		other.want(find, "7")
		s.exec("ROLLBACK")
	}
	for i, c := range []struct{ tag, commit string }{{"t6", ""}, {"t7", "40001"}} {
		s.exec("BEGIN ISOLATION LEVEL SERIALIZABLE")
		s.want(find, "7")
		other.exec(fmt.Sprintf("INSERT INTO t (id, tags) VALUES (%d, '{%s}')", 3000+i, c.tag))
		s.want("UPDATE t SET k = 5 WHERE id = 1; COMMIT", c.commit)
		s.exec("ROLLBACK")
	}
}

func TestExpressionIndexesAreUsed(t *testing.T) { testcluster.Run(t, testExpressionIndexesAreUsed) }

func testExpressionIndexesAreUsed(t *testing.T) {
	s := startIndexTest(t)
	s.exec("ALTER TABLE t ADD CHECK (id <> 7) NOT VALID") // does not stop a build
	s.exec("CREATE INDEX n ON t (((doc ->> 'n')::int))")
	s.exec("CREATE INDEX field ON t ((doc -> 'n'))")
	s.exec("CREATE INDEX partial ON t ((1000 / (id - 1) || name)) WHERE name LIKE '%8f14%'")
	s.exec("CREATE INDEX upper ON t USING gin (upper(name) gin_trgm_ops)")
	s.exec("BEGIN; INSERT INTO t (id, name) VALUES (2000, 'own'); CREATE INDEX hashed ON t (md5(name)); COMMIT")
	s.awaitIndexBuilds()
	s.wantLookup(selectIDs+"(doc ->> 'n')::int = 7", "7", "n", 1)
	s.wantLookup(selectIDs+"(doc ->> 'n')::int > 990 ORDER BY (doc ->> 'n')::int DESC LIMIT 1", "1000", "n", 4)
	s.wantLookup(selectIDs+"doc -> 'n' = '7.0'", "7", "field", 1)
	s.wantLookup(selectIDs+"name LIKE '%8f14%' AND 1000 / (id - 1) || name = '166Name ' || md5('7')", "7", "partial", 1)
	s.wantLookup(selectIDs+"upper(name) LIKE '%CEEA167A%'", "7", "upper", 1)
	s.wantLookup(selectIDs+"md5(name) = md5('own')", "2000", "hashed", 1)
	s.wantLookup(selectIDs+"md5(name) = md5('Name ' || md5('7'))", "7", "hashed", 1)

	// The value columns cannot be seen.
	s.want("SELECT * FROM t WHERE id = 2000", "2000    own")
	s.want("SELECT _index_value_6 FROM t", "42703")
	s.want("SELECT count(*) FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0", "5")

	s.want(`INSERT INTO t (id, doc) VALUES (2001, '{"n": "x"}')`, "22P02")
	s.want("CREATE INDEX failed ON t ((name::int))", "22P02")
	s.exec("INSERT INTO t (id, name) VALUES (2001, 'the failed index is gone')")

	s.exec(`INSERT INTO t (id, doc) VALUES (8, '{"n": -8}') ON CONFLICT (id) DO UPDATE SET doc = excluded.doc;
		UPDATE t SET id = 3000, doc = '{"n": -9}' WHERE id = 9; ALTER TABLE t RENAME doc TO body`)
	s.wantLookup(selectIDs+"(body ->> 'n')::int < 0 ORDER BY id", "8,3000", "n", 2)
	s.exec("ALTER TABLE t ALTER name TYPE text USING name || '!'")
	s.want(selectIDs+"md5(name) = md5('own!')", "2000")

	s.exec("CREATE TABLE copied (LIKE t INCLUDING INDEXES); INSERT INTO copied SELECT * FROM t")
	s.want("SELECT id FROM copied WHERE (body ->> 'n')::int = -8", "8")
	s.exec("ALTER TABLE t DROP COLUMN body")
	s.exec("CREATE INDEX length ON t (length(name))") // reuses the value column of n
	s.wantLookup(selectIDs+"length(name) = 4", "2000", "length", 1)
	s.want("SELECT * FROM ssmr.check_table('t')", "")
}

// TestConcurrentExpressionIndexBuilds checks that a build restarts if another one has added a value column.
func TestConcurrentExpressionIndexBuilds(t *testing.T) {
	testcluster.Run(t, testConcurrentExpressionIndexBuilds)
}

func testConcurrentExpressionIndexBuilds(t *testing.T) {
	s := startIndexTest(t)
	var builds sync.WaitGroup
	for i, builder := range []session{s.another(), s.another()} {
		builds.Go(func() { builder.want(fmt.Sprintf("CREATE INDEX i%d ON t (md5(name || %[1]d))", i), "") })
	}
	builds.Wait()
	s.want("SELECT * FROM ssmr.check_table('t')", "")
}

func TestExpressionIndexesOnOtherRelations(t *testing.T) {
	testcluster.Run(t, testExpressionIndexesOnOtherRelations)
}

func testExpressionIndexesOnOtherRelations(t *testing.T) {
	s := startIndexTest(t)
	s.exec(`CREATE TABLE ref (id int PRIMARY KEY, a text, b text GENERATED ALWAYS AS (a || 'b') STORED) WITH (placement = 'replicated');
		INSERT INTO ref SELECT g, g FROM generate_series(1, 100) g`)
	s.exec("CREATE INDEX reversed ON ref (reverse(b))")
	s.exec("UPDATE ref SET a = 'x' WHERE id = 8")
	s.wantLookup("SELECT id FROM ref WHERE reverse(b) IN ('b7', 'bx') ORDER BY id", "7,8", "reversed", 2)
	s.exec("ALTER TABLE ref ALTER b DROP EXPRESSION")
	s.exec("UPDATE ref SET b = 'yz' WHERE id = 9")
	s.want("SELECT id FROM ref WHERE reverse(b) = 'zy'", "9")
	s.want("SELECT * FROM ssmr.check_table('ref')", "")

	s.exec("CREATE MATERIALIZED VIEW m AS SELECT id, name FROM t WHERE id < 100")
	s.exec("CREATE INDEX hashed ON m (md5(name))")
	s.wantLookup("SELECT id FROM m WHERE md5(name) = md5('Name ' || md5('7'))", "7", "hashed", 1)
	s.exec("UPDATE t SET name = 'new' WHERE id = 7; REFRESH MATERIALIZED VIEW m")
	s.want("SELECT * FROM m WHERE md5(name) = md5('new')", "7 new")
}

// TestIndexesAgreeWithScans builds indexes during random writes, and compares lookups with scans.
func TestIndexesAgreeWithScans(t *testing.T) { testcluster.Run(t, testIndexesAgreeWithScans) }

func testIndexesAgreeWithScans(t *testing.T) {
	s := startIndexTest(t)
	random := testrand.New(t)
	// fill replaces each # with a random number.
	fill := func(text string) string {
		for strings.Contains(text, "#") {
			text = strings.Replace(text, "#", strconv.Itoa(random.IntN(30)), 1)
		}
		return text
	}
	s.slowDownSyncs()
	var building sync.WaitGroup
	builder, built := s.another(), make(chan struct{})
	building.Go(func() {
		defer close(built)
		for _, index := range []string{"USING gin (doc, tags, name gin_trgm_ops)", "(((doc ->> 'n')::int))", "USING gin ((doc -> 'list') jsonb_path_ops)"} {
			builder.want("CREATE INDEX ON t "+index, "")
		}
	})
	defer building.Wait()
	for writes, done := 0, false; writes < 200 || !done; writes++ {
		id := strconv.Itoa(1 + random.IntN(1000))
		s.exec(fill([]string{
			`UPDATE t SET doc = '{"n": #, "list": [#, #], "k#": {}}' WHERE id = ` + id,
			`UPDATE t SET tags = '{t#,t#,NULL}', name = 'Wörd# and#x' WHERE id = ` + id,
			`UPDATE t SET tags = '{t#}', name = repeat('long ', 2000) || 'wörd#' WHERE id = ` + id,
			`UPDATE t SET id = -id WHERE id = ` + id,
			`DELETE FROM t WHERE id = ` + id,
		}[random.IntN(5)]))
		select {
		case <-built:
			done = true
		default:
		}
	}
	const list = "SELECT string_agg(id::text, ' ' ORDER BY id) FROM t WHERE "
	conditions := []string{
		`(doc ->> 'n')::int > 0 AND (doc ->> 'n')::int % 100 = #`, `(doc ->> 'n')::int BETWEEN # AND #`, `doc @> '{"list": [#]}'`, `doc -> 'list' @> '#'`,
		`doc ?| '{k#,k#,key#}'`, `doc @> '{"k#": {}}'`, `tags @> '{t#}'`, `tags && '{t#,t#}' AND name LIKE '%and#%'`, `tags <@ '{t#,t#,t#,all}'`,
		`tags && ARRAY(SELECT 't' || g + # FROM generate_series(1, 40) g)`, `name ILIKE '%WÖRD#%'`, `name % 'wörd# and#'`, `(tags @> '{t#}' OR doc ? 'k#' OR id = #)`,
	}
	for _, condition := range conditions {
		for range 3 {
			condition := fill(condition)
			s.want(list+condition, s.exec(list+"CASE WHEN "+condition+" THEN true END"))
		}
	}
	s.want("SELECT count(*) FROM generate_series(0, 1000) g, LATERAL (SELECT FROM t WHERE (doc ->> 'n')::int = g OFFSET 0) found", s.exec("SELECT count(*) FROM t"))
	s.want("SELECT * FROM ssmr.check_table('t')", "")
}

// TestLongListUsesIndex checks the query with which ORMs load the children of a page of rows.
func TestLongListUsesIndex(t *testing.T) { testcluster.Run(t, testLongListUsesIndex) }

func testLongListUsesIndex(t *testing.T) {
	s := startOwnWritesTest(t, 3000)
	list := s.exec("SELECT generate_series(101, 140)")
	for _, prepare := range []string{"SELECT", "ANALYZE w"} {
		s.exec(prepare)
		s.wantScanned("BEGIN", "SELECT * FROM w WHERE k IN ("+list+")", 40)
		s.wantScanned("BEGIN", "DELETE FROM w WHERE k = ANY (ARRAY["+list+"])", 40)
	}
}
