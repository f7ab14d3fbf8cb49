package planner

import (
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// runAsSession is a superuser session inside a transaction block. Its database has the roles ada and bob.
type runAsSession struct {
	*Session
	t *testing.T
}

func newRunAsSession(t *testing.T) runAsSession { return openRunAsSession(t, memcluster.New(t, 2)) }

func openRunAsSession(t *testing.T, w *memcluster.Cluster) runAsSession {
	opened, err := newBackend(t, w, Config{}).Open(t.Context(), session.Startup{User: "postgres", Database: "test"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(opened.Close)
	s := runAsSession{opened.(*Session), t}
	s.must("CREATE ROLE ada", "CREATE ROLE bob", "BEGIN")
	return s
}

func (s runAsSession) try(sql string) error {
	_, err := s.Query(s.t.Context(), session.StatementText{SQL: sql}, 0, 1, ignoredRows{})
	return err
}

func (s runAsSession) must(statements ...string) {
	s.t.Helper()
	for _, sql := range statements {
		if err := s.try(sql); err != nil {
			s.t.Fatalf("%s: %v", sql, err)
		}
	}
}

func (s runAsSession) as(role string, mode sessionenv.SecurityMode, fn func() error) error {
	return s.roles.RunAs(s.catalog.Current().Role(role).ID, mode, fn)
}

// expect checks the current role and the value of lock_timeout.
func (s runAsSession) expect(role, lockTimeout string) {
	s.t.Helper()
	shown, _ := s.settings.Displayed("lock_timeout")
	if s.identity.Actor().Name != role || s.functions.User != role || s.functions.SessionUser != "postgres" || shown != lockTimeout {
		s.t.Errorf("role %s, current_user %s, session_user %s, lock_timeout %s; want %s and %s",
			s.identity.Actor().Name, s.functions.User, s.functions.SessionUser, shown, role, lockTimeout)
	}
}

func TestRunAsNests(t *testing.T) {
	s := newRunAsSession(t)
	_ = s.as("ada", sessionenv.SecurityDefiner, func() error {
		s.must("SET lock_timeout = 1")
		_ = s.as("bob", sessionenv.SecurityRestricted, func() error {
			s.must("SET LOCAL lock_timeout = 2", "SET transaction_read_only = on")
			_ = s.as("ada", sessionenv.SecurityRestricted, func() error {
				s.must("RESET ALL")
				s.expect("ada", "0")
				return nil
			})
			s.expect("bob", "2ms")
			_ = s.as("ada", sessionenv.SecurityDefiner, func() error { s.must("SET lock_timeout = 3"); return nil })
			s.expect("bob", "3ms")
			return nil
		})
		s.expect("ada", "1ms")
		return nil
	})
	s.expect("postgres", "1ms")
	if s.tx.Modes.ReadOnly {
		t.Error("the transaction stayed read-only")
	}
	s.must("ROLLBACK")
	s.expect("postgres", "0")
}

func TestRunAsRestoresAfterFailure(t *testing.T) {
	s := newRunAsSession(t)
	if err := s.as("ada", sessionenv.SecurityRestricted, func() error { s.must("SET lock_timeout = 1"); return errCanceled }); !errors.Is(err, errCanceled) {
		t.Errorf("got %v", err)
	}
	s.expect("postgres", "0")
	func() {
		defer func() { _ = recover() }()
		_ = s.as("ada", sessionenv.SecurityRestricted, func() error { s.must("SET lock_timeout = 1"); panic("bug") })
	}()
	s.expect("postgres", "0")
}

func TestRunAsRejects(t *testing.T) {
	s := newRunAsSession(t)
	for sql, restrictedOnly := range map[string]bool{
		"SET ROLE postgres": false, "RESET ROLE": false, "SET SESSION AUTHORIZATION bob": false, "RESET SESSION AUTHORIZATION": false,
		"SELECT set_config('role', 'none', true)": false,

		"CREATE TEMP TABLE t (i int)": true, "CREATE TABLE pg_temp.t (i int)": true, "CREATE TEMP SEQUENCE q": true,
		"PREPARE p AS SELECT 1": true, "DEALLOCATE ALL": true, "DISCARD PLANS": true, "UNLISTEN *": true,
		"DECLARE c CURSOR WITH HOLD FOR SELECT 1": true, "CLOSE ALL": true,
	} {
		definer := func() error { return s.as("ada", sessionenv.SecurityDefiner, func() error { return s.try(sql) }) }
		if e := pgerror.As(s.as("bob", sessionenv.SecurityRestricted, definer)); e == nil || e.Code != pgerror.InsufficientPrivilege {
			t.Errorf("%s in a restricted operation: %v", sql, e)
		}
		s.must("ROLLBACK", "BEGIN")
		err := definer()
		if e := pgerror.As(err); restrictedOnly && err != nil || !restrictedOnly && (e == nil || e.Code != pgerror.InsufficientPrivilege) {
			t.Errorf("%s as another role: %v", sql, err)
		}
		s.must("ROLLBACK", "BEGIN")
	}
}

// TestOwnerOfDroppedObject checks that nothing acts as a superuser because its object was dropped concurrently.
func TestOwnerOfDroppedObject(t *testing.T) {
	s := newRunAsSession(t)
	s.must("CREATE TABLE secret (n int)", "CREATE VIEW v AS TABLE secret", "CREATE FUNCTION f() RETURNS int SECURITY DEFINER RETURN 1")
	snap := s.catalog.Current()
	public := snap.Schema("public").ID
	oidOf := func(name string) object.OID {
		return snap.TablesByName.Get(catalog.QualifiedName{Schema: public, Name: name}).OID
	}
	s.must("DROP VIEW v", "DROP FUNCTION f", "SET ROLE ada")
	need := catalog.RequiredPrivilege{OID: oidOf("secret"), Class: catalog.TableClass, Rights: privilege.Select, View: oidOf("v")}
	if s.identity.Actor().CheckPrivilege(&need) == nil {
		t.Error("a dropped view gives access to its table")
	}
	if err := (s.roles).AsOwner(oidOf("v"), stmt.ReferentialUpdate, func() error { return nil }); !errors.Is(err, routing.ErrReplan) {
		t.Errorf("acting as the owner of a dropped relation: %v, want ErrReplan", err)
	}
	call := &routine.Call{Routine: snap.Routines(public, "f")[0], Returns: datum.Int4}
	if _, err := s.routines.Call(t.Context(), call); sqlState(err) != pgerror.UndefinedFunction {
		t.Errorf("calling a dropped SECURITY DEFINER function: %v, want 42883", err)
	}
}

// TestCascadedDeleteIgnoresSearchPath checks that the deleting role cannot substitute its own function in the index
// expressions of another role's tables, with or without triggers.
func TestCascadedDeleteIgnoresSearchPath(t *testing.T) {
	s := newRunAsSession(t)
	const function = "(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS "
	s.must("CREATE SCHEMA AUTHORIZATION ada",
		"CREATE FUNCTION helper"+function+"'BEGIN RETURN $1; END'",
		"CREATE FUNCTION key_of"+function+"'BEGIN RETURN helper($1); END'",
		"CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN OLD; END'",
		"CREATE TABLE parent (id int PRIMARY KEY)", "INSERT INTO parent VALUES (1)", "GRANT DELETE ON parent TO ada")
	tables := []string{"parent", "with_after", "with_before", "plain"}
	for i, name := range tables[1:] {
		s.must("CREATE TABLE "+name+" (id int PRIMARY KEY REFERENCES "+tables[i]+" ON DELETE CASCADE)",
			"CREATE UNIQUE INDEX ON "+name+" (key_of(id))", "INSERT INTO "+name+" VALUES (1)")
	}
	s.must("CREATE TRIGGER g AFTER DELETE ON with_after FOR EACH ROW EXECUTE FUNCTION pass()",
		"CREATE TRIGGER g BEFORE DELETE ON with_before FOR EACH ROW EXECUTE FUNCTION pass()",
		"SET ROLE ada", "SET search_path = ada, public",
		"CREATE FUNCTION helper"+function+"$$BEGIN RAISE 'substitute ran as %', current_user; END$$",
		"DELETE FROM parent")
}

// TestPrepareAndExecuteBindAsCurrentRole covers the parameter types of PREPARE and the arguments of EXECUTE.
func TestPrepareAndExecuteBindAsCurrentRole(t *testing.T) {
	s := newRunAsSession(t)
	s.must("CREATE SCHEMA hidden", "CREATE TYPE hidden.mood AS ENUM ('calm')",
		"CREATE FUNCTION inlined() RETURNS int LANGUAGE sql AS 'SELECT 1'",
		"CREATE TABLE secret AS SELECT 0 AS n", "GRANT SELECT ON secret TO ada", "ALTER TABLE secret ENABLE ROW LEVEL SECURITY",
		"CREATE POLICY everyone ON secret USING (true)", "CREATE POLICY but_ada ON secret AS RESTRICTIVE TO ada USING (false)",
		"COMMIT", "CREATE DOMAIN pg_temp.d AS int", "PREPARE of_domain (pg_temp.d) AS SELECT $1",
		"SET ROLE ada", "PREPARE invert (int) AS SELECT 1 / $1",
		"EXECUTE invert (inlined())", "EXECUTE invert ((SELECT n FROM secret))")
	if err := s.try("PREPARE labels (hidden.mood) AS SELECT enum_range($1)"); sqlState(err) != pgerror.InsufficientPrivilege {
		t.Errorf("a parameter type in a schema without USAGE: %v, want 42501", err)
	}
}
