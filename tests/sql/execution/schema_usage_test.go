package execution

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestTemporarySchemaOfAnotherSession checks that only a superuser can drop the temporary objects of another session.
func TestTemporarySchemaOfAnotherSession(t *testing.T) {
	testcluster.Run(t, testTemporarySchemaOfAnotherSession)
}

func testTemporarySchemaOfAnotherSession(t *testing.T) {
	s := startNode(t)
	s.exec("CREATE USER ada")
	owner, other := s.as("ada"), s.as("ada")
	owner.exec("CREATE TEMP TABLE note AS SELECT 7 AS n; CREATE FUNCTION pg_temp.one() RETURNS int RETURN 1")
	schema := owner.exec("SELECT pg_my_temp_schema()::regnamespace")
	call := "SELECT " + schema + ".one()"
	owner.want(call, "1") // caches a plan

	other.want(call, "42501")
	other.want("DROP TABLE "+schema+".note", "42501")
	other.want("DROP FUNCTION "+schema+".one", "42501")
	other.want("DROP SCHEMA "+schema+" CASCADE", "42501")
	owner.want("SELECT n FROM note", "7")
	s.exec("DROP TABLE " + schema + ".note")
}

// TestExtensionOperatorNeedsUsage checks the privilege on the schema that qualifies an extension's operator.
func TestExtensionOperatorNeedsUsage(t *testing.T) {
	testcluster.Run(t, testExtensionOperatorNeedsUsage)
}

func testExtensionOperatorNeedsUsage(t *testing.T) {
	const compare = "SELECT 'word'::text OPERATOR(ext.%) 'word'::text AS alike"
	s := startNode(t)
	s.exec("CREATE USER ada; CREATE SCHEMA ext; CREATE EXTENSION pg_trgm SCHEMA ext")
	s.exec("CREATE VIEW stored AS " + compare + "; GRANT SELECT ON stored TO ada")
	ada := s.as("ada")
	ada.want(compare, "42501")
	ada.want("SELECT * FROM stored", "t")
	s.exec("GRANT USAGE ON SCHEMA ext TO ada")
	ada.want(compare, "t")
}
