// postgres.js, which asks the catalog for the types of arrays and pipelines all it can. Prints "ok" at the end.
'use strict';
const assert = require('node:assert');
const postgres = require('postgres');

async function main() {
  const sql = postgres({ onnotice() {}, max: 3 });
  await sql.begin((t) => [
    t`CREATE TYPE pj_mood AS ENUM ('sad', 'ok')`,
    t`CREATE TABLE pj_user (id serial PRIMARY KEY, name text UNIQUE, mood pj_mood DEFAULT 'ok', tags text[], data jsonb, at timestamptz)`,
  ]);
  const ada = { name: 'ada', tags: ['a', 'b c'], data: { a: [1] }, at: new Date(1e12) };
  assert.deepStrictEqual([...await sql`INSERT INTO pj_user ${sql(ada)} RETURNING *`], [{ id: 1, mood: 'ok', ...ada }]);
  await Promise.all([...Array(20).keys()].map((i) => sql`INSERT INTO pj_user (name) VALUES (${'u' + i})`));
  await sql.begin(async (t) => {
    await assert.rejects(t.savepoint((s) => s`INSERT INTO pj_user (name) VALUES ('ada')`), { code: '23505', constraint_name: 'pj_user_name_key' });
    assert.strictEqual((await t`DELETE FROM pj_user WHERE name IN ${t(['u0', 'u1'])}`).count, 2);
  });
  const sizes = [];
  for await (const rows of sql`SELECT id FROM pj_user`.cursor(8)) sizes.push(rows.length);
  assert.deepStrictEqual(sizes, [8, 8, 3]);
  let copied = '';
  for await (const chunk of await sql`COPY (SELECT name FROM pj_user WHERE id = 1) TO STDOUT`.readable()) copied += chunk;
  assert.strictEqual(copied, 'ada\n');
  assert.deepStrictEqual((await sql`SELECT name FROM pj_user WHERE id = ${1}`.describe()).types, [23]);
  assert.strictEqual(await new Promise((heard) => sql.listen('pj', heard, () => sql.notify('pj', 'hello'))), 'hello');
  assert.deepStrictEqual([...await sql`SELECT column_name, udt_name FROM information_schema.columns
    WHERE table_name = ${'pj_user'} AND column_default IS NOT NULL ORDER BY ordinal_position`.values()], [['id', 'int4'], ['mood', 'pj_mood']]);
  await sql`DROP TABLE pj_user; DROP TYPE pj_mood`.simple();
  await sql.end();
}

main().then(() => console.log('ok'), (e) => { console.error(e); process.exit(1); });
