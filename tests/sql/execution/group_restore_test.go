package execution

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// Firm n has the projects 10n to 10n+2, and each project p has the tasks 10p to 10p+2.
const firmTables = `
	CREATE TYPE state AS ENUM ('open', 'done');
	CREATE TABLE country (code text PRIMARY KEY) WITH (placement = 'replicated');
	CREATE TABLE person (id int PRIMARY KEY, boss int REFERENCES person, country varchar(2) REFERENCES country);
	CREATE TABLE firm (id bigint PRIMARY KEY, name text UNIQUE) WITH ('placement.group' = 'id');
	CREATE TABLE project (id int PRIMARY KEY, firm int NOT NULL REFERENCES firm ON DELETE CASCADE, code text UNIQUE, owner bigint REFERENCES person)
		WITH ('placement.follow' = 'project_firm_fkey');
	CREATE TABLE task (id serial PRIMARY KEY, project int NOT NULL REFERENCES project ON DELETE CASCADE, title text, states state[],
		blocker int REFERENCES task ON DELETE SET NULL, size int GENERATED ALWAYS AS (length(title)) STORED)
		WITH ('placement.follow' = 'task_project_fkey');
	CREATE TABLE note (firm bigint NOT NULL, body text) WITH ('placement.group' = 'firm', 'placement.group_name' = 'firm');
	CREATE TABLE mention (task int REFERENCES task ON DELETE CASCADE) WITH (tenant = 'shared');
	CREATE INDEX ON task (lower(title));
	INSERT INTO country VALUES ('de'), ('fr'), ('it');
	INSERT INTO person VALUES (1, NULL, 'de'), (2, 1, NULL), (3, 2, 'fr'), (4, NULL, 'it'), (5, NULL, NULL);
	INSERT INTO firm SELECT g, 'firm ' || g FROM generate_series(1, 3) g;
	INSERT INTO project SELECT 10 * id + g, id, 'p' || 10 * id + g, id + 2 FROM firm, generate_series(0, 2) g;
	INSERT INTO task SELECT 10 * id + g, id, 'Task', '{open}' FROM project, generate_series(0, 2) g;
	INSERT INTO note SELECT id, 'same' FROM firm, generate_series(1, 2);
	SELECT setval('task_id_seq', 1000)`

// firms is a session of a database with firmTables.
type firms struct {
	session
	dir, url string
	notices  *[]string
}

func startFirms(t *testing.T, args ...string) firms {
	f := firms{dir: t.TempDir(), notices: new([]string)}
	f.url = "'file://" + f.dir + "'"
	f.session = startNode(t, append(args, harness.Hash, "--raft-groups", "2")...).connect(func(cfg *pgx.ConnConfig) {
		cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { *f.notices = append(*f.notices, n.Message+" "+n.Detail) }
	})
	f.exec(firmTables)
	return f
}

// contents returns the rows of the firms whose IDs meet a condition.
func (s session) contents(condition string) string {
	s.Helper()
	return s.exec(`SELECT r FROM (SELECT id, firm::text FROM firm UNION ALL SELECT firm, project::text FROM project
		UNION ALL SELECT firm, task::text FROM task JOIN project p ON p.id = project UNION ALL SELECT firm, note::text FROM note) rows (id, r)
		WHERE id ` + condition + ` ORDER BY r`)
}

func (s session) wantContents(condition, want string) {
	s.Helper()
	if got := s.contents(condition); got != want {
		s.Errorf("the firms with id %s have\n%.2000s\nwant\n%.2000s", condition, got, want)
	}
}

func (s session) checkFirmTables() {
	s.Helper()
	for _, table := range []string{"person", "firm", "project", "task", "note", "mention"} {
		s.want("SELECT * FROM ssmr.check_table('"+table+"')", "")
	}
}

func (f firms) restoreSQL(id int) string {
	return fmt.Sprintf("RESTORE GROUP firm WHERE id = %d FROM %s", id, f.url)
}

// wantNotice fails unless a notice since the last call contains the text.
func (f firms) wantNotice(text string) {
	f.Helper()
	if got := strings.Join(*f.notices, "\n"); !strings.Contains(got, text) {
		f.Errorf("got the notices %q, want %q", got, text)
	}
	*f.notices = nil
}

// wantError fails unless a statement has the given SQLSTATE, mentions the text, and leaves the firms unchanged.
func (f firms) wantError(sql, code, text string) {
	f.Helper()
	before := f.contents("> 0")
	got, err := f.query(sql)
	if e, ok := errors.AsType[*pgconn.PgError](err); !ok || got != code || !strings.Contains(e.Message+" "+e.Detail, text) {
		f.Errorf("%s: got %q and %#v, want %s with %q", sql, got, err, code, text)
	}
	f.wantContents("> 0", before)
}

// start runs a statement in the background. The channel receives its SQLSTATE, which is empty after a success.
func (s session) start(sql string) <-chan string {
	result := make(chan string, 1)
	go func() {
		_, err := s.conn.Exec(s.Context(), sql).ReadAll()
		if err != nil {
			result <- harness.SQLState(err)
		}
		close(result)
	}()
	return result
}

func TestRestoreGroupInPlace(t *testing.T) { testcluster.Run(t, testRestoreGroupInPlace) }

func testRestoreGroupInPlace(t *testing.T) {
	f := startFirms(t)
	f.exec("INSERT INTO mention VALUES (200); UPDATE task SET blocker = 101 WHERE id = 100")
	f.exec("BACKUP TO " + f.url)
	want := f.contents("= 1")
	f.exec(`CREATE SEQUENCE fired; CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM nextval('fired'); RETURN NULL; END$$;
		CREATE TRIGGER fire AFTER INSERT OR UPDATE OR DELETE ON task FOR EACH ROW EXECUTE FUNCTION fire();
		ALTER TYPE state ADD VALUE 'late'`)
	f.exec("CREATE UNIQUE INDEX ON task (id, upper(title)); CREATE INDEX ON project (upper(code))")
	for _, step := range []struct{ mistake, summary string }{
		{"SELECT 1", "0 rows inserted, 0 updated, 0 deleted These tables are outside the placement group, and were not restored: public.country, public.mention, public.person."},
		{"DELETE FROM project WHERE id = 10; UPDATE task SET title = 'Other' WHERE id IN (110, 210); INSERT INTO task (project) VALUES (11), (21)", "4 rows inserted, 1 updated, 1 deleted"},
		{"UPDATE project SET code = NULL WHERE id = 10; UPDATE project SET code = 'p10' WHERE id = 11; UPDATE project SET code = 'p11' WHERE id = 10", "0 rows inserted, 2 updated"},
		{"INSERT INTO mention VALUES (120); UPDATE task SET project = 10 WHERE id = 120; UPDATE task SET blocker = 120 WHERE id = 300", "0 rows inserted, 1 updated"},
		{"MOVE GROUP firm WHERE id = 1 TO PARTITION 1; DELETE FROM note WHERE firm = 1", "2 rows inserted"},
		{"MOVE GROUP firm WHERE id = 1 TO PARTITION 4; DELETE FROM note WHERE firm = 1", "2 rows inserted"},
		{"UPDATE note SET firm = 2 WHERE firm = 1", "2 rows inserted"},
		{"UPDATE note SET firm = 2 WHERE firm = 1", "2 rows inserted"}, // the restored notes must not have the hidden keys of the first two
		{"ALTER TABLE task DROP CONSTRAINT task_project_fkey; DELETE FROM task WHERE project = 10; DELETE FROM project WHERE id = 10; DELETE FROM note WHERE firm = 1",
			"6 rows inserted"},
		{"ALTER TABLE task ADD FOREIGN KEY (project) REFERENCES project ON DELETE CASCADE; DELETE FROM note WHERE firm = 1", "2 rows inserted"},
		{"DELETE FROM firm WHERE id = 1; DELETE FROM note WHERE firm = 1", "15 rows inserted"},
		{"ALTER PLACEMENT GROUP firm SET (placement = 'least_loaded'); DELETE FROM firm WHERE id = 1; DELETE FROM note WHERE firm = 1", "15 rows inserted"},
	} {
		for sql := range strings.SplitSeq(step.mistake, ";") {
			f.exec(sql)
		}
		const untouched = `SELECT (SELECT last_value FROM fired), (SELECT array_agg(task ORDER BY task) FROM mention), array_agg(_revision ORDER BY id)
			FROM task WHERE id BETWEEN 200 AND 399`
		before, rest := f.exec(untouched), f.contents("<> 1")
		if got := strings.Fields(f.exec(f.restoreSQL(1))); got[1] != "4" || got[2] != "15" {
			t.Errorf("after %s: the result is %q, want 4 tables and 15 rows", step.mistake, got)
		}
		f.wantNotice("restored placement group public.firm ('1'): " + step.summary)
		f.wantContents("= 1", want)
		f.wantContents("<> 1", rest)
		f.want(untouched, before)
		f.checkFirmTables()
	}
	f.want("SELECT count(*) FROM project WHERE upper(code) = 'P10'", "1")
	f.want("SELECT nextval('task_id_seq') > 1002", "t")
	f.exec("DELETE FROM task WHERE id = 122; SELECT setval('task_id_seq', 121)")
	f.exec(f.restoreSQL(1))
	f.wantNotice(`sequence "task_id_seq" has not reached the restored values`)
}

func TestRestoreGroupErrors(t *testing.T) { testcluster.Run(t, testRestoreGroupErrors) }

func testRestoreGroupErrors(t *testing.T) {
	f := startFirms(t, "--audit", "log")
	f.exec("CREATE TABLE late (id int PRIMARY KEY); INSERT INTO late VALUES (1); CREATE ROLE clerk")
	id := strings.Fields(f.exec("BACKUP TO " + f.url))[0]
	want := f.contents("= 1")
	f.exec("DELETE FROM project WHERE id = 10; INSERT INTO task (id, project, title) VALUES (119, 11, 'New')")
	for _, c := range []struct{ change, code, text, undo string }{
		{"UPDATE project SET code = 'p10' WHERE id = 20", "23505", "(code)=(p10)", "UPDATE project SET code = 'p20' WHERE id = 20"},
		{"UPDATE project SET firm = 2 WHERE id = 12", "23505", "(id)=(12)", "UPDATE project SET firm = 1 WHERE id = 12"},
		{"UPDATE project SET owner = 1 WHERE firm = 1; DELETE FROM person WHERE id = 3", "23503", `not present in table "person"`, "INSERT INTO person VALUES (3)"},
		{"INSERT INTO mention VALUES (119)", "23503", `still referenced from table "mention"`, "DELETE FROM mention"},
		{"UPDATE task SET blocker = 119 WHERE id = 200", "23503", `still referenced from table "task"`, "UPDATE task SET blocker = NULL"},
		{"INSERT INTO mention VALUES (119); SET session_replication_role = replica", "23503", "mention", "RESET ALL; DELETE FROM mention"},
		{"ALTER TABLE project ADD CONSTRAINT c CHECK (id > 10)", "23514", `"c"`, "ALTER TABLE project DROP CONSTRAINT c"},
		{"UPDATE task SET blocker = id; ALTER TABLE task ALTER blocker SET NOT NULL", "23502", "blocker", "ALTER TABLE task ALTER blocker DROP NOT NULL"},
		{"ALTER TABLE task ADD extra int", "55000", `column "extra" was added`, "ALTER TABLE task DROP extra"},
		{"ALTER TABLE note RENAME body TO text", "55000", `column "body" was dropped or renamed`, "ALTER TABLE note RENAME text TO body"},
		{"ALTER TABLE note ALTER body TYPE varchar(4)", "55000", `type of column "body"`, "ALTER TABLE note ALTER body TYPE text"},
		{"ALTER TYPE state RENAME VALUE 'open' TO 'new'", "55000", `type of column "states"`, "ALTER TYPE state RENAME VALUE 'new' TO 'open'"},
		{"CREATE TABLE tag (firm int REFERENCES firm) WITH ('placement.follow' = 'tag_firm_fkey')", "55000", "public.tag has joined", "DROP TABLE tag"},
		{"ALTER TABLE note RENAME TO memo; CREATE VIEW note AS TABLE memo", "55000", "public.memo", "DROP VIEW note; ALTER TABLE memo RENAME TO note"},
		{"SET default_transaction_read_only = on", "25006", "read-only", "RESET ALL"},
		{"GRANT SELECT ON ALL TABLES IN SCHEMA public TO clerk; SET ROLE clerk", "42501", "superuser", "RESET ROLE"},
	} {
		f.exec(c.change)
		f.wantError(f.restoreSQL(1), c.code, c.text)
		f.exec(c.undo)
	}
	f.exec("INSERT INTO firm VALUES (4)")
	f.exec("ALTER TABLE late SET ('placement.group' = 'id')")
	f.wantError(f.restoreSQL(4), "42704", "has no rows in backup")
	f.wantError("BACKUP GROUP firm WHERE id = 5 TO "+f.url, "42704", "has no rows")
	f.wantError("RESTORE GROUP late WHERE id = 1 FROM "+f.url, "55000", "has no placed tables")
	f.wantError("RESTORE GROUP nothing WHERE id = 1 FROM "+f.url, "42704", "does not exist")
	f.wantError("RESTORE SCHEMA public FROM "+f.url, "42704", "not a placement group")
	f.wantError("RESTORE GROUP firm WHERE name = 'firm 1' FROM "+f.url, "42P10", "WHERE")
	f.wantError("RESTORE GROUP firm WHERE id = 'one' FROM "+f.url, "22P02", "one")
	f.wantError("SELECT 1; "+f.restoreSQL(1), "25001", "transaction block")

	file := filepath.Join(f.dir, id, "table-"+f.exec("SELECT 'task'::regclass::oid")+".zst")
	intact, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	damaged := []byte(string(intact))
	damaged[len(damaged)/2]++
	os.WriteFile(file, damaged, 0o600)
	f.wantError(f.restoreSQL(1), "XX001", "damaged")
	os.WriteFile(file, intact, 0o600)
	f.exec(f.restoreSQL(1))
	f.wantContents("= 1", want)
	f.checkFirmTables()
	f.node.WaitLog(`command=RESTORE statement="RESTORE GROUP firm WHERE id = 1`)
}

func TestRestoreGroupLocks(t *testing.T) { testcluster.Run(t, testRestoreGroupLocks) }

func testRestoreGroupLocks(t *testing.T) {
	f := startFirms(t)
	f.exec("BACKUP GROUP firm WHERE id = 1 TO " + f.url)
	want := f.contents("= 1")
	holder, writer := f.another(), f.another()
	const phase = "SELECT phase FROM ssmr.jobs WHERE job = 'RESTORE'"

	// The restore waits for an open transaction of the firm, and then undoes it.
	holder.exec("BEGIN; DELETE FROM project WHERE id = 10")
	f.exec("SET lock_timeout = '1s'")
	f.wantError(f.restoreSQL(1), "55P03", "lock timeout")
	f.exec("RESET lock_timeout")
	restored := f.start(f.restoreSQL(1))
	writer.await(phase, "waiting for transactions")
	writer.exec("CANCEL JOB " + writer.exec("SELECT id FROM ssmr.jobs WHERE job = 'RESTORE'"))
	if code := <-restored; code != "57014" {
		t.Errorf("the canceled restore has SQLSTATE %q", code)
	}
	restored = f.start(f.restoreSQL(1))
	writer.await(phase, "waiting for transactions")
	holder.exec("COMMIT")
	if code := <-restored; code != "" {
		t.Errorf("the restore has SQLSTATE %s", code)
	}
	f.wantContents("= 1", want)

	// While a shared row blocks the restore, the firm accepts no new row. Other firms do, and readers see the old state.
	f.exec("DELETE FROM project WHERE id = 10")
	before := f.contents("= 1")
	holder.exec("BEGIN; SELECT FROM person WHERE id = 3 FOR UPDATE")
	restored = f.start(f.restoreSQL(1))
	writer.await(phase, "checking foreign keys")
	writer.wantContents("= 1", before)
	writer.exec("SET lock_timeout = '1s'")
	writer.want("INSERT INTO note VALUES (1, 'blocked')", "55P03")
	writer.exec("INSERT INTO note VALUES (2, 'free'); INSERT INTO task (project) VALUES (20)")

	// The restore loses a deadlock, and starts again.
	time.Sleep(time.Second)
	holder.exec("INSERT INTO note VALUES (1, 'undone'); COMMIT")
	if code := <-restored; code != "" {
		t.Errorf("the restore has SQLSTATE %s after a deadlock", code)
	}
	f.wantContents("= 1", want)
}

func TestRestoreGroupFunctions(t *testing.T) { testcluster.Run(t, testRestoreGroupFunctions) }

// The functions of constraints and indexes run as the table's owner.
func testRestoreGroupFunctions(t *testing.T) {
	f := startFirms(t)
	f.exec(`CREATE ROLE keeper; CREATE TABLE banned (code text); GRANT SELECT ON banned TO keeper; ALTER TABLE project OWNER TO keeper;
		CREATE FUNCTION folded(code text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$BEGIN
			IF current_user <> current_setting('test.role', true) THEN RAISE 'running as %', current_user; END IF;
			IF current_query() LIKE '%@' || 'secret%' OR EXISTS (SELECT FROM pg_prepared_statements WHERE statement LIKE '%@' || 'secret%')
			THEN RAISE 'the function sees credentials'; END IF; RETURN upper(code); END$$;
		CREATE FUNCTION allowed(c text) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN NOT EXISTS (SELECT FROM banned WHERE code = folded(c)); END'`)
	f.exec("CREATE UNIQUE INDEX ON project (folded(code)); ALTER TABLE project ADD CHECK (allowed(code))")
	f.exec("BACKUP TO " + f.url)
	want := f.contents("= 1")
	f.exec("DELETE FROM project WHERE id = 10; UPDATE project SET code = 'x' WHERE id = 11; INSERT INTO banned VALUES ('P10')")
	f.exec("SET test.role = 'keeper'; SET default_transaction_isolation = serializable")
	f.wantError(f.restoreSQL(1), "23514", "project_code_check")
	f.exec("DELETE FROM banned")
	withCredentials := filepath.Join(t.TempDir(), "user@secret")
	if err := os.Symlink(f.dir, withCredentials); err != nil {
		t.Fatal(err)
	}
	restore := "RESTORE GROUP firm WHERE id = 1 FROM 'file://" + withCredentials + "'"
	if _, err := f.conn.Prepare(t.Context(), "restore", restore, nil); err != nil {
		t.Fatal(err)
	}
	f.exec(restore)
	f.wantContents("= 1", want)
	f.checkFirmTables()

	// A new database gets the entries of the function's index, and only those of its rows.
	f.exec("RESTORE GROUP firm WHERE id = 1 AS first FROM " + f.url)
	f.exec("BACKUP GROUP firm WHERE id = 1 TO " + f.url)
	f.exec("RESTORE GROUP firm WHERE id = 1 AS second FROM " + f.url)
	for _, name := range []string{"first", "second"} {
		f.in(name).checkFirmTables()
		f.in(name).want("INSERT INTO project VALUES (1, 1, 'P10')", "23505")
	}
}

func TestCopyGroup(t *testing.T) { testcluster.Run(t, testCopyGroup) }

func testCopyGroup(t *testing.T) {
	f := startFirms(t)
	f.exec("CREATE MATERIALIZED VIEW names AS SELECT name FROM firm; INSERT INTO mention VALUES (100)")
	whole := strings.Fields(f.exec("BACKUP TO " + f.url))[0]
	own := strings.Fields(f.exec("BACKUP GROUP firm WHERE id = '01' TO " + f.url))[0]
	f.want("SELECT count(*) FROM names", "3")
	for name, sql := range map[string]string{
		"a": fmt.Sprintf("RESTORE GROUP firm WHERE id = 1 AS a FROM %s BACKUP '%s'", f.url, whole),
		"b": "RESTORE GROUP firm WHERE id = 1 OF DATABASE postgres AS b FROM " + f.url,
		"c": fmt.Sprintf("RESTORE DATABASE postgres AS c FROM %s BACKUP '%s'", f.url, own),
	} {
		if got := strings.Fields(f.exec(sql)); got[2] != "20" || (got[0] == whole) != (name == "a") {
			t.Errorf("%s: got %q, want 20 rows; the backups are %s and %s", sql, got, whole, own)
		}
		copied := f.in(name)
		copied.wantContents("> 0", f.contents("= 1"))
		copied.want("SELECT id::text FROM person UNION ALL SELECT code FROM country UNION ALL SELECT task::text FROM mention ORDER BY 1", "1,2,3,de,fr")
		copied.want("TABLE names", "55000")
		copied.want("SELECT nextval('task_id_seq') > 1000", "t")
		copied.checkFirmTables()
	}

	// Without an ID, the backup of one firm does not stand for the database or for another firm.
	for _, sql := range []string{"RESTORE DATABASE postgres AS d FROM ", "RESTORE GROUP firm WHERE id = 2 FROM "} {
		if got := f.exec(sql + f.url); !strings.HasPrefix(got, whole) {
			t.Errorf("%s: got %q, want backup %s", sql, got, whole)
		}
	}

	// A tenant can return from a backup of another database, whose tables have other OIDs.
	f.exec("CREATE DATABASE other")
	other := f.in("other")
	other.exec(firmTables)
	other.want("RESTORE GROUP firm WHERE id = 1 OF DATABASE postgres FROM "+f.url, "55000")
	for _, s := range []session{f.session, other} {
		s.exec("ALTER TABLE task ALTER states TYPE text")
	}
	f.exec("UPDATE task SET title = 'Changed'")
	f.exec("BACKUP TO " + f.url)
	other.exec("RESTORE GROUP firm WHERE id = 1 OF DATABASE postgres FROM " + f.url)
	other.wantContents("= 1", f.contents("= 1"))
	f.exec("UPDATE task SET title = 'Task'")

	// A reference to another firm brings that row and its parents, which are not enough to restore that firm.
	f.exec("UPDATE task SET blocker = 211 WHERE id = 100")
	own = strings.Fields(f.exec("BACKUP GROUP firm WHERE id = 1 TO " + f.url))[0]
	f.wantNotice("references rows of other placement groups, which are included They are in these tables: public.firm, public.project, public.task.")
	f.wantError(f.restoreSQL(2)+" BACKUP '"+own+"'", "42704", "does not contain")
	f.exec("RESTORE GROUP firm WHERE id = 1 AS e FROM " + f.url)
	f.in("e").wantContents("<> 1", `(2,"firm 2"),(21,2,p21,4),(211,21,Task,{open},,4)`)
	f.in("e").checkFirmTables()
	f.wantError("RESTORE GROUP firm WHERE id = 1 AS e FROM "+f.url, "42P04", "not empty")
}

func TestRestoreSchemaGroup(t *testing.T) { testcluster.Run(t, testRestoreSchemaGroup) }

func testRestoreSchemaGroup(t *testing.T) {
	f := startFirms(t)
	for _, name := range []string{"acme", "zenith"} {
		f.exec(fmt.Sprintf("CREATE SCHEMA %[1]s; ALTER SCHEMA %[1]s SET (placement = 'hash')", name))
		f.exec(fmt.Sprintf(`CREATE TABLE %[1]s.team (id int PRIMARY KEY, name text UNIQUE, lead int REFERENCES person);
			CREATE TABLE %[1]s.member (team int REFERENCES %[1]s.team ON DELETE CASCADE);
			INSERT INTO %[1]s.team VALUES (1, 'a', 5), (2, 'b', NULL); INSERT INTO %[1]s.member VALUES (1), (2)`, name))
	}
	f.exec("BACKUP SCHEMA acme TO " + f.url)
	f.exec("DELETE FROM acme.team WHERE id = 1; DELETE FROM zenith.team WHERE id = 1; INSERT INTO acme.team VALUES (3, 'a')")
	f.exec("RESTORE SCHEMA acme FROM " + f.url)
	f.wantNotice("restored schema acme: 2 rows inserted, 0 updated, 1 deleted")
	const counts = "SELECT (SELECT sum(id) FROM acme.team JOIN acme.member ON id = team), (SELECT count(*) FROM zenith.member), (SELECT count(*) FROM person)"
	f.want(counts, "3 1 5")
	f.want("SELECT * FROM ssmr.check_table('acme.team')", "")
	f.exec("RESTORE SCHEMA acme AS copied FROM " + f.url)
	f.in("copied").want(counts, "3 0 1")
}

func TestRestoreGroupToInstant(t *testing.T) { testcluster.Run(t, testRestoreGroupToInstant) }

func testRestoreGroupToInstant(t *testing.T) {
	url := "file://" + t.TempDir()
	s := startNode(t, harness.Hash, "--backup-url", url, "--backup-archive")
	s.await("SELECT restorable_from IS NOT NULL FROM ssmr.archive", "t")
	now := func() string {
		time.Sleep(time.Second)
		defer time.Sleep(time.Second)
		return fmt.Sprintf(" FROM '%s' AS OF '%s'", url, time.Now().Format(time.RFC3339Nano))
	}
	unplaced := now()
	s.exec(firmTables)
	first, firstRows := now(), s.contents("= 1")
	s.exec("BACKUP TO '" + url + "'")
	s.exec("DELETE FROM project WHERE id = 11; UPDATE project SET firm = 1 WHERE id = 20; UPDATE task SET title = 'Changed' WHERE id % 2 = 0")
	s.exec("UPDATE person SET boss = NULL WHERE id = 3")
	second, secondRows := now(), s.contents("= 1")
	s.exec("DELETE FROM firm WHERE id = 1")
	others := s.contents("<> 1")
	s.await("SELECT restorable_until > '"+time.Now().Format(time.RFC3339Nano)+"' FROM ssmr.archive", "t")

	const restore = "RESTORE GROUP firm WHERE id = 1"
	s.want(restore+unplaced, "55000")
	s.exec(restore + second)
	s.wantContents("= 1", secondRows)
	s.exec(restore + first)
	s.wantContents("= 1", firstRows)
	s.wantContents("<> 1", others)
	s.checkFirmTables()
	s.exec(restore + " AS copied" + second)
	copied := s.in("copied")
	copied.wantContents("> 0", secondRows)
	copied.want("SELECT id FROM person ORDER BY id", "3,4")
	copied.checkFirmTables()
}

func TestRestoreLargeGroup(t *testing.T) { testcluster.Run(t, testRestoreLargeGroup) }

// The rows that are written and those that they replace each exceed the limit of a transaction.
func testRestoreLargeGroup(t *testing.T) {
	f := startFirms(t, "--limits-transaction", "4MiB")
	f.exec("INSERT INTO task SELECT g, 10, repeat(md5(g::text), 60) FROM generate_series(2001, 5000) g")
	const digest = "SELECT count(*), md5(string_agg(task::text, '' ORDER BY id)) FROM task"
	want := f.exec(digest)
	f.exec("BACKUP GROUP firm WHERE id = 1 TO " + f.url)
	f.exec("DELETE FROM task WHERE id BETWEEN 2001 AND 2500")
	f.exec("UPDATE task SET title = upper(title) WHERE id > 2000")
	f.exec("INSERT INTO task SELECT g, 11, 'Extra' FROM generate_series(6001, 7500) g")
	f.exec("SET work_mem = '256kB'")
	f.exec(f.restoreSQL(1))
	f.wantNotice("500 rows inserted, 2500 updated, 1500 deleted")
	f.exec("RESET work_mem")
	f.want(digest, want)
	f.checkFirmTables()
}

func TestRestoreGroupInRegion(t *testing.T) { testcluster.Run(t, testRestoreGroupInRegion) }

func testRestoreGroupInRegion(t *testing.T) {
	s := startNode(t, harness.Hash)
	url := "'file://" + t.TempDir() + "'"
	for p, region := range []string{"us", "us", "eu", "us"} {
		s.exec(fmt.Sprintf("ALTER PARTITION %d SET (labels = 'region=%s')", p+1, region))
	}
	s.exec(`CREATE TABLE client (region text, id int, PRIMARY KEY (region, id))
			WITH (placement = 'least_loaded', 'placement.group' = 'region,id', require_column = 'region');
		CREATE TABLE file (id int PRIMARY KEY, region text NOT NULL, client int NOT NULL, CONSTRAINT k FOREIGN KEY (region, client) REFERENCES client ON DELETE CASCADE)
			WITH ('placement.follow' = 'k');
		INSERT INTO client VALUES ('eu', 1), ('us', 1); INSERT INTO file VALUES (1, 'eu', 1), (2, 'us', 1)`)
	const group, placed = "GROUP client WHERE id = 1 AND region = 'eu'", "SELECT id, _partition FROM file WHERE region = 'eu'"
	s.exec("BACKUP " + group + " TO " + url)
	s.exec("DELETE FROM client")
	s.await("SELECT count(*) FROM ssmr.groups", "0")
	s.exec("RESTORE " + group + " FROM " + url)
	s.want(placed, "1 3")
	s.want("SELECT count(*) FROM client", "1")
	s.exec("RESTORE " + group + " AS copied FROM " + url)
	s.in("copied").want(placed, "1 3")
}

func TestRestoreGroupIgnoresForeignArchives(t *testing.T) {
	testcluster.Run(t, testRestoreGroupIgnoresForeignArchives)
}

// Without an ID, the archive of another cluster must not replace a tenant's rows, even if it is the newest one.
func testRestoreGroupIgnoresForeignArchives(t *testing.T) {
	url := "file://" + t.TempDir()
	const table = "CREATE TABLE firm (id int PRIMARY KEY, name text) WITH ('placement.group' = 'id');"
	other := startNode(t, harness.Hash, "--backup-url", url, "--backup-archive")
	other.await("SELECT restorable_from IS NOT NULL FROM ssmr.archive", "t")
	other.exec(table + "INSERT INTO firm VALUES (1, 'theirs')")
	id := strings.Fields(other.exec("BACKUP TO '" + url + "'"))[0]
	time.Sleep(time.Second)
	other.await("SELECT restorable_until > '"+time.Now().Format(time.RFC3339Nano)+"' FROM ssmr.archive", "t")

	s := startNode(t, harness.Hash)
	s.exec(table + "INSERT INTO firm VALUES (1, 'ours')")
	restore := "RESTORE GROUP firm WHERE id = 1 FROM '" + url + "'"
	s.want(restore+" AS OF 'latest'", "58P01")
	s.want("SELECT name FROM firm", "ours")
	s.exec(restore + " BACKUP '" + id + "' AS OF 'latest'")
	s.want("SELECT name FROM firm", "theirs")
}

func TestRestoreGroupWithNameOfHiddenColumn(t *testing.T) {
	testcluster.Run(t, testRestoreGroupWithNameOfHiddenColumn)
}

// A user's column may have the name of the hidden column that holds a row's placement group.
func testRestoreGroupWithNameOfHiddenColumn(t *testing.T) {
	s, url := startNode(t, harness.Hash), "'file://"+t.TempDir()+"'"
	s.exec(`CREATE TABLE firm (id int PRIMARY KEY) WITH ('placement.group' = 'id');
		CREATE TABLE note (firm int REFERENCES firm, _group_1 int) WITH ('placement.follow' = 'note_firm_fkey');
		INSERT INTO firm VALUES (1), (2);
		INSERT INTO note VALUES (1, 2)`)
	s.exec("BACKUP TO " + url)
	s.exec("RESTORE GROUP firm WHERE id = 1 FROM " + url)
	s.want("SELECT _group_1 FROM note WHERE firm = 1", "2")
	s.wantConsistent("note")
}

func TestGroupWithParentlessRows(t *testing.T) { testcluster.Run(t, testGroupWithParentlessRows) }

// A document is in a project or in a folder, but its table can follow only one of them.
func testGroupWithParentlessRows(t *testing.T) {
	f := startFirms(t)
	f.exec(`CREATE TABLE folder (id int PRIMARY KEY, firm int NOT NULL REFERENCES firm) WITH ('placement.follow' = 'folder_firm_fkey');
		CREATE TABLE doc (id int PRIMARY KEY, project int REFERENCES project, folder bigint REFERENCES folder)
			WITH ('placement.follow' = 'doc_project_fkey');
		INSERT INTO folder VALUES (1, 1), (2, 2), (3, 3);
		INSERT INTO doc VALUES (1, 10, NULL), (2, NULL, 1), (3, NULL, NULL), (4, 20, NULL), (5, 30, 2), (6, 20, 2);
		UPDATE doc SET project = NULL, folder = 3 WHERE id = 4; -- stays in the placement group of firm 2
		UPDATE doc SET project = NULL WHERE id = 6`)
	f.exec("BACKUP TO " + f.url)
	backupSQL := func(id int) string {
		return fmt.Sprintf("BACKUP GROUP firm WHERE id = %d TO 'file://%s'", id, t.TempDir())
	}
	for _, id := range []int{1, 3} {
		f.wantError(backupSQL(id), "0A000", "lacks some rows")
		f.wantError(fmt.Sprintf("RESTORE GROUP firm WHERE id = %d AS copy FROM %s", id, f.url), "0A000", "lacks some rows")
	}
	f.exec("UPDATE doc SET project = 11, folder = NULL WHERE id = 2; DELETE FROM doc WHERE id = 6")
	f.wantError(f.restoreSQL(1), "0A000", "lacks some rows")
	f.exec(backupSQL(1))
	f.exec(backupSQL(2))
	f.exec(f.restoreSQL(2))
	f.want("SELECT array_agg(id ORDER BY id)::text FROM doc", "{1,2,3,4,5,6}")
}

func TestGroupWithUnplacedTables(t *testing.T) { testcluster.Run(t, testGroupWithUnplacedTables) }

func testGroupWithUnplacedTables(t *testing.T) {
	f := startFirms(t)
	backupSQL := fmt.Sprintf("BACKUP GROUP firm WHERE id = 1 TO 'file://%s'", t.TempDir())
	for _, definition := range []string{
		"(project int REFERENCES project)",
		"(project int REFERENCES project) WITH (placement = 'hash')",
		"(project int REFERENCES project) WITH (placement = 'auto')",
		"(firm_id int)",
		"(firm bigint NOT NULL REFERENCES firm) WITH ('placement.group' = 'firm')",
		"(firm_id int PRIMARY KEY) WITH (placement = 'replicated')",
		"(project int REFERENCES project) PARTITION BY LIST (project); CREATE TABLE doc_1 PARTITION OF doc DEFAULT",
	} {
		f.exec("CREATE TABLE doc " + definition)
		f.wantError(backupSQL, "55000", "rows outside its placement group")
		f.exec("BACKUP TO " + f.url)
		f.wantError("RESTORE GROUP firm WHERE id = 1 AS copy FROM "+f.url, "55000", "rows outside its placement group")
		f.exec("ALTER TABLE doc SET (tenant = 'shared')")
		f.exec(backupSQL)
		f.exec("DROP TABLE doc")
	}
}

func TestGroupWithTenantColumn(t *testing.T) { testcluster.Run(t, testGroupWithTenantColumn) }

// Only a column without a foreign key ties a memo to its firm.
func testGroupWithTenantColumn(t *testing.T) {
	f := startFirms(t)
	f.exec(`CREATE TABLE memo (id int PRIMARY KEY, project int REFERENCES project, firm_id int) WITH ('placement.follow' = 'memo_project_fkey');
		INSERT INTO memo VALUES (1, 10, 1), (2, NULL, 1), (3, NULL, NULL)`)
	f.wantError("BACKUP GROUP firm WHERE id = 1 TO "+f.url, "0A000", "lacks some rows")
	f.exec("BACKUP GROUP firm WHERE id = 2 TO " + f.url)
	f.exec("BACKUP TO " + f.url)
	f.exec("UPDATE memo SET project = 10 WHERE id = 2")
	f.wantError(f.restoreSQL(1), "0A000", "lacks some rows")
	f.want("SELECT count(*) FROM memo", "3")
}
