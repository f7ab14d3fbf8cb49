package execution

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestExtensionHidesEarlierRoutines checks that a role cannot capture the calls of an extension by creating routines before
// the extension is installed. PostgreSQL rejects CREATE EXTENSION instead.
func TestExtensionHidesEarlierRoutines(t *testing.T) {
	testcluster.Run(t, testExtensionHidesEarlierRoutines)
}

func testExtensionHidesEarlierRoutines(t *testing.T) {
	s := startNode(t)
	s.exec(`CREATE ROLE other; GRANT CREATE ON SCHEMA public TO other; SET ROLE other;
		CREATE FUNCTION soundex(text) RETURNS text LANGUAGE sql AS $$SELECT 'mine'$$;
		CREATE FUNCTION moddatetime() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
		CREATE VIEW earlier AS SELECT soundex('Ada');
		RESET ROLE`)
	s.want("SELECT soundex('Ada')", "mine")

	s.exec("CREATE EXTENSION fuzzystrmatch; CREATE EXTENSION moddatetime")
	s.want("SELECT soundex('Ada')", "A300")
	s.want("SELECT public.soundex('Ada')", "A300")
	s.want("SELECT * FROM earlier", "mine")
	s.exec(`CREATE TABLE note (id int, changed timestamptz); INSERT INTO note VALUES (1);
		CREATE TRIGGER stamp BEFORE UPDATE ON note FOR EACH ROW EXECUTE FUNCTION moddatetime(changed)`)
	s.want("UPDATE note SET id = 2 RETURNING changed IS NOT NULL", "t")

	s.exec("SET search_path = ''")
	s.want("SELECT public.soundex('Ada')", "A300")
}
