package harness

import (
	"slices"
	"strings"
	"time"
)

// membershipLimit limits the wait for a node to join or to leave.
const membershipLimit = 2 * time.Minute

// Join adds a node to the running cluster and waits until it serves clients. The node gets the next unused name, the
// cluster's extra arguments, and then args, such as "--labels", "region=eu". If the cluster is a single node without a
// cluster port, Join first restarts that node, which closes its client connections.
func (c *Cluster) Join(args ...string) *Node {
	c.t.Helper()
	n := c.PrepareJoin(args...)
	n.Start()
	n.WaitReady(membershipLimit)
	return n
}

// PrepareJoin configures a node like Join, but does not start it.
func (c *Cluster) PrepareJoin(args ...string) *Node {
	c.t.Helper()
	c.OpenClusterPort()
	var seeds []string
	for _, n := range c.Nodes {
		seeds = append(seeds, n.ClusterAddress())
	}
	n := c.addNode("--join", strings.Join(seeds, ","), "--cluster-listen", c.platform.Addresses(1)[0])
	n.program, n.env = c.Nodes[0].program, slices.Clone(c.Nodes[0].env)
	n.Configure(args...)
	n.Name = n.Argument("--node")
	return n
}

// OpenClusterPort gives a single node a cluster port, unless it has one. If the node was started before, it is
// restarted.
func (c *Cluster) OpenClusterPort() {
	c.t.Helper()
	n := c.Nodes[0]
	if n.ClusterAddress() != "" {
		return
	}
	n.Configure("--cluster-listen", c.platform.Addresses(1)[0])
	if n.Exited() != nil {
		n.Terminate()
		n.Start()
		n.WaitReady(membershipLimit)
	}
}

// Remove decommissions a running node, waits until its process has exited, and deletes it from Nodes.
func (c *Cluster) Remove(n *Node) {
	c.t.Helper()
	c.Forget(n)
	ctx := StepContext(c.t)
	conn, err := c.Nodes[0].Connect(ctx)
	if err != nil {
		c.t.Fatal(err)
	}
	defer conn.Close(ctx)
	if _, err := conn.Exec(ctx, `ALTER NODE "`+n.Name+`" DECOMMISSION`); err != nil {
		c.t.Fatalf("could not decommission %s: %v", n.Name, err)
	}
	n.WaitExit(membershipLimit)
}

// Forget deletes a node from Nodes, without telling the cluster. Its process is still killed when the test ends.
func (c *Cluster) Forget(n *Node) {
	c.Nodes = slices.DeleteFunc(slices.Clone(c.Nodes), func(other *Node) bool { return other == n })
}

// ClusterAddress returns the address at which the other nodes reach the node after its next start. It is empty if the
// node has no cluster port.
func (n *Node) ClusterAddress() string {
	for entry := range strings.SplitSeq(n.Argument("--cluster-nodes"), ",") {
		if address, found := strings.CutPrefix(entry, n.Name+"="); found {
			return address
		}
	}
	if address := n.Argument("--cluster-advertise"); address != "" {
		return address
	}
	return n.Argument("--cluster-listen")
}
