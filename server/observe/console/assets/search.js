// The search for a key in the Placement view.

import {call} from './api.js';
import {Panel, badge, empty, failure, h, partitionChip} from './dom.js';
import * as format from './format.js';

/** Returns the columns that identify a table's placement groups, or else its rows. The former lead the key. */
function searchColumns(table) {
  const n = table.key.findIndex((_, i) => table.key.slice(0, i + 1).join(', ') === table.options['placement.group']);
  return n < 0 ? table.key : table.key.slice(0, n + 1);
}

function describeEvent(event) {
  const cause = [event.policy && `policy ${event.policy}`, event.by_user && `by ${event.by_user}`, event.at && new Date(event.at).toLocaleString([], {dateStyle: 'medium', timeStyle: 'medium', hourCycle: 'h23'})];
  return h('li',
    h('div', event.from_partition ? ['Moved from ', partitionChip(event.from_partition), ' to '] : 'Placed in ', partitionChip(event.to_partition),
      event.reason && h('span.reason', event.reason)),
    h('small', cause.filter(Boolean).join(' · ')));
}

function describeResult({history, found}, key) {
  if (history.error) return failure(history.error);
  const current = history.rows.at(-1);
  if (!current) return empty('Not found', 'No row has this key. The policy will choose a partition when one is inserted.');
  const exists = found.error || found.rows.length > 0;
  return h('div',
    h('p.location', h('span.key', key.map(k => k.value).join(', ')), exists ? ' lives in ' : ' has no rows, but belongs in ',
      partitionChip(current.to_partition), ' ', current.pinned && badge('plain', 'pinned')),
    h('ol.timeline', history.rows.toReversed().map(describeEvent)));
}

export function keySearch() {
  const panel = new Panel('search', 'Find a key', 'Where a row or a placement group lives, and why');
  const select = h('select', {'aria-label': 'Table'});
  const inputs = h('span.inputs');
  const result = h('div', {'aria-live': 'polite'}, empty('Enter a key', 'The answer includes its earlier placements.'));
  const form = h('form.search', select, inputs, h('button', 'Find'));
  let tables = [], shown;

  const idOf = table => JSON.stringify([table.schema, table.name, searchColumns(table)]);
  const selected = () => tables.find(t => idOf(t) === select.value);
  const showInputs = () => inputs.replaceChildren(...searchColumns(selected()).map(column => h('input', {placeholder: column, 'aria-label': column})));
  select.addEventListener('change', showInputs);
  form.addEventListener('submit', async event => {
    event.preventDefault();
    const table = selected();
    const key = searchColumns(table).map((column, i) => ({column, value: inputs.children[i].value}));
    result.replaceChildren(await call('locate', {schema: table.schema, table: table.name, key}).then(r => describeResult(r, key), failure));
  });

  // The form is rebuilt only if the tables have changed, so that a refresh does not disturb typing.
  function update(section) {
    if (section.error && shown) return;
    const ids = section.error ? undefined : section.rows.map(idOf).sort().join();
    if (ids !== undefined && ids === shown) return;
    shown = ids;
    tables = section.rows;
    panel.showSection(section, empty('No tables to search', 'Create a table first.'), () => {
      const previous = select.value;
      select.replaceChildren(...tables.map(t => h('option', {value: idOf(t)}, format.qualified(t.schema, t.name))));
      if (tables.some(t => idOf(t) === previous)) select.value = previous;
      else showInputs();
      return h('div', form, result);
    });
  }

  return {element: panel.element, update};
}
