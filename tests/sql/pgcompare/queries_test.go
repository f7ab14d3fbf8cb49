//go:build integration

package pgcompare

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
)

var queries = flag.Int("queries", 200, "the number of random queries over many tables")

// TestRandomQueries compares ssmr with PostgreSQL on random queries over random tables. The queries use joins,
// subqueries, aggregates, window functions, set operations and WITH, and the data has many NULLs. Rows are compared
// as multisets. A query whose results differ is minimized and printed with its tables.
func TestRandomQueries(t *testing.T) {
	t.Parallel()
	onConfigurations(t, nightly, func(t *testing.T, s *servers) {
		ours := dial(t, s.ours())
		theirs := dial(t, s.theirs())
		compareQueries(t, ours, theirs, testrand.Seed(t), *queries, false)
	})
}

// TestRandomQueriesOnPartitions is like TestRandomQueries, with partitioned tables.
func TestRandomQueriesOnPartitions(t *testing.T) {
	t.Parallel()
	onConfigurations(t, nightly, func(t *testing.T, s *servers) {
		compareQueries(t, dial(t, s.ours()), dial(t, s.theirs()), testrand.Seed(t), *queries/2, true)
	})
}

// perSchema is the number of queries that run against each random schema.
const perSchema = 40

func compareQueries(t *testing.T, ours, theirs *pgconn.PgConn, seed uint64, count int, partitioned bool) {
	r := rand.New(rand.NewPCG(seed, 0))
	var g *generator
	different, failed := 0, 0
	for i := range count {
		if i%perSchema == 0 {
			g = newGenerator(r, false)
			if partitioned {
				g.partitionTables()
			}
			for _, sql := range g.schema {
				same(t, ours, theirs, sql)
			}
			same(t, ours, theirs, "ANALYZE") // statistics affect the join plans
		}
		q := g.statement()
		sql := q.String()
		got, want := rowsOf(t, ours, sql), rowsOf(t, theirs, sql)
		if strings.HasPrefix(want, "ERROR") {
			failed++
		}
		if got == want {
			continue
		}
		shrink(q, func() bool { return rowsOf(t, ours, q.String()) != rowsOf(t, theirs, q.String()) })
		sql = q.String()
		t.Errorf("query %d:\n%s;\n%s;\n  ssmr:       %s\n  PostgreSQL: %s\n  originally: %s\n  and: %s",
			i, strings.Join(g.schema, ";\n"), sql, rowsOf(t, ours, sql), rowsOf(t, theirs, sql), got, want)
		if different++; different == 5 {
			break
		}
	}
	if failed > count/4 {
		t.Errorf("%d of %d queries failed: the test has little coverage", failed, count)
	}
}

// rowsOf returns the result of a query as text, with the rows sorted.
func rowsOf(t *testing.T, conn *pgconn.PgConn, sql string) string {
	t.Helper()
	o, err := run(conn, sql)
	if err != nil {
		t.Fatalf("%s\n%v", sql, err)
	}
	if o.Code != "" {
		return "ERROR " + o.Code + " " + o.message
	}
	slices.Sort(o.Rows)
	return fmt.Sprint(o.Columns, " ", strings.Join(o.Rows, "; "))
}

// sqlNode is a fragment of a generated query. shrink minimizes a query by omitting some of a node's items.
type sqlNode struct {
	text    string // the SQL text of a leaf node
	items   []*sqlNode
	before  string // printed before the items, if any remain, such as " WHERE "
	sep     string
	minimum int
	gone    bool
}

func word(format string, args ...any) *sqlNode { return &sqlNode{text: fmt.Sprintf(format, args...)} }

// row returns a node that concatenates items, none of which may be omitted.
func row(items ...*sqlNode) *sqlNode { return &sqlNode{items: items, minimum: len(items)} }

func list(before, sep string, minimum int, items ...*sqlNode) *sqlNode {
	return &sqlNode{items: items, before: before, sep: sep, minimum: minimum}
}

func (n *sqlNode) String() string {
	if n.items == nil {
		return n.text
	}
	var parts []string
	for _, item := range n.items {
		if !item.gone {
			parts = append(parts, item.String())
		}
	}
	if len(parts) == 0 {
		return ""
	}
	return n.before + strings.Join(parts, n.sep)
}

// shrink minimizes a query by omitting items for as long as differs still returns true.
func shrink(n *sqlNode, differs func() bool) {
	left := 0
	for _, item := range n.items {
		if !item.gone {
			left++
		}
	}
	for _, item := range n.items {
		if left > n.minimum && !item.gone {
			if item.gone = true; differs() {
				left--
				continue
			}
			item.gone = false
		}
		if !item.gone {
			shrink(item, differs)
		}
	}
}
