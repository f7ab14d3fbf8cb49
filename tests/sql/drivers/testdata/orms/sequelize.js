// Sequelize: makes its tables, compares them with its models, writes and reads over associations. Prints "ok" at the end.
'use strict';
const assert = require('node:assert');
const { Sequelize, DataTypes, Op, UniqueConstraintError } = require('sequelize');

async function main() {
  const s = new Sequelize(process.env.PGDATABASE, process.env.PGUSER, '', { dialect: 'postgres', host: process.env.PGHOST, port: +process.env.PGPORT, logging: false });
  const User = s.define('sq_user', { name: { type: DataTypes.STRING, unique: true, allowNull: false }, age: { type: DataTypes.INTEGER, defaultValue: 3 }, data: DataTypes.JSONB });
  const Post = s.define('sq_post', { title: DataTypes.TEXT }, { indexes: [{ fields: ['title'] }] });
  const Tag = s.define('sq_tag', { label: { type: DataTypes.STRING, unique: true } });
  User.hasMany(Post, { onDelete: 'CASCADE' });
  Post.belongsTo(User);
  Post.belongsToMany(Tag, { through: 'sq_post_tag' });
  Tag.belongsToMany(Post, { through: 'sq_post_tag' });
  await s.sync({ force: true });
  await User.create({ name: 'ada', data: { a: 1 }, sq_posts: [{ title: 'p', sq_tags: [{ label: 'x' }] }, { title: 'q' }] }, { include: [{ model: Post, include: [Tag] }] });
  const [ada] = await User.findAll({ include: [{ model: Post, include: [Tag] }], where: { name: { [Op.iLike]: 'A%' } }, order: [[Post, 'title', 'DESC']] });
  assert.deepStrictEqual(ada.sq_posts.map((p) => [p.title, p.sq_tags.length]), [['q', 0], ['p', 1]]);
  assert.strictEqual((await User.findAndCountAll({ include: [{ model: Post, required: true }], limit: 1, distinct: true })).count, 1);
  await assert.rejects(User.create({ name: 'ada' }), UniqueConstraintError);
  assert.strictEqual((await Tag.upsert({ label: 'z' }))[0].label, 'z');
  assert.strictEqual(await s.transaction(async (transaction) => {
    await User.update({ age: 4 }, { where: { name: 'ada' }, transaction });
    return (await User.findOne({ lock: true, transaction })).age;
  }), 4);
  const q = s.getQueryInterface();
  assert.deepStrictEqual(Object.keys(await q.describeTable('sq_posts')).sort(), ['createdAt', 'id', 'sqUserId', 'title', 'updatedAt']);
  assert.deepStrictEqual((await q.showIndex('sq_users')).map((i) => [i.primary, i.unique]).sort(), [[false, true], [true, true]]);
  assert.strictEqual((await q.getForeignKeyReferencesForTable('sq_posts')).length, 1);
  await q.addColumn('sq_posts', 'n', { type: DataTypes.INTEGER });
  await q.renameColumn('sq_posts', 'n', 'm');
  await q.removeColumn('sq_posts', 'm');
  await s.drop();
  await s.close();
}

main().then(() => console.log('ok'), (e) => { console.error(e, e.sql); process.exit(1); });
