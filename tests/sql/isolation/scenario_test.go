//go:build integration

package isolation

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

const (
	// schema has a verb for the options of each table.
	schema = `DROP TABLE IF EXISTS tenant, parent, child, part;
		CREATE TABLE tenant (id int PRIMARY KEY) %s;
		CREATE TABLE parent (id int PRIMARY KEY, code int UNIQUE, tag int, plain int, n int NOT NULL DEFAULT 0,
			tenant int NOT NULL DEFAULT 1 CONSTRAINT up REFERENCES tenant) %s;
		CREATE INDEX ON parent (tag);
		CREATE TABLE child (id int PRIMARY KEY, parent int NOT NULL CONSTRAINT up REFERENCES parent) %[3]s;
		CREATE TABLE part (id int PRIMARY KEY, parent int NOT NULL CONSTRAINT up REFERENCES parent ON DELETE CASCADE) %[3]s;
		INSERT INTO tenant VALUES (1), (2)`
	// reset creates the parents 1 and 2. Parent 3 is absent.
	reset    = "DELETE FROM child; DELETE FROM parent; INSERT INTO parent VALUES (1, 1, 1, 1, 0, 1), (2, 2, 2, 2, 0, 2)"
	contents = `SELECT 'parent', id, code, n FROM parent UNION ALL SELECT 'child', id, parent, 0 FROM child
		UNION ALL SELECT 'part', id, parent, 0 FROM part ORDER BY 1, 2`
)

// placements lists the options of the tables in schema. PostgreSQL uses the first.
var placements = []struct{ name, tenant, parent, children string }{
	{name: "hash"},
	{"following", "WITH ('placement.group' = 'id')", "WITH ('placement.follow' = 'up')", "WITH ('placement.follow' = 'up')"},
	{"reference", "WITH (placement = 'replicated')", "WITH (placement = 'replicated')", ""},
}

// statementKinds are templates. $key is the number of a parent, $where is an access path to it, $unique is a unique
// column, $lock is a row lock mode, and $new is a number that no other statement uses.
var statementKinds = []string{
	"SELECT id, n FROM parent WHERE $where",
	"SELECT id, n FROM parent WHERE $where FOR $lock",
	"SELECT id, n FROM parent WHERE $where FOR $lock NOWAIT",
	"SELECT id, n FROM parent WHERE $where FOR $lock SKIP LOCKED",
	"SELECT id, n FROM parent WHERE id IN (SELECT unnest(ARRAY[1, 2])) ORDER BY id DESC FOR UPDATE",
	"UPDATE parent SET n = n + 1 WHERE $where RETURNING id, n",
	"UPDATE parent SET n = $new WHERE $where AND n = 0",
	"UPDATE parent SET code = $new WHERE $where",
	"UPDATE parent SET n = n + 1 WHERE id IN (SELECT id FROM parent WHERE id <= 2 ORDER BY id FOR UPDATE)",
	"UPDATE parent SET n = $new WHERE ctid = (SELECT ctid FROM parent WHERE $where AND n = 0 ORDER BY id LIMIT 1)",
	"DELETE FROM parent WHERE $where RETURNING id, n",
	"INSERT INTO parent VALUES ($key, $key, $key, $key, $new)",
	"INSERT INTO parent VALUES ($new, $key)",
	"INSERT INTO parent VALUES ($key, $key, $key, $key, $new) ON CONFLICT DO NOTHING",
	"INSERT INTO parent VALUES ($key, $key, $key, $key, $new) ON CONFLICT ($unique) DO UPDATE SET n = parent.n + 1 RETURNING id, n",
	"MERGE INTO parent USING (VALUES ($key)) v (k) ON $unique = k WHEN MATCHED THEN UPDATE SET n = n + 1",
	"INSERT INTO child VALUES ($new, $key)",
	"INSERT INTO part VALUES ($new, $key)",
}

var (
	accessPaths    = []string{"id = $key", "code = $key", "tag = $key", "plain = $key", "id IN (SELECT generate_series($key, $key))"}
	rowLockModes   = []string{"UPDATE", "NO KEY UPDATE", "SHARE", "KEY SHARE"}
	tableLockModes = []string{
		"ACCESS SHARE", "ROW SHARE", "ROW EXCLUSIVE", "SHARE UPDATE EXCLUSIVE", "SHARE", "SHARE ROW EXCLUSIVE", "EXCLUSIVE", "ACCESS EXCLUSIVE",
	}
)

// The ways to begin a session's statements. The query makes REPEATABLE READ take its snapshot.
const (
	autocommit     = ""
	readCommitted  = "BEGIN"
	repeatableRead = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM tenant"
)

const maxSessions = 3

// step is a query of one session.
type step struct {
	session int
	sql     string
}

// generator draws scenarios.
type generator struct {
	*rand.Rand
	key    int // the parent that most statements of the scenario use
	serial int // the last value of $new
}

func (g *generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g *generator) statement(begin string) string {
	if begin != autocommit && g.IntN(12) == 0 {
		return "LOCK TABLE parent IN " + g.pick(tableLockModes...) + " MODE"
	}
	key := g.key
	if g.IntN(8) == 0 {
		key = 1 + g.IntN(3)
	}
	return g.expand(g.pick(statementKinds...), key)
}

// expand fills in a template for the given parent.
func (g *generator) expand(template string, key int) string {
	g.serial++
	sql := strings.ReplaceAll(template, "$where", g.pick(accessPaths...))
	return strings.NewReplacer("$key", strconv.Itoa(key), "$new", strconv.Itoa(g.serial),
		"$unique", g.pick("id", "code"), "$lock", g.pick(rowLockModes...)).Replace(sql)
}

// scenario returns steps in their intended order. Every session begins and runs one statement. In half of the scenarios,
// further statements follow, between the ends of the transactions.
func (g *generator) scenario() (steps []step) {
	g.key, g.serial = []int{1, 1, 2, 3}[g.IntN(4)], 10
	sessions, further := 2, 0
	if g.IntN(2) == 0 {
		sessions, further = 2+g.IntN(maxSessions-1), 2
	}
	var first []step
	var rest [][]step
	for s := range sessions {
		begin := g.pick(readCommitted, readCommitted, repeatableRead)
		if s > 0 && g.IntN(4) == 0 {
			begin = autocommit
		}
		first = append(first, step{s, g.statement(begin)})
		var own []step
		for range g.IntN(further + 1) {
			own = append(own, step{s, g.statement(begin)})
		}
		if begin != autocommit {
			steps, own = append(steps, step{s, begin}), append(own, step{s, g.pick("COMMIT", "COMMIT", "COMMIT", "ROLLBACK")})
		}
		rest = append(rest, own)
	}
	for steps = append(steps, first...); len(rest) > 0; {
		if i := g.IntN(len(rest)); len(rest[i]) == 0 {
			rest = slices.Delete(rest, i, i+1)
		} else {
			steps, rest[i] = append(steps, rest[i][0]), rest[i][1:]
		}
	}
	return steps
}
