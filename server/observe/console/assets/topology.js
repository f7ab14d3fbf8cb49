// The map of nodes and Raft groups in the Cluster view.

import {sparkline} from './charts.js';
import {badge, h, partitionChip, seriesColor, withTooltip} from './dom.js';
import * as format from './format.js';

const oracleGroup = 0;
const maxCards = 5; // a cluster with more nodes is shown as a matrix
const maxSeries = 8; // the number of colors

/** Returns the rows of ssmr.nodes with region, zone, series and color, sorted so that each region is contiguous. */
export function arrangeNodes(rows) {
  const label = (node, name) => (node.labels ?? '').split(', ').find(l => l.startsWith(`${name}=`))?.slice(name.length + 1) ?? '';
  const {compare} = new Intl.Collator('en', {numeric: true});
  const nodes = rows.map(n => ({...n, region: label(n, 'region'), zone: label(n, 'zone')}))
    .sort((a, b) => compare(a.region, b.region) || compare(a.zone, b.zone) || compare(a.node, b.node));
  const byRegion = nodes.length > maxSeries && nodes.some(n => n.region);
  for (const n of nodes) n.series = byRegion ? n.region || 'no region' : n.node;
  const series = [...new Set(nodes.map(n => n.series))];
  for (const n of nodes) n.color = seriesColor(series.indexOf(n.series));
  return nodes;
}

/** Returns the rows of ssmr.raft_groups with voters, alive and spare. */
export function assessGroups(nodes, rows) {
  const responding = new Set(nodes.filter(n => n.alive).map(n => n.node));
  return rows.map(g => {
    const voters = g.replicas.filter(node => !g.adding.includes(node));
    const alive = voters.filter(node => responding.has(node)).length;
    const spare = alive - Math.floor(voters.length / 2) - 1; // further failures that it survives
    return {...g, voters, alive, spare, leader: responding.has(g.leader) ? g.leader : null};
  });
}

/** Describes the operation of a Raft group, which must have one. */
export function describeOperation(group) {
  const [from, to] = [format.list(group.removing), format.list(group.adding)];
  return {
    'split': `Splitting off Raft group ${group.child}`,
    'move replica': `Moving a replica from ${from} to ${to}`,
    'add replica': `Adding a replica on ${to}`,
    'remove replica': `Removing the replica on ${from}`,
  }[group.operation];
}

// The symbol and the name of each role of a replica.
const roles = {
  leader: ['★', 'Leader'], follower: ['●', 'Follower'], adding: ['+', 'Copying'], removing: ['−', 'Leaving'], down: ['×', 'No contact'],
};

function roleOf(group, node) {
  if (!group.replicas.includes(node.node)) return null;
  if (!node.alive) return 'down';
  if (group.leader === node.node) return 'leader';
  if (group.adding.includes(node.node)) return 'adding';
  return group.removing.includes(node.node) ? 'removing' : 'follower';
}

function nodeBadge(node, now) {
  if (node.disk_stalled) return badge('bad', 'disk stalled');
  if (node.disk_full) return badge('bad', 'disk full');
  if (!node.alive) return badge('bad', node.state === 'active' ? 'unreachable' : `${node.state}, unreachable`);
  return node.state === 'active' ? badge('good', `up ${format.duration(node.started && now - node.started)}`) : badge('warn', node.state);
}

function contents(group, limit) {
  const shown = group.partitions.slice(0, limit);
  return h('.chips', group.raft_group === oracleGroup && h('span.chip', {'--color': 'var(--muted)'}, 'Oracle'), shown.map(partitionChip),
    shown.length < group.partitions.length && h('small', `+${group.partitions.length - shown.length}`));
}

const groupName = group => h('.lane-name', h('strong', `Raft group ${group.raft_group}`),
  group.operation === 'split' ? h('small.busy', 'splitting')
    : h(group.alive < group.voters.length ? 'small.warn' : 'small', `${group.alive} of ${format.plural(group.voters.length, 'replica')}`));

function nodeCard(node, {traffic, now}) {
  const rates = traffic.map(p => p.statements[node.node]);
  return h(node.alive ? '.node' : '.node.down', {'data-node': node.node, '--color': node.color, title: node.version ? `ssmr ${node.version}` : ''},
    h('.pair', h('h3', node.node), nodeBadge(node, now)),
    h('.pair', h('small', [node.address, node.self && 'this node'].filter(Boolean).join(' · ')), h('small', node.alive && `${format.count(rates.at(-1))} statements/s`)),
    node.labels && h('small', node.labels),
    sparkline(traffic.map(p => p.at), rates, node.color));
}

function replicaCard(group, node) {
  const role = roleOf(group, node);
  const name = role === 'leader' ? roles.leader.join(' ') : role === 'follower' && !group.leader ? 'No leader' : roles[role]?.[1];
  return h('.slot', role && h(`.replica.${role}`, h('small', name), contents(group, 12)));
}

function cards(nodes, groups, data) {
  const lanes = groups.map(group => h('.lane', groupName(group), nodes.map((node, i) => {
    const slot = replicaCard(group, node);
    const members = nodes.flatMap((n, k) => (group.replicas.includes(n.node) ? [k] : []));
    const leader = nodes.findIndex(n => n.node === group.leader);
    // The link between this column and the next shows the direction of replication.
    if (i >= members[0] && i < members.at(-1)) {
      const served = members.filter(k => (i < leader ? k <= i : k > i)).some(k => nodes[k].alive);
      slot.append(h(leader < 0 || !served ? '.link' : i < leader ? '.link.left' : '.link.right'));
    }
    return slot;
  })));
  return h('.map', {'--nodes': nodes.length}, h('.lane', h('span'), nodes.map(node => nodeCard(node, data))), lanes);
}

function nodeHeading(node, {traffic, now}) {
  const state = node.disk_stalled ? badge('bad', 'stalled') : !node.alive ? badge('bad', 'down') : node.state === 'active' ? h('small', `${format.count(traffic.at(-1)?.statements[node.node])}/s`)
    : badge('warn', node.state === 'draining' ? 'draining' : 'leaving');
  return withTooltip(h('.node-heading', {'data-node': node.node, '--color': node.color}, h('strong', node.node), node.zone && h('small', node.zone), state),
    () => [h('strong', node.node), ' ', nodeBadge(node, now), [node.address, node.labels, node.version && `ssmr ${node.version}`].map(text => text && h('small.block', text))]);
}

function matrix(nodes, groups, data) {
  const regions = Map.groupBy(nodes, n => n.region);
  const row = (head, cell) => h('tr', head, nodes.map((node, i) => h(node.region === nodes[i - 1]?.region ? 'td' : 'td.border', cell(node))));
  const replica = (group, node) => {
    const role = roleOf(group, node);
    return role && withTooltip(h(`.replica.${role}`, {role: 'img', 'aria-label': roles[role][1]}, roles[role][0]),
      () => `Raft group ${group.raft_group} on ${node.node}: ${roles[role][1]}`);
  };
  return h('table.matrix',
    h('thead',
      nodes.some(n => n.region) && h('tr', h('th', {colspan: 2}), [...regions].map(([region, members]) =>
        h('th.region.border', {colspan: members.length}, region || 'no region'))),
      row(h('td', {colspan: 2}), node => nodeHeading(node, data))),
    h('tbody', groups.map(group => row([h('td.name', groupName(group)), h('td.name', contents(group, 4))], node => replica(group, node)))));
}

/** Shows the map in a Panel. */
export function showTopology(panel, nodes, groups, data) {
  const large = nodes.length > maxCards;
  panel.aside.replaceChildren(...(large ? Object.values(roles).map(role => h('small', role.join(' '))) : []));
  panel.show((large ? matrix : cards)(nodes, groups, data));
}
