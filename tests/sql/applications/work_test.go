//go:build integration

package applications

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var copies = flag.Int("copies", 1000, "how often TestWork repeats the rows of the largest tables, which have about 15 rows at first")

// recordedApplication is an application whose statements TestWork measures.
type recordedApplication struct {
	name        string
	programs    []string
	tenantTable string
	// use installs the application in an empty database, and leaves its tables with a few rows.
	use func(t *testing.T, url string)
}

var recordedApplications = []recordedApplication{
	{"Django", []string{systemPython}, "tracker_organization", visitTenants(installDjango)},
	{"ActiveRecord", []string{"ruby"}, "accounts", visitTenants(installActiveRecord)},
	{"UUID", nil, "workspaces", visitTenants(knowledgeBaseInstaller(false))},
	{"PowerDNS", []string{"pdnsutil"}, "domains", manageZones},
}

// badPlan describes statements that are known to read too many rows.
type badPlan struct {
	application string
	placed      bool
	text        string // a part of the statements
	cause       string
}

var knownBadPlans = []badPlan{}

// visitTenants returns a workload of three unequal tenants, which spans the application's migration.
func visitTenants(install func(*testing.T, balancer) tenantApplication) func(*testing.T, string) {
	return func(t *testing.T, url string) {
		app := install(t, balancer{[]string{url}, rand.New(rand.NewPCG(1, 1))})
		app.signUp(0)
		app.visit(0)
		app.migrate()
		app.signUp(1)
		app.signUp(2)
		for _, tenant := range []int{1, 2, 1, 0, 0, 1, 0, 0, 0, 0, 0} {
			app.visit(tenant)
		}
	}
}

func manageZones(t *testing.T, url string) {
	db := newDatabase(t, url)
	db.repeat = func(work func(int)) {
		for round := range 3 {
			work(round + 1)
		}
	}
	usePowerDNS(t, db)
}

// measurement is a statement with the rows that were read for it.
type measurement struct {
	statement
	postgres, unplaced int
}

// TestWork runs the statements of applications on large tables, on six nodes, before and after the placement advice. It fails if
// a statement reads far more rows than on PostgreSQL, unless knownBadPlans lists it.
func TestWork(t *testing.T) {
	postgres := startRecordingPostgres(t)
	nodes := harness.Start(t, 6).Nodes
	for _, app := range recordedApplications {
		t.Run(app.name, func(t *testing.T) {
			requirePrograms(t, app.programs)
			name := strings.ToLower(app.name)
			source, statements := postgres.record(t, name, app.use)
			multiplyRows(t, connect(t, source), *copies)
			list := measurePostgres(t, connect(t, source), statements)

			harness.MustExec(t, harness.Connect(t, nodes[0]), "CREATE DATABASE "+name)
			target := "postgres://postgres@" + nodes[0].SQL + "/" + name
			loadScript(t, target, run(t, "", "pg_dump", "--no-owner", source))
			c := comparison{t: t, application: app.name, conn: connect(t, target)}
			clock := newStopwatch(t, source, nodes, name, list)
			c.measureUnplaced(list)
			clock.report(false)
			c.exec("APPLY PLACEMENT ADVICE FOR " + app.tenantTable)
			c.measurePlaced(list)
			clock.report(true)
		})
	}
}

// measurePostgres omits the statements that can no longer run, because of a later migration or because they would insert a row again.
func measurePostgres(t *testing.T, conn *pgx.Conn, statements []statement) (list []*measurement) {
	for _, s := range statements {
		harness.MustExec(t, conn, "BEGIN")
		rows, err := harness.PostgresRowsRead(t.Context(), conn.PgConn(), s.sql, s.args)
		harness.MustExec(t, conn, "ROLLBACK")
		if err == nil {
			list = append(list, &measurement{statement: s, postgres: rows})
		}
	}
	if 2*len(list) <= len(statements) {
		t.Fatalf("only %d of %d recorded statements can be repeated", len(list), len(statements))
	}
	return list
}

// comparison measures the statements of one application on ssmr.
type comparison struct {
	t           *testing.T
	application string
	conn        *pgx.Conn
}

// exec is like harness.MustExec, but has no timeout.
func (c comparison) exec(sql string) {
	c.t.Helper()
	if _, err := c.conn.Exec(c.t.Context(), sql); err != nil {
		c.t.Fatalf("%s: %v", sql, err)
	}
}

func (c comparison) count(view string) (n int, err error) {
	err = c.conn.QueryRow(c.t.Context(), "SELECT count(*) FROM "+view).Scan(&n)
	return n, err
}

func (c comparison) measureUnplaced(list []*measurement) {
	c.measure(list, false, func(m *measurement, rows int) bool {
		m.unplaced = rows
		return harness.ExceedsPostgres(rows, m.postgres)
	})
}

// measurePlaced allows each statement to ask all partitions, because a recording does not tell which ones it needs.
func (c comparison) measurePlaced(list []*measurement) {
	partitions, err := c.count("ssmr.partitions")
	if err != nil {
		c.t.Fatal(err)
	}
	c.measure(list, true, func(m *measurement, rows int) bool {
		return harness.ExceedsPostgres(rows-100*(partitions-1), m.postgres) || harness.ExceedsUnplaced(rows, m.unplaced, partitions)
	})
}

func (c comparison) measure(list []*measurement, placed bool, tooMany func(m *measurement, rows int) bool) {
	poll.Equal(c.t, "the number of jobs is", 0, func() (int, error) { return c.count("ssmr.jobs") })
	c.exec("ANALYZE")
	flagged := 0
	for _, m := range list {
		rows := c.rowsRead(m.statement)
		if !tooMany(m, rows) {
			continue
		}
		flagged++
		known := slices.IndexFunc(knownBadPlans, func(p badPlan) bool {
			return p.application == c.application && p.placed == placed && strings.Contains(m.sql, p.text)
		})
		if known >= 0 {
			c.t.Logf("placed %v: %d rows instead of %d: %s", placed, rows, m.postgres, knownBadPlans[known].cause)
			continue
		}
		c.t.Errorf("placed %v: read %d rows (PostgreSQL %d, unplaced %d):\n%s\n%s", placed, rows, m.postgres, m.unplaced, m, planOf(c.t, c.conn, "EXPLAIN ", m.statement))
	}
	c.t.Logf("placed %v: %d of %d statements were flagged", placed, flagged, len(list))
}

func (c comparison) rowsRead(s statement) int {
	if !s.isQuery() {
		c.exec("BEGIN")
		defer c.exec("ROLLBACK")
	}
	rows, err := harness.RowsRead(c.t.Context(), c.conn.PgConn(), s.sql, s.args)
	if err != nil {
		c.t.Errorf("%s\n%v", s, err)
	}
	return rows
}

func planOf(t *testing.T, conn *pgx.Conn, explain string, s statement) string {
	var plan strings.Builder
	for _, row := range conn.PgConn().ExecParams(t.Context(), explain+s.sql, s.args, nil, nil, nil).Read().Rows {
		plan.WriteString(string(row[0]) + "\n")
	}
	return plan.String()
}
