// MikroORM: makes its tables, finds that they are as they should be, writes, reads and locks. Prints "ok" at the end.
'use strict';
const assert = require('node:assert');
const { MikroORM, EntitySchema, LockMode } = require('@mikro-orm/postgresql');

const Author = new EntitySchema({ name: 'MikroAuthor', properties: {
  id: { type: 'number', primary: true }, name: { type: 'string', length: 100 }, email: { type: 'string', unique: true }, born: { type: 'date', nullable: true },
  tags: { type: 'string[]', nullable: true }, meta: { type: 'json', nullable: true }, kind: { enum: true, items: ['a', 'b'], nativeEnumName: 'mikro_kind', default: 'a' },
  books: { kind: '1:m', entity: () => 'MikroBook', mappedBy: 'author' },
} });
const Book = new EntitySchema({ name: 'MikroBook', properties: {
  id: { type: 'uuid', primary: true, defaultRaw: 'gen_random_uuid()' }, title: { type: 'text' }, price: { type: 'decimal', precision: 10, scale: 2, default: 0 },
  author: { kind: 'm:1', entity: () => 'MikroAuthor', deleteRule: 'cascade' }, tags: { kind: 'm:n', entity: () => 'MikroTag' },
}, indexes: [{ properties: ['title', 'author'] }] });
const Tag = new EntitySchema({ name: 'MikroTag', properties: { id: { type: 'bigint', primary: true }, name: { type: 'string' } } });

async function main() {
  const orm = await MikroORM.init({
    entities: [Author, Book, Tag], host: process.env.PGHOST, port: +process.env.PGPORT, user: process.env.PGUSER, dbName: 'mikro', allowGlobalContext: true,
  });
  const schema = orm.getSchemaGenerator();
  await schema.ensureDatabase();
  await schema.createSchema();
  assert.strictEqual(await schema.getUpdateSchemaSQL({ dropTables: false }), '');
  const em = orm.em.fork();
  const ada = em.create('MikroAuthor', { name: 'ada', email: 'a@b.c', tags: ['x', 'y'], meta: { k: 1 }, born: '1815-12-10', kind: 'b' });
  em.create('MikroBook', { title: 'one', price: '3.50', author: ada }).tags.add(em.create('MikroTag', { name: 'g' }));
  em.create('MikroBook', { title: 'two', author: ada });
  await em.flush();
  const [book, ...more] = await orm.em.fork().find('MikroBook', { author: { name: { $like: 'a%' } }, tags: { name: 'g' } }, { populate: ['author', 'tags'] });
  assert.deepStrictEqual([book.author.name, book.price, more.length], ['ada', '3.50', 0]);
  await orm.em.fork().upsert('MikroAuthor', { email: 'a@b.c', name: 'eve' });
  await orm.em.fork().transactional(async (e) => {
    (await e.findOneOrFail('MikroAuthor', { email: 'a@b.c' }, { lockMode: LockMode.PESSIMISTIC_WRITE })).tags = ['z'];
  });
  const [found, count] = await orm.em.fork().findAndCount('MikroAuthor', { meta: { k: 1 }, books: { title: { $ne: null } } }, { limit: 1 });
  assert.deepStrictEqual([found[0].name, found[0].tags, count], ['eve', ['z'], 1]);
  await orm.em.getConnection().execute('alter table "mikro_author" add column "extra" int null');
  assert.match(await schema.getUpdateSchemaSQL({ dropTables: false }), /drop column "extra"/);
  await schema.updateSchema({ dropTables: false });
  await schema.dropSchema();
  await orm.close(true);
  console.log('ok');
}

main().catch((err) => { console.error(err); process.exit(1); });
