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

// testMessages compares the messages for transactions whose net effects are in the order of their statements.
func testMessages(t *testing.T, d *databases) {
	script, err := os.ReadFile("testdata/messages.sql")
	if err != nil {
		t.Fatal(err)
	}
	variants := map[string][]string{
		"text":   {"proto_version '1'", "publication_names 'p'"},
		"binary": {"proto_version '2'", `publication_names '"Some", inserts'`, "binary 'true'", "streaming 'on'", "messages 'true'"},
	}
	got := make(map[string][]string)
	for url, conn := range map[string]*pgconn.PgConn{d.node(2): d.ssmr, url(d.postgres, d.name): d.pg} {
		setup, changes, _ := strings.Cut(string(script), "\n-- changes\n")
		run(t, conn, setup)
		for name := range variants {
			run(t, conn, "SELECT pg_create_logical_replication_slot('"+name+"', 'pgoutput')")
		}
		for line := range strings.Lines(changes) {
			run(t, conn, line)
		}
		end := currentLSN(t, conn)
		for name, options := range variants {
			s := startStream(t, replicationConn(t, url), name, 0, options...)
			if text := s.readTo(end); conn == d.pg {
				got[name] = append(got[name], text)
			} else {
				got[name] = append([]string{text}, got[name]...)
			}
			s.stop()
			run(t, s.conn, "DROP_REPLICATION_SLOT "+name)
		}
	}
	for name, texts := range got {
		if wantSameLines(t, "the messages of variant "+name, texts[0], texts[1]); strings.Count(texts[0], "commit") < 8 {
			t.Errorf("variant %s has too few transactions:\n%s", name, texts[0])
		}
	}
}

// testRepairs checks the messages that differ from PostgreSQL's, and those of features that PostgreSQL lacks.
func testRepairs(t *testing.T, d *databases) {
	run(t, d.ssmr, `CREATE TABLE u (id int PRIMARY KEY, code text); CREATE UNIQUE INDEX ON u (lower(code));
		CREATE FUNCTION twice(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN 2 * n; END';
		CREATE TABLE f (id int PRIMARY KEY, n int); CREATE UNIQUE INDEX ON f (twice(n));
		CREATE TABLE keyless (n int);
		CREATE TABLE room (id int PRIMARY KEY) WITH (placement = 'hash', 'placement.group' = 'id');
		CREATE TABLE chair (id int PRIMARY KEY, room int NOT NULL REFERENCES room) WITH ('placement.follow' = 'chair_room_fkey');
		CREATE TABLE leg (id int PRIMARY KEY, chair int NOT NULL REFERENCES chair) WITH ('placement.follow' = 'leg_chair_fkey');
		INSERT INTO u VALUES (1, 'a'), (2, 'b'); INSERT INTO f VALUES (1, 1), (2, 2); INSERT INTO room VALUES (1), (2);
		CREATE PUBLICATION p FOR ALL TABLES`)
	conn := replicationConn(t, d.node(1))
	run(t, conn, "CREATE_REPLICATION_SLOT repairs TEMPORARY LOGICAL pgoutput NOEXPORT_SNAPSHOT")
	var want []string
	for _, c := range [][2]string{
		{"UPDATE u SET code = code || 'x'", "update u N(1,ax); update u N(2,bx)"},
		{"UPDATE u SET code = NULL WHERE id = 1; UPDATE u SET code = 'AX' WHERE id = 2; UPDATE u SET code = 'c' WHERE id = 1",
			"delete u K(1,<n>); update u N(2,AX); insert u N(1,c)"},
		{"UPDATE u SET code = 'd' WHERE id = 1; INSERT INTO u VALUES (0, 'c')", "update u N(1,d); insert u N(0,c)"},
		{"UPDATE u SET id = 3 WHERE id = 0", "delete u K(0,<n>); insert u N(3,c)"},
		{"INSERT INTO u VALUES (9); DELETE FROM u WHERE id = 9", ""},
		{"INSERT INTO u VALUES (8, 'h'); UPDATE u SET code = 'e' WHERE id = 1; INSERT INTO u VALUES (7, 'g'); UPDATE u SET code = 'i' WHERE id = 8",
			"insert u N(8,i); update u N(1,e); insert u N(7,g)"},
		{"UPDATE u SET code = 'd' WHERE id = 1; UPDATE u SET code = 'e' WHERE id = 7", "update u N(1,d); update u N(7,e)"},
		{"INSERT INTO u VALUES (6, 'x'); DELETE FROM u WHERE id = 7; UPDATE u SET code = 'e' WHERE id = 6", "delete u K(7,<n>); insert u N(6,e)"},
		{"UPDATE u SET code = 'y' WHERE id = 8; UPDATE u SET code = 'i' WHERE id = 6; DELETE FROM u WHERE id = 8", "delete u K(8,<n>); update u N(6,i)"},
		{"DELETE FROM u WHERE id = 6", "delete u K(6,<n>)"},
		{"UPDATE f SET n = 3 WHERE id = 1", "update f N(1,3)"},
		{"UPDATE f SET n = n + 2", "delete f K(1,<n>); delete f K(2,<n>); insert f N(1,5); insert f N(2,4)"},
		{"INSERT INTO keyless VALUES (1)", "insert keyless N(1)"},
		{"UPDATE keyless SET n = 2", "update keyless O(1) N(2)"},
		{"INSERT INTO chair VALUES (1, 1); INSERT INTO leg VALUES (1, 1)", "insert chair N(1,1); insert leg N(1,1)"},
		{"UPDATE chair SET room = 2", "update chair N(1,2)"},
		{"MOVE u WHERE true TO PARTITION 3", ""},
		{"ALTER TABLE u SET (placement = 'replicated')", ""},
		{"DELETE FROM u WHERE id = 3", "delete u K(3,<n>)"},
		{"ALTER TABLE u SET (placement = 'hash')", ""},
		{"ALTER TABLE leg RESET ('placement.follow')", ""},
		{"CREATE INDEX ON f (twice(id))", ""},
		{"ALTER TABLE f ADD m serial; ALTER TABLE f SET (placement = 'replicated'); CREATE INDEX ON f (twice(m))", ""},
		{"ALTER TABLE u ADD n float DEFAULT random(); UPDATE u SET n = 1", "update u N(1,d,1); update u N(2,AX,1)"},
		{"INSERT INTO keyless VALUES (3); ALTER TABLE keyless ADD PRIMARY KEY (n)", "truncate keyless; insert keyless N(2); insert keyless N(3)"},
		{"TRUNCATE keyless; ALTER TABLE keyless ALTER n TYPE text", "truncate keyless"},
		{"CREATE TABLE fresh (n int); INSERT INTO fresh VALUES (1); ALTER TABLE fresh ADD PRIMARY KEY (n)", "insert fresh N(1)"},
		{"CREATE TABLE child (n int REFERENCES fresh)", ""},
		{"ALTER TABLE fresh SET (placement = 'replicated'); INSERT INTO fresh VALUES (2)", "error"},
	} {
		if _, err := try(t, d.ssmr, c[0]); (err != nil) != (c[1] == "error") {
			t.Fatalf("%s: %v", c[0], err)
		} else if err == nil && c[1] != "" {
			want = append(want, c[1]+"; commit")
		}
	}
	got := startStream(t, conn, "repairs", 0).readTo(currentLSN(t, d.ssmr))
	wantSameLines(t, "the messages", regexp.MustCompile(`relation [^;]*; `).ReplaceAllString(got, ""), strings.Join(want, "\n"))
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
