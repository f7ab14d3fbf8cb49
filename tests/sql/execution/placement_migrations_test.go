package execution

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// withNotices opens another session, which appends the messages of its notices to list.
func (s session) withNotices(list *[]string) session {
	return s.connect(func(cfg *pgx.ConnConfig) {
		cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { *list = append(*list, n.Message) }
	})
}

// checkTables fails the test if ssmr.check_table finds a problem in a table of the current schema.
func (s session) checkTables() {
	s.Helper()
	s.checkTablesExcept("")
}

// checkTablesExcept is like checkTables, but ignores the problems that match a LIKE pattern.
func (s session) checkTablesExcept(pattern string) {
	s.Helper()
	for table := range strings.SplitSeq(s.exec("SELECT tablename FROM pg_tables WHERE schemaname = current_schema()"), ",") {
		s.want("SELECT * FROM ssmr.check_table('"+table+"') p WHERE p::text NOT LIKE '"+pattern+"'", "")
	}
}

var placementClause = regexp.MustCompile(`WITH \(.*\)`)

const migrationSchema = `
	CREATE TABLE kind (id int PRIMARY KEY, name text) WITH (placement = 'replicated');
	CREATE TABLE org (id int PRIMARY KEY, name text) WITH ('placement.group' = 'id', 'placement.group_name' = 'orgs');
	CREATE TABLE label (id int PRIMARY KEY, org int NOT NULL CONSTRAINT label_org REFERENCES org, name text, UNIQUE (org, name))
		WITH ('placement.group' = 'org', 'placement.group_name' = 'orgs');
	CREATE TABLE item (id int PRIMARY KEY, org int NOT NULL CONSTRAINT item_org REFERENCES org, kind int CONSTRAINT item_kind REFERENCES kind)
		WITH ('placement.follow' = 'item_org');
	CREATE TABLE note (id int PRIMARY KEY, item int NOT NULL CONSTRAINT note_item REFERENCES item) WITH ('placement.follow' = 'note_item');
	CREATE TABLE tag (id int PRIMARY KEY, label int CONSTRAINT tag_label REFERENCES label) WITH ('placement.follow' = 'tag_label');
	INSERT INTO kind VALUES (1, 'a'), (2, 'b');
	INSERT INTO org SELECT g, g FROM generate_series(1, 4) g;
	INSERT INTO label SELECT g, 1 + g % 4, g FROM generate_series(1, 8) g;
	INSERT INTO item SELECT g, 1 + g % 4, 1 + g % 2 FROM generate_series(1, 8) g;
	INSERT INTO note SELECT g, 9 - g FROM generate_series(1, 8) g;
	INSERT INTO tag SELECT g, nullif(g, 8) FROM generate_series(1, 8) g`

// migrationProbes run after each migration. Those that it has made invalid must fail in the same way.
var migrationProbes = []string{
	"UPDATE item SET org = '2' WHERE id = '4' RETURNING id",
	"UPDATE label SET org = '3' WHERE id = '1' RETURNING id",
	"INSERT INTO item (id) VALUES ('20')",
	"INSERT INTO label (id) VALUES ('20')",
	"INSERT INTO note VALUES ('20', '20'), ('21', '4')",
	"INSERT INTO label SELECT * FROM label WHERE id = '2'",
	"INSERT INTO org SELECT * FROM org WHERE name = '2'",
	"SELECT n.id, o.name FROM note n JOIN item i ON i.id = n.item LEFT JOIN org o ON o.id = i.org ORDER BY 1, 2",
	"SELECT t.id, l.name FROM tag t LEFT JOIN label l ON l.id = t.label ORDER BY 1, 2",
}

// migrations lists schema changes as ORMs send them. The other fields name the tables that must end without their placement,
// and a part of the notice that must report this.
var migrations = []struct{ sql, unplaced, notice string }{
	{sql: `ALTER TABLE item ALTER id TYPE bigint; ALTER TABLE item ALTER org TYPE bigint; ALTER TABLE label ALTER org TYPE bigint;
		ALTER TABLE org ALTER id TYPE bigint USING id::bigint; ALTER TABLE kind ALTER id TYPE bigint; ALTER TABLE label ALTER id TYPE smallint`},
	{sql: `ALTER TABLE item ALTER org DROP NOT NULL; ALTER TABLE item ALTER CONSTRAINT item_org DEFERRABLE INITIALLY DEFERRED;
		ALTER TABLE note ALTER CONSTRAINT note_item DEFERRABLE; ALTER TABLE kind ADD n serial; ALTER TABLE org ADD n serial UNIQUE`},
	{sql: "ALTER TABLE label ALTER org DROP NOT NULL", notice: `"label" now follows foreign key "label_org"`},
	{sql: "ALTER TABLE label DROP CONSTRAINT label_org; ALTER TABLE label ALTER org DROP NOT NULL", unplaced: "label,tag", notice: `"label" leaves`},
	{sql: "ALTER TABLE label DROP org; ALTER TABLE item DROP org CASCADE", unplaced: "item,label,note,tag", notice: `"item" no longer follows`},
	{sql: "ALTER TABLE org DROP id CASCADE; ALTER TABLE kind DROP id CASCADE", unplaced: "item,note,org", notice: `"org" leaves`},
	{sql: `ALTER TABLE org RENAME id TO key; ALTER TABLE label RENAME org TO owner; ALTER TABLE item RENAME org TO owner;
		ALTER TABLE org RENAME TO team; ALTER TABLE item RENAME CONSTRAINT item_org TO item_owner; ALTER TABLE kind RENAME TO sort`},
	{sql: `SET CONSTRAINTS ALL IMMEDIATE; ALTER TABLE item DROP CONSTRAINT item_org; ALTER TABLE item ALTER org DROP NOT NULL;
		UPDATE item SET org = NULL WHERE id = 1;
		ALTER TABLE item ADD CONSTRAINT item_org FOREIGN KEY (org) REFERENCES org (id) DEFERRABLE INITIALLY DEFERRED`},
	{sql: `ALTER TABLE item DROP CONSTRAINT item_org; ALTER TABLE label DROP CONSTRAINT label_org; ALTER TABLE org ALTER id TYPE text;
		ALTER TABLE item ALTER org TYPE text; ALTER TABLE label ALTER org TYPE text;
		ALTER TABLE label ADD CONSTRAINT label_org FOREIGN KEY (org) REFERENCES org;
		ALTER TABLE item ADD CONSTRAINT item_org FOREIGN KEY (org) REFERENCES org`, unplaced: "item,note,org", notice: `"org" leaves`},
	{sql: `ALTER TABLE label DROP CONSTRAINT label_pkey CASCADE; ALTER TABLE label ADD PRIMARY KEY (id);
		ALTER TABLE tag ADD CONSTRAINT tag_label FOREIGN KEY (label) REFERENCES label;
		ALTER TABLE org DROP CONSTRAINT org_pkey CASCADE, ADD PRIMARY KEY (name); ALTER TABLE org ADD UNIQUE (id);
		ALTER TABLE item ADD CONSTRAINT item_org FOREIGN KEY (org) REFERENCES org (id);
		ALTER TABLE note DROP CONSTRAINT note_pkey, ADD PRIMARY KEY (item, id); ALTER TABLE kind DROP CONSTRAINT kind_pkey CASCADE`},
	{sql: "ALTER TABLE label DROP id CASCADE; ALTER TABLE label ADD id serial PRIMARY KEY", unplaced: "tag", notice: `"tag" no longer follows`},
	{sql: "DROP TABLE org CASCADE; DROP TABLE kind CASCADE", unplaced: "item,note", notice: `"item" no longer follows`},
	{sql: "TRUNCATE org CASCADE; INSERT INTO org VALUES (2, '2'); INSERT INTO item VALUES (4, 2); TRUNCATE kind, item, note"},
}

// TestMigrationsWorkWithPlacement runs each migration in a schema without placement and in two with it: statement by statement,
// and in one transaction.
func TestMigrationsWorkWithPlacement(t *testing.T) {
	testcluster.Run(t, testMigrationsWorkWithPlacement)
}

func testMigrationsWorkWithPlacement(t *testing.T) {
	node := startNode(t, harness.Hash)
	for i, m := range migrations {
		t.Logf("migration %d", i)
		var want []string
		for _, way := range []string{"plain", "placed", "transaction"} {
			var notices []string
			s, schema, statements := node.withNotices(&notices), migrationSchema, strings.Split(m.sql, ";")
			if way == "plain" {
				schema = placementClause.ReplaceAllString(schema, "")
			} else if way == "transaction" {
				statements = []string{"BEGIN;" + m.sql + "; COMMIT"}
			}
			s.exec(fmt.Sprintf("CREATE SCHEMA %s%d; SET search_path = %[1]s%[2]d; %s", way, i, schema))
			for _, sql := range statements {
				s.exec(sql)
			}
			got := s.probeMigrated()
			if way == "plain" {
				want = got
				continue
			}
			for n := range want {
				if got[n] != want[n] {
					t.Errorf("%s: got %s\nwant %s", way, got[n], want[n])
				}
			}
			s.checkTables()
			s.want(`SELECT name FROM ssmr.tables JOIN pg_class c ON relname = name AND relnamespace = current_schema()::regnamespace
					WHERE schema = current_schema() AND (options ? 'awaited_key' OR reloptions IS NULL) ORDER BY 1`, m.unplaced)
			if !strings.Contains(strings.Join(notices, "\n"), m.notice) {
				t.Errorf("%s: the notices %q lack %q", way, notices, m.notice)
			}
		}
	}
}

// probeMigrated returns the outcomes of migrationProbes, followed by the rows and constraints of the tables.
func (s session) probeMigrated() (outcomes []string) {
	list := append([]string{}, migrationProbes...)
	for _, table := range []string{"kind", "org", "label", "item", "note", "tag"} {
		list = append(list, "SELECT t::text FROM "+table+" t ORDER BY 1")
	}
	const constraints = "SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE connamespace = current_schema()::regnamespace ORDER BY 1"
	for _, sql := range append(list, constraints) {
		got, _ := s.query(sql)
		outcomes = append(outcomes, sql+": "+got)
	}
	return outcomes
}

func TestMigrationsKeepRegions(t *testing.T) { testcluster.Run(t, testMigrationsKeepRegions) }

func testMigrationsKeepRegions(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec("ALTER PARTITION 2 SET (labels = 'region=eu')")
	s.exec(`CREATE TABLE org (id int PRIMARY KEY, zone int NOT NULL, region text NOT NULL) WITH ('placement.group' = 'region, zone');
		CREATE TABLE item (id int PRIMARY KEY, org int CONSTRAINT k REFERENCES org INITIALLY DEFERRED) WITH ('placement.follow' = 'k');
		INSERT INTO org VALUES (1, 1, 'eu'); INSERT INTO item VALUES (1, 1)`)
	s.want("ALTER TABLE org SET (require_column = 'region')", "42P16")
	s.exec("ALTER TABLE item ALTER org SET NOT NULL")
	s.exec("ALTER TABLE org SET (require_column = 'region')")
	s.want("ALTER TABLE item ALTER org DROP NOT NULL", "42P16")
	s.want("INSERT INTO item VALUES (2, 2); INSERT INTO org VALUES (2, 2, 'eu')", "23503")
	for _, sql := range []string{
		"ALTER TABLE org DROP region", "ALTER TABLE org DROP zone", "ALTER TABLE org ALTER region DROP NOT NULL",
		"ALTER TABLE org ALTER zone DROP NOT NULL", "ALTER TABLE item DROP org", "DROP TABLE org CASCADE",
	} {
		s.want(sql, "2BP01")
	}
	s.exec("ALTER TABLE org ALTER zone TYPE text")
	s.exec("ALTER TABLE org RENAME region TO area")
	s.want("SELECT _partition FROM org UNION ALL SELECT _partition FROM item", "2,2")
	s.checkTables()

	s.exec(`CREATE TABLE room (id int PRIMARY KEY) WITH (placement = 'least_loaded', 'placement.group' = 'id');
		CREATE TABLE seat (room int NOT NULL) WITH (placement = 'least_loaded', 'placement.group' = 'room', 'placement.group_name' = 'room')`)
	s.exec("ALTER TABLE room SET (require = 'region=eu')")
	s.want("ALTER TABLE seat DROP room", "2BP01")
}

func TestPlacementChangeThatNeedsATransaction(t *testing.T) {
	testcluster.Run(t, testPlacementChangeThatNeedsATransaction)
}

func testPlacementChangeThatNeedsATransaction(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec("CREATE FUNCTION positive(int) RETURNS boolean IMMUTABLE RETURN $1 > 0")
	const list = "SET (placement = 'list', 'list.column' = 'n', 'list.map' = '1:2')"
	for _, c := range []struct{ setup, change, partitions string }{
		{"ALTER TABLE t ADD CHECK (positive(id))", "ALTER TABLE t " + list, "4"},
		{"CREATE INDEX ON t (positive(id))", "ALTER TABLE t " + list, "4"},
		{"ALTER TABLE t ADD g boolean GENERATED ALWAYS AS (positive(id)) STORED", "ALTER TABLE t " + list, "4"},
		{"SELECT", "ALTER TABLE t ADD CHECK (positive(id)), " + list, "1"},
		{"SELECT", "ALTER TABLE t ALTER n SET NOT NULL, ADD UNIQUE (id, n), " + list, "1"},
		{"SELECT", "BEGIN; ALTER TABLE t " + list + "; COMMIT", "1"},
	} {
		s.exec("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(1, 100), 1")
		s.exec(c.setup)
		s.exec(c.change)
		s.want("INSERT INTO t VALUES (101, 1) RETURNING _partition", "2")
		s.want("SELECT count(*), count(DISTINCT _partition) FROM t", "101 "+c.partitions)
		s.checkTables()
		s.exec("DROP TABLE t")
	}
}

func TestMigrationOfPolicyColumn(t *testing.T) { testcluster.Run(t, testMigrationOfPolicyColumn) }

func testMigrationOfPolicyColumn(t *testing.T) {
	var notices []string
	s := startNode(t, harness.Hash).withNotices(&notices)
	wantNotice := func(sql, want string) {
		t.Helper()
		notices = nil
		if s.exec(sql); len(notices) != min(len(want), 1) || !strings.Contains(strings.Join(notices, ""), want) {
			t.Errorf("%s: got the notices %q, want %q", sql, notices, want)
		}
	}
	const list = "placement = 'list', 'list.column' = 'zone', 'list.map' = 'a:2,b:3'"
	const member = "CREATE TABLE label (id int PRIMARY KEY, org int NOT NULL) WITH ('placement.group' = 'org', 'placement.group_name' = 'org', "
	s.want(member+list+")", "22023")
	s.exec("SET check_function_bodies = off; " + member + list + "); RESET check_function_bodies") // as in a dump
	s.exec("CREATE TABLE org (id int PRIMARY KEY, zone text) WITH ('placement.group' = 'id', " + list + ")")
	s.exec(`CREATE TABLE tag (id int PRIMARY KEY, label int CONSTRAINT k REFERENCES label) WITH ('placement.follow' = 'k');
		CREATE TABLE item (id int PRIMARY KEY, org int CONSTRAINT k REFERENCES org) WITH ('placement.follow' = 'k')`)
	s.exec("CREATE TABLE extra (id int PRIMARY KEY) WITH ('placement.group' = 'id', 'placement.group_name' = 'org', " + list + ")")
	wantNotice("INSERT INTO org VALUES (1, 'a'), (2, 'b'); INSERT INTO label VALUES (1, 1), (2, 2)", "")
	s.want("SELECT _partition FROM label ORDER BY id", "2,3")
	wantNotice("INSERT INTO extra VALUES (9)", "was not followed")
	s.exec("DROP TABLE extra")

	wantNotice("ALTER TABLE org RENAME zone TO area", "")
	s.want("INSERT INTO org VALUES (3, 'b') RETURNING _partition", "3")
	s.exec("ALTER PLACEMENT GROUP org SET ('list.map' = 'a:4,b:1')")
	wantNotice("MOVE GROUP org WHERE true TO POLICY", "")
	s.want("SELECT _partition FROM label ORDER BY id", "4,1")
	wantNotice("BEGIN; ALTER TABLE label ALTER id TYPE smallint; ALTER TABLE org RENAME area TO zone; COMMIT", "")
	wantNotice("ALTER TABLE org DROP zone", `falls back from "list" to "hash"`)
	s.want("SELECT DISTINCT placement FROM ssmr.tables WHERE schema = 'public'", "hash")
	s.want("SELECT _partition FROM label ORDER BY id", "4,1")
	s.exec("INSERT INTO org VALUES (4); INSERT INTO item VALUES (1, 1); INSERT INTO tag VALUES (1, 1)")
	s.checkTables()

	s.exec("CREATE TABLE event (id int PRIMARY KEY, year text) WITH (placement = 'range', 'range.column' = 'year', 'range.bounds' = 'm')")
	wantNotice("ALTER TABLE event RENAME year TO era", "")
	s.want("INSERT INTO event VALUES (1, 'a'), (2, 'z') RETURNING _partition", "1,2")
	wantNotice("ALTER TABLE event ALTER era TYPE int USING 0", `falls back from "range" to "hash"`)
	s.want("SELECT _partition FROM event ORDER BY id", "1,2")
}
