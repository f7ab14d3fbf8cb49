package execution

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// rewriteSchema has just enough rows in table item for online rewrites. Table note has no primary key.
const rewriteSchema = `CREATE TABLE org (id int PRIMARY KEY, zone int NOT NULL);
	CREATE TABLE board (id int PRIMARY KEY, org int REFERENCES org ON DELETE CASCADE ON UPDATE CASCADE, n int);
	CREATE TABLE item (id serial PRIMARY KEY, board int NOT NULL REFERENCES board ON DELETE CASCADE INITIALLY DEFERRED,
		code int UNIQUE DEFERRABLE, dropped int, n int, twice int GENERATED ALWAYS AS (2 * n) STORED, UNIQUE (board, id));
	CREATE TABLE note (item int REFERENCES item ON DELETE SET NULL, n int);
	CREATE INDEX item_n ON item (n);
	INSERT INTO org SELECT g, g % 3 FROM generate_series(0, 9) g;
	INSERT INTO board SELECT g, nullif(g % 11, 10), 0 FROM generate_series(0, 499) g;
	INSERT INTO item (id, board, code, n) SELECT g, g % 500, g, g FROM generate_series(0, 2399) g;
	INSERT INTO note SELECT g, g FROM generate_series(0, 99) g;
	ALTER TABLE item DROP dropped, ADD added text DEFAULT 'x', ADD CHECK (n < 2300) NOT VALID`

var rewrittenTables = []string{"org", "board", "item", "note"}

// pausedJob is an online rewrite that cannot finish, because a transaction has read its tables.
type pausedJob struct {
	holder session
	result chan error
}

func (s session) startPausedJob(sql string, setup ...string) pausedJob {
	j, runner := pausedJob{s.another(), make(chan error, 1)}, s.another()
	path := "SET search_path = " + s.exec("SHOW search_path")
	runner.exec(path + ";" + strings.Join(setup, ";"))
	j.holder.exec(path)
	j.holder.exec("BEGIN; LOCK item IN ACCESS SHARE MODE")
	go func() { j.result <- runner.conn.Exec(s.Context(), sql).Close() }()
	return j
}

func (s session) awaitPause(j pausedJob) {
	s.Helper()
	poll.Until(s, "the job waits for transactions", func() bool {
		if len(j.result) > 0 {
			s.Fatalf("the job has ended early: %v", <-j.result)
		}
		return s.exec("SELECT count(*) FROM ssmr.jobs WHERE phase = 'waiting for transactions'") == "1"
	})
}

func (j pausedJob) finish() {
	j.holder.Helper()
	j.holder.exec("COMMIT")
	if err := <-j.result; err != nil {
		j.holder.Fatalf("the job has failed: %v", err)
	}
}

// TestOnlineRewrites goes through all kinds of placement while a client writes. The same writes go to tables that never change.
func TestOnlineRewrites(t *testing.T) { testcluster.Run(t, testOnlineRewrites) }

func testOnlineRewrites(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "4", "--raft-groups", "2")
	plain := s.another()
	s.exec(rewriteSchema)
	plain.exec("CREATE SCHEMA plain; SET search_path = plain;" + rewriteSchema)
	rnd := rand.New(rand.NewPCG(1, 1))
	write := func() {
		for _, sql := range []string{
			"UPDATE item SET n = {b} WHERE id = {a}",
			"UPDATE item SET board = {b} WHERE id = {a}",
			"UPDATE board SET org = nullif({b} % 11, 10) WHERE id IN ({a}, {a} + 1)",
			"UPDATE org SET zone = {b} % 3 WHERE id = {a} % 10",
			"UPDATE item SET code = (SELECT sum(code) FROM item WHERE id IN ({a}, {b} + 100)) - code WHERE id IN ({a}, {b} + 100)",
			"DELETE FROM item WHERE id = {a}; INSERT INTO item (id, board, n) VALUES ({a}, {b}, 0); INSERT INTO note VALUES ({a}, {b})",
			"UPDATE board SET id = -1 WHERE id = {a}; UPDATE board SET id = {a} WHERE id = {b} + 100; UPDATE board SET id = {b} + 100 WHERE id = -1",
			"UPDATE note SET item = nullif({b}, {b} / 4 * 4) WHERE n = {a}",
		} {
			sql = strings.NewReplacer("{a}", fmt.Sprint(rnd.IntN(100)), "{b}", fmt.Sprint(rnd.IntN(100))).Replace(sql)
			want, _ := plain.query(sql)
			s.want(sql, want)
		}
	}
	changes := []struct{ before, online, placements string }{
		{"", "APPLY PLACEMENT ADVICE FOR org", "hash"},
		{"", "ALTER TABLE org SET (placement = 'least_loaded', 'placement.group' = 'zone', 'placement.group_name' = 'zones')", "least_loaded"},
		{"ALTER TABLE note RESET ('placement.follow')", "ALTER TABLE item RESET ('placement.follow')", "hash"},
		{"", "ALTER TABLE item SET (placement = 'replicated')", "replicated"},
		{"", "ALTER TABLE item SET (placement = 'least_loaded')", "least_loaded"},
		{"", "ALTER TABLE item SET (placement = 'auto')", "auto"},
		{"", "ALTER TABLE item SET ('placement.follow' = 'item_board_fkey')", "least_loaded"}, // the parent stays as it is
	}
	if testing.Short() {
		changes = changes[:1]
	}
	for _, c := range changes {
		t.Log(c.online)
		s.exec(c.before + ";SELECT")
		j := s.startPausedJob(c.online)
		write()
		s.awaitPause(j)
		write()
		write()
		j.holder.exec("COMMIT")
		write()
		j.finish()
		s.want("SELECT placement FROM ssmr.tables WHERE schema = 'public' AND name = 'item'", c.placements)
		for _, table := range rewrittenTables {
			s.want(fmt.Sprintf("(TABLE %[1]s EXCEPT ALL TABLE plain.%[1]s) UNION ALL (TABLE plain.%[1]s EXCEPT ALL TABLE %[1]s)", table), "")
			s.wantConsistent(table)
		}
		s.wantLookup("SELECT id FROM item WHERE n = 777", "777", "item_n", 1)
		s.want("UPDATE item SET n = 2300 WHERE id = 1", "23514")
	}
	s.want("SELECT count(*) FROM item i JOIN board b ON b.id = i.board + 0 WHERE i._partition <> b._partition", "0")
	s.want("SELECT count(*) FROM ssmr.change_log_consumers", "0")
}

func TestFailedOnlineRewriteLeavesNoTrace(t *testing.T) {
	testcluster.Run(t, testFailedOnlineRewriteLeavesNoTrace)
}

func testFailedOnlineRewriteLeavesNoTrace(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "2")
	s.exec(rewriteSchema)
	s.awaitIndexBuilds()
	const trace = `SELECT (SELECT sum(objects) FROM ssmr.partitions), (SELECT count(*) FROM ssmr.change_log_consumers),
		(SELECT count(*) FROM ssmr.jobs), (SELECT count(*) FROM pg_class), (SELECT count(*) FROM pg_class WHERE reloptions IS NOT NULL)`
	before := s.exec(trace)
	j := s.startPausedJob("APPLY PLACEMENT ADVICE FOR org")
	s.awaitPause(j)
	s.want("SELECT (SELECT count(*) FROM ssmr.tables), (SELECT count(*) FROM pg_class WHERE relname = 'item')", "4 1")
	s.want("SELECT job, pg_cancel_backend(pid) FROM ssmr.jobs", "APPLY PLACEMENT ADVICE t")
	if err := <-j.result; err == nil || !strings.Contains(err.Error(), "57014") {
		t.Errorf("the canceled job returned %v", err)
	}
	s.await(trace, before)

	s.exec("SET lock_timeout = 100")
	s.want("ALTER TABLE item SET (placement = 'auto')", "55P03")
	j.holder.exec("COMMIT")
	s.exec("RESET lock_timeout; CREATE ROLE guest; GRANT SELECT ON item TO guest")
	s.want("DO $$ BEGIN EXECUTE 'APPLY PLACEMENT ADVICE'; END $$", "25001")
	s.exec("SET ROLE guest")
	s.want("ALTER TABLE item SET (placement = 'auto')", "42501")
	s.exec("RESET ROLE; CREATE ROLE owner; GRANT owner TO guest; ALTER TABLE item OWNER TO owner")
	j = s.startPausedJob("ALTER TABLE item SET (placement = 'auto')", "SET ROLE guest")
	s.awaitPause(j)
	j.holder.exec("REVOKE owner FROM guest; COMMIT")
	if err := <-j.result; err == nil || !strings.Contains(err.Error(), "42501") {
		t.Errorf("the job of a former owner returned %v", err)
	}
	s.await(trace, before)
}

// A migration neither waits for a job nor is lost. A snapshot from before the switch has incomplete shadow tables.
func TestOnlineRewriteWithMigrationAndOldSnapshot(t *testing.T) {
	testcluster.Run(t, testOnlineRewriteWithMigrationAndOldSnapshot)
}

func testOnlineRewriteWithMigrationAndOldSnapshot(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "2")
	s.exec(rewriteSchema + "; CREATE TYPE color AS ENUM ('red'); ALTER TABLE item ADD color color, ADD label int UNIQUE")
	j := s.startPausedJob("ALTER TABLE item SET ('placement.group' = 'board')")
	s.awaitPause(j)
	j.holder.exec("ALTER TABLE item ADD later int DEFAULT 7; DROP TYPE color CASCADE")
	j.finish()
	s.want("SELECT sum(later), count(DISTINCT (board, _partition)) FROM item", "16800 500")

	j = s.startPausedJob("ALTER TABLE item RESET ('placement.group')")
	s.awaitPause(j)
	s.exec("UPDATE item SET label = 5 WHERE id = 5")
	s.exec("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT count(*) FROM org")
	j.finish()
	if got, err := s.query("SELECT id FROM item WHERE label = 5"); got != "5" && got != "40001" {
		t.Errorf("the old snapshot returned %q, %v", got, err)
	}
}

func TestOnlineRewriteOfSchema(t *testing.T) { testcluster.Run(t, testOnlineRewriteOfSchema) }

func testOnlineRewriteOfSchema(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "4", "--raft-groups", "2")
	s.inNewSchema("tenant", rewriteSchema+"; CREATE TYPE color AS ENUM ('red'); ALTER TABLE item ADD color color")
	j := s.startPausedJob("ALTER SCHEMA tenant SET (placement = 'least_loaded')")
	s.awaitPause(j)
	s.exec("CREATE TABLE during AS SELECT generate_series(1, 20) n; DELETE FROM item WHERE id = 1")
	j.finish()
	s.exec("CREATE TABLE later AS TABLE during")
	s.want(`SELECT count(*), count(DISTINCT p) FROM
		(SELECT _partition p FROM item UNION ALL SELECT _partition FROM during UNION ALL SELECT _partition FROM later) r`, "2439 1")
	for _, table := range rewrittenTables {
		s.wantConsistent(table)
	}

	j = s.startPausedJob("ALTER SCHEMA tenant RESET (placement)")
	s.awaitPause(j)
	j.holder.exec("DROP SCHEMA tenant CASCADE; COMMIT")
	if err := <-j.result; err == nil || !strings.Contains(err.Error(), "3F000") {
		t.Errorf("the job of a dropped schema returned %v", err)
	}
}

func TestOnlineRewriteWaitsForMigrations(t *testing.T) {
	testcluster.Run(t, testOnlineRewriteWaitsForMigrations)
}

func testOnlineRewriteWaitsForMigrations(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "2")
	s.inNewSchema("tenant", "CREATE TABLE item (id serial PRIMARY KEY); INSERT INTO item SELECT generate_series(1, 2100)")
	s.exec("CREATE TABLE public.a (id int); CREATE TABLE public.b (id int)")
	runner, observer := s.another(), s.another()
	for i, sql := range []string{
		"CREATE TABLE added AS SELECT 1 id",
		"ALTER TABLE public.a SET SCHEMA tenant",
		"CREATE VIEW public.items AS TABLE item",
		"CREATE POLICY p ON public.b USING (id IN (TABLE item))",
		"ALTER SEQUENCE item_id_seq INCREMENT 2",
		"ALTER SCHEMA tenant RENAME TO renamed; ALTER SCHEMA renamed RENAME TO tenant",
	} {
		t.Log(sql)
		s.exec("BEGIN;" + sql)
		job := runner.inBackground("ALTER SCHEMA tenant "+[]string{"SET (placement = 'hash')", "RESET (placement)"}[i%2], observer)
		s.exec("COMMIT")
		if got := <-job; got != "" {
			t.Fatalf("the job failed with %s", got)
		}
	}
	s.want("SELECT value FROM ssmr.counters WHERE name = 'online_rewrites'", "6")
}

func TestShadowTablesDoNotFailMigrations(t *testing.T) {
	testcluster.Run(t, testShadowTablesDoNotFailMigrations)
}

func testShadowTablesDoNotFailMigrations(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "2")
	s.inNewSchema("tenant", `CREATE TABLE item AS SELECT generate_series(1, 2100) id; CREATE TYPE color AS ENUM ('red');
		CREATE ROLE former; GRANT USAGE ON SCHEMA tenant TO former; ALTER TABLE item OWNER TO former`)
	renamer := s.another()
	renamer.exec("BEGIN; ALTER TYPE tenant.color RENAME VALUE 'red' TO 'pink'")
	j := s.startPausedJob("ALTER SCHEMA tenant SET (placement = 'least_loaded')")
	s.awaitPause(j)
	renamer.exec("SELECT 'pink'::tenant.color")
	s.want("DROP ROLE former", "2BP01")
	s.exec("REASSIGN OWNED BY former TO postgres; DROP OWNED BY former; DROP ROLE former")
	s.exec("INSERT INTO item VALUES (0)")
	j.finish()
	renamer.exec("COMMIT")
	s.want("SELECT count(*), count(DISTINCT _partition) FROM item", "2101 1")

	renamer.exec("BEGIN; ALTER TYPE tenant.color RENAME VALUE 'pink' TO 'red'")
	s.exec("ALTER TABLE item ADD color color DEFAULT 'pink'")
	renamer.exec("COMMIT")
	s.want("INSERT INTO item VALUES (-1) RETURNING color", "red")
	s.want("SELECT DISTINCT color FROM item", "red")
}

// Table memo is not rewritten, but its key loses the mark when table item leaves their placement groups.
func TestOnlineRewriteVerifiesColocatedKeys(t *testing.T) {
	testcluster.Run(t, testOnlineRewriteVerifiesColocatedKeys)
}

func testOnlineRewriteVerifiesColocatedKeys(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec(colocatedTables + colocatedRows + "; INSERT INTO item SELECT g, 3, 31, 31 FROM generate_series(100, 2200) g")
	s.exec("ALTER TABLE event RESET ('placement.follow')")
	s.exec("ALTER TABLE item RESET ('placement.follow')")
	s.wantUnmarked("leaving the placement groups", "owner reviewer event_org memo_item")
	j := s.startPausedJob("ALTER TABLE item SET ('placement.follow' = 'i')")
	s.awaitPause(j)
	s.exec("UPDATE item SET reviewer = 11 WHERE id < 100")
	j.finish()
	s.wantUnmarked("joining the placement groups", "reviewer event_org")
	s.want("SELECT count(*) FROM item WHERE reviewer = 11", "4")
	s.exec("UPDATE memo SET item = 11")
	s.want("SELECT count(*) FROM memo WHERE item = 11", "4")
	s.wantConsistent("item")
	s.wantConsistent("memo")
}
