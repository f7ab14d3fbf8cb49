package planner

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/session/sqllog"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

func TestSlowStatementLog(t *testing.T) {
	var log strings.Builder
	b := newBackend(t, memcluster.New(t, 1), Config{SlowStatements: slog.New(slog.NewTextHandler(&log, nil))})
	c := connect(t, b, nil)
	c.do(t, "SELECT 1; SET log_min_duration_statement = '1h'; SELECT 2; SET log_min_duration_statement = 0")
	if log.Len() > 0 {
		t.Errorf("logged a statement below the threshold: %s", &log)
	}
	for _, tt := range []struct{ sql, want string }{
		{"SELECT pg_sleep(0.002)", "pg_sleep "},
		{"SELECT /* secret */ 'secret' -- secret", `statement="SELECT $1" user=postgres`},
		{"CREATE ROLE r PASSWORD 'secret'", `statement="CREATE ROLE r PASSWORD $1"`},
		{"ALTER ROLE r PASSWORD $$secret$$", `statement="ALTER ROLE r PASSWORD $1"`},
		{"SELECT '" + strings.Repeat("secret", 3*sqllog.MaxLoggedBytes) + "'", `statement=SELECT `},
		{"SELECT 'secret'::int", "sqlstate=22P02"},
		{"SELECT s3://key:secret@host", ""},
		{`SELECT "s3://key:secret@host"`, "sqlstate=42703"},
		{`CREATE USER MAPPING FOR r SERVER s OPTIONS (password "secret")`, ""},
		{"BEGIN; SELECT 1/0", "sqlstate=22012"},
		{`CREATE SUBSCRIPTION s CONNECTION password=secret`, ""},
		{"ROLLBACK", "statement=ROLLBACK"},
	} {
		log.Reset()
		_ = c.query(t.Context(), tt.sql)
		if got := log.String(); !strings.Contains(got, tt.want) || strings.Contains(got, "secret") {
			t.Errorf("%.40s: logged %q, want %q and no secret", tt.sql, got, tt.want)
		}
	}
	log.Reset()
	_ = c.query(t.Context(), "BACKUP TO 's3://key:secret@host/bucket'")
	if strings.Contains(log.String(), "secret") {
		t.Errorf("logged credentials: %s", &log)
	}
}

// A user must not be able to evade or flood the log with a startup option.
func TestOnlySuperusersChooseSlowStatementThreshold(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 1), Config{})
	connect(t, b, nil).do(t, "CREATE USER eve")
	for user, want := range map[string]string{"eve": pgerror.InsufficientPrivilege, "postgres": ""} {
		s, err := b.Open(t.Context(), session.Startup{User: user, Database: "test", Options: map[string]string{"log_min_duration_statement": "-1"}})
		got := ""
		if err != nil {
			got = pgerror.As(err).Code
		} else {
			s.Close()
		}
		if got != want {
			t.Errorf("%s: got %v, want SQLSTATE %q", user, err, want)
		}
	}
}

func TestResetAllKeepsSuperuserSettings(t *testing.T) {
	cluster := memcluster.New(t, 1)
	b := newBackend(t, cluster, Config{})
	c := connect(t, b, nil)
	c.do(t, "CREATE USER eve")
	c.do(t, "CREATE DATABASE hers OWNER eve")
	for _, of := range []string{"ROLE eve", "DATABASE hers", "ROLE eve IN DATABASE hers"} {
		c.do(t, "ALTER "+of+" SET log_min_duration_statement = 5")
		c.do(t, "ALTER "+of+" SET work_mem = '2MB'")
		c.do(t, "SET ROLE eve; ALTER "+of+" RESET ALL; RESET ROLE")
		if left := cluster.Catalog().Settings; len(left) != 1 || left[0].Name != "log_min_duration_statement" || left[0].Value != "5" {
			t.Errorf("%s: eve left %v", of, left)
		}
		c.do(t, "ALTER "+of+" RESET ALL")
		if left := cluster.Catalog().Settings; len(left) != 0 {
			t.Errorf("%s: a superuser left %v", of, left)
		}
	}
}

func TestWorkloadCountsEachStatementOnce(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 2), Config{})
	c := connect(t, b, nil)
	c.do(t, "CREATE TABLE t (a int PRIMARY KEY, b int)")
	c.do(t, "BEGIN; INSERT INTO t VALUES (1), (2); UPDATE t SET b = 1; DELETE FROM t WHERE a = 2; COMMIT")
	for _, sql := range []string{"SELECT * FROM t", "INSERT INTO t VALUES (1)", "SELEC", "SELECT 1; SELEC"} {
		_ = c.query(t.Context(), sql)
	}
	s, err := b.Open(t.Context(), session.Startup{User: "postgres", Database: "test"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := s.Parse(t.Context(), "s", "SELECT * FROM t", nil); err != nil {
		t.Fatal(err)
	}
	runPrepared(t, s, nil)
	if s.Parse(t.Context(), "", "SELECT * FROM missing", nil) == nil {
		t.Fatal("prepared a query on a missing table")
	}
	got := b.Workload()
	for kind, want := range map[usage.Kind]uint64{usage.Select: 2, usage.Insert: 1, usage.Update: 1, usage.Delete: 1, usage.Commit: 1, usage.Other: 2, usage.Failed: 4} {
		if n := got.ByKind[kind].Count(); n != want {
			t.Errorf("%s: %d statements, want %d", kind, n, want)
		}
	}
	if got.Errors["23"] != 1 || got.Errors["42"] != 3 {
		t.Errorf("errors: %v", got.Errors)
	}
}
