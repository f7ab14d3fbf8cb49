// The Placement view.

import {jobColumns} from './activity.js';
import {heatMap} from './charts.js';
import {Panel, badge, empty, h, partitionChip, partitionColor, table, withTooltip} from './dom.js';
import * as format from './format.js';
import {keySearch} from './search.js';

function spread({placement, objects, objects_by_partition: counts}) {
  if (placement === 'replicated') return h('small', 'Every partition has a copy');
  if (objects === null) return h('small', 'A partition does not answer');
  if (counts === null) return h('small', 'Your role may not read this table');
  const total = format.sum(Object.values(counts));
  if (total === 0) return h('small', 'No rows');
  return h('.spread', Object.entries(counts).map(([partition, n]) => withTooltip(
    h('span', {'--color': partitionColor(partition), '--objects': n}, n / total >= 0.12 && `P${partition} · ${format.percent(n / total)}`),
    () => `Partition ${partition}: ${format.plural(n, 'row')} (${format.percent(n / total)})`)));
}

function policy({placement, options}) {
  const {'placement.group': group, 'placement.group_name': name, 'placement.follow': key, awaited_key: awaited, ...others} = options;
  const details = [group && `grouped by ${group} as ${name}`, key && !awaited && `follows ${key}`,
    ...Object.entries(others).filter(([option]) => !option.startsWith('spread_')).map(([option, value]) => `${option} = ${value}`)];
  return [badge('plain', placement), ' ', awaited ? badge('warn', `awaits key ${awaited}`) : '', h('small', details.filter(Boolean).join(' · '))];
}

const tableColumns = [
  ['Table', t => h('strong', format.qualified(t.schema, t.name))],
  ['Policy', policy],
  ['Rows', t => format.count(t.objects), 'number'],
  ['Size', t => format.bytes(t.bytes), 'number'],
  ['Spread over partitions', spread, 'wide'],
];

// A row is the list of the tables that one job has spread.
const spreadColumns = now => [
  ['Tables', list => h('strong', list.slice(0, 8).map(t => format.qualified(t.schema, t.name)).sort().join(', '), list.length > 8 && ` and ${list.length - 8} more`)],
  ['Reason', ([t]) => t.options.spread_reason],
  ['Finished', ([t]) => `${format.duration(now - Date.parse(t.options.spread_at))} ago`, 'number'],
];

/** Shows a table in a panel that is hidden while there are no rows. */
function showIfAny(panel, columns, rows) {
  panel.element.hidden = rows.length === 0;
  panel.show(table(columns, rows));
}

const databaseColumns = [
  ['Database', d => h('strong', d.database)],
  ['Partition', d => [partitionChip(d.partition), ' ', h('small', `Raft group ${d.raft_group}`)]],
  ['Leader', d => [d.leader ?? '–', ' ', d.pinned_node ? badge(d.pinned_node === d.leader ? 'plain' : 'busy', `pinned to ${d.pinned_node}`) : '']],
  ['Replicas', d => d.replicas.join(', ')],
  ['Auto tables', d => format.count(d.auto_tables), 'number'],
  ['Size', d => format.bytes(d.bytes), 'number'],
  ['Commands/s', d => format.count(d.commands_per_second), 'number'],
  ['Spread tables', d => format.count(d.spread_tables), 'number'],
];

const moveColumns = now => [
  ['Subject', m => [h('strong', format.qualified(m.schema, m.table_name)), m.error && h('small.block', m.error)]],
  ['Route', m => h('span.route', partitionChip(m.source), h(m.finished ? 'span.link' : 'span.link.right'), partitionChip(m.destination))],
  ['State', m => badge({done: 'good', failed: 'bad'}[m.state] ?? 'busy', m.state)],
  ['Moved', m => `${format.count(m.moved)} of ${format.count(m.objects)}`, 'number'],
  ['Started', m => m.started && `${format.duration(now - m.started)} ago`, 'number'],
];

const pluginColumns = [
  ['Policy', p => [h('strong', p.name), ' ', h('small', p.program, ' ', p.version)]],
  ['Node', p => p.node],
  ['State', p => [badge({ready: 'good', failed: 'bad'}[p.state] ?? 'busy', p.state), p.error && h('small.block', p.error)]],
  ['Calls', p => format.count(p.calls), 'number'],
  ['Errors', p => format.count(p.errors), 'number'],
  ['Fallbacks', p => format.count(p.fall_backs), 'number'],
  ['Restarts', p => format.count(p.restarts), 'number'],
  ['Mean latency', p => format.latency(p.mean_latency), 'number'],
];

export function placementView() {
  const heat = new Panel('heat', 'Busiest placement groups', 'Commands per second, for up to 15 minutes. A white line marks a move.');
  const tables = new Panel('tables', 'Tables', 'The placement policy of each table, and where its rows are');
  const databases = new Panel('databases', 'Databases',
    'The policy auto keeps the tables of a database in one partition, so that one node answers its queries. ' +
    'The allocator balances large and busy databases, and MOVE DATABASE chooses a node. ' +
    'SHOW PLACEMENT ADVICE says whether and how to spread the tables.');
  const moves = new Panel('moves', 'Moves', 'Running moves, then the most recent ones');
  const plugins = new Panel('plugins', 'Plugins', 'Each node runs its own process for each plugin');
  const jobs = new Panel('placement-jobs', 'In progress', 'Changes of placement in all databases. Clients keep reading and writing.');
  const spreads = new Panel('spreads', 'Placed by the server', 'The server has changed the placement of these tables without a statement.');
  jobs.element.hidden = spreads.element.hidden = true;
  const search = keySearch();

  function update(data) {
    showIfAny(jobs, jobColumns.filter(([title]) => title !== 'Table'), data.jobs.rows);
    const byJob = Map.groupBy(data.tables.rows.filter(t => t.options.spread_at), t => t.options.spread_at);
    showIfAny(spreads, spreadColumns(data.now), [...byJob.values()]);
    heat.aside.replaceChildren();
    heat.showSection(data.heat,
      empty('No traffic on placement groups', 'Tables with the option ', h('code', "'placement.group'"), ' appear here a few seconds after clients use them.'),
      () => {
        const {map, scale} = heatMap(data.heat);
        heat.aside.append(scale);
        return map;
      });
    tables.showSection(data.tables, empty('No tables in this database', 'Run ', h('code', 'CREATE TABLE'), ', or log in to another database.'),
      rows => table(tableColumns, rows));
    databases.showSection(data.databases, empty('No databases'), rows => table(databaseColumns, rows));
    moves.showSection(data.moves, empty('Nothing has moved recently', 'Try ', h('code', 'MOVE GROUP name WHERE … TO PARTITION 2'), '.'),
      rows => table(moveColumns(data.now), rows));
    plugins.showSection(data.plugins, empty('No plugins', 'All tables use built-in policies. ', h('code', 'CREATE PLACEMENT POLICY'), ' loads your own.'),
      rows => table(pluginColumns, rows));
    // SHOW PLACEMENT HISTORY rejects followers.
    search.update(data.tables.error ? data.tables : {...data.tables, rows: data.tables.rows.filter(t => !t.options['placement.follow'])});
  }

  return {elements: [jobs.element, spreads.element, heat.element, tables.element, databases.element, h('.columns', moves.element, search.element), plugins.element], update};
}
