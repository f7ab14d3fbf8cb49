//go:build cluster

package scaleout

import (
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func wantPage(t *testing.T, n *harness.Node, path, want string) {
	t.Helper()
	if _, body, err := n.Get(harness.StepContext(t), path); err != nil || !strings.Contains(body, want) {
		t.Fatalf("%s: %s returns %q, %v; want %q", n.Name, path, body, err, want)
	}
}

// awaitStall waits until a node has logged a stall, and checks its probes and its metric.
func awaitStall(t *testing.T, n *harness.Node) {
	t.Helper()
	n.WaitLog("disk has stalled")
	wantPage(t, n, "/readyz", "the disk has stalled")
	wantPage(t, n, "/healthz", "ok")
	wantPage(t, n, "/metrics", "\nssmr_disk_stalled 1\n")
}

// execAsync starts a statement on a new connection, and returns a function that waits for its result.
func execAsync(t *testing.T, n *harness.Node, sql string) (wait func() error) {
	conn, ctx, done := harness.Connect(t, n), harness.StepContext(t), make(chan error, 1)
	go func() {
		_, err := conn.Exec(ctx, sql)
		done <- err
	}()
	return func() error { return <-done }
}

func TestStalledDisk(t *testing.T) {
	for role, condition := range map[string]string{"leader": "leads_oracle", "follower": "NOT leads_oracle"} {
		t.Run(role, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				a := newAllocatorTest(t, testcluster.Start(t, 3, harness.Hash, "--raft-groups", "2", "--cluster-leadership", "stay"))
				a.exec(a.Nodes[0], "CREATE TABLE held (id int PRIMARY KEY, v int); INSERT INTO held VALUES (1, 0); CREATE TABLE altered (id int)")
				a.awaitCopies(a.Nodes[0], 3)
				name, err := a.query(a.Nodes[0], "SELECT min(node) FROM ssmr.nodes WHERE "+condition)
				i := slices.IndexFunc(a.Nodes, func(n *harness.Node) bool { return n.Name == name })
				if i < 0 {
					t.Fatalf("the %s is %q, %v", role, name, err)
				}
				stalled, healthy := a.Nodes[i], a.Nodes[(i+1)%3]
				a.exec(stalled, "BEGIN; UPDATE held SET v = 100; SELECT pg_advisory_lock(1); ALTER TABLE altered ADD c int")

				stalled.SetDisk("stall")
				a.rounds++
				a.exec(healthy, "UPDATE t SET v = v + 1") // in flight until the stall is detected
				awaitStall(t, stalled)
				for _, sql := range []string{"UPDATE held SET v = v + 1", "SELECT pg_advisory_lock(1)", "ALTER TABLE altered ADD c int"} {
					a.exec(healthy, sql)
				}
				a.checkAvailable(healthy)
				a.await(healthy, "SELECT node FROM ssmr.nodes WHERE disk_stalled AND NOT alive", name)

				stalled.SetDisk("")
				a.awaitCopies(stalled, 3)
				a.checkAvailable(stalled)
				a.await(stalled, "SELECT v FROM held", "1")
				wantPage(t, stalled, "/metrics", "\nssmr_disk_stalled 0\n")
			})
		})
	}
	for name, nodes := range map[string]int{"single node": 1, "all nodes": 3} {
		t.Run(name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				a := newAllocatorTest(t, testcluster.Start(t, nodes, harness.Hash))
				for _, n := range a.Nodes {
					n.SetDisk("stall")
				}
				wait := execAsync(t, a.Nodes[0], "UPDATE t SET v = v WHERE id = 1")
				for _, n := range a.Nodes {
					awaitStall(t, n)
				}
				a.await(a.Nodes[0], "SELECT disk_stalled AND alive FROM ssmr.nodes WHERE self", "true")
				for _, n := range a.Nodes {
					n.SetDisk("")
				}
				if err := wait(); err != nil && nodes == 1 { // in a cluster, it waits only for timing.leader-wait
					t.Errorf("the write during the stall returns %v, want it to wait", err)
				}
				for _, n := range a.Nodes {
					n.WaitLog("disk answers again")
				}
				a.checkAvailable(a.Nodes[0])
			})
		})
	}
}
