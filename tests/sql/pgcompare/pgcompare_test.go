//go:build integration

package pgcompare

import (
	"context"
	"errors"
	"flag"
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
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

var (
	verbose   = flag.Bool("messages", false, "also list errors whose SQLSTATEs agree and whose messages differ")
	generated = flag.Int("generated", 1500, "the number of generated statements")
)

// firstOfUsers is the lowest OID of a user-defined type. OIDs from here on differ between servers.
const firstOfUsers = 16384

// outcome is the client-visible result of one statement.
type outcome struct {
	Columns []string // name:type OID
	Rows    []string
	Tag     string
	Code    string // SQLSTATE of the error
	message string
}

func (o outcome) String() string {
	if o.Code != "" {
		return fmt.Sprintf("ERROR %s %s", o.Code, o.message)
	}
	return fmt.Sprintf("%s %v\n      %s", o.Tag, o.Columns, strings.Join(o.Rows, "\n      "))
}

// statements splits a SQL file into statements. A statement ends with a semicolon at the end of a line, outside dollar quotes.
func statements(t *testing.T, file string) []string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	var current strings.Builder
	for line := range strings.Lines(string(text)) {
		if trimmed := strings.TrimSpace(line); current.Len() == 0 && (trimmed == "" || strings.HasPrefix(trimmed, "--")) {
			continue
		}
		current.WriteString(line)
		if strings.HasSuffix(strings.TrimSpace(line), ";") && !endsInDollarQuote(current.String()) {
			out = append(out, strings.TrimSpace(current.String()))
			current.Reset()
		}
	}
	if current.Len() > 0 {
		t.Fatalf("%s ends within the statement %.200q", file, current.String())
	}
	return out
}

var dollarQuote = regexp.MustCompile(`\$[A-Za-z_]*\$`)

// endsInDollarQuote reports whether sql has a dollar quote that is not closed.
func endsInDollarQuote(sql string) bool {
	for {
		tag := dollarQuote.FindString(sql)
		if tag == "" {
			return false
		}
		_, body, _ := strings.Cut(sql, tag)
		var closed bool
		if _, sql, closed = strings.Cut(body, tag); !closed {
			return true
		}
	}
}

func run(conn *pgconn.PgConn, sql string) (outcome, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var o outcome
	reader := conn.Exec(ctx, sql)
	for reader.NextResult() {
		r := reader.ResultReader()
		for _, f := range r.FieldDescriptions() {
			o.Columns = append(o.Columns, fmt.Sprintf("%s:%d", f.Name, typeNumber(f.DataTypeOID)))
		}
		for r.NextRow() {
			var row []string
			for _, v := range r.Values() {
				if v == nil {
					row = append(row, "NULL")
				} else {
					row = append(row, fmt.Sprintf("%q", v))
				}
			}
			o.Rows = append(o.Rows, strings.Join(row, " "))
		}
		tag, _ := r.Close()
		o.Tag = tag.String()
	}
	err := reader.Close()
	var pg *pgconn.PgError
	if errors.As(err, &pg) {
		return outcome{Code: pg.Code, message: strings.TrimSpace(pg.Message + " " + pg.Detail)}, nil
	}
	return o, err
}

// typeNumber normalizes a type OID for comparison. It maps all user-defined types and record types to one value,
// because some rows, such as those of system relations, have a composite type in PostgreSQL but are records in ssmr.
func typeNumber(oid uint32) uint32 {
	if oid == pgtype.RecordOID || oid == pgtype.RecordArrayOID {
		return firstOfUsers
	}
	return min(oid, firstOfUsers)
}

// fixedScripts lists the scripts that TestMatchesPostgres always runs on each configuration other than single.
var fixedScripts = map[string][]string{
	"cluster":  {"aggregates", "constraints", "deferrable", "exclusion", "extended_composites", "first_need", "foreign_keys", "hstore", "joins", "ltree", "modify", "referential_sets", "stored_labels", "transactions"},
	"indirect": {"constraints", "foreign_keys", "groups", "modify", "own_writes", "primary_keys", "transactions"},
	"auto":     {"definitions", "foreign_keys", "modify", "transactions", "trigger_firing"},
	"tiny":     {"aggregates", "deferred_batches", "joins", "modify", "referential_sets", "trigger_firing", "windows"},
}

// TestMatchesPostgres checks that statements return the same rows, types, command tags and SQLSTATEs as in
// PostgreSQL. Rows are compared in order, so the SQL files must use ORDER BY if the order could vary.
func TestMatchesPostgres(t *testing.T) {
	t.Parallel()
	onConfigurations(t, always, func(t *testing.T, s *servers) {
		s.compareFiles(t, scripts(t, "testdata/*.sql"), fixedScripts[s.configuration], "")
	})
}

// TestSerializableMatchesPostgres reruns the transaction-related files at SERIALIZABLE. Statements take a different code
// path at that level, because their reads are tracked.
func TestSerializableMatchesPostgres(t *testing.T) {
	t.Parallel()
	var files []string
	for _, name := range []string{
		"constraints", "current_of", "cursors_and_writes", "deferrable", "deferred_savepoints", "definitions", "empty_global_indexes",
		"exclusion", "foreign_keys", "groups", "indexes", "own_writes", "primary_keys", "read_only", "scroll_cursors", "temporary_tables", "transactions", "with_changes",
	} {
		files = append(files, filepath.Join("testdata", name+".sql"))
	}
	onConfigurations(t, nightly, func(t *testing.T, s *servers) {
		s.compareFiles(t, files, nil, "&default_transaction_isolation=serializable")
	})
}

// TestMatchesPgvector is like TestMatchesPostgres, with a server that has the extension pgvector.
func TestMatchesPgvector(t *testing.T) {
	t.Parallel()
	for _, c := range configurations {
		if c.name != single.name && c.name != "cluster" {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			peer := harness.StartPgvector(t)
			if peer == "" {
				t.Skip("PGVECTOR_BIN names no installation of pgvector")
			}
			s := &servers{configuration: c.name, node: c.start(t), postgres: peer}
			s.compareFiles(t, scripts(t, "testdata/pgvector/*.sql"), []string{"vectors"}, "")
		})
	}
}

// compareFiles executes files on both systems. parameters is appended to both connection strings.
func (s *servers) compareFiles(t *testing.T, files, fixedPart []string, parameters string) {
	total := 0
	s.eachScript(t, files, fixedPart, func(t *testing.T, file string) {
		s := s.forScript(t, file)
		ours, theirs := dial(t, s.ours()+parameters), dial(t, s.theirs()+parameters)
		for _, sql := range statements(t, file) {
			total++
			for range executions(sql) {
				same(t, ours, theirs, sql)
			}
		}
	})
	t.Logf("%d statements", total)
}

// executions returns how many times to execute a statement. A SELECT is repeated until it uses the plan that is
// shared by statements with the same fingerprint.
func executions(sql string) int {
	if strings.HasPrefix(strings.ToLower(sql), "select") {
		return 3
	}
	return 1
}

// own uncomments the /*ssmr ... ssmr*/ sections of a statement, which PostgreSQL treats as comments.
var own = strings.NewReplacer("/*ssmr", "", "ssmr*/", "")

func same(t *testing.T, ours, theirs *pgconn.PgConn, sql string) {
	t.Helper()
	got, err := run(ours, own.Replace(sql))
	if err != nil {
		t.Fatalf("ssmr: %s\n%v", sql, err)
	}
	want, err := run(theirs, sql)
	if err != nil {
		t.Fatalf("PostgreSQL: %s\n%v", sql, err)
	}
	if fmt.Sprint(got.Columns, got.Rows, got.Tag, got.Code) != fmt.Sprint(want.Columns, want.Rows, want.Tag, want.Code) {
		t.Errorf("%s\n  ssmr:       %v\n  PostgreSQL: %v", sql, got, want)
	} else if *verbose && got.message != want.message {
		t.Logf("%s\n  ssmr:       %v\n  PostgreSQL: %v", sql, got, want)
	}
}

func dial(t *testing.T, dsn string) *pgconn.PgConn {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cfg, err := pgx.ParseConfig(dsn)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := pgconn.ConnectConfig(ctx, &cfg.Config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

// TestPsqlOutputMatchesPostgres runs the SQL files through psql against ssmr and PostgreSQL, and compares the output.
// TestMatchesPostgres already compares their results, so only the flag -all runs all of them again.
func TestPsqlOutputMatchesPostgres(t *testing.T) {
	t.Parallel()
	files := scripts(t, "testdata/*.sql")
	if !*all {
		files = nil
		for _, name := range []string{"arrays", "dates", "do", "modify", "notifications", "numbers", "select", "session", "strings", "transactions"} {
			files = append(files, filepath.Join("testdata", name+".sql"))
		}
	}
	s := startServers(t, single)
	s.eachScript(t, files, nil, func(t *testing.T, file string) { s.forScript(t, file).comparePsqlScript(t, file) })
}

// TestPsqlCommands compares the output of psql's meta-commands, including \copy.
func TestPsqlCommands(t *testing.T) {
	t.Parallel()
	onConfigurations(t, always, func(t *testing.T, s *servers) { s.comparePsqlOutput(t, scripts(t, psqlCommands), "copy", "triggers") })
}

// psqlCommands matches the files that contain psql meta-commands.
const psqlCommands = "testdata/psql/*.sql"

// TestOtherVersionsOfPsql compares the output of meta-commands in other psql versions, which send different catalog
// queries.
func TestOtherVersionsOfPsql(t *testing.T) {
	if len(harness.PostgresClientDirs()) == 0 {
		t.Skip("POSTGRES_CLIENTS names no directories with other versions of psql")
	}
	for _, dir := range harness.PostgresClientDirs() {
		t.Run(dir, func(t *testing.T) {
			t.Setenv("PATH", dir+string(filepath.ListSeparator)+os.Getenv("PATH"))
			startServers(t, single).comparePsqlOutput(t, scripts(t, psqlCommands))
		})
	}
}

func (s *servers) comparePsqlOutput(t *testing.T, files []string, fixedPart ...string) {
	s.eachScript(t, files, fixedPart, s.comparePsqlScript)
}

func (s *servers) comparePsqlScript(t *testing.T, file string) {
	got, want := strings.Split(psql(t, s.ours(), file), "\n"), strings.Split(psql(t, s.theirs(), file), "\n")
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			t.Errorf("%s, line %d of the output differs:\n  ssmr:       %s\n  PostgreSQL: %s", file, i+1,
				strings.Join(got[max(0, i-4):min(i+3, len(got))], "\n              "), strings.Join(want[max(0, i-4):min(i+3, len(want))], "\n              "))
			break
		}
	}
}

func psql(t *testing.T, dsn, file string) string {
	t.Helper()
	if !strings.Contains(dsn, "&options=") {
		dsn += "&options="
	}
	dsn = strings.Replace(dsn, "&options=", "&options=-cssmr.show_placement%3Doff%20", 1) // PostgreSQL has no such footer
	cmd := exec.Command("psql", "-X", "-a", "-v", "VERBOSITY=sqlstate", "-f", file, dsn)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("psql: %v\n%s", err, out)
	}
	return string(out)
}
