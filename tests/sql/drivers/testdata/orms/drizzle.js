// Drizzle: migrates from files, writes, and reads over relations. Prints "ok" at the end.
'use strict';
const assert = require('node:assert');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { drizzle } = require('drizzle-orm/node-postgres');
const { migrate } = require('drizzle-orm/node-postgres/migrator');
const { pgTable, serial, text, integer, jsonb, timestamp } = require('drizzle-orm/pg-core');
const { eq, relations, sql } = require('drizzle-orm');
const { Pool } = require('pg');

const migration = `CREATE TABLE IF NOT EXISTS "dz_user" ("id" serial PRIMARY KEY NOT NULL, "name" text NOT NULL, "made" timestamp DEFAULT now(),
  CONSTRAINT "dz_user_name_unique" UNIQUE("name"));
--> statement-breakpoint
CREATE TABLE "dz_post" ("id" serial PRIMARY KEY NOT NULL, "title" text, "data" jsonb, "user_id" integer);
--> statement-breakpoint
ALTER TABLE "dz_post" ADD CONSTRAINT "dz_post_user_id_dz_user_id_fk" FOREIGN KEY ("user_id") REFERENCES "public"."dz_user"("id") ON DELETE no action ON UPDATE no action;
--> statement-breakpoint
CREATE INDEX "dz_title" ON "dz_post" USING btree ("title");`;

const user = pgTable('dz_user', { id: serial('id').primaryKey(), name: text('name').notNull().unique(), made: timestamp('made').defaultNow() });
const post = pgTable('dz_post', { id: serial('id').primaryKey(), title: text('title'), data: jsonb('data'), userId: integer('user_id').references(() => user.id) });
const schema = {
  user, post, ofUser: relations(user, ({ many }) => ({ posts: many(post) })),
  ofPost: relations(post, ({ one }) => ({ user: one(user, { fields: [post.userId], references: [user.id] }) })),
};

async function main() {
  const migrationsFolder = fs.mkdtempSync(path.join(os.tmpdir(), 'drizzle-'));
  fs.mkdirSync(path.join(migrationsFolder, 'meta'));
  fs.writeFileSync(path.join(migrationsFolder, 'meta', '_journal.json'),
    JSON.stringify({ version: '7', dialect: 'postgresql', entries: [{ idx: 0, version: '7', when: 1700000000000, tag: '0000_first', breakpoints: true }] }));
  fs.writeFileSync(path.join(migrationsFolder, '0000_first.sql'), migration);
  const pool = new Pool();
  const db = drizzle(pool, { schema });
  await migrate(db, { migrationsFolder });
  await migrate(db, { migrationsFolder }); // nothing is left to do
  fs.rmSync(migrationsFolder, { recursive: true });
  const [ada] = await db.insert(user).values({ name: 'ada' }).onConflictDoUpdate({ target: user.name, set: { name: 'ada' } }).returning();
  await db.insert(post).values([{ title: 'a', userId: ada.id, data: { a: 1 } }, { title: 'b', userId: ada.id }]);
  assert.strictEqual((await db.select().from(user).leftJoin(post, eq(post.userId, user.id))).length, 2);
  const found = await db.query.user.findMany({ with: { posts: { with: { user: true } } } });
  assert.deepStrictEqual(found[0].posts.map((p) => [p.title, p.data, p.user.name]).sort(), [['a', { a: 1 }, 'ada'], ['b', null, 'ada']]);
  await db.transaction((t) => t.update(post).set({ title: sql`${post.title} || 'x'` }));
  const keys = await db.execute(sql`SELECT constraint_type FROM information_schema.table_constraints
    WHERE table_name = ${'dz_post'} AND constraint_type <> 'CHECK' ORDER BY 1`);
  assert.deepStrictEqual(keys.rows.map((r) => r.constraint_type), ['FOREIGN KEY', 'PRIMARY KEY']);
  await db.execute(sql`DROP TABLE dz_post, dz_user`);
  await db.execute(sql`DROP SCHEMA drizzle CASCADE`);
  await pool.end();
}

main().then(() => console.log('ok'), (e) => { console.error(e); process.exit(1); });
