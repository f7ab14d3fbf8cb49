//go:build cluster

package policies

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestSwapUnderLoad checks that a placement policy's plugin can be replaced under load, without any insert failing
// or using the fallback policy. If the new plugin does not start, the old one stays in use.
func TestSwapUnderLoad(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "plugins")
	install(t, dir, "v1", "v2", "ends")
	cluster := harness.Start(t, 3, "--plugins-dir", dir, "--plugins-call-timeout", "20s", "--plugins-health-interval", "10s")
	conn := harness.Connect(t, cluster.Nodes[0])
	harness.MustExec(t, conn, "CREATE PLACEMENT POLICY swapped FROM 'v1'")
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int) WITH (placement = 'swapped')")
	runs := func(version string) bool {
		return number(t, conn, "SELECT count(*) FROM ssmr.policies WHERE name = 'swapped' AND state = 'ready' AND version = $1", version) == 3
	}
	poll.Until(t, "all nodes run the policy", func() bool { return runs("v1") })
	var next atomic.Int64
	l := begin(t, cluster.Nodes, &next)
	for range 3 {
		for _, version := range []string{"v2", "v1"} {
			harness.MustExec(t, conn, "ALTER PLACEMENT POLICY swapped USING '"+version+"'")
			l.await(30)
			poll.Until(t, "all nodes run "+version, func() bool { return runs(version) })
			wantError(t, conn, "55000", "could not start plugin", "ALTER PLACEMENT POLICY swapped USING 'ends'")
			wantError(t, conn, "58P01", "does not exist in", "ALTER PLACEMENT POLICY swapped USING 'none'")
			l.await(30)
			if !runs(version) {
				t.Errorf("a rejected change stopped version %s", version)
			}
		}
	}
	l.end()
	if fell := counter(t, conn, "policy_fall_backs"); fell != 0 || l.notices.Load() != 0 {
		t.Errorf("%d objects were placed by the fallback policy, %d notices", fell, l.notices.Load())
	}
	if got := number(t, conn, "SELECT count(*) FROM t"); got != l.rows.Load() {
		t.Errorf("%d objects, %d were inserted", got, l.rows.Load())
	}
	if got := number(t, conn, "SELECT count(*) FROM t WHERE _partition <> 2"); got != 0 {
		t.Errorf("%d objects are not where the policy has placed them", got)
	}
	wantError(t, conn, "2BP01", "t", "DROP PLACEMENT POLICY swapped")
	harness.MustExec(t, conn, "DROP TABLE t")
	harness.MustExec(t, conn, "DROP PLACEMENT POLICY swapped")
	poll.Until(t, "the policy is gone", func() bool { return number(t, conn, "SELECT count(*) FROM ssmr.policies WHERE name = 'swapped'") == 0 })
	poll.Until(t, "its plugin processes are gone", func() bool { return running(dir+"/v") == 0 })
}

// TestNodeWithoutPlugin covers a node on which the plugin is missing or does not match the pinned checksum. The
// node must accept inserts with the fallback policy and report that. It must start the plugin once the plugin
// becomes available.
func TestNodeWithoutPlugin(t *testing.T) {
	t.Parallel()
	base := t.TempDir()
	cluster := harness.Prepare(t, 3)
	for _, n := range cluster.Nodes {
		n.Configure("--plugins-dir", filepath.Join(base, n.Name))
	}
	install(t, filepath.Join(base, "n1"), "v1")
	install(t, filepath.Join(base, "n2"), "v1")
	n1, n2, n3 := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]
	n2.Configure("--plugins-sha256", `{"v1": "`+strings.Repeat("0a", 32)+`"}`)
	for _, n := range cluster.Nodes {
		n.Start()
	}
	for _, n := range cluster.Nodes {
		n.WaitReady(limit)
	}
	conn := harness.Connect(t, n1)
	wantError(t, harness.Connect(t, n3), "58P01", "plugins.dir", "CREATE PLACEMENT POLICY somewhere FROM 'v1'")
	wantError(t, harness.Connect(t, n2), "55000", "SHA-256", "CREATE PLACEMENT POLICY somewhere FROM 'v1'")
	wantError(t, conn, "55000", "SHA-256", "CREATE PLACEMENT POLICY somewhere FROM 'v1' WITH (sha256 = '"+strings.Repeat("0b", 32)+"')")
	harness.MustExec(t, conn, "CREATE PLACEMENT POLICY somewhere FROM 'v1'")
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int) WITH (placement = 'somewhere')")
	state := func(node string) string {
		return text(t, conn, "SELECT coalesce(min(concat(state, ' ', error)), '') FROM ssmr.policies WHERE name = 'somewhere' AND node = $1", node)
	}
	for node, want := range map[string]string{"n2": "has SHA-256 checksum", "n3": "does not exist on this node"} {
		poll.Until(t, node+" reports what it lacks", func() bool { s := state(node); return strings.HasPrefix(s, "failed") && strings.Contains(s, want) })
	}
	id := 0
	insert := func(n *harness.Node) (heard string) {
		t.Helper()
		id++
		client := harness.Connect(t, n, onNotice(func(message string) { heard = message }))
		harness.MustExec(t, client, "INSERT INTO t VALUES ($1, 1)", id)
		if got := number(t, client, "SELECT n FROM t WHERE id = $1", id); got != 1 {
			t.Errorf("n is %d", got)
		}
		return heard
	}
	for _, n := range []*harness.Node{n2, n3} {
		if heard := insert(n); !strings.Contains(heard, "was not followed") || !strings.Contains(heard, "is not running on this node") {
			t.Errorf("through %s: notice %q", n.Name, heard)
		}
	}
	if got := number(t, conn, "SELECT sum(fall_backs) FROM ssmr.policies WHERE name = 'somewhere' AND node IN ('n2', 'n3')"); got < 2 {
		t.Errorf("%d fallbacks were counted", got)
	}
	install(t, filepath.Join(base, "n3"), "v1")                                                         // the node keeps looking for the plugin
	poll.Until(t, "n3 runs the policy", func() bool { return strings.HasPrefix(state("n3"), "ready") }) // the old error remains
	if heard := insert(n3); strings.Contains(heard, "is not running") {
		t.Errorf("notice %q", heard)
	}
}

// TestPluginCleanup checks that no plugin process outlives its server, and that plugin sockets are removed on a
// clean shutdown or at the next start.
func TestPluginCleanup(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "plugins")
	install(t, dir, "v1")
	cluster := harness.Start(t, 1, "--plugins-dir", dir)
	n := cluster.Nodes[0]
	conn := harness.Connect(t, n)
	harness.MustExec(t, conn, "CREATE PLACEMENT POLICY kept FROM 'v1'")
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int) WITH (placement = 'kept')")
	const which = "SELECT pid FROM ssmr.policies WHERE name = 'kept'"
	sockets := func() int {
		entries, err := os.ReadDir(filepath.Join(n.Dir, "sockets"))
		if err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
		return len(entries)
	}
	poll.Until(t, "the policy runs", func() bool { return number(t, conn, "SELECT count(pid) FROM ssmr.policies WHERE name = 'kept'") == 1 })
	for _, stopped := range []bool{false, true} {
		pid := number(t, conn, which)
		if got := sockets(); got != 1 {
			t.Errorf("%d socket directories", got)
		}
		if stopped {
			if err := syscall.Kill(int(pid), syscall.SIGSTOP); err != nil {
				t.Fatal(err)
			}
		}
		n.Kill()
		poll.Until(t, "the plugin has exited", func() bool { return gone(pid) })
		n.Start()
		n.WaitReady(limit)
		conn = harness.Connect(t, n)
		poll.Until(t, "the policy runs", func() bool { return number(t, conn, "SELECT count(pid) FROM ssmr.policies WHERE name = 'kept'") == 1 })
		harness.MustExec(t, conn, "INSERT INTO t VALUES ($1, 1)", pid)
	}
	pid := number(t, conn, which)
	_ = conn.Close(context.Background())
	if code := n.Terminate(); code != 0 {
		t.Errorf("exit code %d", code)
	}
	if !gone(pid) || sockets() != 0 {
		t.Errorf("after a clean shutdown: plugin exited: %t; %d socket directories", gone(pid), sockets())
	}
}
