// The Locality view.

import {call} from './api.js';
import {Panel, bar, empty, failure, figure, h, statementText, table} from './dom.js';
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
  ['Statements to run, in this order', c => h('code.advice', c.statement), 'wide'],
  ['Why', c => h('small', c.detail)],
  ['Rewrites', c => format.bytes(c.rewrite_bytes), 'number'],
];

const prerequisiteColumns = [['Prerequisites, which change behavior', p => h('code.advice', p.detail), 'wide']];

const remainingColumns = [
  ['What will still cross', c => c.detail, 'wide'],
  ['Transactions', c => share(c.crossing_share), 'number'],
];

function describeAdvice(rows) {
  const [summaries, changes, prerequisites, remaining, notes] =
    ['summary', 'change', 'prerequisite', 'crossing', 'note'].map(kind => rows.filter(r => r.kind === kind));
  return h('.advice-parts',
    summaries.map(s => h('p', s.detail)),
    changes.length > 0 && table(changeColumns, changes),
    prerequisites.length > 0 && table(prerequisiteColumns, prerequisites),
    remaining.length > 0 && table(remainingColumns, remaining),
    notes.map(n => h('p.note', n.detail)));
}

/** The advice is expensive to compute, so it is not part of the periodic refresh. */
function advicePanel() {
  const panel = new Panel('advice', 'Advice', 'Statements that would keep more transactions in one partition. The console does not run them.');
  const button = h('button', 'Ask for advice');
  panel.aside.append(button);
  panel.show(empty('Nothing asked yet', 'The button runs ', h('code', 'SHOW PLACEMENT ADVICE'), '.'));
  button.addEventListener('click', async () => {
    button.disabled = true;
    panel.show(h('.empty', 'Examining the samples…'));
    await call('advice', {}).then(r => panel.showSection(r.advice, empty('No advice'), describeAdvice), error => panel.show(failure(error)));
    button.disabled = false;
  });
  return panel;
}

export function localityView() {
  const summary = h('section.summary', {id: 'share'});
  const crossings = new Panel('crossings', 'Crossings', 'The accesses that most often leave the main partition of their transaction');

  function update(data) {
    const [row] = data.locality.rows;
    const [tone, headline, explanation] = row ? verdict(row, data.now) : ['bad', 'The samples are not available', data.locality.error?.message];
    summary.className = `summary ${tone}`;
    summary.replaceChildren(
      h('.verdict', h('span.light'), h('div', h('h1', headline), h('p', explanation))),
      figure(share(row?.single_partition ?? null), 'one partition'),
      figure(share(row?.single_raft_group ?? null), 'one Raft group'),
      figure(format.count(row?.transactions), 'transactions'));
    crossings.showSection(data.crossings, empty('No crossings', 'No recent transaction has used more than one partition.'),
      rows => table(crossingColumns, rows));
  }

  return {elements: [summary, crossings.element, advicePanel().element], update};
}
