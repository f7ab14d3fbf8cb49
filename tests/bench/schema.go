package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	schemaTables       = 500
	otherTables        = 5000 // in the large catalog
	temporaryTableRuns = 300
)

// migration returns statements that create tables with all their constraints, as a migration tool does.
func migration(tables int) (script []string) {
	for i := range tables {
		script = append(script,
			fmt.Sprintf("CREATE TABLE t%d (id serial PRIMARY KEY, code text NOT NULL UNIQUE, name text, created timestamptz DEFAULT now(), parent int REFERENCES t%d)", i, i/2),
			fmt.Sprintf("CREATE INDEX ON t%d (parent)", i))
	}
	return script
}

// dumpScript returns statements that create the tables of migration in the steps that pg_dump prints.
func dumpScript(tables int) (script []string) {
	for _, step := range []string{
		"CREATE TABLE t%[1]d (id int NOT NULL, code text NOT NULL, name text, created timestamptz DEFAULT now(), parent int)",
		"CREATE SEQUENCE t%[1]d_id_seq AS integer",
		"ALTER SEQUENCE t%[1]d_id_seq OWNED BY t%[1]d.id",
		"ALTER TABLE ONLY t%[1]d ALTER COLUMN id SET DEFAULT nextval('t%[1]d_id_seq'::regclass)",
		"ALTER TABLE ONLY t%[1]d ADD CONSTRAINT t%[1]d_code_key UNIQUE (code)",
		"ALTER TABLE ONLY t%[1]d ADD CONSTRAINT t%[1]d_pkey PRIMARY KEY (id)",
		"CREATE INDEX t%[1]d_parent_idx ON t%[1]d USING btree (parent)",
		"ALTER TABLE ONLY t%[1]d ADD CONSTRAINT t%[1]d_parent_fkey FOREIGN KEY (parent) REFERENCES t%[2]d (id)",
	} {
		for i := range tables {
			script = append(script, fmt.Sprintf(step, i, i/2))
		}
	}
	return script
}

func asOneTransaction(script []string) []string {
	return slices.Concat([]string{"BEGIN"}, script, []string{"COMMIT"})
}

// timeScript runs statements one by one in a new session.
func timeScript(r *reporter, s system, script ...string) time.Duration {
	conn, err := pgconn.Connect(context.Background(), s.dsn())
	if err != nil {
		r.Fatalf("%s: %v", s.name, err)
	}
	defer conn.Close(context.Background())
	begun := time.Now()
	for _, sql := range script {
		if _, err := conn.Exec(context.Background(), sql).ReadAll(); err != nil {
			r.Fatalf("%s: %s: %v", s.name, sql, err)
		}
	}
	return time.Since(begun)
}

// runSchema compares schema changes on a single ssmr node and a single PostgreSQL server. It runs them in an otherwise
// empty catalog, and again after it has filled another database with tables.
func runSchema(r *reporter, o options) {
	o.nodes = 1
	systems := []system{startPostgres(r, o), startCluster(r, o, o.against)}
	scripted := func(script []string) func(system) time.Duration {
		return func(s system) time.Duration { return timeScript(r, s, script...) }
	}
	dump := func(s system) time.Duration {
		timeScript(r, s, asOneTransaction(migration(schemaTables))...)
		begun := time.Now()
		if out, err := exec.Command("pg_dump", "--file", os.DevNull, "--dbname", s.dsn()).CombinedOutput(); err != nil {
			r.Fatalf("%s: pg_dump: %v\n%s", s.name, err, out)
		}
		return time.Since(begun)
	}
	variants := []struct {
		name string
		run  func(system) time.Duration
	}{
		{"migration", scripted(migration(schemaTables))},
		{"migration, one transaction", scripted(asOneTransaction(migration(schemaTables)))},
		{"dump script", scripted(dumpScript(schemaTables))},
		{"dump script, one transaction", scripted(asOneTransaction(dumpScript(schemaTables)))},
		{"pg_dump", dump},
		{"temporary tables", scripted(slices.Repeat([]string{"CREATE TEMP TABLE t (id int PRIMARY KEY) ON COMMIT DROP; INSERT INTO t VALUES (1)"}, temporaryTableRuns))},
	}
	fmt.Printf("# %d tables, or %d transactions with a temporary table, one server each; the target for the ratio is at most 2\n", schemaTables, temporaryTableRuns)
	fmt.Printf("%-30s %12s %12s %12s %8s\n", "", "other tables", "postgres ms", "ssmr ms", "ratio")
	for _, others := range []int{0, otherTables} {
		for _, s := range systems {
			for batch := range slices.Chunk(migration(others), 200) { // PostgreSQL's lock table limits a transaction
				timeScript(r, s, asOneTransaction(batch)...)
			}
		}
		for _, v := range variants {
			var took [2][]time.Duration
			for range o.rounds {
				for i, s := range systems {
					fresh := s
					fresh.database = "bench_schema"
					timeScript(r, s, "CREATE DATABASE "+fresh.database)
					took[i] = append(took[i], v.run(fresh))
					timeScript(r, s, "DROP DATABASE "+fresh.database+" WITH (FORCE)")
				}
			}
			theirs, ours := ms(median(took[0])), ms(median(took[1]))
			fmt.Printf("%-30s %12d %12.0f %12.0f %8.2f\n", v.name, others, theirs, ours, ours/theirs)
		}
	}
}
