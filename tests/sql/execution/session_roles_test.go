package execution

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// as opens a session of a role on the same node.
func (s session) as(role string) session {
	return s.connect(func(cfg *pgx.ConnConfig) { cfg.User = role })
}

// TestReusedRoleName checks that the open sessions of a renamed or dropped role are not taken for those of a new role
// with the old name.
func TestReusedRoleName(t *testing.T) { testcluster.Run(t, testReusedRoleName) }

func testReusedRoleName(t *testing.T) {
	s := startNode(t)
	s.exec(`CREATE USER ada; CREATE TABLE mail (recipient text PRIMARY KEY);
		INSERT INTO mail VALUES ('ada'), ('former'), ('');
		ALTER TABLE mail ENABLE ROW LEVEL SECURITY;
		CREATE POLICY own ON mail USING (recipient = current_user);
		GRANT SELECT ON mail TO PUBLIC`)
	first, assumed := s.as("ada"), s.another()
	assumed.exec("SET ROLE ada")
	ofFirst := " FROM pg_stat_activity WHERE pid = " + first.exec("SELECT pg_backend_pid()")
	const read = "SELECT * FROM mail"
	first.want(read, "ada")
	assumed.want(read, "ada")

	s.exec("ALTER ROLE ada RENAME TO former")
	s.exec("CREATE USER ada; CREATE SCHEMA former; GRANT USAGE ON SCHEMA former TO PUBLIC")
	first.want(read, "former")
	assumed.want(read, "former")
	first.want("SELECT session_user, current_schema", "former former")
	second := s.as("ada")
	second.want("SELECT usename, query"+ofFirst, "former <insufficient privilege>")
	second.want("SELECT pg_cancel_backend(pid)"+ofFirst, "42501")

	s.exec("DROP ROLE former")
	first.want(read, "42704")
	assumed.want(read, "42704")
	first.want("SELECT session_user", "42704")
	second.want("SELECT usename IS NULL, query"+ofFirst, "t <insufficient privilege>")
	assumed.want("RESET ROLE; SELECT current_user = session_user", "t")
}

// TestDroppedRoleCreatesNothing checks that a session whose role has been dropped gets an error, instead of retrying
// until its timeout.
func TestDroppedRoleCreatesNothing(t *testing.T) { testcluster.Run(t, testDroppedRoleCreatesNothing) }

func testDroppedRoleCreatesNothing(t *testing.T) {
	s := startNode(t)
	s.exec("CREATE USER ada; GRANT CREATE ON SCHEMA public TO PUBLIC")
	ada := s.as("ada")
	ada.exec("SET statement_timeout = '5s'")
	s.exec("DROP ROLE ada")
	ada.want("CREATE TABLE note ()", "42704")
	ada.want("CREATE TEMP TABLE note ()", "42704")
	ada.want("CREATE FUNCTION one() RETURNS int RETURN 1", "42704")
	ada.want("CREATE SCHEMA mine", "42501")
}
