//go:build integration

package applications

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/cluster/placement"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var (
	tenantNodes = flag.Int("tenant-nodes", 1, "the number of nodes in TestTenants")
	tenants     = flag.Int("tenants", 3, "the number of tenants with which each workload of TestTenants starts")
	visits      = flag.Int("visits", 4, "the number of visits in each measurement of TestTenants")
)

// visitsPerSignUp is the number of visits for each new tenant.
const visitsPerSignUp = 20

// minPlacedShare is the percentage of single-partition transactions that even a short run must reach. Sign-ups and missing hints
// weigh much more in such a run.
const minPlacedShare = 55

// minPlacedWrites is the target for the writes of a run that has at least visitsPerSignUp visits.
const minPlacedWrites = 90

// tenantApplication is an installed application with several tenants, which are numbered from 0. It sends each request to a
// random node, and checks the answers.
type tenantApplication interface {
	signUp(tenant int)
	// visit sends the requests of one user's visit.
	visit(tenant int)
	// migrate upgrades the application to its next version.
	migrate()
}

var tenantWorkloads = []struct {
	name        string
	programs    []string
	install     func(*testing.T, balancer) tenantApplication
	tenantTable string // empty if the advice must find the tenants
	byHand      string // a statement that the user runs after the advice, or ""
	variant     bool   // it runs only with the flag -all
}{
	{name: "Miniflux", programs: []string{minifluxProgram}, install: installMiniflux, tenantTable: "users"},
	{name: "Django", programs: []string{systemPython}, install: installDjango, tenantTable: "tracker_organization"},
	{name: "ActiveRecord", programs: []string{"ruby"}, install: installActiveRecord, tenantTable: "accounts"},
	{name: "UUID", install: knowledgeBaseInstaller(false), tenantTable: "workspaces"},
	{name: "Schemas", install: installShops, byHand: "ALTER DATABASE postgres SET ssmr.schema_placement = 'hash'"},
	{name: "ClientKeys", install: knowledgeBaseInstaller(true), tenantTable: "workspaces", variant: true},
	{
		name: "ReplicatedIcons", programs: []string{minifluxProgram}, install: installMiniflux, tenantTable: "users", variant: true,
		byHand: "ALTER TABLE icons SET (placement = 'replicated')",
	},
}

// balancer chooses the nodes of requests.
type balancer struct {
	urls   []string // by node
	random *rand.Rand
}

func (b balancer) pick() int { return b.random.IntN(len(b.urls)) }

func urlsOf(nodes []*harness.Node) (urls []string) {
	for _, node := range nodes {
		urls = append(urls, node.DSN())
	}
	return urls
}

// connect opens a connection, and closes it when the test ends.
func connect(t *testing.T, url string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(harness.StepContext(t), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

// shares holds percentages of single-partition transactions.
type shares struct{ reads, writes float64 }

func (s shares) String() string { return fmt.Sprintf("%.0f / %.0f", s.reads, s.writes) }

// TestTenants measures how many transactions of multi-tenant applications use one of 16 partitions: with placement by hash,
// after the advice, and after the application's next migrations. See docs/reference/performance.md.
func TestTenants(t *testing.T) {
	for _, w := range tenantWorkloads {
		if w.variant && !*all {
			continue
		}
		t.Run(w.name, func(t *testing.T) {
			requirePrograms(t, w.programs)
			cluster := harness.Start(t, *tenantNodes, harness.Hash, "--partitions", "16")
			random := rand.New(rand.NewPCG(1, 1))
			conn := harness.Connect(t, cluster.Nodes[0], func(c *pgx.ConnConfig) {
				c.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { t.Logf("notice: %s: %s", n.Message, n.Detail) }
			})
			r := tenantRun{t: t, conn: conn, random: random, app: w.install(t, balancer{urlsOf(cluster.Nodes), random})}
			for range *tenants {
				r.signUp()
			}
			hashed := r.measure()
			predicted := r.applyAdvice(w.tenantTable)
			if w.byHand != "" {
				harness.MustExec(t, r.conn, w.byHand)
			}
			placed := r.measure()
			r.logCrossings()
			r.app.migrate()
			migrated := r.measure()
			r.logCrossings()
			r.applyAdvice(w.tenantTable)
			placedAgain := r.measure()
			r.logCrossings()
			t.Logf("single-partition reads / writes in %%: hash %v, predicted %v, measured %v, after migrations %v, after new advice %v",
				hashed, predicted, placed, migrated, placedAgain)
			if !w.variant && min(placed.reads, placed.writes, placedAgain.reads, placedAgain.writes) < minPlacedShare {
				t.Errorf("the advice gave %v and then %v, want at least %d %%", placed, placedAgain, minPlacedShare)
			}
			if !w.variant && *visits >= visitsPerSignUp && min(placed.writes, placedAgain.writes) < minPlacedWrites {
				t.Errorf("the advice gave %v and then %v, want at least %d %% of the writes", placed, placedAgain, minPlacedWrites)
			}
		})
	}
}

// tenantRun drives one workload.
type tenantRun struct {
	t       *testing.T
	conn    *pgx.Conn
	random  *rand.Rand
	app     tenantApplication
	tenants int
}

func (r *tenantRun) signUp() {
	r.app.signUp(r.tenants)
	r.tenants++
}

// measure runs visits and sign-ups, without a warm-up.
func (r *tenantRun) measure() (s shares) {
	harness.MustExec(r.t, r.conn, "SELECT pg_stat_statements_reset()")
	for i := range *visits {
		if i%visitsPerSignUp == 0 {
			r.signUp()
		}
		r.app.visit(r.random.IntN(r.tenants))
	}
	const query = "SELECT 100 * single_partition_reads, 100 * single_partition_writes FROM ssmr.locality"
	if err := r.conn.QueryRow(harness.StepContext(r.t), query).Scan(&s.reads, &s.writes); err != nil {
		r.t.Fatal(err)
	}
	return s
}

// applyAdvice returns the prediction of the advice, which is zero if there are too few samples.
func (r *tenantRun) applyAdvice(tenantTable string) shares {
	clause := ""
	if tenantTable != "" {
		clause = "FOR " + tenantTable
	}
	advice, err := placement.ShowAdvice(r.t.Context(), r.conn, clause)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Log(advice.Text)
	if _, err := r.conn.Exec(r.t.Context(), "APPLY PLACEMENT ADVICE "+clause); err != nil {
		r.t.Fatal(err)
	}
	return shares{advice.PredictedReads, advice.PredictedWrites}
}

func (r *tenantRun) logCrossings() {
	rows, _ := r.conn.Query(harness.StepContext(r.t), `SELECT format('%s of %s: %s %s %s: %s', crossings, transactions, table_name, cause, name,
		left(regexp_replace(regexp_replace(query, '\s+', ' ', 'g'), 'SELECT .*? FROM', 'SELECT ... FROM'), 500)) FROM ssmr.crossings LIMIT 25`)
	lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Logf("crossings:\n%s", strings.Join(lines, "\n"))
}
