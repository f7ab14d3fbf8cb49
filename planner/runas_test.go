package planner

import (
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/planner/execute/executetest"
)

// runAsSession is a superuser session inside a transaction block. Its database has the roles ada and bob.
type runAsSession struct {
	*Session
	t *testing.T
}

func newRunAsSession(t *testing.T) runAsSession {
	opened, err := newBackend(t, executetest.New(2), Config{}).Open(t.Context(), session.Startup{User: "postgres", Database: "app"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(opened.Close)
	s := runAsSession{opened.(*Session), t}
	s.must("CREATE ROLE ada", "CREATE ROLE bob", "BEGIN")
	return s
}

func (s runAsSession) try(sql string) error {
	_, err := s.Query(s.t.Context(), session.StatementText{SQL: sql}, 0, 1, &recorder{})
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

func (s runAsSession) as(role string, mode securityMode, fn func() error) error {
	return s.runAs(s.catalog.current().Role(role).ID, mode, fn)
}

// expect checks the current role and the value of lock_timeout.
func (s runAsSession) expect(role, lockTimeout string) {
	s.t.Helper()
	shown, _ := s.settings.displayed("lock_timeout")
	if s.identity.actor().Name != role || s.functions.User != role || s.functions.SessionUser != "postgres" || shown != lockTimeout {
		s.t.Errorf("role %s, current_user %s, session_user %s, lock_timeout %s; want %s and %s",
			s.identity.actor().Name, s.functions.User, s.functions.SessionUser, shown, role, lockTimeout)
	}
}

func TestRunAsNests(t *testing.T) {
	s := newRunAsSession(t)
	_ = s.as("ada", securityDefiner, func() error {
		s.must("SET lock_timeout = 1")
		_ = s.as("bob", securityRestricted, func() error {
			s.must("SET LOCAL lock_timeout = 2", "SET transaction_read_only = on")
			_ = s.as("ada", securityRestricted, func() error {
				s.must("RESET ALL")
				s.expect("ada", "0")
				return nil
			})
			s.expect("bob", "2ms")
			_ = s.as("ada", securityDefiner, func() error { s.must("SET lock_timeout = 3"); return nil })
			s.expect("bob", "3ms")
			return nil
		})
		s.expect("ada", "1ms")
		return nil
	})
	s.expect("postgres", "1ms")
	if s.tx.modes.readOnly {
		t.Error("the transaction stayed read-only")
	}
	s.must("ROLLBACK")
	s.expect("postgres", "0")
}

func TestRunAsRestoresAfterFailure(t *testing.T) {
	s := newRunAsSession(t)
	if err := s.as("ada", securityRestricted, func() error { s.must("SET lock_timeout = 1"); return errCanceled }); !errors.Is(err, errCanceled) {
		t.Errorf("got %v", err)
	}
	s.expect("postgres", "0")
	func() {
		defer func() { _ = recover() }()
		_ = s.as("ada", securityRestricted, func() error { s.must("SET lock_timeout = 1"); panic("bug") })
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
		definer := func() error { return s.as("ada", securityDefiner, func() error { return s.try(sql) }) }
		if e := pgerror.As(s.as("bob", securityRestricted, definer)); e == nil || e.Code != pgerror.InsufficientPrivilege {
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
