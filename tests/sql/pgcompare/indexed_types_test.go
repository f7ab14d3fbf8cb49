//go:build integration

package pgcompare

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var typeQueries = flag.Int("type-queries", 300, "the number of random statements over hstore, ltree, ranges and multiranges")

const indexedTypesSchema = `CREATE EXTENSION hstore; CREATE EXTENSION ltree;
	CREATE FUNCTION span(int, int, text) RETURNS int4range IMMUTABLE RETURN int4range($1, $1 + $2, $3);
	CREATE FUNCTION span(numeric, int, text) RETURNS numrange IMMUTABLE RETURN numrange($1, $1 + $2, $3);
	CREATE FUNCTION span(date, int, text) RETURNS daterange IMMUTABLE RETURN daterange($1, $1 + $2, $3);
	CREATE TABLE plain (id int PRIMARY KEY, h hstore, p ltree, i int4range, n numrange, d daterange, m int4multirange);
	CREATE TABLE inverted (LIKE plain INCLUDING ALL);
	CREATE TABLE ordered (LIKE plain INCLUDING ALL)`

// indexedTypesIndexes are created only on ssmr. PostgreSQL's sequential scans are the reference.
var indexedTypesIndexes = []string{
	"inverted USING gin (h)", "inverted USING gist (p)", "inverted USING gist (i)", "inverted USING spgist (n)",
	"inverted USING gist (d)", "inverted USING gist (m)",
	"ordered (h)", "ordered (p)", "ordered (i)", "ordered (n DESC)", "ordered (d)", "ordered (m)",
}

// TestRandomIndexedTypes compares the operators and functions of hstore, ltree, ranges and multiranges with PostgreSQL's. Each
// condition runs on three copies of a table: without indexes, with inverted indexes, and with btree indexes.
func TestRandomIndexedTypes(t *testing.T) {
	t.Parallel()
	six := configuration{"six", func(t *testing.T) *harness.Node { return harness.Start(t, 6, harness.Hash).Nodes[5] }}
	for _, c := range []configuration{single, six} {
		t.Run(c.name, func(t *testing.T) {
			explainFailure(t, c.name)
			s := startServers(t, c)
			x := &typeComparison{
				t: t, ours: dial(t, s.ours()), theirs: dial(t, s.theirs()),
				grammar: readGrammar(t, "testdata/indexed_types.grammar"), r: rand.New(rand.NewPCG(testrand.Seed(t), 0)),
			}
			x.load()
			for range *typeQueries {
				x.step()
			}
			t.Logf("%d of %d statements failed; %d of %d filters used an index", x.failed, *typeQueries, x.indexed, x.filters)
			if x.failed > *typeQueries/5 || x.indexed < x.filters/5 {
				t.Error("the test has little coverage")
			}
		})
	}
}

// typeComparison is the state of TestRandomIndexedTypes for one pair of servers.
type typeComparison struct {
	t            *testing.T
	ours, theirs *pgconn.PgConn
	grammar      grammar
	r            *rand.Rand

	failed           int // statements that PostgreSQL has rejected
	filters, indexed int // conditions on the table with inverted indexes, and those whose plan used one
}

var typeTables = []string{"plain", "inverted", "ordered"}

func (x *typeComparison) make(name string) string { return x.grammar.make(x.r, name, 0) }

// load fills the tables. The indexes get half of their entries from the build, and half from inserts.
func (x *typeComparison) load() {
	const half = 300
	insert := func(first int) {
		rows := make([]string, half)
		for i := range rows {
			rows[i] = fmt.Sprintf("(%d, %s)", first+i, x.make("row"))
		}
		same(x.t, x.ours, x.theirs, "INSERT INTO plain VALUES "+strings.Join(rows, ", "))
		for _, table := range typeTables[1:] {
			x.mustRun(fmt.Sprintf("INSERT INTO %s SELECT * FROM plain WHERE id >= %d", table, first))
		}
	}
	same(x.t, x.ours, x.theirs, indexedTypesSchema)
	insert(0)
	for _, index := range indexedTypesIndexes {
		x.mustRun("CREATE INDEX ON " + index)
	}
	insert(half)
	x.mustRun("ANALYZE")
}

// mustRun runs a statement on ssmr alone, and returns its rows.
func (x *typeComparison) mustRun(sql string) string {
	rows := rowsOf(x.t, x.ours, sql)
	if strings.HasPrefix(rows, "ERROR") {
		x.t.Fatalf("%s\n%s", sql, rows)
	}
	return rows
}

// step compares the results of one random statement.
func (x *typeComparison) step() {
	some := fmt.Sprintf("%d AND %[1]d + 4", x.r.IntN(600))
	switch x.r.IntN(12) {
	case 0:
		x.compare("UPDATE $table SET "+x.make("change")+" WHERE id % 3 = 0 AND ("+x.make("test")+") AND id < 100 RETURNING *", typeTables)
	case 1:
		x.compare("SELECT a.id, b.id FROM $table a JOIN plain b ON "+x.make("join")+" WHERE b.id BETWEEN "+some, typeTables)
	case 2:
		order := x.make("column") + []string{"", " DESC"}[x.r.IntN(2)]
		x.compare("SELECT ARRAY(SELECT id FROM $table WHERE "+x.make("test")+" ORDER BY "+order+", id LIMIT 20)", typeTables)
	case 3:
		x.compare("SELECT "+x.make("aggregate")+" FROM $table WHERE "+x.make("condition"), typeTables)
	case 4, 5, 6, 7:
		x.compare("SELECT id, "+x.make("expression")+" FROM $table WHERE id BETWEEN "+some, typeTables[:1])
	default:
		condition := x.make("condition")
		x.compare("SELECT id FROM $table WHERE "+condition, typeTables)
		x.filters++
		if strings.Contains(x.mustRun("EXPLAIN SELECT id FROM inverted WHERE "+condition), "_idx") {
			x.indexed++
		}
	}
}

// compare runs a statement on ssmr for each of the tables, and on PostgreSQL for the first.
func (x *typeComparison) compare(template string, tables []string) {
	want := rowsOf(x.t, x.theirs, strings.ReplaceAll(template, "$table", tables[0]))
	rejected := strings.HasPrefix(want, "ERROR")
	if rejected {
		x.failed++
	}
	for _, table := range tables {
		sql := strings.ReplaceAll(template, "$table", table)
		got := rowsOf(x.t, x.ours, sql)
		bothFail := rejected && strings.HasPrefix(got, "ERROR") // the two systems may report different errors first
		if got != want && !bothFail {
			x.t.Errorf("%s\n  ssmr:       %.600s\n  PostgreSQL: %.600s", sql, got, want)
		}
	}
}
