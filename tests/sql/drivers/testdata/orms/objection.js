// Objection: writes, reads and updates graphs of rows. Prints "ok" at the end.
'use strict';
const assert = require('node:assert');
const knex = require('knex');
const { Model, ref } = require('objection');

class Animal extends Model { static tableName = 'ob_animal'; }

class Person extends Model {
  static tableName = 'ob_person';

  static jsonSchema = { type: 'object', required: ['name'], properties: { name: { type: 'string' }, address: { type: 'object' } } };

  static relationMappings = {
    pets: { relation: Model.HasManyRelation, modelClass: Animal, join: { from: 'ob_person.id', to: 'ob_animal.ownerId' } },
    children: { relation: Model.HasManyRelation, modelClass: Person, join: { from: 'ob_person.id', to: 'ob_person.parentId' } },
  };
}

async function main() {
  const k = knex({ client: 'pg', connection: { host: process.env.PGHOST, port: +process.env.PGPORT, user: process.env.PGUSER, database: process.env.PGDATABASE }, pool: { min: 0 } });
  Model.knex(k);
  await k.schema.createTable('ob_person', (t) => {
    t.increments(); t.string('name').notNullable(); t.jsonb('address');
    t.integer('parentId').references('id').inTable('ob_person').onDelete('CASCADE').index();
  });
  await k.schema.createTable('ob_animal', (t) => {
    t.increments(); t.string('name'); t.integer('ownerId').references('id').inTable('ob_person').onDelete('CASCADE');
    t.enu('kind', ['cat', 'dog'], { useNative: true, enumName: 'ob_kind' });
  });
  await Person.query().insertGraph({
    name: 'ada', address: { city: 'x' }, pets: [{ name: 'tom', kind: 'cat' }],
    children: [{ name: 'bob', pets: [{ name: 'rex', kind: 'dog' }] }],
  });
  for (const graph of ['withGraphFetched', 'withGraphJoined']) {
    const [ada] = await Person.query()[graph]('[pets, children.pets]').where('ob_person.name', 'ada');
    assert.strictEqual(ada.children[0].pets[0].name, 'rex');
  }
  assert.strictEqual(await Person.query().where(ref('address:city').castText(), 'x').resultSize(), 1);
  const [ada] = await Person.query().patch({ 'address:city': 'y' }).where('name', 'ada').returning('*');
  assert.deepStrictEqual(ada.address, { city: 'y' });
  await Person.query().upsertGraph({ id: ada.id, name: 'ada', pets: [{ name: 'tim' }] });
  assert.deepStrictEqual((await Animal.query().orderBy('name')).map((a) => a.name), ['rex', 'tim']);
  const tree = await Person.query().withRecursive('t', (q) => q.select('id').from('ob_person').where('name', 'ada')
    .unionAll((u) => u.select('p.id').from('ob_person as p').join('t', 't.id', 'p.parentId'))).from('t').select('*');
  assert.strictEqual(tree.length, 2);
  assert.deepStrictEqual((await Animal.fetchTableMetadata()).columns.sort(), ['id', 'kind', 'name', 'ownerId']);
  await k.schema.dropTable('ob_animal').dropTable('ob_person').raw('DROP TYPE ob_kind');
  await k.destroy();
}

main().then(() => console.log('ok'), (e) => { console.error(e); process.exit(1); });
