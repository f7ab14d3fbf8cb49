package execution

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestNewDatabasesInheritPrivilegesOfTemplate1(t *testing.T) {
	testcluster.Run(t, testNewDatabasesInheritPrivilegesOfTemplate1)
}

func testNewDatabasesInheritPrivilegesOfTemplate1(t *testing.T) {
	s := startNode(t)
	template := s.in("template1")
	template.exec("REVOKE ALL ON SCHEMA public FROM PUBLIC")
	s.exec("CREATE DATABASE revoked")
	s.in("revoked").want("SELECT has_schema_privilege('public', 'public', 'USAGE')", "f")

	template.exec("GRANT USAGE ON SCHEMA public TO PUBLIC; ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC")
	s.exec("CREATE DATABASE granted")
	s.in("granted").want("CREATE TABLE t (); SELECT has_table_privilege('public', 't', 'SELECT')", "t")
}
