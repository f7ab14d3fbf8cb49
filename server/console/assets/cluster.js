// The Cluster view.

import {legendItem, logScale, sparkline, timeChart} from './charts.js';
import {Panel, badge, bar, empty, failure, h, partitionChip, partitionColor, seriesColor, withTooltip} from './dom.js';
import * as format from './format.js';

const oracleGroup = 0;

/** Returns the Raft groups as {id, replicas, leader, partitions, alive, spare}. The oracle's group spans all nodes. */
function raftGroups(nodes, partitions) {
  const alive = new Set(nodes.filter(n => n.alive).map(n => n.node));
  const groups = new Map([[oracleGroup, {id: oracleGroup, replicas: nodes.map(n => n.node), leader: nodes.find(n => n.leads_oracle)?.node, partitions: []}]]);
  for (const p of partitions) {
    if (!groups.has(p.raft_group)) groups.set(p.raft_group, {id: p.raft_group, replicas: p.replicas, partitions: []});
    const group = groups.get(p.raft_group);
    group.partitions.push(p);
    group.leader = p.leader ?? group.leader;
  }
  for (const group of groups.values()) {
    group.alive = group.replicas.filter(node => alive.has(node)).length;
    group.spare = group.alive - Math.floor(group.replicas.length / 2) - 1; // further failures that it survives
    if (!alive.has(group.leader)) group.leader = null;
  }
  return [...groups.values()].sort((a, b) => a.id - b.id);
}

/** Returns the cluster's health as [tone, headline, explanation]. */
function health(nodes, groups) {
  const down = nodes.filter(n => !n.alive).map(n => n.node);
  const unreachable = `${down.length === 1 ? 'Node' : 'Nodes'} ${format.list(down)} ${down.length === 1 ? 'is' : 'are'} unreachable`;
  const names = list => `${list.length === 1 ? 'Raft group' : 'Raft groups'} ${format.list(list.map(g => g.id))}`;
  const lost = groups.filter(g => g.spare < 0 && !g.leader);
  const electing = groups.filter(g => !g.leader);
  const spare = Math.min(...groups.map(g => g.spare));
  if (lost.length > 0) {
    return ['bad', `${unreachable}, and the majority is lost`,
      `This node cannot read or write the data in ${names(lost)}. Restart the missing nodes, or repair the network. If their disks are lost, see "ssmr-server help recover".`];
  }
  if (electing.length > 0) {
    return ['warn', down.length > 0 ? unreachable : 'An election is in progress', `Statements wait until a leader is elected for ${names(electing)}. This usually takes a second or two.`];
  }
  if (spare < 0) { // the nodes that a recovery has left behind do not vote, so a leader needs no majority of all nodes
    return ['warn', unreachable, 'All data can still be read and written, but it has too few copies. After a recovery, start each missing node with an empty data directory and run "ssmr-server replace".'];
  }
  if (down.length > 0) {
    return ['warn', unreachable, `All data can still be read and written, ${spare > 0 ? 'even if another node fails' : 'but one more failure could stop that'}. Restart or replace ${format.list(down)}.`];
  }
  if (nodes.length === 1) return ['good', 'The node is healthy', 'It holds the only copy of the data. A cluster of three nodes survives the loss of one.'];
  return ['good', `All ${nodes.length} nodes are healthy`,
    `Every Raft group has a leader. ${spare > 0 ? `The cluster survives the loss of any ${spare === 1 ? 'one node' : `${spare} nodes`}.` : 'It needs all of its nodes to keep a majority.'}`];
}

function nodeCard(node, color, {traffic, now}) {
  const rates = traffic.map(p => p.statements[node.node]);
  return h(node.alive ? '.node' : '.node.down', {'data-node': node.node, '--color': color, title: node.version ? `ssmr ${node.version}` : ''},
    h('.pair', h('h3', node.node), node.alive ? badge('good', `up ${format.duration(node.started && now - node.started)}`) : badge('bad', 'unreachable')),
    h('.pair', h('small', [node.address, node.self && 'this node'].filter(Boolean).join(' · ')), h('small', node.alive && `${format.count(rates.at(-1))} statements/s`)),
    sparkline(traffic.map(p => p.at), rates, color));
}

function replica(group, node) {
  if (!group.replicas.includes(node.node)) return h('.slot');
  const role = !node.alive ? 'down' : group.leader === node.node ? 'leader' : 'follower';
  const shown = group.partitions.slice(0, 12);
  return h('.slot', h(`.replica.${role}`,
    h('small', {down: 'No contact', leader: '★ Leader', follower: group.leader ? 'Follower' : 'No leader'}[role]),
    h('.chips', group.id === oracleGroup && h('span.chip', {'--color': 'var(--muted)'}, 'Oracle'), shown.map(p => partitionChip(p.partition)),
      shown.length < group.partitions.length && h('small', `+${group.partitions.length - shown.length}`))));
}

function clusterMap(nodes, groups, data) {
  const lanes = groups.map(group => h('.lane',
    h('.lane-name', h('strong', `Raft group ${group.id}`), h(group.alive < group.replicas.length ? 'small.warn' : 'small', `${group.alive} of ${format.plural(group.replicas.length, 'replica')}`)),
    nodes.map((node, i) => {
      const slot = replica(group, node);
      const members = nodes.flatMap((n, k) => (group.replicas.includes(n.node) ? [k] : []));
      const leader = nodes.findIndex(n => n.node === group.leader);
      // The link between this column and the next shows the direction of replication.
      if (i >= members[0] && i < members.at(-1)) {
        const served = members.filter(k => (i < leader ? k <= i : k > i)).some(k => nodes[k].alive);
        slot.append(h(leader < 0 || !served ? '.link' : i < leader ? '.link.left' : '.link.right'));
      }
      return slot;
    })));
  return h('.map', {'--nodes': nodes.length}, h('.lane', h('span'), nodes.map((node, i) => nodeCard(node, seriesColor(i), data))), lanes);
}

function partitionTiles(partitions) {
  const busiest = Math.max(...partitions.map(p => p.commands_per_second ?? 0)) || 1;
  return h('.tiles', partitions.map(p => withTooltip(
    h('.tile', {'--color': partitionColor(p.partition)},
      h('.pair', h('span', partitionChip(p.partition), ' ', p.objects === null ? badge('bad', 'no answer') : h('small', `led by ${p.leader}`)),
        p.objects !== null && h('strong', `${format.count(p.commands_per_second)}/s`)),
      bar((p.commands_per_second ?? 0) / busiest),
      h('small', [p.objects === null ? 'size unknown' : `${format.plural(p.objects, 'object')} · ${format.bytes(p.bytes)}`, p.labels, !p.accepting && 'closed'].filter(Boolean).join(' · '))),
    () => `Partition ${p.partition} is in Raft group ${p.raft_group}, with replicas on ${format.list(p.replicas)}.`)));
}

const figure = (value, label) => h('.figure', h('strong', value), h('small', label));

export function clusterView() {
  const summary = h('section.summary', {id: 'health'});
  const map = new Panel('map', 'Nodes and Raft groups', 'Each leader replicates its partitions to the followers in its row.');
  const throughput = new Panel('throughput', 'Throughput', 'Statements per second, by the node that received them');
  const latency = new Panel('latency', 'Latency', 'Duration of statements on all nodes, on a logarithmic scale');
  const load = new Panel('partitions', 'Partitions', 'Commands per second, and size');

  function showChart(panel, chart) {
    panel.aside.replaceChildren(...chart.series.map(legendItem));
    panel.show(chart.times.length < 2
      ? empty('Collecting samples', 'The node takes a sample every 5 seconds, and keeps 15 minutes.')
      : timeChart(chart));
  }

  function update(data) {
    const {traffic} = data;
    const nodes = data.nodes.rows, partitions = data.partitions.rows;
    const times = traffic.map(p => p.at), latest = traffic.at(-1);
    showChart(throughput, {
      label: 'Throughput', times, unit: format.count, stacked: true,
      series: nodes.map((n, i) => ({name: n.node, color: seriesColor(i), values: traffic.map(p => p.statements[n.node])})),
    });
    showChart(latency, {
      label: 'Latency', times, unit: format.latency, scaleOf: logScale,
      series: [{name: '99th percentile', color: seriesColor(2), values: traffic.map(p => p.p99)}, {name: 'median', color: seriesColor(0), values: traffic.map(p => p.p50)}],
    });
    load.showSection(data.partitions, empty('No partitions', 'The cluster is still being formed.'), partitionTiles);

    const error = data.nodes.error ?? data.partitions.error;
    const groups = raftGroups(nodes, partitions);
    const [tone, headline, explanation] = error ? ['bad', 'The state of the cluster is unknown', error.message] : health(nodes, groups);
    map.show(error ? failure(error) : clusterMap(nodes, groups, data));
    summary.className = `summary ${tone}`;
    summary.replaceChildren(
      h('.verdict', h('span.light'), h('div', h('h1', headline), h('p', explanation))),
      figure(format.count(latest && format.sum(Object.values(latest.statements))), 'statements/s'),
      figure(format.latency(latest?.p99), '99th percentile'),
      figure(format.count(latest?.errors), 'errors/s'),
      figure(format.bytes(error || partitions.some(p => p.bytes === null) ? null : format.sum(partitions.map(p => p.bytes))), 'data'));
  }

  return {elements: [summary, map.element, h('.columns', throughput.element, latency.element), load.element], update};
}
