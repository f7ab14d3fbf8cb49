//go:build integration

package applications

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/harness"
)

func TestMain(m *testing.M) {
	code := m.Run()
	harness.Cleanup()
	os.Exit(code)
}

// database holds the connection details that an application gets, for one node of a fresh cluster.
type database struct {
	*pgx.ConnConfig
	url string
	// lose kills another node of the cluster. It does nothing in a single-node cluster.
	lose func()
}

// TestApplications checks that real applications written for PostgreSQL work unmodified on ssmr.
func TestApplications(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprintf("nodes=%d", nodes), func(t *testing.T) {
			for _, app := range []struct {
				name     string
				programs []string
				use      func(t *testing.T, db database)
			}{
				{"Directus", []string{"directus"}, useDirectus},
				{"PowerDNS", []string{"pdnsutil"}, usePowerDNS},
				{"kine", []string{"kine", "etcdctl"}, useKine},
				{"goose", []string{"goose"}, useGoose},
				{"migrate", []string{"migrate"}, useMigrate},
			} {
				t.Run(app.name, func(t *testing.T) {
					for _, name := range app.programs {
						if _, err := exec.LookPath(name); err != nil {
							t.Skipf("%s is not installed", name)
						}
					}
					cluster := harness.Start(t, nodes)
					db := database{url: cluster.Nodes[0].DSN(), lose: func() {}}
					config, err := pgx.ParseConfig(db.url)
					if err != nil {
						t.Fatal(err)
					}
					db.ConnConfig = config
					if nodes > 1 {
						db.lose = cluster.Nodes[nodes-1].Kill
					}
					app.use(t, db)
				})
			}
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
	util("create-zone", "example.org", "ns1.example.org")
	util("secure-zone", "example.org")
	db.lose()
	util("add-record", "example.org", "www", "A", "192.0.2.1")
	util("add-record", "example.org", "@", "MX", "10 mail.example.org")
	util("add-record", "example.org", "old", "A", "192.0.2.9")
	util("delete-rrset", "example.org", "old", "A")
	util("increase-serial", "example.org")
	contains(t, util("check-zone", "example.org"), "0 errors")
	contains(t, util("show-zone", "example.org"), "CSK DNSKEY = example.org. IN DNSKEY")
	zone := util("list-zone", "example.org")
	contains(t, zone, "192.0.2.1", "10 mail.example.org", "ns1.example.org")
	if strings.Contains(zone, "192.0.2.9") {
		t.Errorf("deleted records still exist:\n%s", zone)
	}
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
