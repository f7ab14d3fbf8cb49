//go:build cluster

package console

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestScaling follows a join, both kinds of split, a drain and a decommission.
func TestScaling(t *testing.T) {
	c := harness.Start(t, 3, "--partitions", "2")
	admin := harness.Connect(t, c.Nodes[0])
	b := openBrowser(t, "http://"+c.Nodes[0].HTTP+"/")
	b.see("#health", "All 3 nodes are healthy")

	harness.MustExec(t, admin, "ALTER CLUSTER SET (allocator = 'paused', partitions = 4, raft_groups = 4)")
	b.see("#changes", "Partition 4 was added to Raft group 0")
	c.Join("--labels", "zone=b")
	b.see("#changes", `Node n4 joined \(zone=b\)`)
	b.see("[data-node=n4]", "zone=b")
	b.see("#work", "Allocator Paused.*waiting")

	harness.MustExec(t, admin, "ALTER CLUSTER RESET (allocator)")
	b.see("#changes", "Raft group 1 was split from Raft group 0")
	b.see("#changes", "moved a replica from n. to n4")
	harness.MustExec(t, admin, "ALTER NODE n2 DRAIN")
	b.see("[data-node=n2]", "draining")
	b.see("#work", "Node n2 Drained")
	b.screenshot("scaling")

	harness.MustExec(t, admin, "ALTER NODE n2 RESUME")
	harness.MustExec(t, admin, "ALTER NODE n4 DECOMMISSION")
	b.see("#changes", "Node n4 left the cluster.*moved a replica from n4.*Node n4 is decommissioning")
	b.see("#health", "All 3 nodes are healthy")
}

// TestLargeCluster passes the state of twelve nodes in three regions directly to the Cluster view, because real
// operations may end between two refreshes.
func TestLargeCluster(t *testing.T) {
	b := openBrowser(t, "http://"+harness.Start(t, 1).Nodes[0].HTTP+"/")
	b.see("#health", "healthy")
	b.evaluate(`import('./cluster.js').then(({clusterView}) => {
		const now = Date.now(), range = n => [...Array(n).keys()], name = i => 'n' + (i % 12 + 1);
		const nodes = range(12).map(i => ({
			node: name(i), address: name(i) + ':5441', alive: i !== 6, state: {2: 'decommissioning', 9: 'draining'}[i] ?? 'active', started: now - 1e7,
			labels: 'region=' + ['eu', 'us', 'ap'][i % 3] + ', zone=' + 'abcd'[Math.floor(i / 3)], raft_groups: 3, leads_raft_groups: 0,
		}));
		Object.assign(nodes[8], {alive: false, disk_stalled: true});
		const groups = range(12).map(i => ({
			raft_group: i, replicas: [i, i + 1, i + 5].map(name), leader: name([2, 6, 9].includes(i) ? i + 1 : i),
			partitions: range(30).filter(p => p % 12 === i).map(p => p + 1), operation: null, adding: [], removing: [],
		}));
		Object.assign(groups[2], {operation: 'move replica', adding: ['n12'], removing: ['n3'], reason: 'n3 is being decommissioned', started: now - 42000});
		groups[2].replicas.push('n12');
		Object.assign(groups[4], {operation: 'split', child: 12});
		const partitions = groups.flatMap(g => g.partitions.map(partition => ({
			partition, raft_group: g.raft_group, replicas: g.replicas, leader: g.leader, objects: 1e5, bytes: 3e7, commands_per_second: 90 + partition, accepting: true,
		}))).sort((a, b) => a.partition - b.partition);
		const traffic = range(60).map(i => ({
			at: now - (60 - i) * 5000, errors: 0, p50: 1, p99: 9, statements: Object.fromEntries(nodes.filter(n => n.alive).map(n => [n.node, 200 + i])),
		}));
		const view = clusterView();
		view.update({
			now, traffic, nodes: {rows: nodes}, raft_groups: {rows: groups}, partitions: {rows: partitions}, changes: [{at: now, text: 'Node n12 joined'}],
			cluster: {rows: [{partitions: 32, current_partitions: 30, allocator: 'on'}]},
			archive: {rows: []},
			change_log: {rows: [{bytes: 1 << 20, max_bytes: 1 << 30, limiting_node: 'n5'}]},
			consumers: {rows: [
				{kind: 'slot', name: 'search', database: 'shop', active: false, lag: null, lost_because: 'the consumer fell behind'},
				{kind: 'archive', name: 'archive', active: true, node: 'n2', lag: 2000, held_back_by: 'partition 7'},
			]},
			steps: {rows: [
				{raft_group: 2, action: 'move replica', state: 'running', detail: 'n12 is copying the data'},
				{raft_group: 9, action: 'move replica', state: 'blocked', step: 'move the replica on n3', reason: 'n3 is being decommissioned', detail: 'no node has region=ap'},
			]},
		});
		document.getElementById('view').replaceChildren(...view.elements);
	})`)
	b.see("#map", `ap eu us n3 a leaving n6 b 259/s .* n7 c down n10 d draining .* Raft group 2 3 of 3 replicas P3 P15 P27 − \+ ★ ● .*Raft group 4 splitting`)
	b.see("#work", "blocked.*no node has region=ap Node n3 Decommissioning.*Splitting: 30 of 32.*Moving a replica from n3 to n12 .*42 s.*n12 is copying.*Splitting off Raft group 12")
	b.see("#map", "n9 c stalled")
	b.see("#health", "The disk has stalled on n9")
	b.see("#throughput", "ap eu us")
	b.see("#change-log", "free space of n5.*search.*lost.*because the consumer fell behind.*active on n2.*Waiting for partition 7")
	if b.evaluate("[document.querySelector('#map .body')].map(e => e.scrollWidth > e.clientWidth)") != "false" {
		t.Error("the map needs horizontal scrolling")
	}
	b.screenshot("large-cluster")
}
