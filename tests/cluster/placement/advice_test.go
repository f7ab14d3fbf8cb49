//go:build cluster

package placement

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
	"github.com/ssmr/ssmr/tests/lib/tpcc"
)

// advised is a connection to a server with four Raft groups, and the workload that it runs.
type advised struct {
	t           *testing.T
	node        *harness.Node
	conn        *pgx.Conn
	transaction func() error
}

func startAdvised(t *testing.T) *advised {
	node := testcluster.Start(t, 1, harness.Hash, "--raft-groups", "4").Nodes[0]
	return &advised{t: t, node: node, conn: harness.Connect(t, node)}
}

func (a *advised) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

// load runs a script, and discards its samples.
func (a *advised) load(script string) {
	a.t.Helper()
	a.must(Apply(a.t.Context(), a.conn, script+"; SELECT pg_stat_statements_reset()"))
}

// run executes n transactions, and returns the percentage that the server counted as single-partition.
func (a *advised) run(n int) float64 {
	a.t.Helper()
	share, err := SinglePartitionShare(a.t.Context(), a.conn, func() (err error) {
		for i := 0; i < n && err == nil; i++ {
			err = a.transaction()
		}
		return err
	})
	a.must(err)
	a.t.Logf("%.1f %% of %d transactions were single-partition", share, n)
	return share
}

// advice returns the advice, which must mention the given text.
func (a *advised) advice(mentions string) Advice {
	a.t.Helper()
	advice, err := ShowAdvice(a.t.Context(), a.conn)
	a.must(err)
	a.t.Log(advice.Text)
	if !strings.Contains(advice.Text, mentions) {
		a.t.Fatalf("the advice does not mention %q", mentions)
	}
	return advice
}

func (a *advised) wantNoAdvice(mentions string) {
	a.t.Helper()
	if advice := a.advice(mentions); len(advice.Statements) > 0 {
		a.t.Fatal("the advice has statements")
	}
}

func (a *advised) wantClose(what string, advised, counted float64) {
	a.t.Helper()
	if math.Abs(advised-counted) > 5 {
		a.t.Errorf("the %s share is %.1f %%, but the server counted %.1f %%", what, advised, counted)
	}
}

func randomProject() int { return 1 + testrand.Shared().IntN(Tenants*ProjectsPerTenant) }

func TestAdviceForReferenceApplication(t *testing.T) {
	testcluster.Run(t, testAdviceForReferenceApplication)
}

func testAdviceForReferenceApplication(t *testing.T) {
	a := startAdvised(t)
	a.transaction = func() error { return Run(t.Context(), a.conn, Transaction(randomProject())) }
	a.load(Schema)
	a.wantNoAdvice("Too few samples")
	before := a.run(200)
	advice := a.advice("'placement.group_name' = 'tenant'")
	a.wantClose("current", advice.Current, before)
	checkAdviceIsPrivate(a)

	rows, _ := a.conn.Query(t.Context(), "SHOW PLACEMENT ADVICE STATEMENTS")
	statements, err := pgx.CollectRows(rows, pgx.RowTo[string])
	a.must(err)
	if !slices.Equal(statements, advice.Statements) {
		t.Errorf("SHOW PLACEMENT ADVICE STATEMENTS returns %q", statements)
	}

	// An operator may stop halfway. The next advice consists of the remaining statements.
	const applied = 4
	a.must(Run(t.Context(), a.conn, statements[:applied]))
	a.wantNoAdvice("Too few samples")
	a.run(200)
	rest := a.advice("placement.follow")
	if !slices.Equal(rest.Statements, statements[applied:]) {
		t.Fatalf("after %d statements, the advice is %q", applied, rest.Statements)
	}
	a.must(rest.Apply(t.Context(), a.conn))
	after := a.run(200)
	a.wantClose("predicted", advice.Predicted, after)
	a.wantNoAdvice("Nothing to gain")

	for p := 1; p <= 4; p++ {
		harness.MustExec(t, a.conn, fmt.Sprintf("MOVE GROUP tenant WHERE id %% 4 = %d TO PARTITION %d", p-1, p))
	}
	if moved := a.run(200); min(after, moved) < 95 {
		t.Errorf("%.1f %% of the transactions are single-partition, and %.1f %% after the moves", after, moved)
	}
	a.wantNoAdvice("Nothing to gain")
}

func TestAdviceForAutoTables(t *testing.T) { testcluster.Run(t, testAdviceForAutoTables) }

func testAdviceForAutoTables(t *testing.T) {
	node := testcluster.Start(t, 1, "--partitions", "16", "--raft-groups", "6").Nodes[0]
	a := &advised{t: t, node: node, conn: harness.Connect(t, node)}
	a.transaction = func() error { return RunPrepared(t.Context(), a.conn, TransactionScript+PageScript) }
	a.load(Schema + "CREATE TABLE attachment (id bigserial PRIMARY KEY, task_id bigint NOT NULL REFERENCES task)")
	a.run(minAdviceSamples)
	a.followAdvice(a.advice("spreading is not needed yet"))

	a.transaction = func() error { return Apply(t.Context(), a.conn, "INSERT INTO attachment (task_id) VALUES (1)") }
	if share := a.run(minAdviceSamples); share < 95 {
		t.Errorf("only %.1f %% of the inserts into a table without samples are single-partition", share)
	}
}

// checkAdviceIsPrivate checks that the samples give no advice in another database, or to a role that cannot read all
// rows of the tables.
func checkAdviceIsPrivate(a *advised) {
	t := a.t
	harness.MustExec(t, a.conn, "CREATE DATABASE other")
	other := &advised{t: t, conn: harness.Connect(t, a.node, func(c *pgx.ConnConfig) { c.Database = "other" })}
	other.wantNoAdvice("Too few samples: 0")

	a.must(Apply(t.Context(), a.conn, "CREATE ROLE analyst; GRANT SELECT ON tenant, app_user, project, status, comment TO analyst; SET ROLE analyst"))
	a.wantNoAdvice("cannot read completely")
	a.must(Apply(t.Context(), a.conn, "RESET ROLE; GRANT SELECT ON task TO analyst; SET ROLE analyst"))
	a.advice("Only their owners can alter these tables")
	harness.MustExec(t, a.conn, "RESET ROLE")
}

func TestAdviceRespectsRowSecurity(t *testing.T) { testcluster.Run(t, testAdviceRespectsRowSecurity) }

func testAdviceRespectsRowSecurity(t *testing.T) {
	a := startAdvised(t)
	a.transaction = func() error {
		_, err := a.conn.Exec(t.Context(), "SELECT * FROM note WHERE owner = $1", testrand.Shared().IntN(100))
		return err
	}
	a.load(`CREATE TABLE note (owner int, n int, PRIMARY KEY (owner, n)); CREATE ROLE analyst; GRANT SELECT ON note TO analyst;
		ALTER TABLE note ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON note USING (owner = 1)`)
	a.run(120)
	a.advice("'placement.group' = 'owner'")
	harness.MustExec(t, a.conn, "SET ROLE analyst")
	a.wantNoAdvice("cannot read completely")
}

func TestAdviceForTPCC(t *testing.T) { testcluster.Run(t, testAdviceForTPCC) }

func testAdviceForTPCC(t *testing.T) {
	a := startAdvised(t)
	data := tpcc.Data{Warehouses: 4, Small: true}
	a.must(data.Load(t.Context(), a.conn))
	a.load("")
	// The terminals repeat the same transactions before and after the advice, so that neither the advice nor the
	// shares depend on chance.
	restart := func() {
		var terminals []*tpcc.Terminal
		for w := range data.Warehouses {
			terminals = append(terminals, data.Terminal(a.conn, w+1, 7))
		}
		next := 0
		a.transaction = func() error {
			next++
			_, err := terminals[next%len(terminals)].Next(t.Context())
			return err
		}
	}
	restart()
	before := a.run(200)
	advice := a.advice("ALTER TABLE public.item SET (placement = 'replicated')")
	a.wantClose("current", advice.Current, before)
	a.must(advice.Apply(t.Context(), a.conn))
	restart()
	after := a.run(200)
	a.wantClose("predicted", advice.Predicted, after)
	if after < 85 {
		t.Errorf("only %.1f %% of the transactions are single-partition", after)
	}
	a.wantNoAdvice("Nothing to gain")
	a.must(data.Check(t.Context(), a.conn))
}

func TestNoAdviceForRandomWorkload(t *testing.T) { testcluster.Run(t, testNoAdviceForRandomWorkload) }

func testNoAdviceForRandomWorkload(t *testing.T) {
	a := startAdvised(t)
	a.load(Schema)
	a.transaction = func() error {
		return Apply(t.Context(), a.conn, fmt.Sprintf(`BEGIN; UPDATE project SET n = n + 1 WHERE id = %d; UPDATE task SET title = 'x' WHERE id = %d; COMMIT`,
			randomProject(), randomProject()*tasksPerProject))
	}
	a.run(300)
	a.wantNoAdvice("Nothing to gain")
}

// followAdvice applies the advice, and checks that it keeps its promise and leaves nothing to gain.
func (a *advised) followAdvice(advice Advice) {
	a.t.Helper()
	a.must(advice.Apply(a.t.Context(), a.conn))
	after := a.run(minAdviceSamples)
	if a.wantClose("predicted", advice.Predicted, after); after < 95 {
		a.t.Errorf("only %.1f %% of the transactions are single-partition", after)
	}
	a.wantNoAdvice("Nothing to gain")
}

// minAdviceSamples is the number of transactions that the advice needs.
const minAdviceSamples = 100

func TestAdviceForUnusualNames(t *testing.T) { testcluster.Run(t, testAdviceForUnusualNames) }

func testAdviceForUnusualNames(t *testing.T) {
	a := startAdvised(t)
	const org, board, card = `"My ""App"""."Org's"`, `"My ""App"""."select"`, `public."a.b"`
	a.load(`CREATE SCHEMA "My ""App""";
		CREATE TABLE ` + org + ` ("Org ID" int PRIMARY KEY, n int);
		CREATE TABLE ` + board + ` (id int PRIMARY KEY, org int NOT NULL CONSTRAINT "it's \ ""Org""" REFERENCES ` + org + `, n int);
		CREATE TABLE ` + card + ` ("ID" bigserial PRIMARY KEY, board bigint NOT NULL REFERENCES ` + board + `);
		CREATE TABLE staging (id int PRIMARY KEY);
		INSERT INTO ` + org + ` SELECT generate_series(0, 49);
		INSERT INTO ` + board + ` SELECT i, i % 50 FROM generate_series(0, 99) i;
		SET search_path = ''`)
	next := 0
	a.transaction = func() error {
		next++
		return Apply(t.Context(), a.conn, fmt.Sprintf(`BEGIN; UPDATE %s SET n = 1 WHERE id = %d; UPDATE %s SET n = 1 WHERE "Org ID" = %d;
			INSERT INTO %s (board) VALUES (%[2]d); COMMIT`, board, next%100, org, next%50, card))
	}
	a.run(minAdviceSamples)

	// Neither a truncated table nor the session's own lock may keep the advice from using the samples.
	a.must(Apply(t.Context(), a.conn, "INSERT INTO public.staging VALUES (1); TRUNCATE public.staging; BEGIN; LOCK TABLE "+board))
	advice := a.advice("ALTER SEQUENCE")
	harness.MustExec(t, a.conn, "COMMIT")
	a.followAdvice(advice)
}

func TestAdviceForDeferrableKeys(t *testing.T) { testcluster.Run(t, testAdviceForDeferrableKeys) }

func testAdviceForDeferrableKeys(t *testing.T) {
	a := startAdvised(t)
	a.transaction = func() error { return Run(t.Context(), a.conn, Transaction(randomProject())) }
	a.load(regexp.MustCompile(`(references \w+)( on delete cascade)?`).ReplaceAllString(Schema, "$1 deferrable initially deferred"))
	a.run(minAdviceSamples)
	a.followAdvice(a.advice("placement.follow"))
}

func TestSamplesOfCluster(t *testing.T) { testcluster.Run(t, testSamplesOfCluster) }

func testSamplesOfCluster(t *testing.T) {
	nodes := testcluster.Start(t, 3, harness.Hash).Nodes
	var conns []*pgx.Conn
	for _, node := range nodes {
		conns = append(conns, harness.Connect(t, node))
	}
	harness.MustExec(t, conns[0], "CREATE TABLE note (owner int, n int, PRIMARY KEY (owner, n))")
	search := func(n int) {
		for _, conn := range conns {
			for owner := range n {
				harness.MustExec(t, conn, "SELECT * FROM note WHERE owner = $1", owner)
			}
		}
	}
	// A node that responds slowly counts as unreachable, so each step may have to be repeated.
	await := func(sql string, want int) {
		t.Helper()
		ctx, got := harness.StepContext(t), -1
		for got != want {
			harness.MustExec(t, conns[0], sql)
			if err := conns[1].QueryRow(ctx, "SELECT samples FROM ssmr.locality").Scan(&got); err != nil {
				t.Fatalf("got %d samples, want %d: %v", got, want, err)
			}
		}
	}
	search(5)
	await("SELECT pg_stat_statements_reset(0, 0, 1)", 15) // a partial reset keeps the samples
	await("SELECT pg_stat_statements_reset()", 0)
	search(minAdviceSamples)
	nodes[2].Kill()
	await("SELECT", 2*minAdviceSamples)
	a := &advised{t: t, conn: conns[0]}
	harness.MustExec(t, a.conn, "SELECT count(*) FROM note") // waits for new leaders
	a.advice("'placement.group' = 'owner'")
}
