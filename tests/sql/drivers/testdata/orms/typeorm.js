// TypeORM: makes its tables, finds that nothing is to be changed, writes and reads over relations. Prints "ok" at the end.
'use strict';
require('reflect-metadata');
const assert = require('node:assert');
const { DataSource, EntitySchema } = require('typeorm');

const User = new EntitySchema({
  name: 'User', tableName: 'to_user',
  columns: { id: { type: Number, primary: true, generated: true }, name: { type: String, unique: true }, made: { type: 'timestamptz', createDate: true } },
  relations: { posts: { type: 'one-to-many', target: 'Post', inverseSide: 'user', cascade: true } },
});
const Post = new EntitySchema({
  name: 'Post', tableName: 'to_post',
  columns: {
    id: { type: 'uuid', primary: true, generated: 'uuid' }, title: { type: 'varchar', length: 40, nullable: true },
    data: { type: 'jsonb', nullable: true }, price: { type: 'numeric', precision: 8, scale: 2, nullable: true },
  },
  indices: [{ columns: ['title'] }],
  relations: {
    user: { type: 'many-to-one', target: 'User', inverseSide: 'posts', onDelete: 'CASCADE' },
    tags: { type: 'many-to-many', target: 'Tag', joinTable: true, cascade: true },
  },
});
const Tag = new EntitySchema({ name: 'Tag', tableName: 'to_tag', columns: { id: { type: Number, primary: true, generated: true }, label: { type: String } }, uniques: [{ columns: ['label'] }] });

async function main() {
  const d = await new DataSource({
    type: 'postgres', host: process.env.PGHOST, port: +process.env.PGPORT, username: process.env.PGUSER, database: process.env.PGDATABASE, entities: [User, Post, Tag],
    uuidExtension: 'pgcrypto',
  }).initialize();
  await d.synchronize();
  assert.deepStrictEqual((await d.driver.createSchemaBuilder().log()).upQueries.map((q) => q.query), []);
  await d.getRepository('User').save({ name: 'ada', posts: [{ title: 'a', tags: [{ label: 'x' }] }, { title: 'b' }] });
  const [ada] = await d.getRepository('User').find({ relations: { posts: { tags: true } }, order: { posts: { title: 'ASC' } }, take: 1 });
  assert.deepStrictEqual(ada.posts.map((p) => [p.title, p.price, p.tags.length]), [['a', null, 1], ['b', null, 0]]);
  const [posts, count] = await d.getRepository('Post').createQueryBuilder('p').leftJoinAndSelect('p.user', 'u').where('u.name = :n', { n: 'ada' }).orderBy('p.title').getManyAndCount();
  assert.deepStrictEqual([posts.length, count], [2, 2]);
  await d.getRepository('Tag').upsert({ label: 'x' }, ['label']);
  await d.transaction((m) => m.delete('User', { name: 'ada' }));
  assert.strictEqual(await d.getRepository('Post').count(), 0);
  for (const name of ['to_post_tags_to_tag', 'to_post', 'to_tag', 'to_user']) {
    await d.query(`DROP TABLE "${name}"`);
  }
  await d.destroy();
}

main().then(() => console.log('ok'), (e) => { console.error(e, e.query); process.exit(1); });
