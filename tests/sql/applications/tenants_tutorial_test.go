//go:build integration

package applications

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestTenantTutorial follows the tutorial, and checks what its text promises. Both users of Miniflux visit it after each step.
func TestTenantTutorial(t *testing.T) {
	const ada, grace = 0, 1
	requirePrograms(t, []string{minifluxProgram})
	plugins, backups := t.TempDir(), t.TempDir()
	run(t, "", "go", "build", "-o", filepath.Join(plugins, "plans-policy"), "github.com/ssmr/ssmr/plugins/examples/plans")
	// The long timeout keeps a slow machine from triggering the fallback policy.
	cluster := harness.Start(t, 3, "--plugins-dir", plugins, "--plugins-call-timeout", "10s", "--backup-url", "file://"+backups, "--backup-archive")
	url := cluster.Nodes[0].DSN()
	conn := connect(t, url)
	app := installMiniflux(t, balancer{[]string{url}, rand.New(rand.NewPCG(1, 1))})
	app.signUp(ada)
	app.signUp(grace)

	await := func(want, query string) {
		t.Helper()
		poll.Equal(t, query, want, func() (got string, err error) {
			return got, conn.QueryRow(harness.StepContext(t), "SELECT ("+query+")::text").Scan(&got)
		})
	}
	steps := harness.CodeBlocks(t, "../../../docs/tenant-tutorial.md", "sql")
	var beforeMistake string // each step has its own psql, which lacks the variables of the earlier ones
	paste := func(mentions ...string) {
		t.Helper()
		script := strings.ReplaceAll(steps[0], "/tmp/ssmr-backups", backups)
		steps = steps[1:]
		out := run(t, script, "psql", "-XAt", "-v", "ON_ERROR_STOP=1", "-v", "before_mistake="+beforeMistake, url)
		t.Log(out)
		contains(t, out, mentions...)
	}
	step := func(mentions ...string) {
		t.Helper()
		paste(mentions...)
		app.visit(ada)
		app.visit(grace)
	}

	step("users|id|", "feed_icons||feed_icons_feed_id_fkey")
	await("2", "SELECT count(*) FROM ssmr.groups WHERE key <> '1' AND objects > 5 AND rows_read > 0 AND rows_written > 0")
	step("user0|", "user1|")
	step("SET\nuser0\n1\n")

	await("true", "SELECT restorable_from IS NOT NULL FROM ssmr.archive")
	beforeMistake = strings.TrimSpace(run(t, "SELECT now()", "psql", "-XAt", url))
	paste("DELETE 1")
	await("0", "SELECT count(*) FROM entries WHERE user_id = 2")
	app.visit(grace)
	await("true", fmt.Sprintf("SELECT restorable_until > '%s' FROM ssmr.archive", beforeMistake))
	step("rows inserted")
	await("dark_serif", "SELECT theme FROM users WHERE id = 3")
	step()
	exported := run(t, "", "pg_dump", "--data-only", "--table", "users", strings.Replace(url, "/postgres?", "/ada?", 1))
	if !strings.Contains(exported, "user0") || strings.Contains(exported, "user1") {
		t.Errorf("the dump must have the first user and not the second:\n%s", exported)
	}

	paste("|1024|10000", "|104857600|10000")
	app.visit(grace)
	_, err := conn.Exec(harness.StepContext(t), "INSERT INTO categories (user_id, title) VALUES (2, 'News')")
	if harness.SQLState(err) != pgerror.ConfigurationLimitExceeded {
		t.Errorf("an insert above the size limit returned %v", err)
	}
	step()

	step("|n3|")
	step()
	step()
	await("1", fmt.Sprintf(`SELECT count(*) FROM users u JOIN ssmr.partitions p ON p.partition = u._partition JOIN ssmr.groups g ON g.key = u.id::text
		WHERE u.id = 2 AND pinned_node IS NOT NULL AND size_limit = %d`, int64(1)<<40))
	step("|1024 GB|\n", "user1||100 MB|10000")
	if len(steps) > 0 {
		t.Errorf("%d blocks of the tutorial were not run", len(steps))
	}
}
