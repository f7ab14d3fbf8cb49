// Keeps a copy with pg-logical-replication. Each transaction is stored together with its end position, so a change that arrives
// twice, or whose row is missing, is an error. consumers_test.go describes the arguments and the output.
const assert = require('node:assert');
const { Client } = require('pg');
const { LogicalReplicationService, PgoutputPlugin } = require('pg-logical-replication');

const [slot, sourceAddress, copyAddress, database, pauseNote] = process.argv.slice(2);
const config = (address) => ({ connectionString: `postgres://postgres@${address}/${database}` });

async function connect(options) {
  const client = new Client(options);
  await client.connect();
  return client;
}

// copyTables creates the slot, copies its snapshot and returns its position.
async function copyTables(copy) {
  const exporter = await connect({ ...config(sourceAddress), replication: 'database' });
  const [created] = (await exporter.query(`CREATE_REPLICATION_SLOT ${slot} LOGICAL pgoutput (SNAPSHOT 'export')`)).rows;
  const source = await connect(config(sourceAddress));
  await source.query(`BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT '${created.snapshot_name}'`);
  await copy.query('BEGIN');
  for (const { tablename } of (await source.query("SELECT tablename FROM pg_publication_tables WHERE pubname = 'p'")).rows) {
    const { rows } = await source.query(`SELECT * FROM ${tablename}`);
    await copy.query(`INSERT INTO ${tablename} SELECT * FROM json_populate_recordset(NULL::${tablename}, $1)`, [JSON.stringify(rows)]);
  }
  await copy.query('INSERT INTO progress (last_commit) VALUES ($1)', [created.consistent_point]);
  await copy.query('COMMIT');
  await Promise.all([source.end(), exporter.end()]);
  return created.consistent_point;
}

async function apply(copy, message) {
  const table = message.relation.name;
  if (message.tag !== 'insert') {
    const { rowCount } = await copy.query(`DELETE FROM ${table} WHERE id = $1`, [(message.key ?? message.new).id]);
    assert.strictEqual(rowCount, 1, `the copy lacks the row of ${message.tag} in ${table}`);
  }
  if (message.tag !== 'delete') {
    await copy.query(`INSERT INTO ${table} SELECT * FROM json_populate_record(NULL::${table}, $1)`, [JSON.stringify(message.new)]);
  }
}

async function main() {
  const copy = await connect(config(copyAddress));
  await copy.query(`SET search_path = ${slot}`);
  const stored = (await copy.query('SELECT last_commit FROM progress FOR UPDATE')).rows[0]?.last_commit;
  const start = stored ?? (await copyTables(copy));

  const service = new LogicalReplicationService(config(sourceAddress), {
    acknowledge: { auto: false, timeoutSeconds: 0 },
    flowControl: { enabled: true },
  });
  service.on('start', () => console.log('streaming'));
  service.on('error', fail);
  service.on('heartbeat', (lsn, time, replyDue) => replyDue && service.acknowledge(start));
  service.on('data', async (lsn, message) => {
    if (message.tag === 'begin') {
      await copy.query('BEGIN');
    } else if (message.tag === 'commit') {
      await copy.query('UPDATE progress SET last_commit = $1', [message.commitEndLsn]);
      await copy.query('COMMIT');
      await service.acknowledge(lsn);
    } else if (message.tag !== 'relation') {
      await apply(copy, message);
      if (message.new?.note === pauseNote) {
        console.log('paused');
        await new Promise(() => {});
      }
    }
  });
  for (;;) {
    try {
      return await service.subscribe(new PgoutputPlugin({ protoVersion: 1, publicationNames: ['p'] }), slot, start);
    } catch (e) {
      if (e.code !== '55006') throw e; // the previous process still holds the slot
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }
}

function fail(e) {
  console.error(e);
  process.exit(1);
}

main().catch(fail);
