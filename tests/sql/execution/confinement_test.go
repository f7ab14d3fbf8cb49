package execution

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// trackerSchema has 20 tenants. The tens of each ID are the row's tenant. The advice groups labels by their tenant column, and lets
// the other tables follow.
const trackerSchema = `
CREATE TABLE tenant (id bigint PRIMARY KEY, name text);
CREATE TABLE country (code text PRIMARY KEY) WITH (tenant = 'shared');
CREATE TABLE label (id bigint PRIMARY KEY, tenant_id bigint NOT NULL REFERENCES tenant, name text, UNIQUE (tenant_id, name));
CREATE TABLE task (id bigint PRIMARY KEY, tenant_id bigint NOT NULL REFERENCES tenant, title text, blocker bigint REFERENCES task);
CREATE TABLE comment (id bigint PRIMARY KEY, task_id bigint REFERENCES task, body text);
CREATE INDEX ON task (blocker);
INSERT INTO country VALUES ('de'), ('fr');
INSERT INTO tenant SELECT generate_series(1, 20);
INSERT INTO label SELECT 10 * id, id, 'bug' FROM tenant;
INSERT INTO task SELECT 10 * id + g, id FROM tenant, generate_series(0, 2) g;
INSERT INTO comment SELECT id, id FROM task`

func startTracker(t *testing.T, nodes int) session {
	s := session{T: t, node: testcluster.Start(t, nodes).Nodes[nodes-1]}.another()
	s.exec(trackerSchema)
	s.exec("APPLY PLACEMENT ADVICE FOR tenant")
	return s
}

func TestSessionIsConfinedToTenant(t *testing.T) {
	for _, c := range []struct {
		name, setting string
		nodes         int
	}{
		{"one node", "ssmr.direct_execution = on", 1},
		{"six nodes", "ssmr.delegation = always", 6},
	} {
		t.Run(c.name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				s := startTracker(t, c.nodes)
				s.exec("SET " + c.setting)
				testMissingTenantKey(s, c.setting)
				testConfinedReads(s)
				testConfinedWrites(s)
			})
		})
	}
}

func testConfinedReads(s session) {
	s.exec(`CREATE VIEW all_comments AS SELECT id FROM comment;
		CREATE FUNCTION count_tasks() RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER AS 'BEGIN RETURN (SELECT count(*) FROM task); END';
		PREPARE labels AS SELECT count(*) FROM label`)
	s.want("SELECT count_tasks()", "60")
	s.want("EXECUTE labels", "20")
	s.exec("SET ssmr.tenant = '7'; SET row_security = off")
	s.want("SELECT count_tasks()", "3")
	s.want("EXECUTE labels", "1")
	s.want("SELECT id FROM tenant", "7")
	s.want("SELECT id FROM all_comments ORDER BY id", "70,71,72")
	s.want("SELECT count(*) FROM country", "2")
	s.want("SELECT id FROM comment WHERE id = 71", "71")
	s.want("SELECT id FROM comment WHERE id = 81", "")
	s.want("SELECT id FROM task WHERE id IN (71, 81) FOR UPDATE", "71")
	s.want("SELECT count(*) FROM comment c JOIN task t ON t.id = c.task_id, label", "3")
	s.want("SELECT (SELECT max(id) FROM task), EXISTS (SELECT FROM label WHERE tenant_id = 8)", "72 f")
	s.want("SELECT count(*) FROM task WHERE 1 / (id - 80) <= 0", "3") // no condition sees a row of another tenant
	s.want("SELECT count(DISTINCT _partition) FROM comment", "1")
	if plan := s.exec("EXPLAIN ANALYZE SELECT * FROM comment"); !strings.Contains(plan, "Rows Scanned: 3") {
		s.Errorf("a scan read more than its tenant: %s", plan)
	}
	var copied strings.Builder
	if _, err := s.conn.CopyTo(s.Context(), &copied, "COPY label (id) TO STDOUT"); err != nil || copied.String() != "70\n" {
		s.Errorf("COPY TO returned %q and %v, want one label", copied.String(), err)
	}
	s.want("BEGIN; SET LOCAL ssmr.tenant = '8'; SELECT min(id) FROM comment", "80")
	s.want("COMMIT; SELECT min(id) FROM comment", "70")
	s.want("SET ssmr.tenant = '99'; SELECT count(*) FROM comment", "0")
	s.exec("SET ssmr.tenant = 'acme'")
	s.want("SELECT count(*) FROM comment", "22P02")
	s.want("RESET ssmr.tenant; EXECUTE labels", "20")
}

// testMissingTenantKey tries each way to set an empty key, and each way to lift it.
func testMissingTenantKey(s session, setting string) {
	const count = "SELECT count(*) FROM comment"
	s.exec(`CREATE USER web; GRANT SELECT ON comment TO web; ALTER ROLE web SET ssmr.tenant = '';
		CREATE FUNCTION keyless() RETURNS bigint LANGUAGE sql SET ssmr.tenant = '' AS '` + count + `'`)
	c := s.another()
	c.exec("SET " + setting + "; PREPARE comments AS " + count)
	for _, set := range []string{"SET ssmr.tenant = ''", "SELECT set_config('ssmr.tenant', '', false)", "SELECT set_config('SSMR.TENANT', NULL, false)"} {
		c.want("EXECUTE comments", "60")
		c.exec(set)
		for _, query := range []string{count, "EXECUTE comments", "SELECT count(*) FROM tenant WHERE id = 7", "SELECT count(*) FROM task JOIN comment USING (id)"} {
			c.want(query, "0")
		}
		c.want("SELECT count(*) FROM country", "2")
		c.want("DELETE FROM comment RETURNING id", "")
		for _, write := range []string{"INSERT INTO tenant VALUES (99)", "INSERT INTO comment VALUES (1, 70)", "INSERT INTO comment VALUES (1, NULL)", "TRUNCATE comment"} {
			c.want(write, "42501")
		}
		c.want("BEGIN; SET LOCAL ssmr.tenant TO DEFAULT; "+count, "60")
		c.want("COMMIT; "+count, "0")
		c.exec("RESET ssmr.tenant")
	}
	c.want("BEGIN; SELECT set_config('ssmr.tenant', NULL, true); "+count, "0")
	c.want("COMMIT; "+count, "60")
	c.want("SELECT keyless(), ("+count+")", "0 60")
	for _, lift := range []string{"RESET ALL", "DISCARD ALL", "SET ssmr.tenant TO DEFAULT"} {
		c.exec("SET ssmr.tenant = ''")
		c.exec(lift)
		c.want(count, "60")
	}

	withOption := s.connect(func(cfg *pgx.ConnConfig) { cfg.RuntimeParams["options"] = "-c ssmr.tenant=" })
	for _, pooled := range []session{s.as("web"), withOption} {
		pooled.want(count, "0")
		pooled.want("SET LOCAL row_security = off; "+count, "42501") // as pg_dump does
		pooled.want("PREPARE comments AS "+count+"; SET LOCAL ssmr.tenant = '7'; EXECUTE comments", "3")
		pooled.want("EXECUTE comments", "0")
		pooled.exec("DISCARD ALL")
		pooled.want(count, "0")
	}
}

// A NULL key becomes empty, and must not select a tenant whose key is the empty string.
func TestEmptyKeyIsNoTenant(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t)
		s.exec("CREATE TABLE firm (id text PRIMARY KEY) WITH ('placement.group' = 'id'); INSERT INTO firm VALUES (''), ('a')")
		s.want("SELECT set_config('ssmr.tenant', NULL, false); SELECT count(*) FROM firm", "0")
	})
}

func testConfinedWrites(s session) {
	const others = `SELECT (SELECT md5(string_agg(t::text, '' ORDER BY id)) FROM task t WHERE tenant_id <> 7),
		(SELECT md5(string_agg(l::text, '' ORDER BY id)) FROM label l WHERE tenant_id <> 7),
		(SELECT md5(string_agg(c::text, '' ORDER BY c.id)) FROM comment c JOIN task t ON t.id = task_id WHERE tenant_id <> 7)`
	before := s.exec(others)
	s.exec("SET ssmr.tenant = '7'")
	for _, sql := range []string{
		"INSERT INTO tenant VALUES (21)",
		"INSERT INTO label VALUES (1, 8, 'new')",
		"INSERT INTO task VALUES (1, 8)",
		"INSERT INTO comment VALUES (1, 70), (2, 80)",
		"INSERT INTO comment VALUES (1, 80) ON CONFLICT (id) DO UPDATE SET body = 'x'",
		"INSERT INTO comment VALUES (80, 70) ON CONFLICT (id) DO UPDATE SET body = 'x'",
		"INSERT INTO comment VALUES (70, 70) ON CONFLICT (id) DO UPDATE SET task_id = 80",
		"INSERT INTO label VALUES (80, 7, 'x') ON CONFLICT (id) DO UPDATE SET name = 'x'",
		"UPDATE label SET tenant_id = 8, name = 'moved'",
		"UPDATE task SET tenant_id = 8",
		"UPDATE comment SET task_id = 80 WHERE id = 70",
		"WITH moved AS (UPDATE comment SET task_id = 80 RETURNING id) SELECT count(*) FROM moved",
		"WITH added AS (INSERT INTO comment VALUES (1, 80) RETURNING id) SELECT count(*) FROM added",
		"EXPLAIN ANALYZE INSERT INTO comment VALUES (1, 80)",
		"MERGE INTO comment c USING (VALUES (1)) v (id) ON c.id = v.id WHEN NOT MATCHED THEN INSERT VALUES (1, 80)",
		"TRUNCATE comment",
		"CREATE MATERIALIZED VIEW totals AS SELECT count(*) FROM task",
	} {
		s.want(sql, "42501")
	}
	for _, c := range []struct{ table, rows, code string }{
		{"comment (id, task_id)", "1\t70\n2\t80\n", "42501"}, {"label (id, tenant_id)", "1\t8\n", "42501"}, {"comment (id, task_id)", "73\t70\n", ""},
	} {
		err := harness.CopyFrom(s.Context(), s.conn, strings.NewReader(c.rows), "COPY "+c.table+" FROM STDIN")
		if (err == nil) != (c.code == "") || err != nil && !strings.Contains(err.Error(), c.code) {
			s.Errorf("COPY of %q into %s: got %v, want the code %q", c.rows, c.table, err, c.code)
		}
	}
	s.want("WITH u AS (UPDATE task SET title = 'x' RETURNING id) SELECT count(*) FROM u", "3")
	s.exec("UPDATE label SET name = 'renamed'; UPDATE comment SET body = 'x' WHERE id = 80; DELETE FROM comment WHERE id IN (71, 81)")
	s.exec("INSERT INTO comment VALUES (74, NULL); UPDATE comment SET task_id = 71 WHERE id = 70")
	s.exec(`MERGE INTO comment c USING (VALUES (72), (75)) v (id) ON c.id = v.id
		WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (v.id, 70)`)
	s.want("SELECT id FROM comment ORDER BY id", "70,73,74,75")
	s.exec("ALTER TABLE task ADD rank int DEFAULT (random() * 0)::int; ALTER TABLE comment ALTER body TYPE varchar(9)") // rewrites see all rows
	s.want("RESET ssmr.tenant; SELECT count(rank) FROM task", "60")
	s.exec("ALTER TABLE task DROP rank")
	s.want(others, before)
	s.wantConsistent("comment")
}

// TestDeferredParentMustBelongToTenant lets another tenant insert the parent that a confined transaction is still missing.
func TestDeferredParentMustBelongToTenant(t *testing.T) {
	testcluster.Run(t, testDeferredParentMustBelongToTenant)
}

func testDeferredParentMustBelongToTenant(t *testing.T) {
	s := startTracker(t, 3)
	s.exec("ALTER TABLE comment ALTER CONSTRAINT comment_task_id_fkey INITIALLY DEFERRED")
	other := s.another()
	for _, delegation := range []string{"off", "always"} {
		s.exec("SET ssmr.tenant = 7; SET ssmr.delegation = " + delegation)
		for _, write := range []string{"INSERT INTO comment VALUES (1, 999)", "UPDATE comment SET task_id = 999 WHERE id = 70"} {
			s.exec("BEGIN; " + write)
			other.exec("INSERT INTO task VALUES (999, 8)")
			s.want("COMMIT", "42501")
			other.want("SELECT count(*) FROM comment WHERE task_id = 999", "0")
			other.exec("DELETE FROM comment WHERE id = 1; UPDATE comment SET task_id = 70 WHERE id = 70; DELETE FROM task WHERE id = 999")
		}

		// Each row keeps the tenant of the statement that wrote it.
		s.exec(`BEGIN; INSERT INTO comment VALUES (1, 997); INSERT INTO task VALUES (997, 7);
			SET LOCAL ssmr.tenant = 8; INSERT INTO comment VALUES (2, 998); INSERT INTO task VALUES (998, 8); COMMIT`)
		s.want("SELECT id FROM comment WHERE id < 10", "1")
		s.exec("BEGIN; INSERT INTO comment VALUES (3, 996)")
		s.want("COMMIT", "23503")
		other.exec("DELETE FROM comment WHERE id < 10; DELETE FROM task WHERE id > 900")
	}
	other.wantConsistent("comment")
}

// TestConfinementFailsIfRowsHaveNoTenant covers the tables whose rows belong to tenants, although the placement does not show it.
func TestConfinementFailsIfRowsHaveNoTenant(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t)
		s.exec(trackerSchema)
		confined := s.another()
		confined.exec("SET ssmr.tenant = '7'")
		confined.want("SELECT count(*) FROM task", "55000")

		s.exec("APPLY PLACEMENT ADVICE FOR tenant")
		s.exec("CREATE TABLE file (id int PRIMARY KEY, task_id bigint REFERENCES task); CREATE TABLE chunk (file_id int REFERENCES file)")
		s.exec("CREATE MATERIALIZED VIEW totals AS SELECT count(*) FROM task; CREATE MATERIALIZED VIEW codes AS TABLE country")
		s.exec(`CREATE FUNCTION tasks() RETURNS bigint STABLE LANGUAGE sql AS 'SELECT count(*) FROM task'; CREATE MATERIALIZED VIEW called AS SELECT tasks()`)
		s.exec(`CREATE TABLE bill (tenant_id bigint NOT NULL) WITH ('placement.group' = 'tenant_id', 'placement.group_name' = 'tenant')`)
		confined.want("SELECT count(*) FROM bill", "0")
		s.exec("ALTER TABLE bill ALTER tenant_id DROP NOT NULL") // it leaves the placement groups
		for _, table := range []string{"file", "chunk", "totals", "called", "bill"} {
			confined.want("SELECT count(*) FROM "+table, "55000")
		}
		confined.want("SELECT count(*) FROM codes", "2")
		confined.want("REFRESH MATERIALIZED VIEW totals", "42501")
		s.exec("ALTER TABLE file SET (tenant = 'shared')")
		confined.want("SELECT count(*) FROM chunk", "55000")
		s.exec("ALTER TABLE chunk SET (tenant = 'shared')")
		confined.want("SELECT count(*) FROM file, chunk", "0")

		s.exec("CREATE TABLE room (name varchar(1) PRIMARY KEY) WITH ('placement.group' = 'name'); INSERT INTO room VALUES ('a'), ('b')")
		confined.want("SELECT count(*) FROM label", "55000")
		confined.exec("SET ssmr.tenant_group = 'tenant'")
		confined.want("SELECT count(*) FROM room", "55000")
		s.exec("ALTER TABLE room SET (tenant = 'shared')")
		confined.want("SELECT count(*) FROM label, room", "2")
		s.exec("ALTER TABLE room RESET (tenant)")
		s.exec("ALTER TABLE task DROP CONSTRAINT task_tenant_id_fkey, SET ('placement.follow' = 'task_tenant_id_fkey')") // it awaits the key
		confined.want("SELECT count(*) FROM comment", "55000")
		confined.want("SET ssmr.tenant_group = 'room'; SET ssmr.tenant = 'a'; TABLE room", "a")
		confined.want("SET ssmr.tenant = 'ab'; TABLE room", "")

		s.exec(`CREATE SCHEMA acme; CREATE SCHEMA zenith; ALTER SCHEMA acme SET (placement = 'hash'); ALTER SCHEMA zenith SET (placement = 'hash');
			CREATE TABLE acme.note AS SELECT 1 AS id; CREATE TABLE zenith.note AS SELECT 2 AS id`)
		confined.want("SET ssmr.tenant_group = 'schema'; SET ssmr.tenant = 'acme'; TABLE acme.note UNION TABLE zenith.note", "1")
		confined.want("INSERT INTO zenith.note VALUES (3)", "42501")
	})
}

// TestConfinementFailsWithoutForeignKey covers the tables that no foreign key ties to the tenants, or whose storage a user has chosen.
func TestConfinementFailsWithoutForeignKey(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t)
		s.exec(`CREATE TABLE accounts (id int PRIMARY KEY); CREATE TABLE invoices (id int PRIMARY KEY, account_id int NOT NULL REFERENCES accounts);
			CREATE TABLE notes (id int PRIMARY KEY, owner int NOT NULL REFERENCES invoices); CREATE TABLE memos (LIKE notes INCLUDING ALL);
			CREATE TABLE tags (tag_id int PRIMARY KEY); CREATE TABLE synonyms (tag_id int);
			CREATE TABLE invoice_tags (invoice_id int NOT NULL REFERENCES invoices, tag_id int);
			ALTER TABLE memos ADD CONSTRAINT owned FOREIGN KEY (owner) REFERENCES invoices`)
		s.exec("APPLY PLACEMENT ADVICE FOR accounts")
		s.exec(`CREATE TABLE items (invoice_id int); CREATE TABLE parts ("itemId" int); CREATE TABLE notes_new (LIKE notes INCLUDING ALL);
			CREATE TABLE notes_old AS TABLE notes; CREATE TABLE notes_older (LIKE notes_old);
			CREATE TABLE sums AS SELECT sum(id) FROM notes; CREATE TABLE events (subject_type text, subject int);
			CREATE TABLE visits (id int PRIMARY KEY, account int NOT NULL REFERENCES accounts) WITH (placement = 'hash')`)
		s.exec("ALTER TABLE memos DROP CONSTRAINT owned")
		s.exec("ALTER TABLE memos RESET ('placement.follow')")
		confined := s.another()
		confined.exec("SET ssmr.tenant = '7'")
		unplaced := []string{"parts", "items", "notes_new", "notes_old", "notes_older", "memos", "sums", "events", "visits", "tags", "synonyms"}
		for _, table := range unplaced {
			confined.want("SELECT count(*) FROM "+table, "55000")
		}
		confined.exec("CREATE TEMP TABLE draft (LIKE notes, invoice_id int)")
		confined.want("SELECT count(*) FROM draft", "0")
		for _, table := range unplaced {
			query := "SELECT count(*) < 2 FROM " + table
			s.exec("ALTER TABLE " + table + " SET (tenant = 'shared')")
			confined.want(query, "t")
			s.exec("ALTER TABLE " + table + " RESET (tenant)")
			confined.want(query, "55000")
			s.exec("ALTER TABLE " + table + " SET (placement = 'auto')")
			confined.want(query, "55000")
		}
	})
}

func TestSharedTables(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startTracker(t, 3)
		confined := s.another()
		confined.exec("SET ssmr.tenant = '7'")
		s.want("ALTER TABLE country SET (tenant = 'everyone')", "22023")
		s.exec("ALTER TABLE country SET (placement = 'hash'); ALTER TABLE country ALTER code TYPE varchar(2)")
		s.want("SELECT reloptions FROM pg_class WHERE relname = 'country'", "{placement=hash,tenant=shared}")
		confined.want("SELECT count(*) FROM country", "2")

		s.exec("CREATE TABLE copy (LIKE country INCLUDING ALL)")
		confined.want("TABLE copy", "55000")

		s.exec(`CREATE TABLE rate (day int) PARTITION BY RANGE (day) WITH (tenant = 'shared');
			CREATE TABLE rate_1 PARTITION OF rate DEFAULT; INSERT INTO rate VALUES (1)`)
		confined.want("TABLE rate", "1")

		s.exec("CREATE TABLE news (id int PRIMARY KEY, tenant_id bigint NOT NULL REFERENCES tenant) WITH (tenant = 'shared'); INSERT INTO news VALUES (1, 8)")
		s.exec("APPLY PLACEMENT ADVICE FOR tenant")
		s.want("SELECT count(*) FROM pg_class WHERE relname = 'news' AND reloptions::text LIKE '%placement%'", "1")
		confined.want("INSERT INTO news SELECT 2, 8 FROM tenant; SELECT id FROM news ORDER BY id", "1,2")
		s.exec("ALTER TABLE news RESET (tenant)")
		confined.want("SELECT id FROM news", "")

		s.exec(`CREATE TABLE mention (task_id bigint NOT NULL REFERENCES task) PARTITION BY RANGE (task_id) WITH (tenant = 'shared');
			CREATE TABLE mention_1 PARTITION OF mention DEFAULT`)
		s.exec("ALTER TABLE mention SET ('placement.follow' = 'mention_task_id_fkey')")
		confined.want("INSERT INTO mention SELECT 80 FROM tenant; UPDATE mention SET task_id = 90 FROM tenant; TABLE mention", "90")
	})
}

func TestNewSchemaIsNotShared(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t)
		s.exec("CREATE SCHEMA acme; CREATE TABLE acme.note (id int PRIMARY KEY)")
		s.exec("ALTER SCHEMA acme SET (placement = 'hash')")
		s.exec("CREATE SCHEMA zenith; CREATE TABLE zenith.note (id int PRIMARY KEY); INSERT INTO zenith.note VALUES (1)")
		s.exec("SET ssmr.tenant = 'acme'")
		s.want("TABLE zenith.note", "55000")
		s.want("DELETE FROM zenith.note", "55000")
	})
}

// A row without a parent stays in its placement group when it is given to another tenant.
func TestHandedOverRowIsInvisible(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startTracker(t, 3)
		s.exec(`CREATE TABLE note (id int PRIMARY KEY, task_id bigint REFERENCES task, owner int REFERENCES tenant)
			WITH ('placement.follow' = 'note_task_id_fkey')`)
		confined := s.another()
		confined.exec("SET ssmr.tenant = '7'; INSERT INTO note VALUES (1, NULL, 7), (2, NULL, 7), (3, NULL, NULL), (4, 70, 8)")
		s.exec("UPDATE note SET owner = 8 WHERE id = 2")
		confined.want("SELECT id FROM note ORDER BY id", "1,3,4")
		confined.want("DELETE FROM note WHERE id = 2 RETURNING id", "")
		confined.want("INSERT INTO note VALUES (2) ON CONFLICT (id) DO UPDATE SET owner = 7", "42501")
	})
}

func TestStatementCannotSetItsOwnTenant(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startTracker(t, 1)
		s.exec(`CREATE FUNCTION set_tenant(bigint) RETURNS text LANGUAGE sql AS $$SELECT set_config('ssmr.tenant', $1::text, true)$$;
			CREATE FUNCTION tasks_of(bigint) RETURNS bigint LANGUAGE plpgsql AS $$
				BEGIN PERFORM set_tenant($1); RETURN (SELECT count(*) FROM task); END $$;
			CREATE FUNCTION count_tasks() RETURNS SETOF bigint LANGUAGE plpgsql AS $$BEGIN RETURN QUERY SELECT count(*) FROM task; END $$;
			PREPARE named AS SELECT set_config($1, '7', true), id FROM task`)
		s.want("SELECT sum(tasks_of(id)) FROM tenant", "60")
		for _, sql := range []string{
			"WITH s AS (SELECT set_tenant(7)) UPDATE task SET title = 'x' FROM s",
			"SELECT id FROM tasks_of(7), task",
			"EXECUTE named ('ssmr.tenant')",
			"SELECT set_config('ssmr.tenant', id::text, true), (SELECT count(*) FROM task) FROM tenant WHERE id = 7",
			"SELECT set_config('ssmr.tenant', '7', true), id FROM task",
			"WITH s AS (SELECT set_config('SSMR.tenant', '7', true)) SELECT id FROM s, comment",
			"WITH s AS (SELECT set_config('ssmr.tenant', id::text, true) FROM tenant WHERE id = 7) SELECT id FROM s, task",
			"DELETE FROM comment WHERE set_config('ssmr.tenant', '7', true) = '7'",
			"WITH s AS (SELECT set_tenant(id) FROM tenant WHERE id = 7) SELECT id FROM s, task",
			"WITH s AS (SELECT set_tenant(tenant_id) FROM task WHERE id = 71) SELECT id FROM s, task",
			"WITH s AS (SELECT set_tenant(id) FROM tenant WHERE id = 7) UPDATE task SET title = 'x' FROM s",
			"SELECT task.id FROM (VALUES (7), (7)) v (k), task WHERE set_tenant(k) = '7'",
			"SELECT set_config('ssmr.tenant', tenant.id::text, true), task.id FROM tenant, task WHERE tenant.id = 7",
			"SELECT set_tenant(id), (SELECT count(*) FROM task) FROM tenant WHERE id = 7",
		} {
			s.want(sql, "0A000")
		}
		s.want("SELECT set_tenant(t.id) FROM tenant t JOIN task ON task.tenant_id = t.id WHERE task.id = 71", "7")
		s.want("SELECT set_config('ssmr.tenant', '7', true), count_tasks()", "7 3")
		s.exec("ALTER FUNCTION tasks_of SET ssmr.tenant = ''")
		s.want("SELECT sum(tasks_of(a.id)) FROM tenant a JOIN tenant b USING (id)", "60")
		s.want("SELECT set_config('ssmr.tenant', '8', false), count(*) FROM country", "8 2")
		s.exec("RESET ssmr.tenant")
		s.want("SELECT set_config('ssmr.tenant', tenant_id::text, false) FROM task WHERE id = 71", "7")
		s.want("SELECT count(*) FROM comment", "3")
	})
}
