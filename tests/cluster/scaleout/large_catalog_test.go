//go:build cluster

package scaleout

import (
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

const (
	tablesPerTenant = 10
	// changeBytes is the size of all descriptors together. A change of all tables therefore has several pieces.
	changeBytes = 2 << 20
)

// largeCatalog is a cluster with a schema group for each tenant. The table t0 of each tenant has one row.
type largeCatalog struct {
	allocatorTest
	random  *rand.Rand
	tenants int
	columns int // in each table
}

func newLargeCatalog(t *testing.T, nodes int) *largeCatalog {
	c := &largeCatalog{random: testrand.New(t), tenants: effort.Pick(8, 120), columns: 2}
	c.allocatorTest = allocatorTest{Cluster: testcluster.Start(t, nodes), t: t}
	c.Settle()
	padding := strings.Repeat("x", changeBytes/c.tables()/2) // a descriptor has a default as text and as an expression
	var sql strings.Builder
	sql.WriteString("SET ssmr.schema_placement = 'hash';")
	for s := range c.tenants {
		fmt.Fprintf(&sql, "CREATE SCHEMA s%d;", s)
		for i := range tablesPerTenant {
			fmt.Fprintf(&sql, "CREATE TABLE s%d.t%d (id int PRIMARY KEY, note text DEFAULT '%s');", s, i, padding)
		}
		fmt.Fprintf(&sql, "INSERT INTO s%d.t0 VALUES (1, '');", s)
	}
	c.exec(c.anyNode(), sql.String())
	return c
}

func (c *largeCatalog) tables() int { return c.tenants * tablesPerTenant }

// anyNode returns a random node that serves clients.
func (c *largeCatalog) anyNode() *harness.Node {
	running := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *harness.Node) bool { return testcluster.Server(n) == nil })
	return running[c.random.IntN(len(running))]
}

// migration returns one transaction that adds a column to every table, and increments the id of each tenant's row.
func (c *largeCatalog) migration() string {
	var sql strings.Builder
	for s := range c.tenants {
		for i := range tablesPerTenant {
			fmt.Fprintf(&sql, "ALTER TABLE s%d.t%d ADD c%d int;", s, i, c.columns)
		}
		fmt.Fprintf(&sql, "UPDATE s%d.t0 SET id = id + 1;", s)
	}
	return sql.String()
}

const countColumns = `SELECT count(*) FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
	WHERE attnum > 0 AND relkind = 'r' AND relname ~ '^t[0-9]$'`

// check verifies that a node has the columns and the rows of all committed migrations, and of no other.
func (c *largeCatalog) check(n *harness.Node) {
	c.t.Helper()
	conn := harness.Connect(c.t, n)
	defer conn.Close(c.t.Context())
	wantAnswer(c.t, conn, countColumns, c.tables()*c.columns)
	// A pinned snapshot cannot receive a descriptor that the partition has missed.
	harness.MustExec(c.t, conn, "BEGIN ISOLATION LEVEL REPEATABLE READ")
	for s := range c.tenants {
		query := fmt.Sprintf("SELECT sum(id) FROM (TABLE s%d.t0 UNION ALL TABLE s%[1]d.t%d) both_tables", s, 1+c.random.IntN(tablesPerTenant-1))
		wantAnswer(c.t, conn, query, c.columns-1)
	}
	harness.MustExec(c.t, conn, "COMMIT")
}

// killAt runs sql at a random node, and kills the first node that reaches a step. It restarts that node after the others have
// taken over, and returns the result of sql.
func (c *largeCatalog) killAt(step, sql string) error {
	c.t.Helper()
	client := c.anyNode()
	conn, pause, done := harness.Connect(c.t, client), c.PauseAt(step), make(chan error, 1)
	go func() {
		_, err := conn.Exec(c.t.Context(), sql)
		done <- err
	}()
	victim := pause.Wait()
	victim.Kill()
	err := <-done
	c.t.Logf("%s was killed %s, and the client of %s got the error %v", victim.Name, step, client.Name, err)
	time.Sleep(10 * time.Second)
	victim.Start()
	victim.WaitReady(time.Minute)
	c.Settle()
	return err
}

func onThreeAndSixNodes(t *testing.T, test func(*testing.T, *largeCatalog)) {
	for _, nodes := range []int{3, 6} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				defer debug.SetGCPercent(debug.SetGCPercent(100)) // the usual percentage would let this heap exceed 9 GB
				test(t, newLargeCatalog(t, nodes))
			})
		})
	}
}

// A change of all tables takes effect completely or not at all, whenever the oracle's leader dies.
func TestLargeChangeSurvivesOracleLeader(t *testing.T) {
	onThreeAndSixNodes(t, func(t *testing.T, c *largeCatalog) {
		for _, step := range []string{
			"after claimForCatalogTxn",
			"after prepareCatalogTxn", // the first piece
			"before FinalizeCatalogTxn",
			"after FinalizeCatalogTxn",
			"after TableBatch",
		} {
			err := c.killAt(step, c.migration())
			mayHaveCommitted := slices.Contains([]string{"", "40003"}, harness.SQLState(err))
			got, _ := c.query(c.anyNode(), countColumns)
			if err == nil || mayHaveCommitted && got != fmt.Sprint(c.tables()*c.columns) {
				c.columns++
			}
			for _, n := range c.Nodes {
				c.check(n)
			}
		}

		// The leader dies when only some partitions have the fences of a drop.
		schemas := make([]string, c.tenants)
		for s := range schemas {
			schemas[s] = fmt.Sprint("s", s)
		}
		drop := "DROP SCHEMA IF EXISTS " + strings.Join(schemas, ", ") + " CASCADE"
		if err := c.killAt("after TableBatch", drop); err != nil {
			c.exec(c.anyNode(), drop)
		}
		c.await(c.anyNode(), countColumns, "0")
		c.await(c.anyNode(), "SELECT sum(objects) FROM ssmr.partitions", "0")
	})
}

func TestNodesCatchUpWithLargeCatalog(t *testing.T) {
	onThreeAndSixNodes(t, func(t *testing.T, c *largeCatalog) {
		outdated := c.anyNode()
		outdated.Kill()
		time.Sleep(10 * time.Second)
		c.exec(c.anyNode(), c.migration())
		c.columns++
		outdated.Start()
		outdated.WaitReady(time.Minute)
		c.check(outdated)

		c.check(c.Join())
		c.Settle()
		c.exec(c.anyNode(), c.migration())
		c.columns++

		for _, n := range c.Nodes {
			n.Kill()
		}
		c.Start()
		for _, n := range c.Nodes {
			c.check(n)
		}
		c.awaitCopies(c.anyNode(), 3)
	})
}
