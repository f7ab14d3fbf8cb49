//go:build integration

package pgcompare

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// belongings creates the test roles and a table, and grants the roles different privileges on the table.
var belongings = []string{
	"CREATE ROLE holder", "CREATE ROLE granted", "CREATE ROLE stranger", "CREATE ROLE clerk", "CREATE ROLE staff",
	"CREATE ROLE member IN ROLE staff", "CREATE ROLE distant NOINHERIT IN ROLE staff", "CREATE ROLE heir IN ROLE holder",
	"CREATE ROLE reader IN ROLE pg_read_all_data", "CREATE ROLE writer IN ROLE pg_write_all_data",
	"GRANT CREATE ON SCHEMA public TO holder",
	"SET ROLE holder",
	"CREATE TABLE t (a int PRIMARY KEY, b int, c int)",
	"INSERT INTO t VALUES (1, 1, 1), (2, 2, 2)",
	"GRANT SELECT, INSERT, UPDATE, DELETE, TRUNCATE ON t TO granted, staff",
	"GRANT SELECT (a, b), INSERT (a, b), UPDATE (b) ON t TO clerk",
	"RESET ROLE",
}

var players = []string{"stranger", "granted", "clerk", "member", "distant", "reader", "writer", "heir", "holder"}

// questions are statements that require different privileges.
var questions = []string{
	"SELECT * FROM t ORDER BY a", "SELECT a, b FROM t ORDER BY a", "SELECT 1 FROM t", "SELECT count(*) FROM t", "SELECT a FROM t WHERE a = 1",
	"SELECT a FROM t WHERE c = 1", "SELECT a FROM t ORDER BY c", "SELECT b, count(*) FROM t GROUP BY b HAVING max(c) > 7",
	"SELECT a FROM t WHERE a = 1 FOR UPDATE", "SELECT a FROM t WHERE a = 1 FOR KEY SHARE",
	"INSERT INTO t VALUES (3)", "INSERT INTO t VALUES (4, 4)", "INSERT INTO t VALUES (5, 5, 5)", "INSERT INTO t DEFAULT VALUES",
	"INSERT INTO t (c, a) VALUES (6, 6)", "INSERT INTO t (a) VALUES (7) RETURNING a", "INSERT INTO t (a) VALUES (8) RETURNING c",
	"INSERT INTO t (a) VALUES (9) RETURNING 1", "INSERT INTO t (a, b) SELECT a + 10, b FROM t WHERE a = 1",
	"INSERT INTO t (a) VALUES (1) ON CONFLICT DO NOTHING", "INSERT INTO t (a) VALUES (1) ON CONFLICT (a) DO NOTHING",
	"INSERT INTO t (a) VALUES (1) ON CONFLICT ON CONSTRAINT t_pkey DO NOTHING",
	"INSERT INTO t (a) VALUES (1) ON CONFLICT (a) DO UPDATE SET b = 1",
	"INSERT INTO t (a) VALUES (1) ON CONFLICT (a) DO UPDATE SET b = excluded.b",
	"INSERT INTO t (a) VALUES (1) ON CONFLICT (a) DO UPDATE SET b = excluded.c",
	"INSERT INTO t (a) VALUES (1) ON CONFLICT (a) DO UPDATE SET b = t.c", "INSERT INTO t (a) VALUES (1) ON CONFLICT (a) DO UPDATE SET c = 1",
	"UPDATE t SET b = 1", "UPDATE t SET c = 1", "UPDATE t SET b = b + 1", "UPDATE t SET b = c", "UPDATE t SET b = DEFAULT WHERE a = 1",
	"UPDATE t SET b = 1 WHERE c = 1", "UPDATE t SET b = 1 WHERE a = 1 RETURNING b", "UPDATE t SET b = 1 WHERE a = 1 RETURNING *",
	"DELETE FROM t", "DELETE FROM t WHERE a = 3", "DELETE FROM t WHERE a = 3 RETURNING 1",
}

// changes are statements that ssmr runs in a transaction of their own. Only the last one changes t permanently.
var changes = []string{
	"TRUNCATE t", "ALTER TABLE t ADD d int", "ALTER TABLE t DROP d", "ALTER TABLE t RENAME TO u", "ALTER TABLE u RENAME TO t",
	"GRANT SELECT ON t TO holder", "GRANT SELECT (a) ON t TO holder", "REVOKE TRUNCATE ON t FROM holder", "GRANT TRUNCATE ON t TO holder",
	"GRANT ALL ON SCHEMA public TO holder", "GRANT staff TO stranger", "CREATE ROLE another", "CREATE TABLE v (i int)", "DROP TABLE v",
	"DROP TABLE t",
}

// pair is an ssmr session and a PostgreSQL session that execute the same statements.
type pair struct {
	t            *testing.T
	ours, theirs *pgconn.PgConn
}

// both executes a statement on both systems and checks that the command tags and SQLSTATEs are equal. If permission
// is denied, the messages must be equal too.
func (p *pair) both(when, sql string) {
	p.t.Helper()
	p.compare(when+": "+sql, func(c *pgconn.PgConn) (outcome, error) { return run(c, sql) })
}

func (p *pair) compare(what string, do func(*pgconn.PgConn) (outcome, error)) {
	p.t.Helper()
	got, err := do(p.ours)
	if err != nil {
		p.t.Fatalf("%s, ssmr: %v", what, err)
	}
	want, err := do(p.theirs)
	if err != nil {
		p.t.Fatalf("%s, PostgreSQL: %v", what, err)
	}
	rejected := got.Code == "42501" || want.Code == "42501"
	if got.Tag != want.Tag || got.Code != want.Code || rejected && got.message != want.message {
		p.t.Errorf("%s\n  ssmr:       %v\n  PostgreSQL: %v", what, got, want)
	}
}

// TestPrivileges compares privilege checks with PostgreSQL for each statement and each kind of role. Statements run
// inside and outside transactions, with plans that other roles have cached, and as statements that were prepared
// before a privilege was revoked or granted.
func TestPrivileges(t *testing.T) {
	t.Parallel()
	onConfigurations(t, nightly, comparePrivileges)
}

func comparePrivileges(t *testing.T, s *servers) {
	p := &pair{t: t, ours: dial(t, s.ours()), theirs: dial(t, s.theirs())}
	for _, sql := range belongings {
		p.both("before", sql)
	}
	for _, sql := range questions {
		for _, role := range players {
			p.both("", "SET ROLE "+role)
			p.both("", "BEGIN")
			p.both(role, sql)
			p.both("", "ROLLBACK")
		}
	}
	for i, sql := range questions {
		p.prepared(fmt.Sprint("s", i), sql)
	}
	for i := range questions {
		p.granted(fmt.Sprint("s", i), questions[i])
	}
	for _, sql := range questions {
		for _, role := range players {
			p.both("", "SET ROLE "+role)
			p.both(role+" alone", sql)
		}
	}
	for _, sql := range changes {
		for _, role := range players {
			p.both("", "SET ROLE "+role)
			p.both(role, sql)
		}
	}
}

// prepared executes a prepared statement repeatedly while the privileges that it requires are revoked and granted.
func (p *pair) prepared(name, sql string) {
	p.both("", "RESET ROLE")
	p.compare("PREPARE "+sql, func(c *pgconn.PgConn) (outcome, error) { return prepare(c, name, sql) })
	for i, change := range []string{
		"REVOKE ALL ON t FROM granted", "GRANT SELECT, INSERT, UPDATE, DELETE ON t TO granted", "REVOKE SELECT (a) ON t FROM clerk",
		"GRANT SELECT (a) ON t TO clerk", "REVOKE staff FROM member", "GRANT staff TO member",
	} {
		p.both("", "RESET ROLE")
		if len(sql)%2 == i%2 { // make some changes in a transaction block, others in autocommit
			p.both("", "BEGIN")
			p.both("", change)
			p.both("", "COMMIT")
		} else {
			p.both("", change)
		}
		for _, role := range []string{"granted", "clerk", "member"} {
			p.both("", "SET ROLE "+role)
			p.both("", "BEGIN")
			p.compare(role+", prepared, after "+change+": "+sql, func(c *pgconn.PgConn) (outcome, error) { return execute(c, name) })
			p.both("", "ROLLBACK")
		}
	}
}

// granted executes a statement, both directly and prepared, in a transaction that changes the privileges it
// requires. It does so after the change, and again after the change is rolled back to a savepoint.
func (p *pair) granted(name, sql string) {
	for _, change := range []string{
		"REVOKE ALL ON t FROM granted", "GRANT SELECT, INSERT, UPDATE, DELETE ON t TO stranger", "REVOKE SELECT (a) ON t FROM clerk", "REVOKE staff FROM member",
	} {
		ask := func(when string) {
			for _, role := range []string{"granted", "stranger", "clerk", "member"} {
				p.both("", "SAVEPOINT asked")
				p.both("", "SET LOCAL ROLE "+role)
				p.both(role+", "+when+" "+change, sql)
				p.both("", "ROLLBACK TO asked")
				p.both("", "SET LOCAL ROLE "+role)
				p.compare(role+", prepared, "+when+" "+change+": "+sql, func(c *pgconn.PgConn) (outcome, error) { return execute(c, name) })
				p.both("", "ROLLBACK TO asked")
			}
		}
		p.both("", "RESET ROLE")
		p.both("", "BEGIN")
		p.both("", "SAVEPOINT before")
		p.both("", change)
		ask("within the transaction of")
		p.both("", "ROLLBACK TO before")
		ask("after a rollback to a savepoint undid")
		p.both("", "ROLLBACK")
	}
}

func prepare(c *pgconn.PgConn, name, sql string) (outcome, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, err := c.Prepare(ctx, name, sql, nil)
	return errorOutcome(err)
}

func execute(c *pgconn.PgConn, name string) (outcome, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	r := c.ExecPrepared(ctx, name, nil, nil, nil).Read()
	if r.Err != nil {
		return errorOutcome(r.Err)
	}
	return outcome{Tag: r.CommandTag.String()}, nil
}

// errorOutcome converts an error response from the server into an outcome. It returns any other error unchanged.
func errorOutcome(err error) (outcome, error) {
	var pg *pgconn.PgError
	if errors.As(err, &pg) {
		return outcome{Code: pg.Code, message: pg.Message}, nil
	}
	return outcome{}, err
}
