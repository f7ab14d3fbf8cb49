// The Locality view.

import {call} from './api.js';
import {Panel, badge, bar, empty, failure, figure, h, statementText, table} from './dom.js';
import * as format from './format.js';

const share = value => (value === null ? '–' : format.percent(value));

/** Returns the tone, the headline and the explanation for the row of ssmr.locality. */
function verdict({single_partition: single, since}, now) {
  if (single === null) return ['plain', 'No recent transactions', 'The figures cover five minutes, and restart when a table is altered.'];
  const period = `In the last ${format.duration(Math.max(now - since, 1000))}, on all nodes.`;
  if (single >= 0.9) return ['good', 'Most transactions stay in one partition', period];
  return ['warn', `${format.percent(1 - single)} of the transactions cross partitions`, `${period} The advice below may reduce that.`];
}

const crossingColumns = [
  ['Statement', c => statementText(c.query), 'wide'],
  ['Table', c => h('strong', format.qualified(c.schema, c.table_name))],
  ['Cause', c => [c.cause, c.name && h('small.block', c.name)]],
  ['Crosses partitions', c => h('.measure', format.percent(c.crossings / c.transactions), bar(c.crossings / c.transactions))],
  ['Raft groups', c => format.percent(c.raft_group_crossings / c.transactions), 'number'],
  ['Transactions', c => format.count(c.transactions), 'number'],
];

const changeColumns = [
  ['Statements that APPLY PLACEMENT ADVICE runs', c => h('code.advice', c.statement), 'wide'],
  ['Why', c => h('small', c.detail)],
  ['Rewrites', c => format.bytes(c.rewrite_bytes), 'number'],
];

const prerequisiteColumns = [['Prerequisites, which change behavior', p => h('code.advice', p.detail), 'wide']];

const remainingColumns = [
  ['What will still cross', c => c.detail, 'wide'],
  ['Transactions', c => share(c.crossing_share), 'number'],
];

const decimal = value => (value === null ? '–' : value.toFixed(1));

// A title, a format, the kind of the advice's row, its two columns, and the column of ssmr.locality.
const comparedFigures = [
  ['Reads in one partition', share, 'reads', 'current_share', 'predicted_share', 'single_partition_reads'],
  ['Writes in one partition', share, 'writes', 'current_share', 'predicted_share', 'single_partition_writes'],
  ['Round trips of a read', decimal, 'reads', 'current_round_trips', 'predicted_round_trips', 'read_round_trips'],
  ['Round trips of a write', decimal, 'writes', 'current_round_trips', 'predicted_round_trips', 'write_round_trips'],
  ['Load of the busiest partition, divided by the mean', decimal, 'summary', 'current_skew', 'skew', 'skew'],
];

/** Compares the prediction in the rows of an advice with the latest row of ssmr.locality, which may be undefined. */
function comparison(rows, measured) {
  if (!rows.some(r => r.kind === 'reads')) return [];
  const figures = comparedFigures.map(([title, show, kind, before, predicted, now]) => {
    const row = rows.find(r => r.kind === kind);
    return [title, show(row[before]), show(row[predicted]), show(measured?.[now] ?? null)];
  });
  const titles = ['Figure', 'When asked', 'Predicted', 'Measured now'];
  return [table(titles.map((title, i) => [title, f => f[i], i === 0 ? 'wide' : 'number']), figures)];
}

/** Draws the changed tables below their parents. A parent that is already placed has no change of its own. */
function proposedTree(changes) {
  const placed = changes.filter(c => c.table_name !== null && c.placement !== 'local_to_group');
  const children = Map.groupBy(placed, c => c.parent);
  const unchanged = [...children.keys()].filter(name => name !== null && !placed.some(c => c.table_name === name));
  const branch = c => h('li', h('strong', c.table_name), ' ', badge('plain', c.placement),
    children.has(c.table_name) && h('ul', children.get(c.table_name).map(branch)));
  const roots = [...unchanged.map(name => ({table_name: name, placement: 'unchanged'})), ...children.get(null) ?? []];
  return roots.length > 0 && h('ul.table-tree', roots.map(branch));
}

function describeAdvice(rows, figures) {
  const [summaries, changes, prerequisites, remaining, notes] =
    ['summary', 'change', 'prerequisite', 'crossing', 'note'].map(kind => rows.filter(r => r.kind === kind));
  return h('.advice-parts',
    summaries.map(s => h('p', s.detail)),
    proposedTree(changes),
    figures,
    changes.length > 0 && table(changeColumns, changes),
    prerequisites.length > 0 && table(prerequisiteColumns, prerequisites),
    remaining.length > 0 && table(remainingColumns, remaining),
    notes.map(n => h('p.note', n.detail)));
}

/** The advice is expensive to compute, so the periodic refresh updates only the measured figures next to it. */
function advicePanel() {
  const panel = new Panel('advice', 'Advice', 'Statements that would keep more transactions in one partition. The console does not run them.');
  const button = h('button', 'Ask for advice');
  const figures = h('.comparison');
  let advice = [];
  let measured;
  function update(row) {
    measured = row;
    figures.replaceChildren(...comparison(advice, measured));
  }
  function describe(rows) {
    advice = rows;
    update(measured);
    return describeAdvice(rows, figures);
  }
  panel.aside.append(button);
  panel.show(empty('Nothing asked yet', 'The button runs ', h('code', 'SHOW PLACEMENT ADVICE'), '.'));
  button.addEventListener('click', async () => {
    button.disabled = true;
    panel.show(h('.empty', 'Examining the samples…'));
    await call('advice', {}).then(r => panel.showSection(r.advice, empty('No advice'), describe), error => panel.show(failure(error)));
    button.disabled = false;
  });
  return {element: panel.element, update};
}

export function localityView() {
  const summary = h('section.summary', {id: 'share'});
  const crossings = new Panel('crossings', 'Crossings', 'The accesses that most often leave the main partition of their transaction');
  const advice = advicePanel();

  function update(data) {
    const [row] = data.locality.rows;
    const [tone, headline, explanation] = row ? verdict(row, data.now) : ['bad', 'The samples are not available', data.locality.error?.message];
    summary.className = `summary ${tone}`;
    summary.replaceChildren(
      h('.verdict', h('span.light'), h('div', h('h1', headline), h('p', explanation))),
      figure(share(row?.single_partition ?? null), 'one partition'),
      figure(share(row?.single_raft_group ?? null), 'one Raft group'),
      figure(format.count(row?.transactions), 'transactions'));
    advice.update(row);
    crossings.showSection(data.crossings, empty('No crossings', 'No recent transaction has used more than one partition.'),
      rows => table(crossingColumns, rows));
  }

  return {elements: [summary, crossings.element, advice.element], update};
}
