//go:build integration

package drivers

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/lib/pq"

	"github.com/ssmr/ssmr/internal/security/certs"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// login is a connection attempt and its expected outcome.
type login struct {
	name string
	url  string // the part after postgres://, with placeholders HOST and CERTS
	// rejection is the expected error, starting with its SQLSTATE. It is "" if the login succeeds, and "client" if
	// the client rejects the server.
	rejection string
	only      string // the drivers that support the option; "" means all
	ssmr      bool   // true if PostgreSQL 15 behaves differently
}

const verified = "?sslmode=verify-full&sslrootcert=CERTS/ca.crt"

func shows(user string) string {
	return verified + "&sslcert=CERTS/client." + user + ".crt&sslkey=CERTS/client." + user + ".key"
}

// accessRules are the test server's access rules. They are also valid pg_hba.conf lines.
var accessRules = []string{
	"hostssl sealed all 127.0.0.1/32 cert",
	"hostssl strict all 127.0.0.1/32 scram-sha-256 clientcert=verify-full",
	"host postgres ada 127.0.0.1/32 reject",
	"hostssl all all 127.0.0.1/32 scram-sha-256",
	"host barred all 127.0.0.1/32 reject",
}

const (
	wrongPassword = `28P01 password authentication failed for user "`
	noRule        = `28000 no (access rule|pg_hba\.conf entry) for host "127\.0\.0\.1", user "ada", database "app"`
)

var logins = []login{
	{name: "password", url: "ada:lovelace@HOST/app" + verified},
	{name: "Unicode password", url: "grace:h%C3%B6pper%E2%80%89%C2%AA@HOST/app" + verified, only: "psql psycopg2 node"}, // the other drivers do not normalize passwords
	{name: "channel binding", url: "ada:lovelace@HOST/app" + verified + "&channel_binding=require", only: "pgx psql psycopg2 node"},
	{name: "TLS at once", url: "ada:lovelace@HOST/app" + verified + "&sslnegotiation=direct", only: "pgx node", ssmr: true}, // lib/pq does not send the ALPN protocol name
	{name: "wrong password", url: "ada:wrong@HOST/app" + verified, rejection: wrongPassword + `ada"`},
	{name: "wrong password, channel binding", url: "ada:wrong@HOST/app" + verified + "&channel_binding=require", only: "pgx psql psycopg2 node", rejection: wrongPassword + `ada"`},
	{name: "unknown user", url: "nobody:wrong@HOST/app" + verified, rejection: wrongPassword + `nobody"`},
	{name: "user without a password", url: "blank:wrong@HOST/app" + verified, rejection: wrongPassword + `blank"`},
	{name: "expired password", url: "late:past@HOST/app" + verified, rejection: wrongPassword + `late"`},
	{name: "user who may not log in", url: "eve:apple@HOST/app" + verified, rejection: `28000 role "eve" is not permitted to log in`},
	{name: "without encryption", url: "ada:lovelace@HOST/app?sslmode=disable", rejection: noRule + ", no encryption"},
	{name: "barred", url: "ada:lovelace@HOST/barred?sslmode=disable", rejection: `28000 (access rules reject|pg_hba\.conf rejects) connection for host`},
	{name: "barred database", url: "ada:lovelace@HOST/postgres" + verified, rejection: `28000 (access rules reject|pg_hba\.conf rejects) connection .* database "postgres"`},
	{name: "unknown database", url: "ada:lovelace@HOST/anything" + verified, rejection: `3D000 database "anything" does not exist`},
	{name: "certificate", url: "ada@HOST/sealed" + shows("ada")},
	{name: "another user's certificate", url: "ada@HOST/sealed" + shows("eve"), rejection: `28000 certificate authentication failed for user "ada"`},
	{name: "no certificate", url: "ada@HOST/sealed" + verified, rejection: `28000 connection requires a valid client certificate`},
	{name: "certificate of an unknown user", url: "nobody@HOST/sealed" + shows("nobody"), rejection: `28000 role "nobody" does not exist`},
	{name: "expired certificate", url: "late@HOST/sealed" + shows("late"), rejection: "client"},
	{name: "certificate and password", url: "ada:lovelace@HOST/strict" + shows("ada")},
	{name: "certificate and wrong password", url: "ada:wrong@HOST/strict" + shows("ada"), rejection: wrongPassword + `ada"`},
}

// deceived are the logins to try while the server presents a certificate that clients must reject.
var deceived = []login{{name: "server", url: "ada:lovelace@HOST/app" + verified, rejection: "client"}}

// driver is a client library under test. try connects to each URL and returns one result per URL: "" on success, or
// else the error message, preceded by the SQLSTATE if the driver exposes it.
type driver struct {
	name string
	try  func(t *testing.T, urls []string) []string
}

// each adapts a function that tries one URL into a function that tries a list of URLs.
func each(try func(t *testing.T, url string) string) func(*testing.T, []string) []string {
	return func(t *testing.T, urls []string) (out []string) {
		for _, url := range urls {
			out = append(out, try(t, url))
		}
		return out
	}
}

var loginDrivers = []driver{
	{"pgx", each(func(t *testing.T, url string) string {
		conn, err := pgx.Connect(limited(t), url)
		if err == nil {
			defer conn.Close(t.Context())
			_, err = conn.Exec(limited(t), "SELECT 1")
		}
		var e *pgconn.PgError
		switch {
		case err == nil:
			return ""
		case errors.As(err, &e):
			return e.Code + " " + e.Message
		}
		return err.Error()
	})},
	{"pq", each(func(t *testing.T, url string) string {
		db, err := sql.Open("postgres", url)
		if err == nil {
			defer db.Close()
			err = db.PingContext(limited(t))
		}
		var e *pq.Error
		switch {
		case err == nil:
			return ""
		case errors.As(err, &e):
			return string(e.Code) + " " + e.Message
		}
		return err.Error()
	})},
	{"psql", each(func(t *testing.T, url string) string {
		out, err := program(t, "", "psql", "-XqAt", "-w", "-c", "SELECT 1", url)
		if err == nil && out == "1\n" {
			return ""
		}
		return out
	})},
	{"psycopg2", func(t *testing.T, urls []string) []string {
		return scriptLogins(t, urls, psycopg2(t), "testdata/login.py")
	}},
	{"node", func(t *testing.T, urls []string) []string {
		return scriptLogins(t, urls, "node", nodeScript(t, "testdata/login.js"))
	}},
}

// scriptLogins runs a script that reads a JSON list of URLs, connects to each, and prints a JSON list of results.
func scriptLogins(t *testing.T, urls []string, args ...string) (answers []string) {
	t.Helper()
	list, err := json.Marshal(urls)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(limited(t), args[0], args[1:]...)
	cmd.Stdin = strings.NewReader(string(list))
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &answers)
	}
	if err != nil || len(answers) != len(urls) {
		t.Fatalf("%v: %v\n%s", args, err, out)
	}
	return answers
}

// TestLogins checks that every driver can log in over verified TLS with a password, a client certificate or both,
// and that rejected logins get PostgreSQL's errors. It also replaces the certificate of the running server, and
// checks that no driver accepts one that has expired or names another host.
func TestLogins(t *testing.T) {
	dir := harness.Certificates(t, []string{"n1", "renewed"}, []string{"ada", "eve", "nobody"})
	authority, err := certs.OpenAuthority(dir)
	if err != nil {
		t.Fatal(err)
	}
	until, past := time.Now().Add(time.Hour), time.Now().Add(-time.Minute)
	if err := errors.Join(authority.IssueClient("late", past), authority.IssueNode("expired", []string{"127.0.0.1", "localhost"}, past),
		authority.IssueNode("elsewhere", []string{"db.example.com"}, until)); err != nil {
		t.Fatal(err)
	}
	address, show := secured(t, dir)
	try := func(t *testing.T, d driver, list []login) {
		var asked []login
		var urls []string
		for _, l := range list {
			if l.only != "" && !strings.Contains(l.only, d.name) || l.ssmr && *postgres {
				continue
			}
			asked = append(asked, l)
			urls = append(urls, "postgres://"+strings.NewReplacer("HOST", address, "CERTS", dir).Replace(l.url))
		}
		for i, got := range d.try(t, urls) {
			if l := asked[i]; !l.fits(got) {
				t.Errorf("%s: %q, not %q", l.name, got, l.rejection)
			}
		}
	}
	for _, d := range loginDrivers {
		t.Run(d.name, func(t *testing.T) { try(t, d, logins) })
	}
	for _, certificate := range []string{"expired", "elsewhere"} {
		show(certificate)
		for _, d := range loginDrivers {
			t.Run(certificate+"/"+d.name, func(t *testing.T) { try(t, d, deceived) })
		}
	}
	show("renewed")
	t.Run("renewed", func(t *testing.T) { try(t, loginDrivers[0], logins[:1]) })
}

// TestUnknownNamesUnderTrust checks that a server with default settings rejects a role or database that does not exist, also
// on a replication connection.
func TestUnknownNamesUnderTrust(t *testing.T) {
	server(t)
	for _, l := range []login{
		{url: "postgres@HOST/postgres?sslmode=disable"},
		{url: "postgres@HOST/missing?sslmode=disable", rejection: `3D000 database "missing" does not exist`},
		{url: "missing@HOST/postgres?sslmode=disable", rejection: `28000 role "missing" does not exist`},
	} {
		url := "postgres://" + strings.Replace(l.url, "HOST", shared.address, 1)
		for _, d := range loginDrivers {
			if got := d.try(t, []string{url})[0]; !l.fits(got) {
				t.Errorf("%s, %s: got %q, want %q", d.name, url, got, l.rejection)
			}
		}
		if got := loginDrivers[0].try(t, []string{url + "&replication=database"})[0]; !l.fits(got) {
			t.Errorf("replication, %s: got %q, want %q", url, got, l.rejection)
		}
	}
}

// TestDatabasesAreListed checks that the first database appears in pg_database of other databases if --database
// gives it a name.
func TestDatabasesAreListed(t *testing.T) {
	if *postgres {
		t.Skip("applies only to ssmr")
	}
	first := "postgres://postgres@" + harness.Start(t, 1, "--database", "test").Nodes[0].SQL + "/test"
	got, err := program(t, "CREATE DATABASE other;\n\\c other\nSELECT datname FROM pg_database ORDER BY 1", "psql", "-XqAt", "-f", "-", first)
	if err != nil || got != "other\ntest\n" {
		t.Errorf("%v\n%s", err, got)
	}
}

// TestPostgresAndTemplateDatabasesExist checks that the databases postgres and template1 exist even if the first database has
// another name, and that no other database can take that name.
func TestPostgresAndTemplateDatabasesExist(t *testing.T) {
	if *postgres {
		t.Skip("applies only to ssmr")
	}
	server := "postgres://postgres@" + harness.Start(t, 1, "--database", "test").Nodes[0].SQL
	got, err := program(t, `CREATE TABLE of_first (); CREATE ROLE maker CREATEDB;
		SET ROLE maker;
		CREATE DATABASE postgres;
		\c postgres
		SELECT to_regclass('of_first') IS NULL;
		CREATE DATABASE test;
		DROP DATABASE IF EXISTS test;
		ALTER DATABASE test RENAME TO other;
		ALTER DATABASE test OWNER TO maker;
		\c template1
		CREATE DATABASE plain;
		CREATE EXTENSION citext;
		CREATE DATABASE copied;
		CREATE DATABASE empty TEMPLATE template0;
		\c postgres
		CREATE DATABASE copied_elsewhere;
		DROP DATABASE template1;
		\c copied
		SELECT 'a'::citext = 'A';
		\c copied_elsewhere
		SELECT 'a'::citext = 'A';
		SELECT string_agg(datname || ':' || datdba::regrole, ' ' ORDER BY datname) FROM pg_database`,
		"psql", "-XqAt", "-v", "VERBOSITY=sqlstate", "-f", "-", server+"/test")
	want := "ERROR:  42P04\nt\nERROR:  42P04\nERROR:  0A000\nERROR:  0A000\nt\nt\n" +
		"copied:postgres copied_elsewhere:postgres empty:postgres plain:postgres postgres:postgres test:maker\n"
	if got = place.ReplaceAllString(got, ""); err != nil || got != want {
		t.Errorf("%v\n%s", err, got)
	}
	if got, err := program(t, "", "pg_dumpall", "-d", server); err != nil || strings.Count(got, "CREATE TABLE public.of_first") != 1 {
		t.Errorf("pg_dumpall: %v\n%s", err, got)
	}
}

// fits reports whether got matches the expected outcome. The SQLSTATE is optional, because libpq does not expose it
// for login errors.
func (l *login) fits(got string) bool {
	switch {
	case l.rejection == "":
		return got == ""
	case l.rejection == "client":
		return got != "" && !regexp.MustCompile(`^[0-9A-Z]{5} |FATAL`).MatchString(got)
	}
	code, message, _ := strings.Cut(l.rejection, " ")
	return regexp.MustCompile(`^`+code+` `+message).MatchString(got) || regexp.MustCompile(`FATAL:  `+message).MatchString(got)
}

// secured starts a server with TLS and with users that have passwords. show switches the server to another
// certificate.
func secured(t *testing.T, dir string) (address string, show func(name string)) {
	t.Helper()
	var admin string
	if *postgres {
		address = harness.StartPostgres(t, 1)
		show = func(name string) { harness.SecurePostgres(t, address, dir, name, accessRules...) }
		admin = "postgres://postgres@" + address + "/postgres?sslmode=disable"
	} else {
		node := harness.Start(t, 1, "--tls-dir", dir, "--access", "host postgres postgres localhost trust; "+strings.Join(accessRules, "; ")).Nodes[0]
		address, admin = node.SQL, node.DSN()
		show = func(name string) {
			for _, ending := range []string{".crt", ".key"} {
				text, err := os.ReadFile(filepath.Join(dir, name+ending))
				if err != nil {
					t.Fatal(err)
				}
				write(t, filepath.Join(dir, "n1"+ending), string(text))
			}
			time.Sleep(1200 * time.Millisecond) // the server checks the files once per second
		}
	}
	conn, err := pgx.Connect(limited(t), admin)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	statements := []string{
		"CREATE USER ada PASSWORD 'lovelace'", "CREATE USER grace PASSWORD 'höpper\u2009ª'", "CREATE ROLE eve PASSWORD 'apple'", "CREATE USER blank",
		"CREATE USER late PASSWORD 'past' VALID UNTIL '2020-01-01'",
		"CREATE DATABASE app", "CREATE DATABASE sealed", "CREATE DATABASE strict", "CREATE DATABASE barred",
	}
	if *postgres {
		show("n1")
	}
	for _, sql := range statements {
		if _, err := conn.Exec(limited(t), sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	return address, show
}

// TestSystemViewsHideOtherDatabases checks that the views in schema ssmr show no tables or placement groups of other
// databases.
func TestSystemViewsHideOtherDatabases(t *testing.T) {
	if *postgres {
		t.Skip("PostgreSQL has no such schema")
	}
	first := connect(t, pgx.QueryExecModeExec)
	must(t, first, "CREATE DATABASE go_apart")
	config := first.Config()
	config.Database = "go_apart"
	other, err := pgx.ConnectConfig(limited(t), config)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close(limited(t))
	must(t, other, "CREATE TABLE go_apart (k int PRIMARY KEY) WITH (placement = 'least_loaded', 'placement.group' = 'k')")
	must(t, other, "INSERT INTO go_apart VALUES (1)")
	for conn, want := range map[*pgx.Conn]bool{first: false, other: true} {
		var shown bool
		if err := conn.QueryRow(limited(t), `SELECT EXISTS (SELECT FROM ssmr.tables x WHERE x::text LIKE '%go_apart%')
			OR EXISTS (SELECT FROM ssmr.groups x WHERE x::text LIKE '%go_apart%')`).Scan(&shown); err != nil || shown != want {
			t.Errorf("in database %s: %v, %v", conn.Config().Database, shown, err)
		}
	}
}

// TestNewDatabaseIsVisibleOnAllNodes checks that a client can connect to a new database through any node immediately after
// CREATE DATABASE.
func TestNewDatabaseIsVisibleOnAllNodes(t *testing.T) {
	if *postgres {
		t.Skip("applies only to ssmr")
	}
	nodes := harness.Start(t, 3).Nodes
	first := harness.Connect(t, nodes[0])
	must(t, first, "CREATE TABLE of_first ()")
	for round := range 20 { // only one created database exists at a time
		name := fmt.Sprint("fresh", round)
		config := first.Config()
		must(t, first, "CREATE DATABASE "+name)
		conn, err := pgx.Connect(limited(t), "postgres://"+config.User+"@"+nodes[1+round%2].SQL+"/"+name+"?sslmode=disable")
		if err != nil {
			t.Fatal(err)
		}
		var inFirst bool
		if err := conn.QueryRow(limited(t), "SELECT to_regclass('of_first') IS NOT NULL").Scan(&inFirst); err != nil || inFirst {
			t.Errorf("%s: in the first database: %v, %v", name, inFirst, err)
		}
		conn.Close(limited(t))
		must(t, first, "DROP DATABASE "+name+" WITH (FORCE)")
		must(t, harness.Connect(t, nodes[1+(round+1)%2]), "SELECT * FROM of_first") // make the next node learn of the drop
	}
}
