package planner

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// TestClientWithoutRole connects without authentication, under a user name that has no role. The client must be
// able to use that name to refer to the role that it acts as, because application installers do so.
func TestClientWithoutRole(t *testing.T) {
	c := connectAs(t, newBackend(t, memcluster.New(t, 2), Config{}), "me", nil)
	for _, step := range []struct{ sql, want string }{
		{"CREATE ROLE reader", "CREATE ROLE"},
		{"SET ROLE me", "SET"},
		{"ALTER DEFAULT PRIVILEGES FOR ROLE me GRANT SELECT ON TABLES TO reader", "ALTER DEFAULT PRIVILEGES"},
		{"CREATE TABLE t (id int)", "CREATE TABLE"},
		{"SELECT current_user || ' ' || pg_has_role('me', 'USAGE') || ' ' || has_table_privilege('reader', 't', 'SELECT')", "me true true"},
		{"SELECT 'owns ' || (relowner = current_user::regrole) FROM pg_class WHERE relname = 't'", "owns true"},
		{"SELECT 'super ' || (rolsuper AND usecreatedb) FROM pg_roles, pg_user WHERE rolname = current_user AND usename = rolname", "super true"},
		{"SELECT 'owners ' || count(*) FROM pg_class JOIN pg_roles r ON r.oid = relowner WHERE relname = 't'", "owners 1"},
		{"SET ROLE reader", "SET"},
		{"SELECT pg_has_role('me', 'USAGE')", "42704"},
		{"SET SESSION AUTHORIZATION reader", "SET"},
		{"SET ROLE me", "42501"},
	} {
		if err := c.query(t.Context(), step.sql); !strings.Contains(c.take()+sqlState(err), step.want) {
			t.Errorf("%s: %v, should give %s", step.sql, err, step.want)
		}
	}
}

func TestUserNamedLikeSystemSchema(t *testing.T) {
	c := connectAs(t, newBackend(t, memcluster.New(t, 2), Config{}), "ssmr", nil)
	for _, sql := range []string{"CREATE TABLE t (id int)", "SELECT FROM public.t"} {
		if err := c.query(t.Context(), sql); err != nil {
			t.Errorf("%s: %v", sql, err)
		}
	}
}
