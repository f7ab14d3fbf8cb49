// The Tenants view.

import {call} from './api.js';
import {Panel, badge, bar, empty, failure, figure, h, partitionChip, table} from './dom.js';
import * as format from './format.js';

// A column of ssmr.groups, its title and its format.
const measures = [
  ['total_exec_time', 'Execution time', format.latency],
  ['total_delay_time', 'Delayed', format.latency],
  ['commands_per_second', 'Commands/s', format.count],
  ['rows_read', 'Rows read', format.count],
  ['rows_written', 'Rows written', format.count],
  ['objects', 'Rows', format.count],
  ['bytes', 'Size', format.bytes],
];

function limitsOf(t) {
  return [
    t.size_limit !== null && h('small.block', format.bytes(t.size_limit)),
    t.rate_limit !== null && h('small.block', `${format.count(t.rate_limit)} rows/s`),
  ];
}

/** The column by which the rows are sorted also shows each tenant's share of the total. */
function tenantColumns(order) {
  const withShare = (t, text) => h('.measure', text, bar(t.total > 0 ? t[order] / t.total : 0));
  return [
    ['Tenant', t => [t.key === null ? h('small', 'key hidden') : h('strong', t.key), h('small.block', format.qualified(t.schema, t.name))], 'wide'],
    ['Partition', t => [partitionChip(t.partition), t.pinned && [' ', badge('plain', 'pinned')]]],
    ...measures.map(([column, title, show]) =>
      (column === order ? [title, t => withShare(t, show(t[column]))] : [title, t => show(t[column]), 'number'])),
    ['Limits', limitsOf],
  ];
}

export function tenantsView() {
  const summary = h('section.summary.plain', {id: 'usage'});
  const panel = new Panel('tenants', 'Tenants', 'The first 100 placement groups. Work is counted since each node started.');
  const key = h('input', {type: 'search', placeholder: 'Key contains', 'aria-label': 'Key contains'});
  const order = h('select', {'aria-label': 'Sort by'}, measures.map(([value, title]) => h('option', {value}, title)));
  panel.aside.append(h('.search', key, order));
  const request = () => ({order: order.value, key: key.value});

  function update(data) {
    if (data.order !== order.value || data.key !== key.value) return; // a newer request is in flight
    const [first] = data.tenants.rows;
    const headline = data.tenants.error ? 'Usage is not available' : format.plural(first?.tenants ?? 0, 'tenant');
    summary.replaceChildren(
      h('.verdict', h('div', h('h1', headline), h('p', data.key ? `Their keys contain “${data.key}”.` : 'In this database, on all nodes.'))),
      figure(format.count(first?.all_objects), 'rows'),
      figure(format.bytes(first?.all_bytes), 'stored'));
    const none = data.key ? empty('No key matches') : empty('No tenants', 'No table of this database has rows in placement groups.');
    panel.showSection(data.tenants, none, rows => table(tenantColumns(data.order), rows));
  }

  for (const input of [key, order]) {
    input.addEventListener('change', () => call('tenants', request()).then(update, error => panel.show(failure(error))));
  }
  return {elements: [summary, panel.element], update, request};
}
