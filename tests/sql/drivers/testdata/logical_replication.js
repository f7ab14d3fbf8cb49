// Consumes a publication with pg-logical-replication, and checks that a second subscription continues after the first.
const assert = require('node:assert');
const { Client } = require('pg');
const { LogicalReplicationService, PgoutputPlugin } = require('pg-logical-replication');

// receive returns the changes of the next transaction, which the service acknowledges by itself.
async function receive() {
  const service = new LogicalReplicationService({});
  const changes = [];
  await new Promise((resolve, reject) => {
    service.on('error', reject);
    service.on('data', (lsn, message) => {
      if (message.tag === 'commit') setImmediate(resolve);
      else if (['insert', 'update', 'delete'].includes(message.tag)) changes.push([message.tag, { ...(message.new ?? message.key) }]);
    });
    service.subscribe(new PgoutputPlugin({ protoVersion: 1, publicationNames: ['streamed'] }), 'streamed').catch(reject);
  });
  await service.stop();
  return changes;
}

async function main() {
  const client = new Client();
  await client.connect();
  const released = async () => {
    while ((await client.query("SELECT active FROM pg_replication_slots WHERE slot_name = 'streamed'")).rows[0].active);
  };
  await client.query('CREATE TABLE streamed (id int PRIMARY KEY, tags text[], body jsonb); CREATE PUBLICATION streamed FOR TABLE streamed');
  await client.query("SELECT * FROM pg_create_logical_replication_slot('streamed', 'pgoutput')");

  await client.query(`INSERT INTO streamed VALUES (1, '{a,b}', '{"n": 1}'), (2, NULL, NULL)`);
  assert.deepStrictEqual(await receive(), [
    ['insert', { id: 1, tags: ['a', 'b'], body: { n: 1 } }],
    ['insert', { id: 2, tags: null, body: null }],
  ]);
  await released();
  await client.query("DELETE FROM streamed WHERE id = 1; UPDATE streamed SET tags = '{}'");
  assert.deepStrictEqual((await receive()).map(([tag, row]) => [tag, row.id]), [['delete', 1], ['update', 2]]);
  await released();

  await client.query("SELECT pg_drop_replication_slot('streamed')");
  await client.query('DROP PUBLICATION streamed; DROP TABLE streamed');
  await client.end();
  console.log('ok');
}

main().catch((e) => {
  console.error(e);
  process.exit(1);
});
