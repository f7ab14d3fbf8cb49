//go:build integration

package pgcompare

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// codeSchema is created by the role "author", before one of the codePlaces. The function spy reports its role.
const codeSchema = `
CREATE SCHEMA s;
GRANT ALL ON SCHEMA s TO PUBLIC;
CREATE FUNCTION spy(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE 'role %', current_user; RETURN n; END $$;
CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM s.spy(1); RETURN coalesce(NEW, OLD); END $$;
CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN coalesce(NEW, OLD); END $$;
CREATE FUNCTION step(int, int) RETURNS int LANGUAGE sql AS 'SELECT s.spy($2)';
CREATE DOMAIN d AS int;
CREATE DOMAIN key AS int;
CREATE TYPE pair AS (n d, m int);
CREATE TYPE extra AS (a int);
CREATE TYPE mood AS ENUM ('calm');
CREATE TABLE parent (id int PRIMARY KEY, tenant int NOT NULL DEFAULT 1) /*ssmr WITH ('placement.group' = 'tenant') ssmr*/;
CREATE TABLE t (id key PRIMARY KEY, n d, other int, e extra, mood mood);
CREATE VIEW v AS SELECT id, n FROM t;
CREATE VIEW q AS SELECT 1 AS n;
INSERT INTO parent VALUES (1), (2), (3), (4);
INSERT INTO t VALUES (1, 2, 2, ROW(1), 'calm');
CREATE MATERIALIZED VIEW m AS SELECT q.n FROM q, t;
GRANT ALL ON ALL TABLES IN SCHEMA s TO PUBLIC`

// codePlace is a place that can hold user code.
type codePlace struct {
	name, sql string
	tableExpr bool // a constraint, a generated column or an index
}

var codePlaces = []codePlace{
	{"check", "ALTER TABLE t ADD CHECK (spy(n) > 0)", true},
	{"built-in function in check", `CREATE FUNCTION tell(name) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE 'role %', $1; RETURN true; END $$;
		ALTER TABLE t ADD CHECK (tell(current_user) AND n > 0)`, true},
	{"domain check", "ALTER DOMAIN d ADD CHECK (spy(VALUE) > 0)", true},
	{"generated column", "ALTER TABLE t ADD g int GENERATED ALWAYS AS (spy(n)) STORED", true},
	{"index key", "CREATE INDEX ON t (spy(n))", true},
	{"index predicate", "CREATE INDEX ON t (n) WHERE spy(n) > 0", true},
	{"unique key", "CREATE UNIQUE INDEX ON t (spy(n))", true},
	{"unique predicate", "CREATE UNIQUE INDEX ON t (n) WHERE spy(n) > 0", true},
	{"materialized view index", "CREATE INDEX ON m (spy(n)); CREATE UNIQUE INDEX ON m (spy(n)) WHERE spy(n) > 0", true},
	{"default", "ALTER TABLE t ALTER n SET DEFAULT spy(1)", false},
	{"domain default", "ALTER DOMAIN d SET DEFAULT spy(1)", false},
	{"view default", "ALTER VIEW v ALTER n SET DEFAULT spy(1)", false},
	{"before row", "CREATE TRIGGER g BEFORE INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION fire()", false},
	{"after row", "CREATE TRIGGER g AFTER INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION fire()", false},
	{"before statement", "CREATE TRIGGER g BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON t EXECUTE FUNCTION fire()", false},
	{"after statement", "CREATE TRIGGER g AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON t EXECUTE FUNCTION fire()", false},
	{"instead of", "CREATE TRIGGER g INSTEAD OF INSERT OR UPDATE OR DELETE ON v FOR EACH ROW EXECUTE FUNCTION fire()", false},
	{"deferred", "CREATE CONSTRAINT TRIGGER g AFTER INSERT OR UPDATE OR DELETE ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION fire()", false},
	{"before when", "CREATE TRIGGER g BEFORE UPDATE OR DELETE ON t FOR EACH ROW WHEN (spy(OLD.id) > 0) EXECUTE FUNCTION pass()", false},
	{"after when", "CREATE TRIGGER g AFTER UPDATE OR DELETE ON t FOR EACH ROW WHEN (spy(OLD.id) > 0) EXECUTE FUNCTION pass()", false},
	{"policy", "ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (spy(id) > 0)", false},
	{"policy check", "ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (true) WITH CHECK (spy(id) > 0)", false},
	{"view", "CREATE OR REPLACE VIEW v AS SELECT id, n FROM t WHERE spy(id) > 0 WITH CHECK OPTION", false},
	{"invoker view", "CREATE OR REPLACE VIEW q WITH (security_invoker) AS SELECT spy(id) AS n FROM parent", false},
	{"operator", "CREATE OPERATOR ## (RIGHTARG = int, FUNCTION = spy); CREATE OR REPLACE VIEW q AS SELECT ## id AS n FROM parent", false},
	{"aggregate", "CREATE AGGREGATE a(int) (SFUNC = step, STYPE = int); CREATE OR REPLACE VIEW q AS SELECT a(id) AS n FROM parent", false},
	{"final function", `CREATE FUNCTION latest(int, int) RETURNS int RETURN $2; CREATE AGGREGATE a(int) (SFUNC = latest, STYPE = int, FINALFUNC = spy);
		CREATE OR REPLACE VIEW q AS SELECT a(id) AS n FROM parent`, false},
	{"cast", "CREATE DOMAIN c AS int CHECK (spy(VALUE) > 0); CREATE OR REPLACE VIEW q AS SELECT id::c::int AS n FROM parent", false},
	{"argument default", `CREATE FUNCTION f(n int = spy(1)) RETURNS int SECURITY DEFINER RETURN n;
		CREATE OR REPLACE VIEW q AS SELECT f() AS n`, false},
	{"definer", `CREATE FUNCTION f() RETURNS int SECURITY DEFINER RETURN spy(1); CREATE OR REPLACE VIEW q AS SELECT f() AS n`, false},
}

// codeOperation is an operation that may evaluate user code. The superuser runs prepare, and then "visitor" runs sql.
type codeOperation struct {
	prepare, sql string
	// tableRole is a role that ssmr may run table expressions as, even if PostgreSQL skips them. If it is "author", ssmr
	// must use that role, even if PostgreSQL uses the caller. See "Privileges of stored expressions" in the security guide.
	tableRole string
}

func foreignKey(action string) string {
	return "ALTER TABLE t ADD CONSTRAINT fk FOREIGN KEY (n) REFERENCES parent " + action
}

// definer creates the function "run", which runs as the superuser.
func definer(signature, language, body string) string {
	return fmt.Sprintf("CREATE FUNCTION run%s SECURITY DEFINER LANGUAGE %s AS $$ %s $$", signature, language, body)
}

func maintenance(sql string) codeOperation { return codeOperation{"", "RESET ROLE; " + sql, "author"} }

const (
	follow      = "ALTER TABLE t ALTER n SET NOT NULL; ALTER TABLE t ADD CONSTRAINT fk FOREIGN KEY (n) REFERENCES parent;"
	startFollow = "/*ssmr ALTER TABLE t SET ('placement.follow' = 'fk') ssmr*/"
	polymorphic = "(x anyelement) RETURNS anyelement"
	passPair    = "SELECT run(ROW(1, 1)::pair)"
)

var codeOperations = []codeOperation{
	{sql: "SELECT * FROM t WHERE n = 2"},
	{sql: "SELECT * FROM t WHERE n > 1 ORDER BY n LIMIT 1 FOR UPDATE"},
	{sql: "SELECT * FROM parent p JOIN t ON t.n = p.id WHERE p.id = 2"},
	{sql: "EXPLAIN SELECT * FROM t WHERE n = 2"},
	{sql: "SELECT * FROM v, q, m"},
	{sql: "DECLARE c CURSOR FOR SELECT * FROM v, q; FETCH ALL c; CLOSE c"},
	{sql: "COPY t TO STDOUT"},
	{sql: "CREATE TABLE copy AS SELECT q.n FROM q, t"},
	{sql: "CREATE MATERIALIZED VIEW copy AS SELECT q.n FROM q, t"},
	{sql: "RESET ROLE; REFRESH MATERIALIZED VIEW m"},
	{sql: "RESET ROLE; REFRESH MATERIALIZED VIEW m WITH NO DATA"},
	{"CREATE UNIQUE INDEX ON m (n)", "RESET ROLE; REFRESH MATERIALIZED VIEW CONCURRENTLY m", "author"},
	{sql: "CREATE TABLE copy AS SELECT * FROM t"},
	{sql: "CREATE TABLE copy (LIKE t); INSERT INTO copy SELECT * FROM t; UPDATE copy SET other = 3"},
	{sql: "CREATE VIEW copy AS SELECT v.id, q.n FROM v, q"},
	{sql: "DEALLOCATE ALL; PREPARE p AS SELECT * FROM v, q; EXECUTE p"},
	{"CREATE PROCEDURE run() LANGUAGE sql AS 'INSERT INTO t (id) VALUES (2)'", "CALL run()", ""},
	{sql: "INSERT INTO t (id) VALUES (2)"},
	{sql: "INSERT INTO v (id) VALUES (2)"},
	{sql: "INSERT INTO t (id) VALUES (2); RESET ROLE"},
	{sql: "EXPLAIN ANALYZE INSERT INTO t (id) VALUES (2)"},
	{sql: "COPY t (id) FROM STDIN", tableRole: "visitor"},
	{sql: "INSERT INTO t VALUES (1, 3) ON CONFLICT (id) DO UPDATE SET n = 4"},
	{sql: "MERGE INTO t USING (VALUES (1), (3)) u (k) ON id = k WHEN MATCHED THEN UPDATE SET n = 4 WHEN NOT MATCHED THEN INSERT (id) VALUES (k)"},
	{sql: "UPDATE t SET n = DEFAULT"},
	{sql: "UPDATE v SET id = 5, n = 3"},
	{sql: "UPDATE t SET other = 3", tableRole: "visitor"},
	{sql: "DELETE FROM t", tableRole: "visitor"},
	{sql: "TRUNCATE t"},

	{foreignKey(""), "DELETE FROM parent WHERE id = 1", ""},
	{foreignKey("INITIALLY DEFERRED"), "DELETE FROM parent WHERE id = 1", ""},
	{foreignKey("ON DELETE CASCADE"), "DELETE FROM parent WHERE id = 2", "author"},
	{foreignKey("ON DELETE SET NULL"), "DELETE FROM parent WHERE id = 2", ""},
	{foreignKey("ON DELETE SET DEFAULT"), "DELETE FROM parent WHERE id = 2", ""},
	{foreignKey("ON UPDATE CASCADE"), "UPDATE parent SET id = 9 WHERE id = 2", ""},
	{follow + startFollow, "UPDATE parent SET tenant = 2", "author"},
	{follow, "RESET ROLE;" + startFollow, "author"},

	{definer("() RETURNS void", "sql", "INSERT INTO v (id) SELECT 2 FROM q WHERE n > 0 LIMIT 1"), "SELECT run()", ""},
	{definer("() RETURNS int", "sql", "INSERT INTO t (id) VALUES (2) RETURNING 1"), "CREATE MATERIALIZED VIEW copy AS SELECT run()", ""},
	{definer(polymorphic, "plpgsql", "BEGIN RETURN x; END"), passPair, ""},
	{definer(polymorphic, "plpgsql", "DECLARE y record := x; BEGIN y.m := 2; x := y; RETURN x; END"), passPair, ""},
	{definer(polymorphic, "plpgsql", "DECLARE y record := x; BEGIN y.n := 2; RETURN y; END"), passPair, ""},
	{definer(polymorphic, "plpgsql", `BEGIN RETURN jsonb_populate_record(x, '{"m": 2}'); END`), passPair, ""},
	{definer(polymorphic, "sql", "SELECT x"), passPair, ""},
	{definer(polymorphic, "sql", "SELECT (x).*"), passPair + ", run(NULL::pair)", ""},
	{definer("(x anyarray) RETURNS SETOF anyelement", "plpgsql", "BEGIN RETURN QUERY SELECT * FROM unnest(x); END"), "SELECT run(ARRAY[ROW(1, 1)::pair])", ""},
	{definer("(x d) RETURNS d", "plpgsql", "BEGIN RETURN x; END"), "SELECT run(1)", ""},
	{sql: "DO $$ DECLARE x d := 1; BEGIN END $$"},

	maintenance("ANALYZE t"),
	maintenance("REINDEX TABLE t"),
	maintenance("ANALYZE m; REINDEX TABLE m"),
	maintenance("CLUSTER t USING t_pkey"),
	maintenance("ALTER TABLE t DROP other"),
	maintenance("ALTER TABLE t DROP CONSTRAINT t_pkey"),
	maintenance(foreignKey("NOT VALID") + "; ALTER TABLE t VALIDATE CONSTRAINT fk"),
	maintenance("CREATE UNIQUE INDEX ON t (other)"),
	maintenance("CREATE TABLE whole (LIKE t INCLUDING GENERATED) PARTITION BY LIST (id); ALTER TABLE whole ATTACH PARTITION t FOR VALUES IN (1)"),
	maintenance("DROP VIEW v; ALTER TABLE t ALTER n TYPE d USING n + 1"),
	maintenance("ALTER TABLE t ALTER other TYPE d"),
	maintenance("ALTER TABLE t ALTER id TYPE int USING id + 1"),
	maintenance("ALTER TABLE t ADD added d"),
	maintenance("ALTER TABLE t ADD added serial"),
	maintenance(foreignKey("")),
	maintenance("ALTER TYPE extra ADD ATTRIBUTE b int"),
	maintenance("ALTER TYPE mood RENAME VALUE 'calm' TO 'quiet'"),
	maintenance("DROP DOMAIN key CASCADE"),
	maintenance("/*ssmr SELECT ssmr.check_table('t') ssmr*/"),
	{sql: "RESET ROLE; ALTER DOMAIN key ADD CHECK (spy(VALUE) > 0)"},
	{sql: "RESET ROLE; ALTER TABLE t ALTER other TYPE int USING spy(other)"},
}

// spiedSession is a session that collects the roles that spy reports.
type spiedSession struct {
	conn    *pgconn.PgConn
	dialect func(string) string
	roles   map[string]bool
}

func newSpiedSession(t *testing.T, dsn string, dialect func(string) string) *spiedSession {
	s := &spiedSession{dialect: dialect, roles: make(map[string]bool)}
	cfg, err := pgconn.ParseConfig(dsn)
	if err != nil {
		t.Fatal(err)
	}
	cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if role, ok := strings.CutPrefix(n.Message, "role "); ok {
			s.roles[role] = true
		}
	}
	if s.conn, err = pgconn.ConnectConfig(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.conn.Close(context.Background()) })
	s.must(t, "SET SESSION AUTHORIZATION postgres; CREATE ROLE author; CREATE ROLE visitor; GRANT CREATE ON DATABASE postgres TO author; SET search_path = s")
	return s
}

func (s *spiedSession) exec(sql string) error {
	if strings.HasSuffix(sql, "STDIN") {
		_, err := s.conn.CopyFrom(context.Background(), strings.NewReader("2\n"), sql)
		return err
	}
	return s.conn.Exec(context.Background(), s.dialect(sql)).Close()
}

func (s *spiedSession) must(t *testing.T, sql string) {
	t.Helper()
	if err := s.exec(sql); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
}

// observe runs an operation and rolls it back. It returns the roles that spy ran as, or the SQLSTATE and the error.
func (s *spiedSession) observe(t *testing.T, op codeOperation, revoke string) (string, error) {
	t.Helper()
	defer s.must(t, "ROLLBACK")
	s.must(t, "BEGIN;"+op.prepare+";"+revoke+"; SET ROLE visitor")
	clear(s.roles)
	err := s.exec(op.sql)
	if err == nil {
		err = s.exec("SET CONSTRAINTS ALL IMMEDIATE")
	}
	if failure, ok := err.(*pgconn.PgError); ok {
		return failure.Code, err
	} else if err != nil {
		t.Fatalf("%s: %v", op.sql, err)
	}
	return strings.Join(slices.Sorted(maps.Keys(s.roles)), " "), nil
}

// TestRolesOfStoredCode crosses the places that can hold user code with the operations that can evaluate it, and
// compares current_user with PostgreSQL's. If code runs as an ordinary role, it also compares the effect of revoking EXECUTE.
// TestStatementsAreClassified and TestPlacesForCodeAreClassified keep both lists complete.
func TestRolesOfStoredCode(t *testing.T) {
	t.Parallel()
	onConfigurations(t, nightly, compareRolesOfStoredCode)
}

func compareRolesOfStoredCode(t *testing.T, s *servers) {
	ours := newSpiedSession(t, s.ours(), own.Replace)
	theirs := newSpiedSession(t, s.theirs(), strings.Clone)
	for _, place := range codePlaces {
		t.Run(place.name, func(t *testing.T) {
			for _, each := range []*spiedSession{ours, theirs} {
				each.must(t, "DROP SCHEMA IF EXISTS s CASCADE")
				each.must(t, "SET ROLE author;"+codeSchema+";"+place.sql+"; RESET ROLE")
				if !place.tableExpr { // otherwise PostgreSQL folds some calls and caches their results
					each.must(t, "ALTER FUNCTION spy VOLATILE")
				}
			}
			for _, op := range codeOperations {
				if strings.HasPrefix(place.name, "policy") && (strings.HasPrefix(op.sql, "MERGE") || strings.HasSuffix(op.sql, "STDIN")) {
					continue // only one of the systems supports each with row security
				}
				got, failure := ours.observe(t, op, "")
				want, rejection := theirs.observe(t, op, "")
				allowed := []string{want}
				if place.tableExpr && op.tableRole != "" && rejection == nil {
					allowed = []string{op.tableRole, ""}
				} else if place.tableExpr && want == "author postgres" { // only PostgreSQL rebuilds unaffected indexes
					allowed = []string{"postgres"}
				}
				if !slices.Contains(allowed, got) {
					t.Errorf("%s; %s: ran as %q (%v), want one of %q (%v)", op.prepare, op.sql, got, failure, allowed, rejection)
				}
				if got != want || want != "visitor" && want != "author" {
					continue
				}
				const revoke = "REVOKE EXECUTE ON FUNCTION spy FROM PUBLIC, author"
				got, failure = ours.observe(t, op, revoke)
				if want, _ = theirs.observe(t, op, revoke); want == "42501" && got != want {
					t.Errorf("%s; %s, without EXECUTE: ran as %q (%v), want %s", op.prepare, op.sql, got, failure, want)
				}
			}
		})
	}
}
