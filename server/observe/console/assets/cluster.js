// The Cluster view.

import {legendItem, logScale, timeChart} from './charts.js';
import {Panel, badge, bar, empty, failure, figure, h, partitionChip, partitionColor, seriesColor, table, withTooltip} from './dom.js';
import * as format from './format.js';
import {arrangeNodes, assessGroups, describeOperation, showTopology} from './topology.js';

/** Returns the cluster's health as [tone, headline, explanation]. */
function health(nodes, groups, archive, own) {
  const down = nodes.filter(n => !n.alive).map(n => n.node);
  const unreachable = `${down.length === 1 ? 'Node' : 'Nodes'} ${format.list(down)} ${down.length === 1 ? 'is' : 'are'} unreachable`;
  const names = list => `${list.length === 1 ? 'Raft group' : 'Raft groups'} ${format.list(list.map(g => g.raft_group))}`;
  const lost = groups.filter(g => g.spare < 0 && !g.leader);
  const electing = groups.filter(g => !g.leader);
  const spare = Math.min(...groups.map(g => g.spare));
  const stalled = nodes.filter(n => n.disk_stalled);
  if (stalled.length > 0) {
    const available = lost.length === 0 && !stalled.some(n => n.self);
    return [available ? 'warn' : 'bad', `The disk has stalled on ${format.list(stalled.map(n => n.node))}`,
      `${available ? 'The other nodes serve all data.' : 'Statements on this node may wait or fail.'} A node returns to service when its disk answers again. Check the device and the kernel's log.`];
  }
  if (lost.length > 0) {
    return ['bad', `${unreachable}, and the majority is lost`,
      `This node cannot read or write the data in ${names(lost)}. Restart the missing nodes, or repair the network. If their disks are lost, see "ssmr-server help recover".`];
  }
  const full = nodes.filter(n => n.disk_full).map(n => n.node);
  if (full.length > 0) {
    return ['bad', `The disk is full on ${format.list(full)}`,
      'The data with a replica there can be read, but not inserted or updated. Drop or truncate tables, or free disk space. Writes then resume by themselves.'];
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
  if (archive?.failures > 0) {
    return ['warn', 'Changes are not being archived', `All data can be read and written, but recent changes cannot be restored. The last error was: ${archive.error}`];
  }
  if (own.relayed) {
    return ['warn', `The direct link to ${format.list(own.relayed)} is broken`, 'All data can be read and written, because another node relays the traffic. Check the network and its firewall rules.'];
  }
  if (own.catalog_share >= 0.9) {
    return ['warn', 'The catalog is almost full', `It uses ${Math.round(100 * own.catalog_share)} % of limits.catalog. Beyond that limit, no table can be created. Raise it, or drop unused objects.`];
  }
  if (nodes.length === 1) return ['good', 'The node is healthy', 'It holds the only copy of the data. A cluster of three nodes survives the loss of one.'];
  return ['good', `All ${nodes.length} nodes are healthy`,
    `Every Raft group has a leader. ${spare > 0 ? `The cluster survives the loss of any ${spare === 1 ? 'one node' : `${spare} nodes`}.` : 'It needs all of its nodes to keep a majority.'}`];
}

/** Returns the work in progress as a list of {subject, state, text, note, share}. */
function workInProgress(nodes, groups, {cluster: {rows: [cluster]}, steps: {rows: steps}, now}) {
  const detail = group => steps.find(s => s.state === 'running' && s.raft_group === group.raft_group)?.detail;
  const pending = state => steps.filter(s => s.state === state).map(s => ({
    subject: s.raft_group === null ? 'Cluster' : `Raft group ${s.raft_group}`, state, text: s.step, note: [s.reason, s.detail].filter(Boolean).join(' · '),
  }));
  const {current_partitions: current, partitions: requested} = cluster;
  const leaving = nodes.filter(n => n.state === 'decommissioning'), drained = nodes.filter(n => n.state === 'draining');
  return [
    cluster.allocator === 'paused' && {subject: 'Allocator', text: 'Paused', note: 'It starts no move, split or repair.'},
    pending('blocked'),
    leaving.map(n => ({subject: `Node ${n.node}`, text: 'Decommissioning', note: `${format.plural(n.raft_groups, 'replica')} left`})),
    drained.map(n => ({subject: `Node ${n.node}`, text: n.leads_raft_groups > 0 ? 'Draining' : 'Drained', note: 'It takes no leadership until it is resumed.'})),
    current < requested && {subject: 'Partitions', text: `Splitting: ${current} of ${requested}`, share: current / requested},
    groups.filter(g => g.operation).map(g => ({
      subject: `Raft group ${g.raft_group}`, text: describeOperation(g), note: [g.reason, g.started && format.duration(now - g.started), detail(g)].filter(Boolean).join(' · '),
    })),
    pending('waiting'),
  ].flat().filter(Boolean);
}

const workColumns = [
  ['Subject', w => h('strong', w.subject)],
  ['Operation', w => [w.state && [badge(w.state === 'blocked' ? 'bad' : 'plain', w.state), ' '], w.text, w.note && h('small.block', w.note), w.share && bar(w.share)]],
];

const changeList = changes => h('ol.timeline', changes.map(c => h('li', h('small', format.clock(c.at)), ' ', c.text)));

function partitionTiles(partitions) {
  const busiest = Math.max(...partitions.map(p => p.commands_per_second ?? 0)) || 1;
  return h('.tiles', partitions.map(p => withTooltip(
    h('.tile', {'--color': partitionColor(p.partition)},
      h('.pair', h('span', partitionChip(p.partition), ' ', p.objects === null ? badge('bad', 'no answer') : h('small', `led by ${p.leader}`)),
        p.objects !== null && h('strong', `${format.count(p.commands_per_second)}/s`)),
      bar((p.commands_per_second ?? 0) / busiest),
      h('small', [p.objects === null ? 'size unknown' : `${format.plural(p.objects, 'object')} · ${format.bytes(p.bytes)}`, p.labels, p.dedicated ? `dedicated${p.pinned_node ? ` on ${p.pinned_node}` : ''}` : !p.accepting && 'closed'].filter(Boolean).join(' · '))),
    () => `Partition ${p.partition} is in Raft group ${p.raft_group}, with replicas on ${format.list(p.replicas)}.`)));
}

const consumerColumns = [
  ['Consumer', c => [h('strong', c.name), ' ', h('small', [c.kind, c.database].filter(Boolean).join(' · '))]],
  ['State', c => (c.lost_because ? badge('bad', 'lost') : c.active ? badge('good', `active on ${c.node}`) : badge('warn', 'inactive'))],
  ['Lag', c => (c.lag !== null && c.lag < 60000 ? format.latency(c.lag) : format.duration(c.lag)), 'number'],
  ['Note', c => h('small', c.lost_because ? `Its changes were discarded, because ${c.lost_because}.` : c.held_back_by && `Waiting for ${c.held_back_by}`), 'wide'],
];

/** Shows the panel only while the change log has consumers. */
function showChangeLog(panel, {consumers, change_log: {rows: [log]}}) {
  panel.element.hidden = consumers.rows.length === 0;
  panel.aside.replaceChildren(log ? h('small', `${format.bytes(log.bytes)} of ${format.bytes(log.max_bytes)}`,
    log.limiting_node && `, limited by the free space of ${log.limiting_node}`) : '');
  panel.show(table(consumerColumns, consumers.rows));
}

export function clusterView() {
  const summary = h('section.summary', {id: 'health'});
  const map = new Panel('map', 'Nodes and Raft groups', 'Each leader replicates its partitions to the followers in its row.');
  const work = new Panel('work', 'In progress', 'Drains, decommissions, replica moves and splits');
  const changes = new Panel('changes', 'Recent changes', 'Since this node started, newest first');
  const scaling = h('.columns', {hidden: ''}, work.element, changes.element);
  const throughput = new Panel('throughput', 'Throughput', 'Statements per second, by the node that received them');
  const latency = new Panel('latency', 'Latency', 'Duration of statements on all nodes, on a logarithmic scale');
  const load = new Panel('partitions', 'Partitions', 'Commands per second, and size');
  const changeLog = new Panel('change-log', 'Change log', 'A consumer is lost if the retained changes reach their limit.');
  changeLog.element.hidden = true;

  function showChart(panel, chart) {
    panel.aside.replaceChildren(...chart.series.map(legendItem));
    panel.show(chart.times.length < 2
      ? empty('Collecting samples', 'The node takes a sample every 5 seconds, and keeps 15 minutes.')
      : timeChart(chart));
  }

  function update(data) {
    const {traffic} = data;
    const nodes = arrangeNodes(data.nodes.rows), partitions = data.partitions.rows;
    const times = traffic.map(p => p.at), latest = traffic.at(-1);
    showChart(throughput, {
      label: 'Throughput', times, unit: format.count, stacked: true,
      series: [...Map.groupBy(nodes, n => n.series)].map(([name, members]) => ({
        name, color: members[0].color,
        values: traffic.map(p => (members.some(n => n.node in p.statements) ? format.sum(members.map(n => p.statements[n.node])) : undefined)),
      })),
    });
    showChart(latency, {
      label: 'Latency', times, unit: format.latency, scaleOf: logScale,
      series: [{name: '99th percentile', color: seriesColor(2), values: traffic.map(p => p.p99)}, {name: 'median', color: seriesColor(0), values: traffic.map(p => p.p50)}],
    });
    load.showSection(data.partitions, empty('No partitions', 'The cluster is still being formed.'), partitionTiles);
    showChangeLog(changeLog, data);

    const error = data.nodes.error ?? data.raft_groups.error ?? data.cluster.error ?? data.partitions.error;
    const groups = assessGroups(nodes, data.raft_groups.rows);
    const [tone, headline, explanation] = error ? ['bad', 'The state of the cluster is unknown', error.message] : health(nodes, groups, data.archive.rows[0], data.own);
    if (error) map.show(failure(error));
    else showTopology(map, nodes, groups, data);
    const running = error ? [] : workInProgress(nodes, groups, data);
    scaling.hidden = running.length === 0 && data.changes.length === 0;
    work.show(running.length > 0 ? table(workColumns, running) : empty('Nothing is in progress', 'No replica is moving, and nothing is splitting.'));
    changes.show(data.changes.length > 0 ? changeList(data.changes) : empty('No changes yet', 'Joins, replica moves and splits appear here.'));
    summary.className = `summary ${tone}`;
    summary.replaceChildren(
      h('.verdict', h('span.light'), h('div', h('h1', headline), h('p', explanation))),
      figure(format.count(latest && format.sum(Object.values(latest.statements))), 'statements/s'),
      figure(format.latency(latest?.p99), '99th percentile'),
      figure(format.count(latest?.errors), 'errors/s'),
      figure(format.bytes(error || partitions.some(p => p.bytes === null) ? null : format.sum(partitions.map(p => p.bytes))), 'data'));
  }

  return {elements: [summary, map.element, scaling, h('.columns', throughput.element, latency.element), load.element, changeLog.element], update};
}
