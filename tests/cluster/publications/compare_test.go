//go:build integration

package publications

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// publicationLines matches the lines of a dump that concern logical replication.
var publicationLines = regexp.MustCompile(`(?m)^[A-Z].*(PUBLICATION|REPLICA IDENTITY).*$`)

func dumpPublications(t *testing.T, url string) string {
	return strings.Join(publicationLines.FindAllString(program(t, "pg_dump", "--schema-only", "--no-owner", url), -1), "\n")
}

// testStatements compares the results and errors of DDL, the catalogs, psql's descriptions and pg_dump's output.
func testStatements(t *testing.T, d *databases) {
	var outputs, dumps []string
	for _, url := range []string{d.node(1), url(d.postgres, d.name)} {
		output := program(t, "psql", "-X", "-a", "-v", "VERBOSITY=sqlstate", "-f", "testdata/statements.sql", url)
		outputs = append(outputs, regexp.MustCompile(`Tablespace: .*\n`).ReplaceAllString(output, "")) // shows the placement
		dumps = append(dumps, dumpPublications(t, url))
	}
	wantSameLines(t, "the outputs of psql", outputs[0], outputs[1])
	if wantSameLines(t, "the dumps", dumps[0], dumps[1]); !strings.Contains(dumps[0], "ADD TABLE ONLY") {
		t.Errorf("the dump has no publication:\n%s", dumps[0])
	}
}

// testTools compares the answers to the statements of change capture tools.
func testTools(t *testing.T, d *databases) {
	var outputs []string
	for _, url := range []string{d.node(1), url(d.postgres, d.name)} {
		outputs = append(outputs, program(t, "psql", "-X", "-aAt", "-v", "ON_ERROR_STOP=1", "-f", "testdata/tools.sql", url+"&replication=database"))
	}
	wantSameLines(t, "the outputs of psql", outputs[0], outputs[1])

	// Debezium imports a slot's snapshot without READ ONLY, locks the tables, and asks for a position and a transaction ID.
	created := strings.Fields(run(t, replicationConn(t, d.node(0)), "CREATE_REPLICATION_SLOT imported TEMPORARY LOGICAL pgoutput"))
	run(t, d.ssmr, "DELETE FROM item")
	wantRows(t, connect(t, d.node(2)), "BEGIN; SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '"+created[2]+`';
		LOCK TABLE item IN ACCESS SHARE MODE; SELECT pg_current_wal_lsn() > '`+created[1]+`', pg_current_xact_id() IS NULL;
		SELECT count(*) FROM item; COMMIT`, "t f\n10")
}

// testMessages compares the messages for all types and replica identities, and for logical decoding messages.
func testMessages(t *testing.T, d *databases) {
	compareMessages(t, d, "testdata/messages.sql", map[string][]string{
		"text":   {"proto_version '1'", "publication_names 'p'"},
		"binary": {"proto_version '2'", `publication_names '"Some", inserts'`, "binary 'true'", "streaming 'on'", "messages 'true'"},
	})
}

// compareMessages runs a script, which has a query string on each line after its setup, and compares the streams with the options
// of each variant.
func compareMessages(t *testing.T, d *databases, file string, variants map[string][]string) {
	script, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	setup, changes, _ := strings.Cut(string(script), "\n-- changes\n")
	streams := d.streamsOf(t, setup, variants, func() {
		for line := range strings.Lines(changes) {
			run(t, d.ssmr, line)
			run(t, d.pg, line)
		}
	})
	for name, s := range streams {
		if name == "via_root" { // PostgreSQL also describes the partitions
			s = streamPair{withoutRelations(s.ssmr), withoutRelations(s.pg)}
		}
		if wantSameLines(t, "the messages of variant "+name, s.ssmr, s.pg); strings.Count(s.ssmr, "commit") < 8 {
			t.Errorf("variant %s has too few transactions:\n%s", name, s.ssmr)
		}
	}
}

// streamPair holds the results of stream.readTo for both databases.
type streamPair struct{ ssmr, pg string }

// streamsOf runs setup in both databases, and returns the streams of the changes that write makes, for each variant of the options.
func (d *databases) streamsOf(t *testing.T, setup string, variants map[string][]string, write func()) map[string]streamPair {
	run(t, d.ssmr, setup)
	run(t, d.pg, placementOptions.ReplaceAllString(setup, ""))
	for name := range variants {
		for _, conn := range []*pgconn.PgConn{d.ssmr, d.pg} {
			run(t, conn, "SELECT pg_create_logical_replication_slot('"+name+"', 'pgoutput')")
		}
	}
	write()
	streams := make(map[string]streamPair)
	for name, options := range variants {
		read := func(conn *pgconn.PgConn, url string) string {
			s := startStream(t, replicationConn(t, url), name, 0, options...)
			text := s.readTo(currentLSN(t, conn))
			s.stop()
			run(t, s.conn, "DROP_REPLICATION_SLOT "+name)
			return text
		}
		streams[name] = streamPair{read(d.ssmr, d.node(len(d.cluster.Nodes)-1)), read(d.pg, url(d.postgres, d.name))}
	}
	return streams
}

// testBackup restores a database with publications under a new name.
func testBackup(t *testing.T, d *databases) {
	run(t, d.ssmr, `CREATE SCHEMA s; CREATE TABLE gone (); CREATE TABLE t (a int NOT NULL UNIQUE, b int, c int);
		ALTER TABLE t REPLICA IDENTITY USING INDEX t_a_key; CREATE PUBLICATION p FOR TABLE gone, t (a, c) WITH (publish = 'update');
		CREATE PUBLICATION q FOR TABLES IN SCHEMA s; COMMENT ON PUBLICATION q IS 'kept'; DROP TABLE gone`)
	destination := "'file://" + t.TempDir() + "'"
	run(t, d.ssmr, "BACKUP DATABASE "+d.name+" TO "+destination)
	run(t, d.ssmr, "RESTORE DATABASE "+d.name+" AS restored FROM "+destination)
	want := dumpPublications(t, d.node(0))
	if wantSameLines(t, "the dumps", dumpPublications(t, url(d.cluster.Nodes[0].SQL, "restored")), want); strings.Count(want, "\n") != 5 {
		t.Errorf("the dump does not have six statements:\n%s", want)
	}
	run(t, d.ssmr, "DROP DATABASE restored")
	wantSameLines(t, "the dumps before and after DROP DATABASE", dumpPublications(t, d.node(0)), want)
}
