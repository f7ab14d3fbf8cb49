//go:build cluster

package placement

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// keySession is a session of TestGeneratedKeys.
type keySession struct {
	*testing.T
	conn *pgx.Conn
}

func (s keySession) exec(format string, args ...any) {
	s.Helper()
	harness.MustExec(s, s.conn, fmt.Sprintf(format, args...))
}

// value returns the single value that a statement returns.
func (s keySession) value(sql string) string {
	s.Helper()
	var v any
	if err := s.conn.QueryRow(harness.StepContext(s), sql).Scan(&v); err != nil {
		s.Fatalf("%s: %v", sql, err)
	}
	return fmt.Sprint(v)
}

func (s keySession) want(sql, want string) {
	s.Helper()
	if got := s.value(sql); got != want {
		s.Errorf("%s: got %s, want %s", sql, got, want)
	}
}

func (s keySession) wantError(sql, code string) {
	s.Helper()
	if _, err := s.conn.Exec(harness.StepContext(s), sql); harness.SQLState(err) != code {
		s.Errorf("%s: got %v, want %s", sql, err, code)
	}
}

// increase returns how much a row of ssmr.counters grows while f runs.
func (s keySession) increase(counter string, f func()) int64 {
	s.Helper()
	read := func() (n int64) {
		if err := s.conn.QueryRow(harness.StepContext(s), "SELECT sum(value)::bigint FROM ssmr.counters WHERE name = $1", counter).Scan(&n); err != nil {
			s.Fatal(err)
		}
		return n
	}
	before := read()
	f()
	return read() - before
}

// crossings runs a statement 20 times, and returns the number of its claims and of its commits that involved several partitions.
func (s keySession) crossings(sql string) int64 {
	s.Helper()
	var commits int64
	claims := s.increase("claims_written", func() {
		commits = s.increase("commands_several_partitions", func() {
			for range 20 {
				s.exec("%s", sql)
			}
		})
	})
	return claims + commits
}

func (s keySession) wantLocal(sql string) {
	s.Helper()
	if n := s.crossings(sql); n != 0 {
		s.Errorf("%s: %d claims or commits involved other partitions", sql, n)
	}
}

// createTable creates a table that is grouped by tenant and has the option local_to_group.
func (s keySession) createTable(name, columns, placement string) {
	s.Helper()
	s.exec("CREATE TABLE %s (%s, tenant int NOT NULL) WITH (placement = '%s', 'placement.group' = 'tenant')", name, columns, placement)
	s.exec("ALTER SEQUENCE %s_id_seq SET (local_to_group = true)", name)
}

func (s keySession) checkTable(name string) {
	s.Helper()
	s.want(fmt.Sprintf("SELECT count(*) FROM ssmr.check_table('%s')", name), "0")
}

// TestGeneratedKeys tests the option local_to_group of sequences.
func TestGeneratedKeys(t *testing.T) { testcluster.Run(t, testGeneratedKeys) }

func testGeneratedKeys(t *testing.T) {
	node := testcluster.Start(t, 1, harness.Hash, "--raft-groups", "4").Nodes[0]
	var notices []string
	conn := harness.Connect(t, node, func(c *pgx.ConnConfig) {
		c.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notices = append(notices, n.Message) }
	})
	run := func(name string, f func(keySession)) {
		t.Log(name)
		f(keySession{t, conn})
	}

	for _, placement := range []string{"hash", "least_loaded"} {
		run(placement, func(s keySession) { testKeysStayLocal(s, placement) })
	}
	run("following tables", testKeysOfFollowingTables)
	run("sequence functions", testKeysAndSequenceFunctions)
	run("exhaustion", testKeysNearExhaustion)
	run("row security", testKeysAndRowSecurity)
	run("many rows", testKeysOfManyRows)
	run("options", func(s keySession) {
		s.exec("CREATE SEQUENCE unused")
		s.wantError("ALTER SEQUENCE unused SET (blocks = true)", "22023")
		s.wantError("ALTER SEQUENCE unused SET (local_to_group = 7)", "22023")
		notices = nil
		s.exec("ALTER SEQUENCE by_hash_id_seq SET (local_to_group)")
		s.exec("ALTER SEQUENCE unused SET (local_to_group)")
		if len(notices) != 1 || !strings.Contains(notices[0], `no effect on sequence "unused"`) {
			s.Errorf("notices: %q", notices)
		}
		s.exec("ALTER SEQUENCE unused RESTART WITH 5")
		s.want("SELECT reloptions::text FROM pg_class WHERE relname = 'unused'", "{local_to_group=true}")
		s.exec("BEGIN; ALTER SEQUENCE unused RESET (local_to_group); ROLLBACK")
		s.want("SELECT reloptions IS NULL FROM pg_class WHERE relname = 'unused'", "false")
		s.exec("ALTER SEQUENCE unused RESET (local_to_group)")
		s.want("SELECT reloptions IS NULL FROM pg_class WHERE relname = 'unused'", "true")
		s.wantError("SECURITY LABEL FOR ssmr ON SEQUENCE unused IS 'secret'", "22023")
		s.wantError("SECURITY LABEL FOR selinux ON SEQUENCE unused IS 'local_to_group'", "0A000")
		s.exec("SECURITY LABEL FOR ssmr ON SEQUENCE unused IS 'local_to_group'")
		s.want("SELECT label FROM pg_seclabels WHERE objname = 'unused'", "local_to_group")
		s.exec("SECURITY LABEL FOR ssmr ON SEQUENCE unused IS NULL")
		s.want("SELECT count(*) FROM pg_seclabel WHERE objoid = 'unused'::regclass", "0")
	})
	run("new partition", func(s keySession) {
		s.exec("ALTER SEQUENCE by_hash_id_seq SET (local_to_group = true)")
		s.exec("ALTER CLUSTER SET (partitions = 5)")
		poll.NoError(s, "the new partition opens", func() error {
			_, err := s.conn.Exec(harness.StepContext(s), "MOVE GROUP by_hash WHERE tenant = 1 TO PARTITION 5")
			return err
		})
		s.exec("INSERT INTO by_hash (tenant) VALUES (1)")
		s.wantLocal("INSERT INTO by_hash (tenant) VALUES (1)")
		s.checkTable("by_hash")
	})
}

func testKeysStayLocal(s keySession, placement string) {
	table := "by_" + placement
	s.createTable(table, "id bigint GENERATED BY DEFAULT AS IDENTITY PRIMARY KEY", placement)
	insert := "INSERT INTO " + table + " (tenant) VALUES (1)"
	s.exec("%s", insert)
	s.wantLocal(insert)
	for partition := 1; partition <= 2; partition++ {
		s.exec("MOVE GROUP %s WHERE tenant = 1 TO PARTITION %d", table, partition)
		s.exec("%s", insert) // the node may not know the new location yet
		s.wantLocal(insert)
		s.wantLocal(insert + ", (1), (1) ON CONFLICT (id) DO NOTHING")
		s.wantLocal("BEGIN ISOLATION LEVEL SERIALIZABLE; " + insert + "; COMMIT")
		for range 5 {
			id := s.value(insert + " RETURNING id")
			if s.increase("commands_several_partitions", func() { s.exec("DELETE FROM %s WHERE id = %s", table, id) }) != 0 {
				s.Errorf("the delete of row %s involved several partitions", id)
			}
		}
	}
	s.wantError(fmt.Sprintf("INSERT INTO %s VALUES (%s, 2)", table, s.value(insert+" RETURNING id")), "23505")
	s.exec("ALTER SEQUENCE %s_id_seq RESET (local_to_group)", table)
	if s.crossings(insert) == 0 {
		s.Error("inserts stay in one partition without the option")
	}
	s.checkTable(table)
}

func testKeysOfFollowingTables(s keySession) {
	s.exec("CREATE TABLE tenant (id int PRIMARY KEY) WITH ('placement.group' = 'id')")
	s.exec("CREATE TABLE project (id serial PRIMARY KEY, tenant int NOT NULL REFERENCES tenant, twice int GENERATED ALWAYS AS (2 * id) STORED)")
	s.exec("ALTER TABLE project SET ('placement.follow' = 'project_tenant_fkey')")
	s.exec("ALTER SEQUENCE project_id_seq SET (local_to_group = true)")
	s.exec("INSERT INTO tenant SELECT generate_series(1, 8)")
	for partition := 1; partition <= 2; partition++ {
		s.exec("MOVE GROUP tenant WHERE id = 1 TO PARTITION %d", partition)
		s.wantLocal("INSERT INTO project (tenant) VALUES (1)")
	}
	if n := s.increase("generated_keys_local", func() { s.exec("INSERT INTO project (tenant) SELECT 1 + g %% 8 FROM generate_series(1, 3000) g") }); n != 3000 {
		s.Errorf("%d of 3000 keys are local", n)
	}
	s.want("SELECT max(id) = lastval() AND bool_and(twice = 2 * id) FROM project", "true")
	s.checkTable("project")
}

func testKeysAndSequenceFunctions(s keySession) {
	s.createTable("item", "id serial PRIMARY KEY CHECK (id > 0), n int, copy bigint, twice int GENERATED ALWAYS AS (2 * id) STORED", "hash")
	s.exec("INSERT INTO item (tenant, n) SELECT g %% 7, g FROM generate_series(1, 50) g")
	s.exec("INSERT INTO item (tenant, n) VALUES (1, 51), (2, 52), (3, 53)")
	s.want("SELECT array_agg(n ORDER BY id) = array_agg(n ORDER BY n) AND bool_and(twice = 2 * id) FROM item", "true")
	s.want("SELECT currval('item_id_seq') = max(id) AND lastval() = max(id) FROM item", "true")
	s.want("INSERT INTO item (tenant, copy) VALUES (1, currval('item_id_seq')) RETURNING id = copy", "true")
	s.exec("INSERT INTO item (tenant, copy) SELECT 1, (SELECT currval('item_id_seq') + 0 * g) FROM generate_series(1, 20) g")
	s.want("SELECT count(*) FROM item WHERE copy NOT IN (SELECT id FROM item)", "0")
	s.exec("SELECT setval('item_id_seq', 5000)")
	s.want("INSERT INTO item (tenant) VALUES (1) RETURNING id BETWEEN 5001 AND 5200", "true")
	s.exec("ALTER SEQUENCE item_id_seq RESTART WITH 3000")
	s.want("INSERT INTO item (tenant) VALUES (1) RETURNING id BETWEEN 3000 AND 3200", "true")
	s.wantError("INSERT INTO item (tenant) VALUES (NULL)", "23502")
	s.exec("ALTER TABLE item ADD COLUMN later serial")
	s.want("SELECT lastval()", s.value("INSERT INTO item (tenant) VALUES (1) RETURNING later"))
	s.checkTable("item")
}

// testKeysAndRowSecurity checks that a row security policy sees the key that is stored.
func testKeysAndRowSecurity(s keySession) {
	s.createTable("guarded", "id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY", "hash")
	s.exec("CREATE TABLE allowed (id bigint PRIMARY KEY); INSERT INTO allowed SELECT generate_series(1, 100)")
	s.exec("CREATE ROLE member; GRANT ALL ON guarded, allowed TO member; ALTER TABLE guarded ENABLE ROW LEVEL SECURITY")
	s.exec("CREATE POLICY listed ON guarded USING (EXISTS (SELECT FROM allowed a WHERE a.id = guarded.id))")
	s.exec("SET ROLE member")
	defer s.exec("RESET ROLE")
	s.exec("INSERT INTO guarded (tenant) VALUES (1), (2), (3)")
	s.wantError("INSERT INTO guarded (tenant) SELECT 1 FROM generate_series(1, 50)", "42501") // the keys exceed 100
}

func testKeysNearExhaustion(s keySession) {
	s.createTable("small", "id smallserial PRIMARY KEY", "hash")
	s.exec("INSERT INTO small (tenant) SELECT 1 FROM generate_series(1, 20)")
	s.want("SELECT max(id) FROM small", "20")

	s.createTable("late", "id serial PRIMARY KEY", "hash")
	s.exec("SELECT setval('late_id_seq', 2147483647 - 20)")
	s.exec("INSERT INTO late (tenant) SELECT 1 FROM generate_series(1, 20)")
	s.wantError("INSERT INTO late (tenant) VALUES (1)", "2200H")
}

// testKeysOfManyRows copies enough rows for a bulk load.
func testKeysOfManyRows(s keySession) {
	const rows = 2500
	s.createTable("wide", "id bigserial PRIMARY KEY, body text", "hash")
	var input strings.Builder
	for i := range rows {
		fmt.Fprintf(&input, "%d\t%s\n", i%100, strings.Repeat("x", 5000))
	}
	local := s.increase("generated_keys_local", func() {
		if err := harness.CopyFrom(harness.StepContext(s), s.conn.PgConn(), strings.NewReader(input.String()), "COPY wide (tenant, body) FROM STDIN"); err != nil {
			s.Fatal(err)
		}
	})
	if local != rows {
		s.Errorf("%d of %d keys are local", local, rows)
	}
	s.want("SELECT count(DISTINCT id) FROM wide", fmt.Sprint(rows))
	s.checkTable("wide")
}
