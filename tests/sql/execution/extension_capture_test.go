package execution

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestExtensionHidesEarlierRoutines checks that a role cannot capture the calls of an extension by creating routines before
// the extension is installed, or by becoming their owner.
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

	s.want("CREATE EXTENSION fuzzystrmatch", "42723")
	s.exec("CREATE SCHEMA apart; CREATE EXTENSION moddatetime SCHEMA apart")
	s.want("ALTER EXTENSION moddatetime SET SCHEMA public", "42723")

	s.exec(`ALTER FUNCTION soundex OWNER TO postgres; ALTER FUNCTION public.moddatetime OWNER TO postgres;
		CREATE EXTENSION fuzzystrmatch; ALTER EXTENSION moddatetime SET SCHEMA public;
		ALTER FUNCTION soundex(text) OWNER TO other; ALTER FUNCTION moddatetime() OWNER TO other`)
	s.want("SELECT soundex('Ada')", "A300")
	s.want("SELECT public.soundex('Ada')", "A300")
	s.want("SELECT * FROM earlier", "mine")
	s.exec(`CREATE TABLE note (id int, changed timestamptz); INSERT INTO note VALUES (1);
		CREATE TRIGGER stamp BEFORE UPDATE ON note FOR EACH ROW EXECUTE FUNCTION moddatetime(changed)`)
	s.want("UPDATE note SET id = 2 RETURNING changed IS NOT NULL", "t")

	s.exec("SET search_path = ''")
	s.want("SELECT public.soundex('Ada')", "A300")
}
