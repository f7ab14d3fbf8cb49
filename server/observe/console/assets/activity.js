// The Activity view.

import {Panel, badge, bar, empty, h, statementText, table} from './dom.js';
import * as format from './format.js';

const statementColumns = longest => [
  ['Statement', s => statementText(s.query), 'wide'],
  ['Role', s => s.role],
  ['Total time', s => h('.measure', format.latency(s.total_exec_time), bar(s.total_exec_time / longest))],
  ['Calls', s => format.count(s.calls), 'number'],
  ['Mean', s => format.latency(s.mean_exec_time), 'number'],
  ['Max', s => format.latency(s.max_exec_time), 'number'],
  ['Rows/call', s => format.count(s.rows / s.calls), 'number'],
  ['Read/row', s => format.count(s.rows_read_per_row), 'number'],
  ['Partitions/call', s => format.count(s.partitions / s.calls), 'number'],
];

const sessionColumns = now => [
  ['PID', s => s.pid],
  ['Role', s => s.usename],
  ['Database', s => s.datname],
  ['Client', s => [s.application_name, ' ', h('small', s.client)]],
  ['State', s => s.state && badge({active: 'busy', idle: 'plain'}[s.state] ?? 'warn', s.state)],
  ['For', s => format.duration(s.state_change && now - s.state_change), 'number'],
  ['Latest statement', s => statementText(s.query), 'wide'],
];

function waitColumns({awaited_keys: keys}) {
  const valuesOf = (wait, column) => [...new Set(keys.rows
    .filter(k => k.transaction === wait.transaction && k.table_name === wait.table_name && k[column] !== null).map(k => k[column]))];
  return [
    ['Waiting PID', w => w.pid ?? h('small', w.transaction ? 'unknown' : 'autocommit')],
    ['Lock on', w => [h('strong', w.table_name ?? w.locktype), ' ', h('span.key', valuesOf(w, 'key').slice(0, 3).join(', '))]],
    ['Mode', w => h('small', w.mode)],
    ['Blocked by', w => (w.blockers ?? valuesOf(w, 'holder')).join(', ') || '–'],
  ];
}

function progress(job) {
  const [done, total, unit] = job.unit ? [job.done, job.total, job.unit] : [job.partitions_done, job.partitions, 'partitions'];
  if (done === null) return badge('busy', job.phase ?? 'running');
  const amount = unit === 'bytes' ? format.bytes(done) : `${format.count(done)} ${unit}`;
  return [total > 0 && h('.measure', format.percent(Math.min(done / total, 1)), bar(Math.min(done / total, 1))), h('small', job.phase && `${job.phase}: `, amount)];
}

export const jobColumns = [
  ['Job', j => [h('strong', j.job), ' ', j.name, h('div', h('small', `ID ${j.id} in ${j.database}`))]],
  ['Table', j => format.qualified(j.schema, j.table_name) ?? '–'],
  ['Progress', progress],
  ['Waits for', j => [j.waits_for ?? '–', j.blocked_by.length > 0 && h('div', h('small', `blocked by ${j.blocked_by.join(', ')}`))]],
  ['PID', j => j.pid ?? '–', 'number'],
];

const instant = ms => (ms === null ? '–' : new Date(ms).toLocaleString([], {dateStyle: 'medium', timeStyle: 'long', hourCycle: 'h23'}));

function archiveState(a) {
  if (a.failures > 0) return [badge('bad', 'failing'), ' ', h('small', a.error)];
  if (a.lag > 60000) return badge('warn', 'behind');
  return a.restorable_from === null ? badge('busy', 'waiting for a base backup') : badge('good', 'archiving');
}

const archiveColumns = [
  ['State', archiveState],
  ['Restorable from', a => instant(a.restorable_from)],
  ['Restorable until', a => instant(a.restorable_until)],
  ['Lag', a => format.duration(a.lag), 'number'],
  ['Node', a => a.node ?? '–'],
];

const shortQueryPaths = {
  direct_requests: 'Read or wrote one row directly',
  programs_run: 'Ran as a program in a replica',
  programs_declined: 'Began as a program, and ran again on the general path',
  statements_delegated: 'Ran on the node with its rows',
  statements_queued: 'Waited for admission, because this node was overloaded',
};

const shortQueryColumns = [
  ['Path', c => shortQueryPaths[c.name], 'wide'],
  ['Statements', c => format.count(c.value), 'number'],
];

export function activityView() {
  const statements = new Panel('statements', 'Top statements', 'On this node, since it started. Many rows read per row returned suggest a missing index.');
  const waits = new Panel('waits', 'Lock waits', 'Statements that are blocked right now');
  const jobs = new Panel('jobs', 'Jobs', 'Backups, restores, changes of placement, moves of databases, and builds of indexes and constraints');
  const archive = new Panel('archive', 'Archive', 'The times that a point-in-time restore can reach');
  const shortQueries = new Panel('short-queries', 'Paths of statements', 'On this node, since it started');
  const sessions = new Panel('sessions', 'Sessions', 'Up to 100 clients of all nodes, busy ones first');

  // The value of an option names a section of the response.
  const order = h('select', {'aria-label': 'Order of the statements'},
    h('option', {value: 'statements'}, 'By total time'),
    h('option', {value: 'statements_by_rows_read'}, 'By rows read per row'));
  statements.aside.append(order);

  function update(data) {
    order.onchange = () => update(data);
    statements.showSection(data[order.value],
      empty('No statements yet', 'Statements appear after a client runs them on this node. Those of other roles need ', h('code', 'pg_monitor'), '.'),
      rows => table(statementColumns(Math.max(...rows.map(s => s.total_exec_time)) || 1), rows));
    waits.showSection(data.waits, empty('Nobody is waiting', 'A blocked statement appears here with the session that blocks it.'),
      rows => table(waitColumns(data), rows));
    jobs.showSection(data.jobs, empty('No jobs are running', h('code', 'BACKUP'), ' and ', h('code', 'CREATE INDEX'), ' show their progress here.'),
      rows => table(jobColumns, rows));
    archive.showSection(data.archive, empty('Changes are not archived', 'The setting ', h('code', 'backup.archive'), ' enables point-in-time restores.'),
      rows => table(archiveColumns, rows));
    shortQueries.showSection(data.short_queries, empty('No counters', 'This node has not reported them.'), rows => table(shortQueryColumns, rows));
    sessions.showSection(data.sessions, empty('No clients are connected', 'Connect with psql or any PostgreSQL driver.'),
      rows => table(sessionColumns(data.now), rows));
  }

  return {elements: [statements.element, h('.columns', waits.element, jobs.element), h('.columns', archive.element, shortQueries.element), sessions.element], update};
}
