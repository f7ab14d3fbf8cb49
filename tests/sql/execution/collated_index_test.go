package execution

import (
	"strconv"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// startCollatedTest returns a session in a database with a locale. Its tables t and unindexed have the same 600 rows.
func startCollatedTest(t *testing.T) session {
	s := startNode(t, harness.Hash, "--partitions", "2")
	s.exec("CREATE DATABASE d LOCALE 'en_US.UTF-8'")
	s = s.in("d")
	s.exec(`CREATE TABLE t (id int PRIMARY KEY, k int, name varchar(40), city text COLLATE "sv-x-icu", code char(12))`)
	s.exec(`INSERT INTO t SELECT g, g % 3, CASE WHEN g > 2 THEN w END, (ARRAY['Åre', 'Ystad', 'ale'])[g % 3 + 1], w
		FROM generate_series(1, 600) g, translate(left(md5(g::text), 10), '012345', 'AÉzÖ-B') w`)
	s.exec("CREATE TABLE unindexed AS TABLE t")
	return s
}

// wantCollatedLookup waits until a query of t examines few rows, because partitions may build an index in the background.
// The query must always have the same result as for the table unindexed.
func (s session) wantCollatedLookup(sql string) {
	s.Helper()
	want := s.exec(strings.ReplaceAll(sql, "FROM t", "FROM unindexed t"))
	poll.Until(s, "at most 90 rows are scanned by "+sql, func() bool {
		m := rowsScanned.FindStringSubmatch(s.exec("EXPLAIN ANALYZE " + sql))
		if s.want(sql, want); m == nil {
			return false
		}
		scanned, _ := strconv.Atoi(m[1])
		return scanned <= 90
	})
}

func TestIndexesSupplyCollatedOrder(t *testing.T) { testcluster.Run(t, testIndexesSupplyCollatedOrder) }

func testIndexesSupplyCollatedOrder(t *testing.T) {
	s := startCollatedTest(t)
	for keys, queries := range map[string][]string{
		"(name)": {
			"ORDER BY name LIMIT 5", "ORDER BY name DESC NULLS LAST LIMIT 5", "ORDER BY name DESC, id LIMIT 5", "ORDER BY name LIMIT 5 FOR UPDATE",
			"WHERE name > 'b' ORDER BY name LIMIT 5", "WHERE 'e' >= name ORDER BY name DESC LIMIT 5", "WHERE name BETWEEN 'b' AND 'bb' ORDER BY id",
			"WHERE name LIKE 'Éa%' ORDER BY name", "WHERE name IS NOT NULL ORDER BY name DESC LIMIT 5", `ORDER BY name COLLATE "C" LIMIT 5`,
			"WHERE name < '6a' OR name > 'zz' ORDER BY id", "SELECT min(name), max(name) FROM t", "SELECT max(name) FROM t WHERE name < 'c'",
			"WHERE name LIKE 'za%' AND name > '-' ORDER BY name LIMIT 5", "WHERE name LIKE 'z%' ORDER BY name LIMIT 1",
			"SELECT t.id FROM t LEFT JOIN t o ON o.id = t.k ORDER BY t.name LIMIT 5",
		},
		"(city)": {"ORDER BY city, id LIMIT 5", "WHERE (city, id) > ('Ystad', 590) ORDER BY city, id LIMIT 5", "SELECT city FROM t ORDER BY city DESC LIMIT 5"},
		"(city, name DESC)": {
			"ORDER BY city, name DESC LIMIT 5", "WHERE city = 'Åre' ORDER BY name LIMIT 5", "WHERE city IN ('Åre', 'ale') ORDER BY name LIMIT 5",
			"WHERE (city, name) < ('Åre', 'c') ORDER BY city DESC, name DESC LIMIT 5", "WHERE city = 'ale' AND name > 'c' ORDER BY name LIMIT 5",
		},
		"(k, name)":                 {"WHERE k = 1 ORDER BY name LIMIT 5", "WHERE k = 1 AND name > 'c' ORDER BY name LIMIT 5", "SELECT min(name) FROM t WHERE k = 2"},
		"(code)":                    {"WHERE code >= 'c  ' ORDER BY code LIMIT 5", "SELECT max(code) FROM t"},
		"(lower(name))":             {"WHERE lower(name) > 'e' ORDER BY lower(name) LIMIT 5", "WHERE (lower(name), id) > ('e', 1) ORDER BY lower(name), id LIMIT 5"},
		`(name COLLATE "sv-x-icu")`: {`WHERE name COLLATE "sv-x-icu" > 'zz' ORDER BY name COLLATE "sv-x-icu" LIMIT 9`},
		"(name) WHERE k = 1":        {"WHERE k = 1 ORDER BY name LIMIT 5"},
	} {
		s.exec("CREATE INDEX x ON t " + keys)
		for _, sql := range queries {
			if !strings.HasPrefix(sql, "SELECT") {
				sql = "SELECT id FROM t " + sql
			}
			s.wantCollatedLookup(sql)
		}
		s.exec("DROP INDEX x")
	}
}

func TestCollatedIndexSurvivesChanges(t *testing.T) {
	testcluster.Run(t, testCollatedIndexSurvivesChanges)
}

func testCollatedIndexSurvivesChanges(t *testing.T) {
	s := startCollatedTest(t)
	for _, change := range []string{
		"ALTER TABLE t ADD CONSTRAINT x UNIQUE (name)",
		"ALTER INDEX x RENAME TO y",
		"ALTER TABLE @ ALTER name TYPE varchar(50)",
		"UPDATE @ SET name = 'Zz' || id, id = id + 1000 WHERE id < 6",
		"ALTER TABLE @ RENAME name TO other; ALTER TABLE @ RENAME other TO name",
		`ALTER TABLE @ ALTER name TYPE text COLLATE "sv-x-icu"`,
		"ALTER TABLE @ ALTER name TYPE text USING reverse(name)",
		"REINDEX TABLE t",
		"ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (k, id)",
		"ALTER TABLE t SET ('placement.group' = 'k')",
		"TRUNCATE t; INSERT INTO t TABLE unindexed",
		"CREATE TABLE next (LIKE t INCLUDING ALL); INSERT INTO next TABLE t; DROP TABLE t; ALTER TABLE next RENAME TO t",
	} {
		t.Log(change)
		if s.exec(strings.ReplaceAll(change, "@", "t")); strings.Contains(change, "@") {
			s.exec(strings.ReplaceAll(change, "@", "unindexed"))
		}
		s.wantCollatedLookup("SELECT name FROM t WHERE name > 'zf' ORDER BY name LIMIT 20")
		s.want("SELECT count(*) FROM pg_indexes WHERE tablename = 't'", "2")
	}
	s.wantConsistent("t")
}

func TestRestoreKeepsCollatedIndex(t *testing.T) { testcluster.Run(t, testRestoreKeepsCollatedIndex) }

func testRestoreKeepsCollatedIndex(t *testing.T) {
	s, url := startCollatedTest(t), "'file://"+t.TempDir()+"'"
	s.exec("CREATE UNIQUE INDEX ON t (name)")
	s.exec("BACKUP DATABASE d TO " + url)
	s.exec("RESTORE DATABASE d AS restored FROM " + url)
	s.in("restored").wantCollatedLookup("SELECT name FROM t WHERE name > 'b' ORDER BY name LIMIT 5")
}

func TestReindexKeepsCurrentCompanion(t *testing.T) {
	testcluster.Run(t, testReindexKeepsCurrentCompanion)
}

func testReindexKeepsCurrentCompanion(t *testing.T) {
	s := startCollatedTest(t)
	s.exec("CREATE INDEX x ON t (name)")
	s.wantCollatedLookup("SELECT id FROM t ORDER BY name LIMIT 5")
	before := s.exec("SELECT _revision FROM t WHERE id = 9")
	s.exec("REINDEX INDEX CONCURRENTLY x")
	s.want("SELECT _revision FROM t WHERE id = 9", before)
}

func TestCollatedIndexLeavesRowsAlone(t *testing.T) {
	testcluster.Run(t, testCollatedIndexLeavesRowsAlone)
}

func testCollatedIndexLeavesRowsAlone(t *testing.T) {
	s := startCollatedTest(t)
	// Neither a character of Unicode 16 nor a long text without letters has a frozen key.
	for _, table := range []string{"t", "unindexed"} {
		s.exec("INSERT INTO " + table + ` (id, name, city) VALUES (601, U&'b\+01FAE9', repeat('-', 9000) || 'b'), (602, 'Éz', repeat('ä', 9000))`)
	}
	const revisions = "SELECT max(_revision) FROM t"
	before := s.exec(revisions)
	for _, key := range []string{"name", "lower(name)", "city", "code"} {
		s.exec("CREATE INDEX ON t (" + key + ")")
		s.wantCollatedLookup("SELECT " + key + " FROM t WHERE " + key + " > 'b' ORDER BY 1 LIMIT 9")
		s.wantCollatedLookup("SELECT " + key + " FROM t ORDER BY 1 DESC NULLS LAST LIMIT 9")
	}
	s.want(revisions, before)
	s.wantConsistent("t")
}

func TestRecreatedDatabaseHasItsOwnCollation(t *testing.T) {
	testcluster.Run(t, testRecreatedDatabaseHasItsOwnCollation)
}

// With an empty search path, no schema tells the cached plans of the two databases apart.
func testRecreatedDatabaseHasItsOwnCollation(t *testing.T) {
	s := startNode(t)
	for locale, want := range map[string]string{"C": "Dean|de Vries|dew", "es_ES.UTF-8": "de Vries|Dean|dew"} {
		s.exec("CREATE DATABASE d LOCALE '" + locale + "'")
		d := s.in("d")
		d.exec("SET search_path = ''")
		d.want("SELECT string_agg(n, '|' ORDER BY n) FROM unnest(ARRAY['dew', 'Dean', 'de Vries']) n", want)
		s.exec("DROP DATABASE d WITH (FORCE)")
	}
}
