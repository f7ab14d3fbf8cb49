//go:build cluster

package scaleout

import (
	"fmt"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// allocatorTest is a cluster with a table that has rows in every partition.
type allocatorTest struct {
	*testcluster.Cluster
	t      *testing.T
	rounds int // how often every row has been updated
}

const allocatorTestRows = 500

func newAllocatorTest(t *testing.T, c *testcluster.Cluster) *allocatorTest {
	a := &allocatorTest{Cluster: c, t: t}
	a.exec(c.Nodes[0], "CREATE TABLE t (id int PRIMARY KEY, v int)")
	a.exec(c.Nodes[0], fmt.Sprintf("INSERT INTO t SELECT g, 0 FROM generate_series(1, %d) g", allocatorTestRows))
	conn := harness.Connect(t, c.Nodes[0])
	defer conn.Close(t.Context())
	harness.RequireSpread(t, conn, "t")
	return a
}

func (a *allocatorTest) exec(n *harness.Node, sql string) {
	a.t.Helper()
	harness.MustExec(a.t, harness.Connect(a.t, n), sql)
}

func (a *allocatorTest) query(n *harness.Node, query string) (text string, err error) {
	conn, err := n.Connect(harness.StepContext(a.t))
	if err != nil {
		return "", err
	}
	defer conn.Close(a.t.Context())
	err = conn.QueryRow(harness.StepContext(a.t), "SELECT coalesce(("+query+")::text, 'NULL')").Scan(&text)
	return text, err
}

// await waits until a query returns the text. It reports the allocator's steps if that does not happen.
func (a *allocatorTest) await(n *harness.Node, query, want string) {
	a.t.Helper()
	err := poll.Retry(poll.Timeout, func() error {
		if got, err := a.query(n, query); err != nil || got != want {
			return fmt.Errorf("%s: %s returns %q, %v; want %q", n.Name, query, got, err, want)
		}
		return nil
	})
	if err != nil {
		steps, _ := a.query(n, "SELECT string_agg(concat_ws(' | ', raft_group, state, step, reason, detail), chr(10)) FROM ssmr.allocator")
		groups, _ := a.query(n, "SELECT string_agg(concat_ws(' ', raft_group, replicas, leader, preferred_leader, partitions), chr(10)) FROM ssmr.raft_groups")
		a.t.Fatalf("%v\nsteps:\n%s\nRaft groups:\n%s", err, steps, groups)
	}
}

// awaitCopies waits until the allocator is done, and the oracle and every partition have that many equal replicas.
func (a *allocatorTest) awaitCopies(n *harness.Node, copies int) {
	a.t.Helper()
	a.await(n, fmt.Sprintf("SELECT bool_and(cardinality(replicas) = %d AND operation IS NULL) AND NOT EXISTS (SELECT FROM ssmr.allocator) FROM ssmr.raft_groups", copies), "true")
	a.await(n, fmt.Sprintf("SELECT count(*) FROM (SELECT FROM ssmr.replicas GROUP BY partition HAVING count(checksum) <> %d OR count(DISTINCT checksum) <> 1) p", copies), "0")
}

func (a *allocatorTest) awaitEveryNodeLeads(n *harness.Node) {
	a.t.Helper()
	a.await(n, "SELECT min(leads_raft_groups) FROM ssmr.nodes WHERE state = 'active'", "1")
}

// checkAvailable updates all rows, checks that no earlier update was lost, and changes the schema.
func (a *allocatorTest) checkAvailable(n *harness.Node) {
	a.t.Helper()
	a.await(n, "SELECT count(*) FROM ssmr.partitions WHERE objects IS NULL", "0")
	a.rounds++
	a.exec(n, "UPDATE t SET v = v + 1")
	a.exec(n, fmt.Sprintf("CREATE TABLE round%d (id int PRIMARY KEY)", a.rounds))
	if got, err := a.query(n, fmt.Sprintf("SELECT count(*) FROM t WHERE v = %d", a.rounds)); err != nil || got != fmt.Sprint(allocatorTestRows) {
		a.t.Fatalf("%s rows have all updates: %v", got, err)
	}
}

func TestGrowFromOneNodeToFive(t *testing.T) { testcluster.Run(t, testGrowFromOneNodeToFive) }

func testGrowFromOneNodeToFive(t *testing.T) {
	a := newAllocatorTest(t, testcluster.Start(t, 1, harness.Hash))
	n2 := a.Join()
	a.await(n2, "SELECT state FROM ssmr.allocator WHERE action = 'add replica'", "blocked")
	a.Join()
	a.awaitCopies(n2, 3)
	a.checkAvailable(n2)

	a.Join()
	n5 := a.Join()
	a.exec(n5, "ALTER CLUSTER SET (raft_groups = 5)")
	a.await(n5, "SELECT count(*) || ' ' || sum(cardinality(partitions)) FROM ssmr.raft_groups", "5 8")
	a.awaitCopies(n5, 3)
	a.awaitEveryNodeLeads(n5)
	a.checkAvailable(n5)
}

func TestDeadNodeIsRepaired(t *testing.T) { testcluster.Run(t, testDeadNodeIsRepaired) }

func testDeadNodeIsRepaired(t *testing.T) {
	a := newAllocatorTest(t, testcluster.Start(t, 4, harness.Hash))
	n1, n2, n4 := a.Nodes[0], a.Nodes[1], a.Nodes[3]
	a.exec(n4, "ALTER CLUSTER SET (dead_node_timeout = '6s', allocator = 'paused')")
	n1.Kill()
	a.await(n4, "SELECT detail FROM ssmr.allocator WHERE raft_group = 0 AND action = 'move replica'", "the allocator is paused")
	a.exec(n4, "ALTER CLUSTER SET (allocator = 'on')")
	a.await(n4, "SELECT raft_groups FROM ssmr.nodes WHERE node = 'n1'", "0")
	a.awaitCopies(n4, 3)
	n2.Kill()
	a.checkAvailable(n4)
	a.await(n4, "SELECT state FROM ssmr.allocator WHERE raft_group = 0 AND action = 'move replica'", "blocked")
}

// The allocator resumes before it can notice that n4, its first choice, has died. It must then revise the move.
func TestMoveToADeadNodeIsRevised(t *testing.T) { testcluster.Run(t, testMoveToADeadNodeIsRevised) }

func testMoveToADeadNodeIsRevised(t *testing.T) {
	a := newAllocatorTest(t, testcluster.Start(t, 3, harness.Hash))
	n4, n5 := a.Join(), a.Join()
	a.exec(n5, "ALTER CLUSTER SET (dead_node_timeout = '6s', allocator = 'paused')")
	a.exec(n5, "ALTER NODE n3 DECOMMISSION")
	a.await(n5, "SELECT step FROM ssmr.allocator WHERE action = 'move replica'", "move the replica on node n3 to node n4")
	n4.Kill()
	a.exec(n5, "ALTER CLUSTER SET (allocator = 'on')")
	a.await(n5, "SELECT state FROM ssmr.nodes WHERE node = 'n3'", "removed")
	a.awaitCopies(n5, 3)
	a.checkAvailable(n5)
}

func TestFactorFiveSurvivesTwoFailures(t *testing.T) {
	testcluster.Run(t, testFactorFiveSurvivesTwoFailures)
}

func testFactorFiveSurvivesTwoFailures(t *testing.T) {
	a := newAllocatorTest(t, testcluster.Start(t, 5, harness.Hash))
	n5 := a.Nodes[4]
	a.exec(n5, "ALTER CLUSTER SET (replication_factor = 5)")
	a.awaitCopies(n5, 5)
	a.checkAvailable(n5)
	a.Nodes[0].Kill()
	a.Nodes[1].Kill()
	a.checkAvailable(n5)
}

// The oracle starts on n1, n2 and n3, two of which are in the zone that fails.
func TestSixNodesSurviveTheLossOfAZone(t *testing.T) {
	testcluster.Run(t, testSixNodesSurviveTheLossOfAZone)
}

func testSixNodesSurviveTheLossOfAZone(t *testing.T) {
	c := testcluster.Prepare(t, 6, harness.Hash)
	for i, n := range c.Nodes {
		n.Configure("--labels", fmt.Sprintf("zone=%c", 'a'+i/2))
	}
	c.Start()
	a, n6 := newAllocatorTest(t, c), c.Nodes[5]
	a.await(n6, "SELECT replicas && '{n5,n6}' FROM ssmr.raft_groups WHERE raft_group = 0", "true")
	a.awaitCopies(n6, 3)
	c.Nodes[0].Kill()
	c.Nodes[1].Kill()
	a.checkAvailable(n6)
}

func TestLeadersSpreadAfterRollingRestartAndDrain(t *testing.T) {
	testcluster.Run(t, testLeadersSpreadAfterRollingRestartAndDrain)
}

func testLeadersSpreadAfterRollingRestartAndDrain(t *testing.T) {
	a := newAllocatorTest(t, testcluster.Start(t, 4, harness.Hash, "--cluster-leadership", "stay"))
	n1 := a.Nodes[0]
	for _, n := range a.Nodes {
		n.Terminate()
		n.Start()
		n.WaitReady(time.Minute)
	}
	a.awaitEveryNodeLeads(n1)

	leader, err := a.query(n1, "SELECT node FROM ssmr.nodes WHERE leads_oracle")
	if err != nil {
		t.Fatal(err)
	}
	a.exec(n1, "ALTER NODE "+leader+" DRAIN")
	a.await(n1, "SELECT leads_raft_groups FROM ssmr.nodes WHERE node = '"+leader+"'", "0")
	a.checkAvailable(n1)
}
