package planner

import (
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// loginAttempt is a login with its expected SQLSTATE.
type loginAttempt struct {
	session.Startup
	want string
}

func attempt(user, database, want string) loginAttempt {
	return loginAttempt{session.Startup{User: user, Database: database}, want}
}

func (a loginAttempt) try(t *testing.T, b *Backend) {
	t.Helper()
	s, err := b.Open(t.Context(), a.Startup)
	if err == nil {
		s.Close()
	}
	if (err == nil) != (a.want == "") || err != nil && sqlState(err) != a.want {
		t.Errorf("the login of %q to %q returned %v, want %q", a.User, a.Database, err, a.want)
	}
}

func TestLoginNeedsRoleAndDatabase(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 1), Config{})
	admin := connect(t, b, nil)
	for _, sql := range []string{"CREATE USER clerk; CREATE USER leaver; DROP USER leaver", "CREATE DATABASE gone", "DROP DATABASE gone"} {
		admin.do(t, sql)
	}
	for _, a := range []loginAttempt{
		attempt("clerk", "test", ""), attempt("clerk", "postgres", ""), attempt("clerk", "template1", ""),
		attempt("clrek", "test", pgerror.InvalidAuthorization), attempt("leaver", "test", pgerror.InvalidAuthorization),
		attempt("clerk", "Test", pgerror.InvalidCatalogName), attempt("clerk", "gone", pgerror.InvalidCatalogName),
		attempt("clerk", "clerk", pgerror.InvalidCatalogName), attempt("clerk", "template0", pgerror.ObjectNotInPrerequisiteState),
	} {
		a.try(t, b)
	}
	for _, sql := range []string{"ALTER DATABASE gone SET work_mem = 100", "ALTER ROLE clerk IN DATABASE gone SET work_mem = 100"} {
		if err := admin.query(t.Context(), sql); sqlState(err) != pgerror.InvalidCatalogName {
			t.Errorf("%s returned %v, want 3D000", sql, err)
		}
	}
}

func TestFirstClient(t *testing.T) {
	const noRole, noDatabase = pgerror.InvalidAuthorization, pgerror.InvalidCatalogName
	probe, console, consoleAdmin := attempt("root", "root", noRole), attempt("root", "test", noRole), attempt("postgres", "test", "")
	probe.Options = map[string]string{"application_name": "pg_isready"}
	console.Untracked, consoleAdmin.Untracked = true, true
	for name, attempts := range map[string][]loginAttempt{
		"new role":           {attempt("me", "test", ""), attempt("mee", "test", noRole), attempt("me", "me", noDatabase), attempt("me", "test", "")},
		"plain psql":         {attempt("ada", "ada", ""), attempt("ada", "ada", ""), attempt("bob", "bob", noRole), attempt("ada", "bob", noDatabase)},
		"bootstrap role":     {attempt("postgres", "test", ""), attempt("me", "test", noRole)},
		"misspelled":         {attempt("mee", "tset", noDatabase), attempt("pg_me", "test", noRole), attempt("me", "test", ""), attempt("mee", "test", noRole)},
		"probes and console": {probe, console, consoleAdmin, attempt("me", "test", ""), attempt("me", "root", noDatabase)},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			b := newBackend(t, memcluster.New(t, 1), Config{AdoptsFirstClient: true})
			for _, a := range attempts {
				a.try(t, b)
			}
		})
	}
	bubble.Run(t, "connection pool", func(t *testing.T) {
		b := newBackend(t, memcluster.New(t, 1), Config{AdoptsFirstClient: true})
		var pool sync.WaitGroup
		for pid := range uint32(8) {
			a := attempt("app", "app", "")
			a.PID = pid + 1
			pool.Go(func() { a.try(t, b) })
		}
		pool.Wait()
		if role := b.deps.Catalog.Catalog().Role("app"); role == nil || !role.Superuser {
			t.Errorf("the first client's role is %+v, want a superuser", role)
		}
	})
	// An installation of an earlier release has objects, but no record of a first client.
	for _, sql := range []string{"CREATE TABLE t ()", "CREATE ROLE staff"} {
		bubble.Run(t, sql, func(t *testing.T) {
			b := newBackend(t, memcluster.New(t, 1), Config{})
			attempt("me", "test", noRole).try(t, b)
			connect(t, b, nil).do(t, sql)
			b.cfg.AdoptsFirstClient = true
			attempt("me", "test", noRole).try(t, b)
		})
	}
}

func TestUserNamedLikeSystemSchema(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 2), Config{})
	connect(t, b, nil).do(t, "CREATE USER ssmr SUPERUSER")
	c := connectAs(t, b, "ssmr", nil)
	c.do(t, "CREATE TABLE t (id int)")
	c.do(t, "SELECT FROM public.t")
}
