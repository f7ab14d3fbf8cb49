// Knex: migrates, writes, reads, asks the catalog, and takes its migrations back. Prints "ok" at the end.
'use strict';
const assert = require('node:assert');
const knex = require('knex');

const migrations = {
  first: {
    async up(k) {
      await k.schema.createTable('kx_user', (t) => { t.increments(); t.string('name').notNullable().unique(); t.timestamps(true, true); });
      await k.schema.createTable('kx_post', (t) => {
        t.bigIncrements(); t.text('title').index(); t.jsonb('data'); t.uuid('u');
        t.integer('user_id').unsigned().references('id').inTable('kx_user').onDelete('CASCADE');
      });
    },
    async down(k) { await k.schema.dropTable('kx_post'); await k.schema.dropTable('kx_user'); },
  },
  second: {
    up: (k) => k.schema.alterTable('kx_post', (t) => { t.decimal('price', 8, 2).defaultTo(1); t.unique(['user_id', 'title']); }),
    down: (k) => k.schema.alterTable('kx_post', (t) => { t.dropUnique(['user_id', 'title']); t.dropColumn('price'); }),
  },
};

async function main() {
  const k = knex({ client: 'pg', connection: { host: process.env.PGHOST, port: +process.env.PGPORT, user: process.env.PGUSER, database: process.env.PGDATABASE }, pool: { min: 0 } });
  const migrationSource = { getMigrations: async () => Object.keys(migrations), getMigrationName: (m) => m, getMigration: async (m) => migrations[m] };
  await k.migrate.latest({ migrationSource });
  const [user] = await k('kx_user').insert({ name: 'ada' }).returning('id');
  await k('kx_post').insert([{ title: 'a', user_id: user.id, data: { a: 1 } }, { title: 'b', user_id: user.id }]);
  assert.deepStrictEqual(await k('kx_user as u').join('kx_post as p', 'p.user_id', 'u.id').select('u.name', 'p.title', 'p.data', 'p.price').orderBy('p.title'),
    [{ name: 'ada', title: 'a', data: { a: 1 }, price: '1.00' }, { name: 'ada', title: 'b', data: null, price: '1.00' }]);
  assert.deepStrictEqual(await k('kx_user').insert({ name: 'ada' }).onConflict('name').merge().returning('name'), [{ name: 'ada' }]);
  assert.deepStrictEqual([await k.schema.hasTable('kx_user'), await k.schema.hasColumn('kx_post', 'price'), await k.schema.hasColumn('kx_post', 'x')], [true, true, false]);
  assert.deepStrictEqual(Object.keys(await k('kx_post').columnInfo()).sort(), ['data', 'id', 'price', 'title', 'u', 'user_id']);
  assert.strictEqual((await k.transaction((t) => t('kx_user').forUpdate().where({ name: 'ada' }))).length, 1);
  await k.migrate.rollback({ migrationSource }, true);
  assert.strictEqual(await k.schema.hasTable('kx_post'), false);
  await k.destroy();
}

main().then(() => console.log('ok'), (e) => { console.error(e); process.exit(1); });
