package execution

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

const tenantTables = `
	CREATE TABLE author (id int PRIMARY KEY, email text UNIQUE, n int DEFAULT 0);
	CREATE TABLE post (id serial PRIMARY KEY, author int REFERENCES author ON DELETE CASCADE,
		editor text REFERENCES author (email) ON UPDATE CASCADE INITIALLY DEFERRED);
	CREATE INDEX ON post (author) WITH (scope = 'global');
	CREATE TABLE log (line text);
	CREATE VIEW bylines AS SELECT p.id, a.email FROM post p JOIN author a ON a.id = p.author;
	INSERT INTO author SELECT g, 'a' || g FROM generate_series(1, 40) g;
	INSERT INTO post (author, editor) SELECT generate_series(1, 40), 'a1';
	INSERT INTO log VALUES ('first'), ('second')`

// startTenant starts a node with four Raft groups. The session uses schema acme, which became a placement group after it had rows.
func startTenant(t *testing.T) session {
	s := startNode(t, harness.Hash, "--raft-groups", "4")
	s.exec("CREATE SCHEMA acme; SET search_path = acme;" + tenantTables)
	s.exec("ALTER SCHEMA acme SET (placement = 'hash')")
	return s
}

// schemaPartitions returns the partitions that have rows of the current schema.
func (s session) schemaPartitions() string {
	s.Helper()
	return s.exec(s.exec(`SELECT string_agg('SELECT DISTINCT _partition FROM ' || relname, ' UNION ') || ' ORDER BY 1' FROM pg_class
		WHERE relnamespace = current_schema()::regnamespace AND relkind IN ('r', 'm')`))
}

func (s session) wantSchemaIn(want, after string) {
	s.Helper()
	if got := s.schemaPartitions(); got != want {
		s.Errorf("after %s, the schema is in the partitions %s, want %s", after, got, want)
	}
}

// moveAway moves the current schema to the next partition, and returns that partition.
func (s session) moveAway() string {
	s.Helper()
	to := s.exec("SELECT " + s.schemaPartitions() + " % 4 + 1")
	s.exec("MOVE SCHEMA " + s.exec("SELECT current_schema()") + " TO PARTITION " + to)
	s.wantSchemaIn(to, "MOVE SCHEMA")
	return to
}

func TestSchemaGroupUsesOnePartition(t *testing.T) {
	testcluster.Run(t, testSchemaGroupUsesOnePartition)
}

func testSchemaGroupUsesOnePartition(t *testing.T) {
	s := startTenant(t)
	home := s.schemaPartitions()
	check := func(partition string) {
		for _, begin := range []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE", ""} {
			if begin != "" {
				s.exec("BEGIN ISOLATION LEVEL " + begin)
			}
			for _, sql := range []string{
				"TABLE author", "TABLE log", "TABLE bylines", "SELECT * FROM author WHERE email = 'a7'", "SELECT * FROM post WHERE author IN (3, 4)",
				"SELECT * FROM author FOR UPDATE", "SELECT * FROM bylines FOR SHARE", "SELECT random(), (SELECT count(*) FROM log) FROM post",
				"INSERT INTO author VALUES (50, 'new')", "INSERT INTO post (author, editor) SELECT id, email FROM author WHERE id = 50",
				"INSERT INTO author VALUES (51, 'new') ON CONFLICT (email) DO UPDATE SET n = 1", "UPDATE author SET email = 'newer' WHERE n = 1",
				"UPDATE post SET editor = NULL FROM author a WHERE a.id = author AND n = 1", "DELETE FROM author WHERE n = 1",
			} {
				s.wantPartitions(sql, partition)
			}
			s.exec("COMMIT")
			s.want("SELECT count(*) FROM bylines", "40")
		}
		s.want("INSERT INTO author VALUES (60, 'a1')", "23505")
		s.want("INSERT INTO post (editor) VALUES ('nobody')", "23503")
		s.checkTables()
	}
	poll.Until(t, "the second phase of the rewrite's commit has ended", func() bool { // until then, scans pin all partitions
		m := partitionIDs.FindStringSubmatch(s.exec("EXPLAIN ANALYZE TABLE author"))
		return m != nil && m[1] == home
	})
	check(home)
	away := s.moveAway()
	check(away)
	const held = "SELECT value FROM ssmr.counters WHERE name = 'snapshots_held'"
	poll.Equal(t, "a join holds no other Raft group", true, func() (bool, error) { // background work takes snapshots too
		before := s.exec(held)
		s.exec("TABLE bylines")
		return s.exec(held) == before, nil
	})
	s.await("TABLE log; SELECT name, key, partition, pinned FROM ssmr.groups", "schema acme "+away+" t")
	s.want("SELECT ssmr.leader('log', 'acme') IS NOT NULL", "t")
	s.exec("CREATE TABLE public.plan (id int PRIMARY KEY) WITH (placement = 'replicated'); INSERT INTO public.plan VALUES (1), (2)")
	s.want("SELECT count(*) FROM post JOIN public.plan ON plan.id = author", "2")
	s.exec("MOVE SCHEMA acme TO POLICY")
	s.wantSchemaIn(away, "a move of a pinned schema")
	s.exec("MOVE SCHEMA acme TO POLICY UNPIN")
	s.wantSchemaIn(home, "UNPIN")
}

func TestSchemaGroupMovesDuringTransactions(t *testing.T) {
	testcluster.Run(t, testSchemaGroupMovesDuringTransactions)
}

func testSchemaGroupMovesDuringTransactions(t *testing.T) {
	s := startTenant(t)
	s.exec("INSERT INTO author SELECT g, 'a' || g FROM generate_series(41, 1500) g") // too many for one step of a move
	var open []session
	for _, level := range []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"} {
		o := s.another()
		o.exec("BEGIN ISOLATION LEVEL " + level + "; TABLE acme.bylines")
		open = append(open, o)
	}
	away := s.moveAway()
	for _, o := range open {
		o.exec("INSERT INTO acme.log VALUES ('moved')")
		o.want("SELECT count(*) FROM acme.bylines", "40")
		o.exec("COMMIT")
	}
	s.exec("ALTER CLUSTER SET (partitions = 8)")
	s.await("SELECT count(*) FROM ssmr.partitions", "8")
	s.wantSchemaIn(away, "slot splits")
	s.want("SELECT count(*), (SELECT count(*) FROM log) FROM author", "1500 5")

	url := "'file://" + t.TempDir() + "'"
	s.exec("BACKUP DATABASE postgres TO " + url)
	s.exec("RESTORE DATABASE postgres AS copy FROM " + url)
	c := s.in("copy")
	c.exec("SET search_path = acme; CREATE TABLE later AS TABLE bylines")
	c.wantSchemaIn(away, "RESTORE")
	c.checkTables()
}

func TestMigrationsOfSchemaGroup(t *testing.T) {
	for _, policy := range []string{"hash", "least_loaded"} {
		t.Run(policy, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				s := startTenant(t)
				s.exec("ALTER SCHEMA acme SET (placement = '" + policy + "')")
				away := s.moveAway()
				for _, sql := range []string{
					"CREATE TABLE tag (name text UNIQUE, post int REFERENCES post) WITH (fillfactor = 90); INSERT INTO tag VALUES ('a', 1), ('b', 2)",
					"ALTER TABLE tag ADD id serial PRIMARY KEY", "ALTER TABLE author ALTER id TYPE bigint", "ALTER TABLE tag DROP CONSTRAINT tag_pkey",
					"CREATE UNIQUE INDEX ON post (author, id)", "CREATE INDEX CONCURRENTLY ON author (n) WITH (scope = 'global')",
					"CREATE MATERIALIZED VIEW lines AS TABLE log", "REFRESH MATERIALIZED VIEW lines",
					"CREATE TABLE copy (LIKE author INCLUDING ALL); INSERT INTO copy TABLE author", "TRUNCATE tag; INSERT INTO tag VALUES ('a', 1)",
					"BEGIN; SAVEPOINT a; ALTER SCHEMA acme RESET (placement); ROLLBACK TO a; INSERT INTO log VALUES ('third'); COMMIT",
					"ALTER TABLE post SET SCHEMA public", "ALTER TABLE public.post SET SCHEMA acme",
					"ALTER SCHEMA acme SET (move_limit = 5)", "ALTER SCHEMA acme RENAME TO apex; SET search_path = apex; CREATE TABLE later AS TABLE log",
				} {
					if strings.Contains(sql, "TYPE") {
						s.exec("DROP VIEW bylines")
					}
					s.exec(sql)
					s.wantSchemaIn(away, sql)
				}
				s.moveAway()
				s.checkTables()
				s.exec("ALTER SCHEMA apex RESET (placement)")
				s.wantSchemaIn("1,2,3,4", "RESET")
				s.want("SELECT count(*) FROM post JOIN author a ON a.id = author", "40")
				s.checkTables()
			})
		})
	}
}

func TestPlacementOfNewSchemas(t *testing.T) { testcluster.Run(t, testPlacementOfNewSchemas) }

func testPlacementOfNewSchemas(t *testing.T) {
	s := startNode(t, harness.Hash)
	const options = `'list.column' = 'schema', 'list.map' = 't2:2,t3:3,renamed:4', placement = 'list'`
	s.exec("ALTER DATABASE postgres SET ssmr.schema_placement = $$" + options + "$$")
	s = s.another()
	for _, n := range []string{"2", "3"} {
		s.exec(fmt.Sprintf("CREATE SCHEMA t%s; SET search_path = t%[1]s; %s", n, tenantTables))
		s.wantSchemaIn(n, "CREATE SCHEMA")
	}
	s.wantPartitions("SELECT * FROM t2.author JOIN t3.author USING (email)", "2, 3")
	s.exec("ALTER TABLE t2.log RENAME TO old_log; ALTER TABLE t2.old_log SET SCHEMA t3")
	s.wantSchemaIn("3", "SET SCHEMA")
	s.exec("ALTER SCHEMA t3 RENAME TO renamed; SET search_path = renamed; TRUNCATE author CASCADE")
	s.exec("MOVE SCHEMA renamed TO POLICY")
	s.wantSchemaIn("4", "MOVE SCHEMA TO POLICY")
	s.want("SELECT label FROM pg_seclabels WHERE objname = 't2'", options)
	s.exec("DROP SCHEMA t2, renamed CASCADE")

	s.exec("CREATE SCHEMA solo CREATE TABLE t (id int)")
	s.exec("SECURITY LABEL FOR ssmr ON SCHEMA solo IS 'hash'; SET search_path = solo; INSERT INTO t VALUES (1)")
	away := s.moveAway()
	s.exec("ALTER TABLE t ADD PRIMARY KEY (id)")
	s.wantSchemaIn(away, "a rewrite of the only table")
}

func TestSchemaGroupRejections(t *testing.T) { testcluster.Run(t, testSchemaGroupRejections) }

func testSchemaGroupRejections(t *testing.T) {
	s := startTenant(t)
	s.exec("ALTER PARTITION 2 SET (labels = 'disk=ssd')")
	s.exec(`CREATE ROLE guest; GRANT USAGE ON SCHEMA acme TO guest; CREATE SCHEMA empty;
		CREATE TABLE public.fast (id int) WITH (require = 'disk=ssd');
		CREATE TABLE public.kind (id int PRIMARY KEY) WITH (placement = 'replicated')`)
	for _, c := range [][2]string{
		{"CREATE TABLE own (id int) WITH (placement = 'hash')", "22023"},
		{"ALTER TABLE post SET ('placement.follow' = 'post_author_fkey')", "22023"},
		{"MOVE author WHERE id = 1 TO PARTITION 2", "42809"},
		{"MOVE SCHEMA public TO PARTITION 2", "42809"},
		{"ALTER TABLE public.fast SET SCHEMA acme", "55000"},
		{"ALTER TABLE public.kind SET SCHEMA acme", "55000"},
		{"ALTER SCHEMA empty SET (move_limit = 1)", "22023"},
		{"ALTER SCHEMA empty SET (placement = 'missing')", "42704"},
		{"ALTER SCHEMA empty SET (placement = 'colocate')", "0A000"},
		{"ALTER SCHEMA empty SET (placement = 'hash', 'placement.group' = 'id')", "22023"},
		{"ALTER SCHEMA empty SET (placement = 'list', 'list.column' = 'id', 'list.map' = '1:1')", "22023"},
		{"SET ROLE guest", ""},
		{"MOVE SCHEMA acme TO PARTITION 2", "42501"},
		{"ALTER SCHEMA acme RESET (placement)", "42501"},
		{"RESET ROLE", ""},
		{"ALTER SCHEMA acme SET (require = 'disk=ssd')", ""},
		{"MOVE SCHEMA acme TO PARTITION 3", "55000"},
		{"ALTER SCHEMA acme RESET (placement)", ""},
	} {
		s.want(c[0], c[1])
	}
	s.wantSchemaIn("2", "RESET (placement) with a requirement")
}

// Two changes that depend on a schema's placement group take turns, and neither fails.
func TestConcurrentChangesOfSchemaGroup(t *testing.T) {
	testcluster.Run(t, testConcurrentChangesOfSchemaGroup)
}

func testConcurrentChangesOfSchemaGroup(t *testing.T) {
	s := startNode(t, harness.Hash)
	other, observer := s.another(), s.another()
	s.exec("SET search_path = race")
	const (
		place   = "ALTER SCHEMA race SET (placement = 'least_loaded');"
		createA = "CREATE TABLE race.a AS SELECT generate_series(1, 40) id;"
		createB = "CREATE TABLE race.b AS SELECT generate_series(1, 40) id;"
		outside = "CREATE TABLE public.c AS SELECT generate_series(1, 40) id;"
		moveIn  = "ALTER TABLE public.c SET SCHEMA race"
	)
	for _, c := range []struct{ setup, first, second string }{
		{"", place, createA},
		{"", createA, place},
		{outside, place, moveIn},
		{outside, moveIn, place},
		{place, createA, createB},
		{place, createA, "CREATE TABLE race.b (id int)"},
		{place + outside, createA, moveIn},
		{place + createA, createB, "DROP TABLE race.a"},
		{place + createA, "DROP TABLE race.a", createB},
		{place + createA, createB, "ALTER TABLE race.a SET SCHEMA public"},
	} {
		t.Log(c)
		s.exec("CREATE SCHEMA race;" + c.setup)
		s.exec("BEGIN;" + c.first)
		second := other.inBackground(c.second, observer)
		s.exec("COMMIT")
		if got := <-second; got != "" {
			t.Fatalf("%s failed with %s", c.second, got)
		}
		s.moveAway()
		s.exec("DROP SCHEMA race CASCADE")
	}
	s.exec("CREATE SCHEMA race;" + place + createA)
	s.exec("BEGIN;" + createB)
	other.exec("CREATE TABLE race.c AS TABLE race.a") // only the first table makes others wait
	s.exec("COMMIT")
	s.moveAway()
}

func TestAdviceForSchemaPerTenant(t *testing.T) { testcluster.Run(t, testAdviceForSchemaPerTenant) }

func testAdviceForSchemaPerTenant(t *testing.T) {
	s := startNode(t, harness.Hash)
	for _, name := range []string{"a", "b", "c"} {
		s.want("SHOW PLACEMENT ADVICE STATEMENTS", "")
		s.exec("CREATE SCHEMA " + name + " CREATE TABLE item (id int PRIMARY KEY)")
	}
	s.exec("CREATE TABLE shared (id int); ALTER SCHEMA a SET (placement = 'hash')")
	const advice = "ALTER SCHEMA b SET (placement = 'hash');,ALTER SCHEMA c SET (placement = 'hash');"
	s.want("SHOW PLACEMENT ADVICE STATEMENTS", advice)
	for range 150 { // enough samples, none of which can gain
		s.exec("SELECT id FROM a.item")
	}
	s.want("SHOW PLACEMENT ADVICE STATEMENTS", advice)
	s.exec("SHOW PLACEMENT ADVICE")
	s.exec(strings.ReplaceAll(advice, ",", ""))
	s.want("SHOW PLACEMENT ADVICE STATEMENTS", "")
	s.want("SHOW PLACEMENT ADVICE FOR a.item", "55000")
}
