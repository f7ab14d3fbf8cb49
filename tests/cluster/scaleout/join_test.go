//go:build cluster

package scaleout

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

const joinLimit = 2 * time.Minute

// awaitAnswer waits until a query on a node returns the text.
func awaitAnswer(t *testing.T, n *harness.Node, query, want string) {
	t.Helper()
	poll.Equal(t, n.Name+": "+query, want, func() (got string, err error) {
		conn, err := n.Connect(harness.StepContext(t))
		if err != nil {
			return "", err
		}
		defer conn.Close(t.Context())
		err = conn.QueryRow(harness.StepContext(t), "SELECT ("+query+")::text").Scan(&got)
		return got, err
	})
}

// awaitMembers waits until the node reaches exactly the members in the space-separated list.
func awaitMembers(t *testing.T, n *harness.Node, names string) {
	t.Helper()
	awaitAnswer(t, n, "SELECT string_agg(node || CASE WHEN alive THEN '' ELSE '?' END, ' ' ORDER BY node) FROM ssmr.nodes WHERE state <> 'removed'", names)
}

// awaitThreeCopies waits until the oracle and every partition have three equal replicas.
func awaitThreeCopies(t *testing.T, n *harness.Node) {
	t.Helper()
	awaitAnswer(t, n, `SELECT count(*) FROM (SELECT partition FROM ssmr.replicas GROUP BY partition
		HAVING count(*) <> 3 OR count(checksum) < 3 OR count(DISTINCT checksum) <> 1 OR count(error) > 0) p`, "0")
}

// wantStartError starts a node with additional flags, and expects it to exit with a last line that contains the text.
// It restores the flags afterwards.
func wantStartError(t *testing.T, n *harness.Node, want string, flags ...string) {
	t.Helper()
	for i := 0; i < len(flags); i += 2 {
		if old := n.Argument(flags[i]); old != "" {
			defer n.Configure(flags[i], old)
		}
		defer n.Unconfigure(flags[i])
	}
	n.Configure(flags...)
	n.Start()
	if code := n.WaitExit(joinLimit); code != 1 || !strings.Contains(n.Log(1), want) {
		t.Fatalf("%v: exit code %d and %q, want 1 and %q", flags, code, n.Log(1), want)
	}
}

func restartWith(n *harness.Node, flags ...string) {
	n.Terminate()
	n.Configure(flags...)
	n.Start()
	n.WaitReady(joinLimit)
}

func runServerCommand(t *testing.T, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), harness.Binary(t), args...)
	cmd.Env = harness.Environ()
	out, err := cmd.CombinedOutput()
	if t.Logf("%s: %s", args[0], out); err != nil {
		t.Fatal(err)
	}
}

// TestJoinSingleNode grows a single node to three, and uses the services that involve every node.
func TestJoinSingleNode(t *testing.T) { testcluster.Run(t, testJoinSingleNode) }

func testJoinSingleNode(t *testing.T) {
	cluster := testcluster.Start(t, 1, harness.Hash)
	n1 := cluster.Nodes[0]
	harness.MustExec(t, harness.Connect(t, n1), "CREATE TABLE t AS SELECT generate_series(1, 100) id")
	n2 := cluster.Join("--labels", "region=eu,zone=b")
	sender := harness.Connect(t, n2)
	harness.MustExec(t, sender, "NOTIFY c, 'before'")

	n3 := cluster.Join("--node", "a3") // sorts before the others, which keep their process IDs
	listener := harness.Connect(t, n3)
	harness.MustExec(t, listener, "LISTEN c")
	harness.MustExec(t, sender, "NOTIFY c, 'after'")
	if got, err := listener.WaitForNotification(harness.StepContext(t)); err != nil || got.Payload != "after" || got.PID != sender.PgConn().PID() {
		t.Fatalf("got %+v, %v", got, err)
	}
	for _, n := range cluster.Nodes {
		awaitMembers(t, n, "a3 n1 n2")
		awaitAnswer(t, n, "SELECT count(*) FROM t", "100")
	}
	awaitAnswer(t, n1, "SELECT labels FROM ssmr.nodes WHERE node = 'n2'", "region=eu, zone=b")

	harness.MustExec(t, listener, "SELECT pg_advisory_lock(1); BEGIN; SELECT count(*) FROM t")
	awaitAnswer(t, n1, "pg_try_advisory_lock(1)", "false")
	if _, err := sender.Exec(harness.StepContext(t), "SET lock_timeout = '500ms'; DROP TABLE t"); harness.SQLState(err) != "55P03" {
		t.Errorf("DROP TABLE does not wait for a transaction on the new node: %v", err)
	}
	harness.MustExec(t, sender, "SELECT pg_terminate_backend($1)", int32(listener.PgConn().PID()))
	awaitAnswer(t, n1, "pg_try_advisory_lock(1)", "true")

	awaitThreeCopies(t, n1)
	n1.Kill()
	awaitAnswer(t, n3, "SELECT count(*) FROM t", "100")
	n1.Start()

	// A member needs neither --join nor its labels, but it needs its cluster port.
	n2.Unconfigure("--join")
	n2.Unconfigure("--labels")
	restartWith(n2)
	awaitAnswer(t, n2, "SELECT labels FROM ssmr.nodes WHERE node = 'n2'", "region=eu, zone=b")
	n2.Terminate()
	wantStartError(t, n2, "needs a cluster port", "--cluster-listen", "")
	n3.Terminate() // the oracle needs n2 to record n2's new address
	address := cluster.Network.Addresses(1)[0]
	restartWith(n2, "--labels", "zone=c", "--cluster-listen", address)
	n3.Start()
	awaitAnswer(t, n3, "SELECT labels || ' ' || address FROM ssmr.nodes WHERE node = 'n2' AND alive", "zone=c "+address)
}

// TestJoinRejected makes the usual mistakes with one data directory, which can still join afterwards.
func TestJoinRejected(t *testing.T) { testcluster.Run(t, testJoinRejected) }

func testJoinRejected(t *testing.T) {
	dir := harness.Certificates(t, []string{"n1", "n2", "n3", "n9"}, nil)
	cluster := testcluster.Start(t, 2, "--tls-dir", dir)
	n1, n2, n3 := cluster.Nodes[0], cluster.Nodes[1], cluster.PrepareJoin()
	certificate := func(name string) []string {
		return []string{"--tls-certificate", filepath.Join(dir, name+".crt"), "--tls-key", filepath.Join(dir, name+".key")}
	}
	wantStartError(t, n3, `already has a node "n2"`, "--node", "n2")
	wantStartError(t, n3, `already belongs to node "n2"`, "--cluster-advertise", n2.ClusterAddress())
	wantStartError(t, n3, `belongs to cluster "ssmr"`, "--cluster-name", "other")
	wantStartError(t, n3, `certificate belongs to node "n2"`, certificate("n2")...)
	wantStartError(t, n3, `certificate belongs to node "n9"`, certificate("n9")...)
	wantStartError(t, n3, `"partitions" is 7, but the cluster has 4`, "--partitions", "7")

	n3.Configure("--cluster-advertise", cluster.Network.Addresses(1)[0])
	n3.Start()
	n3.WaitLog("cannot reach node")
	n3.Kill()
	n3.Unconfigure("--cluster-advertise")
	wantStartError(t, n3, "has asked to join a cluster", "--join", "")
	awaitMembers(t, n1, "n1 n2")

	n3.Start()
	n3.WaitReady(joinLimit)
	awaitMembers(t, n1, "n1 n2 n3")

	other := cluster.PrepareJoin("--node", "n9")
	other.Unconfigure("--join") // so it founds another cluster in the same network
	other.Start()
	other.WaitReady(joinLimit)
	other.Terminate()
	wantStartError(t, other, "already belongs to a cluster", "--join", n1.ClusterAddress())
}

// TestJoinInterrupted returns a node to the moment at which it had been admitted but did not know it.
func TestJoinInterrupted(t *testing.T) { testcluster.Run(t, testJoinInterrupted) }

func testJoinInterrupted(t *testing.T) {
	cluster := testcluster.Start(t, 1)
	n1, n2 := cluster.Nodes[0], cluster.PrepareJoin()
	n1.Terminate()
	n2.Start()
	n2.WaitLog("waiting to join the cluster")
	n2.Kill()
	before := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(before, os.DirFS(n2.Dir)); err != nil {
		t.Fatal(err)
	}
	n1.Start()
	n1.WaitReady(joinLimit)
	n2.Start()
	n2.WaitLog("has joined as a new member")
	n2.Kill()
	if err := errors.Join(os.RemoveAll(n2.Dir), os.Rename(before, n2.Dir)); err != nil {
		t.Fatal(err)
	}
	n2.Start()
	awaitMembers(t, n2, "n1 n2")
}

// TestDamagedOnlyCopy damages the first of two nodes. The second has no replicas, so the first must salvage its own data.
func TestDamagedOnlyCopy(t *testing.T) { testcluster.Run(t, testDamagedOnlyCopy) }

func testDamagedOnlyCopy(t *testing.T) {
	cluster := testcluster.Start(t, 1, harness.Hash)
	n1, n2 := cluster.Nodes[0], cluster.Join()
	harness.MustExec(t, harness.Connect(t, n2), "CREATE TABLE t AS SELECT generate_series(1, 100) id")
	n1.Terminate()
	if err := os.RemoveAll(filepath.Join(n1.Dir, "log")); err != nil {
		t.Fatal(err)
	}
	wantStartError(t, n1, "accept-data-loss")
	runServerCommand(t, "accept-data-loss", "--data-dir", n1.Dir)
	n1.Start()
	awaitAnswer(t, n2, "SELECT count(*) FROM t", "100")
}

// TestSettingsContradictCluster changes a founder's settings as if that could change the cluster.
func TestSettingsContradictCluster(t *testing.T) { testcluster.Run(t, testSettingsContradictCluster) }

func testSettingsContradictCluster(t *testing.T) {
	cluster := testcluster.Start(t, 3)
	n1, ports := cluster.Nodes[0], cluster.Network.Addresses(2)
	founders := n1.Argument("--cluster-nodes")
	withoutN3, _, _ := strings.Cut(founders, ",n3=")
	n1.Terminate()
	wantStartError(t, n1, `"partitions" is 16`, "--partitions", "16")
	wantStartError(t, n1, `"raft-groups" is 4`, "--raft-groups", "4")
	wantStartError(t, n1, `lists node "n4"`, "--cluster-nodes", founders+",n4="+ports[0])
	wantStartError(t, n1, `omits node "n3"`, "--cluster-nodes", withoutN3)
	wantStartError(t, n1, "but that node runs at", "--cluster-nodes", withoutN3+",n3="+ports[0])

	n4 := cluster.PrepareJoin("--cluster-listen", ports[1])
	wantStartError(t, n4, "to add this node, start it with --join", "--join", "", "--cluster-nodes", founders+",n4="+ports[1])
	n4.Start()
	n4.WaitReady(joinLimit)
	n1.Start() // it has missed the join
	awaitMembers(t, n1, "n1 n2 n3 n4")
}

// TestAllAddressesChange restarts a whole cluster with a new cluster.nodes.
func TestAllAddressesChange(t *testing.T) { testcluster.Run(t, testAllAddressesChange) }

func testAllAddressesChange(t *testing.T) {
	cluster := testcluster.Start(t, 3)
	ports := cluster.Network.Addresses(3)
	for _, n := range cluster.Nodes {
		n.Kill()
		n.Configure("--cluster-nodes", "n1="+ports[0]+",n2="+ports[1]+",n3="+ports[2])
	}
	cluster.Start()
	awaitMembers(t, cluster.Join(), "n1 n2 n3 n4")
}

// TestRemovedNode removes a founder and reuses its name. The other founders keep their configuration.
func TestRemovedNode(t *testing.T) { testcluster.Run(t, testRemovedNode) }

func testRemovedNode(t *testing.T) {
	cluster := testcluster.Start(t, 3)
	n1, n3 := cluster.Nodes[0], cluster.Nodes[2]
	harness.MustExec(t, harness.Connect(t, n3), "CREATE TABLE t AS SELECT 1 id")
	n3.Terminate()
	unaware := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(unaware, os.DirFS(n3.Dir)); err != nil {
		t.Fatal(err)
	}
	n3.Start()
	n3.WaitReady(joinLimit)
	harness.MustExec(t, harness.Connect(t, n3), "INSERT INTO t VALUES (2)")
	cluster.Join()
	cluster.Remove(n3)
	n3.WaitLog("decommission is complete")
	if code := n3.WaitExit(joinLimit); code != 0 {
		t.Errorf("the removed node has exited with status %d", code)
	}
	for _, dir := range []string{n3.Dir, unaware} {
		wantStartError(t, n3, "has been removed", "--data-dir", dir)
		if _, err := os.Stat(filepath.Join(dir, "state")); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s still has its data: %v", dir, err)
		}
	}
	restartWith(n1)

	again := cluster.Join("--node", "n3")
	harness.MustExec(t, harness.Connect(t, again), "INSERT INTO t VALUES (3)") // needs a higher incarnation
	awaitAnswer(t, n1, "SELECT sum(id) FROM t", "6")
	awaitMembers(t, n1, "n1 n2 n3 n4")
}

// TestStaleMemberList restarts a node after all members that it knew have left.
func TestStaleMemberList(t *testing.T) { testcluster.Run(t, testStaleMemberList) }

func testStaleMemberList(t *testing.T) {
	cluster := testcluster.Start(t, 1)
	n1, stale := cluster.Nodes[0], cluster.Join()
	harness.MustExec(t, harness.Connect(t, stale), "CREATE TABLE t AS SELECT 1 id")
	harness.MustExec(t, harness.Connect(t, n1), "ALTER NODE n2 DRAIN") // so that it gets no replicas
	stale.Terminate()
	cluster.Forget(stale)
	n3, _, _ := cluster.Join(), cluster.Join(), cluster.Join()
	awaitThreeCopies(t, n3)
	cluster.Remove(n1)
	stale.Start()
	awaitMembers(t, stale, "n2 n3 n4 n5")
	awaitAnswer(t, stale, "SELECT count(*) FROM t", "1")
}

// TestRepairGrownCluster repairs, replaces and recovers the nodes of a cluster that has no cluster.nodes.
func TestRepairGrownCluster(t *testing.T) {
	t.Parallel()
	cluster := harness.Start(t, 1, harness.Hash)
	n1, n2, n3 := cluster.Nodes[0], cluster.Join("--labels", "zone=b"), cluster.Join()
	harness.MustExec(t, harness.Connect(t, n1), "CREATE TABLE t AS SELECT generate_series(1, 100) id")
	awaitThreeCopies(t, n1)
	replace := func(n, by *harness.Node) {
		t.Helper()
		n.Kill()
		if err := errors.Join(os.RemoveAll(n.Dir), os.Truncate(n.LogFile(), 0)); err != nil {
			t.Fatal(err)
		}
		n.Configure("--join", by.ClusterAddress())
		n.Start()
		n.WaitLog("ssmr-server replace " + n.Name)
		runServerCommand(t, "replace", n.Name, "--node", by.Name, "--cluster-listen", by.ClusterAddress())
		n.WaitReady(joinLimit)
	}

	n1.Kill()
	if err := os.RemoveAll(filepath.Join(n1.Dir, "log")); err != nil {
		t.Fatal(err)
	}
	n1.Start()
	n1.WaitLog("has accepted this node as a new member")
	awaitThreeCopies(t, n1)

	n2.Unconfigure("--labels")
	replace(n2, n3)
	awaitThreeCopies(t, n2)
	awaitAnswer(t, n2, "SELECT labels FROM ssmr.nodes WHERE node = 'n2'", "zone=b")

	for _, n := range cluster.Nodes {
		n.Kill()
	}
	runServerCommand(t, "recover", "--node", n3.Name, "--data-dir", n3.Dir, "--yes")
	n3.Start()
	awaitAnswer(t, n3, "SELECT count(*) FROM t", "100")
	wantStartError(t, n1, "the cluster was recovered without")
	replace(n1, n3)
	replace(n2, n3)
	awaitThreeCopies(t, n1)
	n3.Kill()
	awaitAnswer(t, n1, "SELECT count(*) FROM t", "100")
}
