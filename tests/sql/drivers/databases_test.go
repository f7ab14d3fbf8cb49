//go:build integration

package drivers

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// visit is a session connected to a particular database.
type visit struct {
	t *testing.T
	*pgconn.PgConn
}

func enter(t *testing.T, address, user, database string) visit {
	t.Helper()
	conn, err := pgconn.Connect(limited(t), "postgres://"+user+"@"+address+"/"+database)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(t.Context()) })
	return visit{t, conn}
}

// answer returns the values that sql produces, or the SQLSTATE and detail of its error.
func (v visit) answer(sql string) string {
	results, err := v.Exec(limited(v.t), sql).ReadAll()
	if e := new(pgconn.PgError); errors.As(err, &e) {
		return strings.TrimSpace(e.Code + " " + e.Detail)
	} else if err != nil {
		return err.Error()
	}
	var values []string
	for _, r := range results {
		for _, row := range r.Rows {
			for _, value := range row {
				values = append(values, string(value))
			}
		}
	}
	return strings.Join(values, " ")
}

func (v visit) expect(sql, want string) {
	v.t.Helper()
	if got := v.answer(sql); got != want {
		v.t.Errorf("%s: %q, not %q", sql, got, want)
	}
}

// TestDatabasesAreIsolated checks that statements in one database can neither affect nor reveal another
// database.
func TestDatabasesAreIsolated(t *testing.T) {
	if *postgres {
		t.Skip("applies only to ssmr")
	}
	at := harness.Start(t, 1).Nodes[0].SQL
	first := func(t *testing.T, databases ...string) visit {
		v := enter(t, at, "postgres", "postgres")
		for _, d := range databases {
			v.expect("CREATE DATABASE "+d, "")
		}
		return v
	}
	t.Run("without a schema in the first one", func(t *testing.T) {
		at := harness.Start(t, 1).Nodes[0].SQL
		v := enter(t, at, "postgres", "postgres")
		v.expect("DROP SCHEMA public", "")
		v.expect("CREATE DATABASE single", "")
		enter(t, at, "postgres", "single").expect("CREATE TABLE t (); CREATE SCHEMA mine", "")
		v.expect("SELECT count(*) FROM pg_namespace WHERE nspname IN ('public', 'mine')", "0")
	})
	t.Run("types and names", func(t *testing.T) {
		first(t, "a", "b")
		a, b := enter(t, at, "postgres", "a"), enter(t, at, "postgres", "b")
		var enum uint32
		_, _ = fmt.Sscan(b.answer(`CREATE ROLE reader; CREATE TYPE hush AS ENUM ('x'); CREATE TABLE secret (); GRANT SELECT ON secret TO reader;
			CREATE POLICY own ON secret TO reader USING (true); ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO reader; SELECT 'hush'::regtype::oid`), &enum)
		a.expect(fmt.Sprintf("SELECT format_type(%d, -1), pg_describe_object('pg_type'::regclass, %[1]d, 0) IS NULL", enum), "??? t")
		for _, sql := range []string{"SELECT enum_range($1)", "CREATE TABLE held AS SELECT $1 AS v"} {
			if r := a.ExecParams(limited(t), sql, [][]byte{nil}, []uint32{enum}, nil, nil).Read(); r.Err == nil {
				t.Errorf("%s with a type of another database: %q", sql, r.Rows)
			}
		}
		a.expect("DROP ROLE reader", "2BP01 3 objects in database b")
		a.expect("CREATE TYPE e AS ENUM (); CREATE SEQUENCE s", "")
		for _, sql := range []string{"ALTER TYPE e SET SCHEMA information_schema", "ALTER SEQUENCE s SET SCHEMA pg_catalog"} {
			a.expect(sql, "42501 System catalog modifications are currently disallowed.")
		}
		a.expect("SET LOCAL ROLE reader; SELECT pg_sequence_last_value('s'::regclass)", "42501")
		a.expect("SELECT bool_and(has_database_privilege(oid, 'CONNECT') IS TRUE) FROM pg_database", "t")
		a.expect("ALTER DATABASE postgres SET lock_timeout = '1h'; SELECT setconfig FROM pg_db_role_setting WHERE setdatabase = 5", "{lock_timeout=1h}")
	})
	t.Run("RESET ALL", func(t *testing.T) {
		v := first(t)
		v.expect("CREATE ROLE keeper", "")
		v.expect("CREATE DATABASE kept OWNER keeper", "")
		const left = "SELECT setconfig FROM pg_db_role_setting WHERE setrole <> 0 OR setdatabase <> 5"
		for _, of := range []string{"DATABASE kept", "ROLE keeper"} {
			v.expect("ALTER "+of+" SET session_replication_role = replica; ALTER "+of+" SET work_mem = 100", "")
			v.expect("SET ROLE keeper; ALTER "+of+" RESET ALL; RESET ROLE;"+left, "{session_replication_role=replica}")
			v.expect("ALTER "+of+" RESET ALL;"+left, "")
		}
	})
	t.Run("FORCE", func(t *testing.T) {
		ofFirst := enter(t, at, "postgres", "postgres")
		v := first(t, "used")
		v.expect("CREATE ROLE stranger LOGIN", "")
		inside := enter(t, at, "stranger", "used")
		enter(t, at, "stranger", "postgres").expect("DROP DATABASE used WITH (FORCE)", "42501")
		if _, err := v.Prepare(limited(t), "", "DROP DATABASE used WITH (FORCE)", nil); err != nil {
			t.Error(err)
		}
		v.expect("SET TRANSACTION READ ONLY; DROP DATABASE used WITH (FORCE)", "25006")
		v.expect("DROP DATABASE used", "55006 There are 1 other sessions using the database.")
		inside.expect("SELECT 1", "1")
		v.expect("DROP DATABASE used WITH (FORCE)", "")
		ofFirst.expect("SELECT 1", "1")
	})
	t.Run("a client that has just disconnected", func(t *testing.T) {
		for range 10 {
			v, gone := first(t, "brief"), enter(t, at, "postgres", "brief")
			gone.expect("CREATE TEMP TABLE t ()", "")
			gone.Close(t.Context())
			v.expect("DROP DATABASE brief", "")
		}
	})
	t.Run("settings are dropped with their database", func(t *testing.T) {
		v, other := first(t, "renamed", "dropped", "moved"), first(t)
		const set = " SET search_path = planted"
		for _, race := range [][2]string{
			{"ALTER DATABASE renamed" + set, "ALTER DATABASE renamed RENAME TO away"},
			{"DROP DATABASE dropped", "ALTER DATABASE dropped" + set},
			{"ALTER DATABASE moved RENAME TO off", "ALTER DATABASE moved" + set},
		} {
			v.expect("BEGIN;"+race[0], "")
			other.expect(race[1], "")
			v.expect("COMMIT", "40001 The transaction did not take effect.")
		}
	})
	t.Run("a client that connects during a drop", func(t *testing.T) {
		v := first(t, "going", "staying")
		v.expect("BEGIN; DROP DATABASE going", "")
		late := enter(t, at, "postgres", "going")
		v.expect("COMMIT", "")
		late.expect("CREATE SCHEMA orphan", "3D000")
		late.expect("CREATE TEMP TABLE orphan ()", "3D000")

		v.expect("BEGIN; DROP DATABASE staying", "")
		enter(t, at, "postgres", "staying").expect("CREATE SCHEMA orphan", "")
		v.expect("COMMIT", "40001 The transaction did not take effect.")
	})
}

// TestTemporaryTablesArePrivate checks that temporary tables are private to their session, and that creating them
// requires the TEMPORARY privilege.
func TestTemporaryTablesArePrivate(t *testing.T) {
	if *postgres {
		t.Skip("applies only to ssmr")
	}
	at := harness.Start(t, 1).Nodes[0].SQL
	own, other := enter(t, at, "postgres", "postgres"), enter(t, at, "postgres", "postgres")
	schema := own.answer("CREATE TEMP TABLE t (n int); CREATE TEMP SEQUENCE s; CREATE TYPE e AS ENUM (); SELECT pg_my_temp_schema()::regnamespace")
	own.expect("SELECT * FROM "+schema+".t", "")
	for sql, want := range map[string]string{
		"SELECT * FROM @.t": "0A000", "INSERT INTO @.t VALUES (1)": "0A000", "TRUNCATE @.t": "0A000", "ALTER TABLE @.t ADD m int": "0A000",
		"SELECT nextval('@.s')": "0A000", "CREATE TABLE @.planted ()": "42P16", "ALTER TYPE e SET SCHEMA @": "0A000",
		"SET LOCAL search_path = @; SELECT * FROM t":                            "42P01",
		"SELECT count(*) FROM information_schema.tables WHERE table_name = 't'": "0",
	} {
		other.expect(strings.ReplaceAll(sql, "@", schema), want)
	}
	own.expect("ALTER SEQUENCE s SET SCHEMA public", "0A000")
	own.expect("CREATE MATERIALIZED VIEW m AS SELECT * FROM t", "0A000")
	other.expect("DROP TABLE "+schema+".t", "") // allowed, to clean up after a lost session

	own.expect("CREATE ROLE guest", "")
	own.expect("SET ROLE guest; CREATE TEMP TABLE u (); SELECT * FROM pg_temp.u; RESET ROLE", "")
	other.expect("REVOKE TEMPORARY ON DATABASE postgres FROM PUBLIC", "")
	other.expect("SET ROLE guest; CREATE TABLE pg_temp.v ()", "42501")
}

// TestDatabaseCreationOnLoginIsAtomic connects through several nodes at once to a database that is created on first login.
// All clients must get the same database, complete with its public schema, even if the bootstrap role is NOLOGIN.
func TestDatabaseCreationOnLoginIsAtomic(t *testing.T) {
	if *postgres {
		t.Skip("applies only to ssmr")
	}
	nodes := harness.Start(t, 3).Nodes
	v := enter(t, nodes[0].SQL, "postgres", "postgres")
	v.expect("CREATE USER guest", "")
	for round := range 4 {
		if round == 3 {
			v.expect("ALTER ROLE postgres NOLOGIN", "")
		}
		var all sync.WaitGroup
		for i := range 9 {
			all.Go(func() {
				conn, err := pgconn.Connect(limited(t), "postgres://guest@"+nodes[i%3].SQL+"/template1")
				if err != nil {
					t.Error(err)
					return
				}
				defer conn.Close(t.Context())
				visit{t, conn}.expect("SELECT nspowner::regrole FROM pg_namespace WHERE nspname = 'public'", "pg_database_owner")
			})
		}
		all.Wait()
		v.expect("DROP DATABASE template1 WITH (FORCE)", "")
		for _, n := range nodes { // make sure that every node has seen the drop
			enter(t, n.SQL, "guest", "postgres").expect("SELECT count(*) FROM pg_database", "1")
		}
	}
}
