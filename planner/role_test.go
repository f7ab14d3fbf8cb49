package planner

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// Per-role settings override per-database settings, and the client's startup options override both.
func TestInitialSettingPrecedence(t *testing.T) { bubble.Test(t, testInitialSettingPrecedence) }

func testInitialSettingPrecedence(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 2), Config{Database: "app"})
	admin, err := b.Open(t.Context(), session.Startup{User: "postgres", Database: "app"})
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	for _, sql := range []string{
		"CREATE DATABASE other", "CREATE DATABASE third",
		"CREATE ROLE ada LOGIN CONNECTION LIMIT 1", "CREATE ROLE eve LOGIN", "CREATE ROLE staff", "GRANT staff TO eve",
		"ALTER ROLE ALL SET lock_timeout = 1", "ALTER DATABASE app SET lock_timeout = 2", "ALTER ROLE ada SET lock_timeout = 3",
		"ALTER ROLE ada IN DATABASE other SET lock_timeout = 4", "ALTER ROLE ada SET my.own = 'x'", "ALTER ROLE eve SET role = staff",
		"ALTER ROLE ada SET role = staff", // ada is not a member of staff, but can still log in
	} {
		if _, err := admin.Query(t.Context(), session.StatementText{SQL: sql}, 0, 1, &recorder{}); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	for _, tt := range []struct {
		user, database, option, want string
	}{
		{"ada", "app", "", "3ms"}, {"ada", "other", "", "4ms"}, {"ada", "other", "5", "5ms"}, {"eve", "app", "", "2ms"}, {"eve", "third", "", "1ms"},
	} {
		start := session.Startup{User: tt.user, Database: tt.database, Authenticated: true, Options: map[string]string{}}
		if tt.option != "" {
			start.Options["lock_timeout"] = tt.option
		}
		opened, err := b.Open(t.Context(), start)
		if err != nil {
			t.Fatalf("%+v: %v", tt, err)
		}
		s := opened.(*Session)
		role := map[string]string{"ada": "none", "eve": "staff"}[tt.user]
		if got, _ := s.settings.Displayed("lock_timeout"); got != tt.want || s.Parameters()["is_superuser"] != "off" {
			t.Errorf("%+v: %s", tt, got)
		}
		if got, _ := s.settings.Displayed("role"); got != role || s.functions.SessionUser != tt.user {
			t.Errorf("%+v: role %s, session of %s", tt, got, s.functions.SessionUser)
		}
		if tt.user == "ada" {
			if _, err := b.Open(t.Context(), start); pgerror.As(err) == nil || pgerror.As(err).Code != pgerror.TooManyConnections {
				t.Errorf("one more than the limit: %v", err)
			}
		}
		s.Close()
	}
	for _, known := range admin.(*Session).settings.List() {
		if (known.Context == "superuser") != (known.Name == catalog.QuotaSetting) {
			t.Errorf("%s is set by %q", known.Name, known.Context)
		}
	}
	for user, code := range map[string]string{"eve": pgerror.TooManyConnections, "nobody": pgerror.InvalidAuthorization, "postgres": ""} {
		s, err := b.Open(t.Context(), session.Startup{User: user, Database: "app", Reserved: true})
		if err == nil {
			s.Close()
		}
		if e := pgerror.As(err); (e == nil) != (code == "") || e != nil && e.Code != code {
			t.Errorf("%s uses a connection slot reserved for superusers: %v, want %q", user, err, code)
		}
	}
	start := session.Startup{User: "ada", Database: "app", Authenticated: true, Options: map[string]string{"lock_timeout": "never"}}
	for range 2 { // failed startups do not count toward the connection limit
		if _, err := b.Open(t.Context(), start); pgerror.As(err) == nil || pgerror.As(err).Code != pgerror.InvalidParameterValue {
			t.Errorf("an invalid option: %v", err)
		}
	}
}

// A serialization failure names the conflicting key only if the role is allowed to read all keys of the table.
func TestConflictErrorHidesKeyWithoutPrivilege(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 1), serializable)
	owner := connect(t, b, nil)
	owner.do(t, "CREATE USER eve; CREATE USER ada BYPASSRLS; CREATE TABLE t (a int PRIMARY KEY, n int); GRANT ALL ON t TO eve, ada")
	owner.do(t, "INSERT INTO t VALUES (1, 0), (4711, 0); ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (true)")
	for name, reported := range map[string]bool{"eve": false, "ada": true} {
		c := connectAs(t, b, name, nil)
		c.do(t, "BEGIN")
		c.do(t, "SELECT n FROM t WHERE a = 4711")
		owner.do(t, "UPDATE t SET n = n + 1 WHERE a = 4711")
		err := c.query(t.Context(), "UPDATE t SET n = 1 WHERE a = 1")
		if err == nil {
			err = c.query(t.Context(), "COMMIT")
		}
		if e := pgerror.As(err); e == nil || e.Code != pgerror.SerializationFailure || strings.Contains(e.Message, "4711") != reported {
			t.Errorf("%s: %v", name, err)
		}
		c.s.Close()
	}
}
