//go:build integration

package applications

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var (
	nodes = flag.Int("nodes", 6, "the number of nodes in TestApplications; a cluster of several loses one")
	all   = flag.Bool("all", false, "run all applications in TestApplications, instead of one of each kind, and all variants in TestTenants")
)

// nightlyApplications run in TestApplications only with the flag -all. Each is of the same kind as one that always runs.
var nightlyApplications = []string{"Directus", "MediaWiki", "goose", "graphile-worker"}

// database holds the connection details that an application gets, for one node of a fresh cluster.
type database struct {
	*pgx.ConnConfig
	url string
	// urls lists all nodes, for applications that connect to several. The first is url.
	urls []string
	// lose kills the last node of the cluster. It does nothing in a single-node cluster.
	lose func()
	// repeat runs the application's regular workload one or more times. Rounds are numbered from 1.
	repeat func(work func(round int))
}

// application is a third-party program and the function that uses it.
type application struct {
	name     string
	programs []string
	use      func(t *testing.T, db database)
	// rounds is how often its workload must be repeated to get enough samples for placement advice. It is 0 if the
	// application has no workload that can be repeated.
	rounds int
}

var applications = []application{
	{"Directus", []string{"directus"}, useDirectus, 0},
	{"MediaWiki", []string{"php"}, useMediaWiki, 0},
	{"Miniflux", []string{minifluxProgram}, useMiniflux, 0},
	{"PowerDNS", []string{"pdnsutil"}, usePowerDNS, 3},
	{"kine", []string{"kine", "etcdctl"}, useKine, 12},
	{"goose", []string{"goose"}, useGoose, 0},
	{"migrate", []string{"migrate"}, useMigrate, 0},
	{"River", []string{"river-driver"}, useRiver, 0},
	{"graphile-worker", []string{"node", "graphile-worker"}, useGraphileWorker, 0},
}

// requirePrograms skips the test unless the programs are installed.
func requirePrograms(t *testing.T, programs []string) {
	for _, name := range programs {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("%s is not installed", name)
		}
	}
}

// prepare starts a cluster for the application, or skips the test if the application is not installed.
func (app application) prepare(t *testing.T, nodes int, flags ...string) (*harness.Cluster, database) {
	requirePrograms(t, app.programs)
	cluster := harness.Start(t, nodes, flags...)
	if nodes > 1 {
		arrangeNodes(t, cluster.Nodes)
	}
	return cluster, newDatabase(t, urlsOf(cluster.Nodes)...)
}

// newDatabase returns a database that loses no node, and whose workload runs once.
func newDatabase(t *testing.T, urls ...string) database {
	config, err := pgx.ParseConfig(urls[0])
	if err != nil {
		t.Fatal(err)
	}
	return database{ConnConfig: config, url: urls[0], urls: urls, lose: func() {}, repeat: func(work func(int)) { work(1) }}
}

// arrangeNodes moves the nodes that have a replica of the database to the end, so that the client's node has none and the
// lost node has one. It drains the client's node, and waits until that node leads nothing.
func arrangeNodes(t *testing.T, nodes []*harness.Node) {
	ctx, conn := harness.StepContext(t), harness.Connect(t, nodes[0])
	defer conn.Close(ctx)
	harness.MustExec(t, conn, "CREATE TABLE probe AS SELECT 1 AS n")
	var replicas []string
	if err := conn.QueryRow(ctx, "SELECT replicas FROM ssmr.partitions WHERE partition = (SELECT _partition FROM probe)").Scan(&replicas); err != nil {
		t.Fatal(err)
	}
	harness.MustExec(t, conn, "DROP TABLE probe")
	slices.SortStableFunc(nodes, func(a, b *harness.Node) int { return slices.Index(replicas, a.Name) - slices.Index(replicas, b.Name) })
	harness.MustExec(t, conn, "ALTER NODE "+nodes[0].Name+" DRAIN")
	poll.Equal(t, "other nodes lead all Raft groups", true, func() (others bool, err error) {
		err = conn.QueryRow(ctx, "SELECT bool_and((leader <> $1) IS TRUE) FROM ssmr.raft_groups", nodes[0].Name).Scan(&others)
		return others, err
	})
}

// TestApplications checks that real applications written for PostgreSQL work unmodified on ssmr.
func TestApplications(t *testing.T) {
	for _, app := range applications {
		if !*all && slices.Contains(nightlyApplications, app.name) {
			continue
		}
		t.Run(app.name, func(t *testing.T) {
			cluster, db := app.prepare(t, *nodes)
			if *nodes > 1 {
				db.lose = cluster.Nodes[*nodes-1].Kill
			}
			app.use(t, db)
		})
	}
}

// run runs a command that must succeed, and returns its combined output.
func run(t *testing.T, input, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(harness.StepContext(t), name, args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// contains fails the test unless text contains all of parts.
func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in\n%s", part, text)
		}
	}
}

// usePowerDNS manages a DNS zone and its keys with PowerDNS.
func usePowerDNS(t *testing.T, db database) {
	schema, err := filepath.Glob("/usr/share/*pdns-backend-pgsql/schema/schema.pgsql.sql")
	if err != nil || len(schema) == 0 {
		t.Skip("pdns-backend-pgsql is not installed")
	}
	text, err := os.ReadFile(schema[0])
	if err != nil {
		t.Fatal(err)
	}
	conn, err := pgx.ConnectConfig(harness.StepContext(t), db.ConnConfig)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close(harness.StepContext(t)) }()
	if _, err := conn.PgConn().Exec(harness.StepContext(t), string(text)).ReadAll(); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	config := fmt.Sprintf("launch=gpgsql\ngpgsql-host=%s\ngpgsql-port=%d\ngpgsql-dbname=%s\ngpgsql-user=%s\ngpgsql-dnssec=yes\n",
		db.Host, db.Port, db.Database, db.User)
	if err := os.WriteFile(filepath.Join(dir, "pdns.conf"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	util := func(args ...string) string {
		t.Helper()
		return run(t, "", "pdnsutil", append([]string{"--config-dir=" + dir}, args...)...)
	}
	db.repeat(func(round int) {
		zone := fmt.Sprintf("zone%d.example.org", round)
		util("create-zone", zone, "ns1.example.org")
		util("secure-zone", zone)
		db.lose()
		util("add-record", zone, "www", "A", "192.0.2.1")
		util("add-record", zone, "@", "MX", "10 mail.example.org")
		util("add-record", zone, "old", "A", "192.0.2.9")
		util("delete-rrset", zone, "old", "A")
		util("increase-serial", zone)
		contains(t, util("check-zone", zone), "0 errors")
		contains(t, util("show-zone", zone), "CSK DNSKEY = "+zone+". IN DNSKEY")
		records := util("list-zone", zone)
		contains(t, records, "192.0.2.1", "10 mail.example.org", "ns1.example.org")
		if strings.Contains(records, "192.0.2.9") {
			t.Errorf("deleted records still exist:\n%s", records)
		}
	})
}

// useGoose runs migrations up and down with goose, which splits the SQL files into statements itself.
func useGoose(t *testing.T, db database) {
	goose := func(args ...string) string {
		t.Helper()
		return run(t, "", "goose", append([]string{"-dir", "testdata/goose", "postgres", db.url}, args...)...)
	}
	goose("up-to", "1")
	db.lose()
	contains(t, goose("up"), "OK   00002_members.sql")
	contains(t, goose("status"), "00001_teams.sql", "00002_members.sql")
	goose("down-to", "0")
	contains(t, goose("up"), "successfully migrated database to version: 2")
}

// useMigrate runs migrations up and down with golang-migrate, which holds an advisory lock while it migrates.
func useMigrate(t *testing.T, db database) {
	migrate := func(args ...string) string {
		t.Helper()
		url := "pgx5" + strings.TrimPrefix(db.url, "postgres")
		return run(t, "", "migrate", append([]string{"-path", "testdata/migrate", "-database", url}, args...)...)
	}
	contains(t, migrate("up", "1"), "1/u books")
	db.lose()
	contains(t, migrate("up"), "2/u authors")
	contains(t, migrate("version"), "2")
	migrate("down", "-all")
	migrate("goto", "2")
}
