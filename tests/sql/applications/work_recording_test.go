//go:build integration

package applications

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// statement is a statement that an application has sent, with its parameters in text format.
type statement struct {
	sql  string
	args [][]byte
}

func (s statement) String() string { return fmt.Sprintf("%s -- %q", s.sql, s.args) }

func (s statement) isQuery() bool { return strings.HasPrefix(strings.ToUpper(s.sql), "SELECT") }

// recordingPostgres is a PostgreSQL server that logs statements. The log has the parameters as text, whichever format a driver
// has used.
type recordingPostgres struct{ address string }

func startRecordingPostgres(t *testing.T) recordingPostgres {
	return recordingPostgres{harness.StartPostgres(t, 1, "logging_collector = on", "log_destination = 'jsonlog'", "log_rotation_age = 0",
		"log_rotation_size = 0", "max_parallel_workers_per_gather = 0", "jit = off", "autovacuum = off")}
}

func (p recordingPostgres) url(database string) string {
	return "postgres://postgres@" + p.address + "/" + database + "?sslmode=disable"
}

// record creates a database and passes its URL to use. It returns the URL, and examples of the statements that use has sent.
func (p recordingPostgres) record(t *testing.T, database string, use func(*testing.T, string)) (url string, examples []statement) {
	admin := connect(t, p.url("postgres"))
	harness.MustExec(t, admin, "CREATE DATABASE "+database)
	harness.MustExec(t, admin, "ALTER DATABASE "+database+" SET log_statement = 'all'")
	use(t, p.url(database))
	harness.MustExec(t, admin, "ALTER DATABASE "+database+" RESET log_statement")

	// The log is written asynchronously, but in order.
	end, log := "end of "+database, ""
	harness.MustExec(t, admin, "DO $$BEGIN RAISE LOG '"+end+"'; END$$")
	poll.Equal(t, "the log is complete", true, func() (bool, error) {
		err := admin.QueryRow(t.Context(), "SELECT pg_read_file(pg_current_logfile('jsonlog'))").Scan(&log)
		return strings.Contains(log, end) && strings.HasSuffix(log, "\n"), err
	})
	return p.url(database), examplesOf(loggedStatements(t, log, database))
}

var (
	loggedDML       = regexp.MustCompile(`(?is)^(?:statement|execute [^:]*): \s*((?:SELECT|INSERT|UPDATE|DELETE|WITH)\b.*)`)
	loggedParameter = regexp.MustCompile(`\$\d+ = (?:NULL|'((?:[^']|'')*)')`)
	systemName      = regexp.MustCompile(`\b(pg_\w+|information_schema)\b`)
	constants       = regexp.MustCompile(`('([^']|'')*'|\$?\b\d+\b)(, *('([^']|'')*'|\$?\b\d+\b))*`)
)

// loggedStatements returns the statements in a JSON log that read or write the tables of a database.
func loggedStatements(t *testing.T, log, database string) (list []statement) {
	for line := range strings.Lines(log) {
		var entry struct {
			Database string `json:"dbname"`
			Message  string `json:"message"`
			Detail   string `json:"detail"`
		}
		if err := json.Unmarshal([]byte(line), &entry); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		match := loggedDML.FindStringSubmatch(entry.Message)
		if entry.Database != database || match == nil || systemName.MatchString(match[1]) {
			continue
		}
		s := statement{sql: match[1]}
		for _, parameter := range loggedParameter.FindAllStringSubmatch(entry.Detail, -1) {
			var value []byte
			if !strings.HasSuffix(parameter[0], "NULL") {
				value = []byte(strings.ReplaceAll(parameter[1], "''", "'"))
			}
			s.args = append(s.args, value)
		}
		list = append(list, s)
	}
	return list
}

// examplesOf returns the first and the last of the statements that differ only in their constants and parameters.
func examplesOf(list []statement) (examples []statement) {
	first, last := map[string]statement{}, map[string]statement{}
	var fingerprints []string
	for _, s := range list {
		fingerprint := constants.ReplaceAllString(s.sql, "?")
		if _, seen := first[fingerprint]; !seen {
			first[fingerprint] = s
			fingerprints = append(fingerprints, fingerprint)
		}
		last[fingerprint] = s
	}
	for _, fingerprint := range fingerprints {
		examples = append(examples, first[fingerprint])
		if last[fingerprint].String() != first[fingerprint].String() {
			examples = append(examples, last[fingerprint])
		}
	}
	return examples
}
