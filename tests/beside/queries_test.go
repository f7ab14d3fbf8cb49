//go:build integration

package beside

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/harness"
)

var queries = flag.Int("queries", 200, "the number of random queries over many tables")

// TestRandomQueries sends random queries over random tables to both systems: joins, subqueries,
// aggregates, windows, set operations and WITH, with NULLs everywhere. Rows are compared as multisets. A
// difference is made smaller before it is printed, with the tables that it is about.
func TestRandomQueries(t *testing.T) {
	cluster := harness.Start(t, 1)
	ours := dial(t, cluster.Nodes[0].DSN())
	theirs := dial(t, fmt.Sprintf("postgres://postgres@%s/postgres?sslmode=disable", harness.StartPostgres(t, 1)))
	compareQueries(t, ours, theirs, *seed, *queries)
}

// perSchema is how many queries are sent over the same tables.
const perSchema = 40

func compareQueries(t *testing.T, ours, theirs *pgconn.PgConn, seed uint64, count int) {
	if seed == 0 {
		seed = uint64(time.Now().UnixNano())
	}
	t.Logf("-seed=%d -queries=%d", seed, count)
	r := rand.New(rand.NewPCG(seed, 0))
	var g *generator
	different, failed := 0, 0
	for i := range count {
		if i%perSchema == 0 {
			g = newGenerator(r)
			for _, sql := range g.schema {
				same(t, ours, theirs, sql)
			}
			same(t, ours, theirs, "ANALYZE") // joins are planned by what it finds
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
		t.Errorf("query %d:\n%s;\n%s;\n  ssmr:       %s\n  PostgreSQL: %s\n  at first: %s\n  and: %s",
			i, strings.Join(g.schema, ";\n"), sql, rowsOf(t, ours, sql), rowsOf(t, theirs, sql), got, want)
		if different++; different == 5 {
			break
		}
	}
	if failed > count/4 {
		t.Errorf("%d of %d queries failed: they test little", failed, count)
	}
}

// rowsOf is the result of a query, with its rows in an order of their own.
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

// sqlNode is a part of a query that can be made smaller: some of its items can be left out.
type sqlNode struct {
	text   string // without items
	items  []*sqlNode
	before string // where there are items: " WHERE "
	sep    string
	least  int
	gone   bool
}

func word(format string, args ...any) *sqlNode { return &sqlNode{text: fmt.Sprintf(format, args...)} }

// row is parts that belong together; optional is one that may be left out.
func row(items ...*sqlNode) *sqlNode { return &sqlNode{items: items, least: len(items)} }

func list(before, sep string, least int, items ...*sqlNode) *sqlNode {
	return &sqlNode{items: items, before: before, sep: sep, least: least}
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

// shrink leaves out what a difference does not need.
func shrink(n *sqlNode, differs func() bool) {
	left := 0
	for _, item := range n.items {
		if !item.gone {
			left++
		}
	}
	for _, item := range n.items {
		if left > n.least && !item.gone {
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
