//go:build integration

package drivers

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

// program runs a program that is a client of the server and returns what it
// prints.
func program(t *testing.T, input, name string, args ...string) (string, error) {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("%s is not installed", name)
	}
	env := environment(t) // may start the server, so call it before the timeout begins
	cmd := exec.CommandContext(limited(t), path, args...)
	cmd.Env = env
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// place matches the file and line prefix of psql's error messages.
var place = regexp.MustCompile(`psql:<stdin>:\d+: `)

// TestPsql checks the output of psql's meta-commands.
func TestPsql(t *testing.T) {
	for _, c := range []struct{ name, input, want string }{
		{"variables", `\set id 7
			\set name 'it''s'
			CREATE TABLE psql_t (id bigint PRIMARY KEY, name varchar(10));
			INSERT INTO psql_t VALUES (:id, :'name');
			SELECT * FROM psql_t WHERE id = :id;
			SELECT :"id" FROM (VALUES (1)) v("7");
			\echo :ROW_COUNT`,
			"CREATE TABLE\nINSERT 0 1\n7|it's\n1\n1\n"},
		{"gx", `SELECT 1 AS a, NULL AS b \gx`, "a|1\nb|\n"},
		{"gset", "SELECT 1 AS a, 'x' AS b \\gset got_\n\\echo :got_a :got_b", "1 x\n"},
		{"gexec", `SELECT 'SELECT 1', 'SELECT 2' \gexec`, "1\n2\n"},
		{"gdesc", `SELECT id, name, 1.5::numeric(5,2) AS n, ARRAY[1] AS a, now() AS t FROM psql_t \gdesc`,
			"id|bigint\nname|character varying(10)\nn|numeric(5,2)\na|integer[]\nt|timestamp with time zone\n"},
		{"crosstabview", `SELECT * FROM (VALUES ('a', 'x', 1), ('b', 'y', 2)) v(r, c, n) \crosstabview`, "a|1|\nb||2\n"},
		{"several statements", "SELECT 1 \\; SELECT 2;\nSELECT 3; SELECT 4", "1\n2\n3\n4\n"},
		{"errors", "SELECT 1/0;\n\\echo :LAST_ERROR_SQLSTATE :SQLSTATE :ERROR\n\\echo :LAST_ERROR_MESSAGE\nSELECT 1;",
			"ERROR:  division by zero\n22012 22012 true\ndivision by zero\n1\n"},
		{"error position", "SELECT 'ü', nothing\n  FROM psql_t;",
			"ERROR:  column \"nothing\" does not exist\nLINE 1: SELECT 'ü', nothing\n                    ^\n"},
		{"conditions", "\\if true\n\\echo yes\n\\else\n\\echo no\n\\endif", "yes\n"},
		{"encoding", "\\encoding\nSELECT 'ü', length('ü')", "UTF8\nü|1\n"},
		{"names", "SELECT current_user = session_user, current_database() = current_user", "t|t\n"},
		{"null and booleans", "SELECT NULL, true, ''", "|t|\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := program(t, c.input, "psql", "-XqAt", "--set=QUIET=off", "-f", "-")
			got = place.ReplaceAllString(got, "")
			if err != nil || got != c.want {
				t.Errorf("%v\ngot:\n%s\nwant:\n%s", err, got, c.want)
			}
		})
	}
}

// TestPsqlShowsPlacement checks that \d shows each table's placement, and that pg_dump does not dump the placement
// as a tablespace.
func TestPsqlShowsPlacement(t *testing.T) {
	got, err := program(t, `CREATE TABLE psql_plain (id int PRIMARY KEY);
		CREATE TABLE psql_rooms (room int PRIMARY KEY) WITH (placement = 'least_loaded');
		CREATE VIEW psql_seen AS SELECT 1;
		\d psql_plain
		\d psql_rooms
		\d psql_seen
		\d psql_plain_pkey
		\! pg_dump -t psql_plain
		DROP TABLE psql_plain, psql_rooms;
		DROP VIEW psql_seen`, "psql", "-XqA", "-f", "-")
	if err != nil || !strings.Contains(got, "CREATE TABLE public.psql_plain") || !strings.Contains(got, "default_tablespace = ''") {
		t.Fatalf("%v\n%s", err, got)
	}
	footers := regexp.MustCompile(`Tablespace: .*`).FindAllString(got, -1)
	if want := `Tablespace: "auto", Tablespace: "least_loaded"`; strings.Join(footers, ", ") != want {
		t.Errorf("the footers should be %s:\n%s", want, got)
	}
}

// TestEncodings checks the client_encoding names that clients send. psql requests SQL_ASCII in a terminal without a
// locale, and asyncpg puts quotes around the name.
func TestEncodings(t *testing.T) {
	for asked, want := range map[string]string{"SQL_ASCII": "SQL_ASCII", "'utf-8'": "UTF8", "Unicode": "UTF8"} {
		cfg, err := pgx.ParseConfig(dsn(t))
		if err != nil {
			t.Fatal(err)
		}
		cfg.RuntimeParams["client_encoding"] = asked
		conn, err := pgx.ConnectConfig(limited(t), cfg)
		if err != nil {
			t.Errorf("%s: %v", asked, err)
			continue
		}
		if got := conn.PgConn().ParameterStatus("client_encoding"); got != want {
			t.Errorf("%s: the server reports %s", asked, got)
		}
		_ = conn.Close(limited(t))
	}
}

// TestPsqlUnsupportedFeatures checks that unsupported features are rejected with a clear message, and that psql can continue
// afterwards.
func TestPsqlUnsupportedFeatures(t *testing.T) {
	if *postgres {
		t.Skip("applies only to ssmr")
	}
	for input, want := range map[string]string{
		"COPY x TO '/tmp/file';":                                                  "COPY TO a file is not supported",
		"CREATE TYPE d AS RANGE (subtype = int);":                                 "CREATE TYPE AS RANGE is not supported",
		"ALTER DATABASE x CONNECTION LIMIT 5;":                                    "ALTER DATABASE with connection limit 5 is not supported",
		"COMMENT ON EXTENSION plpgsql IS NULL;":                                   `changing the comment on extension "plpgsql" is not supported`,
		`CREATE EXTENSION IF NOT EXISTS citext \; COMMENT ON TYPE citext IS '';`:  "COMMENT ON TYPE citext",
		`CREATE EXTENSION IF NOT EXISTS citext \; ALTER TYPE citext RENAME TO x;`: "ALTER TYPE citext",
	} {
		got, err := program(t, input+"\nSELECT 'goes', 'on';", "psql", "-XqAt", "-v", "VERBOSITY=verbose")
		if err != nil || !strings.Contains(got, "0A000: ") || !strings.Contains(got, want) || !strings.HasSuffix(got, "goes|on\n") {
			t.Errorf("%s: %v\n%s", input, err, got)
		}
	}
}

// TestPgbench runs pgbench's built-in read-only script and custom scripts without transaction blocks, in all of its
// query modes.
func TestPgbench(t *testing.T) {
	dir := t.TempDir()
	out, err := program(t, `CREATE TABLE pgbench_accounts (aid int PRIMARY KEY, bid int, abalance int, filler char(84));
		CREATE TABLE pgbench_branches (bid int PRIMARY KEY, bbalance int, filler char(88));
		INSERT INTO pgbench_branches VALUES (1, 0);
		INSERT INTO pgbench_accounts SELECT i, 1, 0, '' FROM generate_series(1, 1000) i;`, "psql", "-Xq", "-v", "ON_ERROR_STOP=1")
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	script := dir + "/update.sql"
	write(t, script, `\set aid random(1, 1000)
\set delta random(-5000, 5000)
UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :aid;
SELECT abalance FROM pgbench_accounts WHERE aid = :aid \gset
SELECT :abalance::int + :delta AS sum;
`)
	for _, mode := range []string{"simple", "extended", "prepared"} {
		for _, args := range [][]string{{"-S", "-s", "1"}, {"-f", script}} {
			out, err := program(t, "", "pgbench", append(args, "-n", "-M", mode, "-c", "4", "-t", "20")...)
			if err != nil || !strings.Contains(out, "processed: 80/80") {
				t.Errorf("%s %v: %v\n%s", mode, args, err, out)
			}
		}
	}
}
