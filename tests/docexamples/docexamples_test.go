//go:build integration

package docexamples

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

const root = "../.."

// blocks returns the README's code blocks in the given language.
func blocks(t *testing.T, language string) []string {
	t.Helper()
	return harness.CodeBlocks(t, filepath.Join(root, "README.md"), language)
}

// TestSQL builds the README's plugin and pastes the README's SQL into psql.
func TestSQL(t *testing.T) {
	source, plugins := filepath.Join(t.TempDir(), "main.go"), t.TempDir()
	if err := os.WriteFile(source, []byte(blocks(t, "go")[0]), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("go", "build", "-o", filepath.Join(plugins, "region-policy"), source).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	// The long timeout keeps a slow machine from triggering the fallback policy.
	cluster := harness.Start(t, 1, "--plugins-dir", plugins, "--plugins-call-timeout", "10s")
	paste(t, cluster, blocks(t, "sql"))
	becomes(t, cluster, "eu 1,us 2", "SELECT string_agg(region || ' ' || _partition, ',' ORDER BY id) FROM customer")
}

// TestDocuments pastes the SQL of each page into psql, on a new server. A block can ask for another new server in its
// first line. Backups go to a temporary directory.
func TestDocuments(t *testing.T) {
	for _, page := range []string{
		"concepts/allocator.md",
		"concepts/change-log.md",
		"concepts/round-trips.md",
		"concepts/transactions.md",
		"guides/changing-placement.md",
		"guides/collations.md",
		"guides/deployment.md",
		"guides/functions.md",
		"guides/indexes.md",
		"guides/monitoring.md",
		"guides/operations.md",
		"guides/partitioned-tables.md",
		"guides/placement.md",
		"guides/placement-advice.md",
		"guides/scaling.md",
		"guides/search.md",
		"guides/security.md",
		"guides/streaming-changes.md",
		"guides/tenants.md",
		"reference/imitations.md",
		"reference/sql.md",
		"reference/system-views.md",
	} {
		t.Run(page, func(t *testing.T) {
			cluster, backups := harness.Start(t, 1), t.TempDir()
			for _, block := range harness.CodeBlocks(t, filepath.Join(root, "docs", page), "sql") {
				target := cluster
				if strings.HasPrefix(block, "-- in a new cluster\n") {
					target = harness.Start(t, 1)
				}
				paste(t, target, []string{strings.ReplaceAll(block, "/var/backups/ssmr", backups)})
			}
		})
	}
}

// TestRegions follows the guide to regions, on six nodes. It waits for the replicas after the first block, as the guide
// tells its reader to.
func TestRegions(t *testing.T) {
	cluster := harness.Prepare(t, 6, "--partitions", "4")
	for i, n := range cluster.Nodes {
		n.Configure("--labels", []string{"region=eu", "region=us"}[i%2])
	}
	cluster.Start()
	list := harness.CodeBlocks(t, filepath.Join(root, "docs/guides/regions.md"), "sql")
	paste(t, cluster, list[:1])
	becomes(t, cluster, "0", "SELECT count(*)::text FROM ssmr.residency")
	paste(t, cluster, list[1:])
}

// paste runs each block of SQL in psql, and fails the test on any error.
func paste(t *testing.T, cluster *harness.Cluster, blocks []string) {
	t.Helper()
	for _, block := range blocks {
		t.Log(psql(t, cluster.Nodes[0].DSN(), block, "-a"))
	}
}

// psql runs SQL in psql with the given flags, and returns the output. It fails the test on any error.
func psql(t *testing.T, dsn, sql string, flags ...string) string {
	t.Helper()
	cmd := exec.Command("psql", append(flags, "-X", "-v", "ON_ERROR_STOP=1", dsn)...)
	cmd.Stdin = strings.NewReader(sql)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}
