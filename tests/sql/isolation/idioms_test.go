//go:build integration

package isolation

import (
	"context"
	"flag"
	"os/exec"
	"strconv"
	"testing"
	"time"
)

var rounds = flag.Int("rounds", 8, "number of times that each ORM client runs each idiom")

// idiomsSchema has two hot accounts, whose column n counts their entries.
const idiomsSchema = `DROP TABLE IF EXISTS accounts, entries;
	CREATE TABLE accounts (id serial PRIMARY KEY, name text NOT NULL UNIQUE, n int NOT NULL DEFAULT 0);
	CREATE TABLE entries (id serial PRIMARY KEY, account_id int NOT NULL REFERENCES accounts);
	INSERT INTO accounts (name) VALUES ('a'), ('b')`

// migrations each run in a transaction, and together leave the schema as it was.
var migrations = []string{
	"ALTER TABLE accounts ADD note text",
	"CREATE INDEX ON accounts (note)",
	"CREATE TABLE notes (account_id int REFERENCES accounts)",
	"ALTER TABLE accounts ADD CONSTRAINT filled CHECK (note <> '') NOT VALID",
	"ALTER TABLE accounts VALIDATE CONSTRAINT filled",
	"DROP TABLE notes",
	"ALTER TABLE accounts DROP note",
}

// TestIdiomsNeedNoRetries runs the get-or-create, upsert, counter and locking idioms of two ORMs during migrations. Neither
// the clients nor the migrations may get an error, as the run on PostgreSQL confirms.
func TestIdiomsNeedNoRetries(t *testing.T) {
	run := func(t *testing.T, dsns []string) {
		t.Run("Django", func(t *testing.T) { raceIdioms(t, dsns, "/usr/bin/python3", "testdata/idioms.py") })
		t.Run("ActiveRecord", func(t *testing.T) {
			if err := exec.Command("ruby", "-e", "require 'active_record'; require 'pg'").Run(); err != nil {
				t.Skipf("ruby has no ActiveRecord: %v", err)
			}
			raceIdioms(t, dsns, "ruby", "testdata/idioms.rb")
		})
	}
	t.Run("PostgreSQL", func(t *testing.T) { run(t, []string{startPostgres(t)}) })
	for _, d := range deployments {
		t.Run(d.name, func(t *testing.T) { run(t, d.start(t)) })
	}
}

func raceIdioms(t *testing.T, dsns []string, program, script string) {
	p := newPlayer(t, dsns...)
	p.observe(idiomsSchema)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var output []byte
	done := make(chan error, 1)
	go func() {
		var err error
		output, err = exec.CommandContext(ctx, program, append([]string{script, strconv.Itoa(*rounds)}, dsns...)...).CombinedOutput()
		done <- err
	}()
	for len(done) == 0 {
		for _, sql := range migrations {
			p.observe("BEGIN; " + sql + "; COMMIT; SELECT pg_sleep(0.1)")
		}
	}
	if err := <-done; err != nil || len(output) > 0 {
		t.Errorf("the clients failed (%v):\n%s", err, output)
	}
	const counted = "SELECT name FROM accounts a WHERE n > 0 AND n = (SELECT count(*) FROM entries WHERE account_id = a.id)"
	if got, want := p.observe(counted), "SELECT 2 [a] [b]"; got != want {
		t.Errorf("the accounts with correct counters: got %s, want %s", got, want)
	}
}
