// Kysely: migrates behind an advisory lock, writes, reads, and asks the catalog. Prints "ok" at the end.
'use strict';
const assert = require('node:assert');
const { Kysely, PostgresDialect, Migrator } = require('kysely');
const { jsonArrayFrom } = require('kysely/helpers/postgres');
const { Pool } = require('pg');

const migrations = {
  async up(db) {
    await db.schema.createTable('ky_user').addColumn('id', 'serial', (c) => c.primaryKey())
      .addColumn('name', 'varchar(30)', (c) => c.notNull().unique()).execute();
    await db.schema.createTable('ky_post').addColumn('id', 'serial', (c) => c.primaryKey()).addColumn('title', 'text')
      .addColumn('user_id', 'integer', (c) => c.references('ky_user.id').onDelete('cascade')).execute();
    await db.schema.createIndex('ky_title').on('ky_post').column('title').execute();
  },
  async down(db) {
    await db.schema.dropTable('ky_post').execute();
    await db.schema.dropTable('ky_user').execute();
  },
};

async function main() {
  const db = new Kysely({ dialect: new PostgresDialect({ pool: new Pool() }) });
  const migrator = () => new Migrator({ db, provider: { getMigrations: async () => ({ first: migrations }) } });
  const both = await Promise.all([migrator().migrateToLatest(), migrator().migrateToLatest()]); // one waits for the other
  both.forEach((r) => assert.ifError(r.error));
  assert.strictEqual(both[0].results.length + both[1].results.length, 1);
  const user = await db.insertInto('ky_user').values({ name: 'ada' }).returningAll().executeTakeFirst();
  await db.insertInto('ky_post').values([{ title: 'a', user_id: user.id }, { title: 'b', user_id: user.id }]).execute();
  const rows = await db.selectFrom('ky_user as u').select((e) => ['u.name',
    jsonArrayFrom(e.selectFrom('ky_post as p').select(['p.title']).whereRef('p.user_id', '=', 'u.id').orderBy('p.title')).as('posts')]).execute();
  assert.deepStrictEqual(rows, [{ name: 'ada', posts: [{ title: 'a' }, { title: 'b' }] }]);
  const tables = (await db.introspection.getTables()).filter((t) => t.name.startsWith('ky_'));
  assert.deepStrictEqual(tables.map((t) => [t.name, t.columns.map((c) => c.name)]), [['ky_post', ['id', 'title', 'user_id']], ['ky_user', ['id', 'name']]]);
  assert.ifError((await migrator().migrateDown()).error);
  await db.destroy();
}

main().then(() => console.log('ok'), (e) => { console.error(e); process.exit(1); });
