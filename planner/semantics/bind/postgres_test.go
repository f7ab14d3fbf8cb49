//go:build integration

package bind_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/bind/bindtest"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestMatchesPostgres prepares the statements in testdata on PostgreSQL 15 and compares the results with ssmr's. It
// compares the parameter types, the names and types of result columns, and the SQLSTATE, message and position of
// errors.
//
// Intended differences are listed in testdata/beside-postgres, one statement per line.
func TestMatchesPostgres(t *testing.T) {
	server := "postgres://postgres@" + harness.StartPostgres(t, 1)
	admin, err := pgx.Connect(t.Context(), server+"/postgres")
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close(t.Context())
	if _, err := admin.Exec(t.Context(), "create database app"); err != nil {
		t.Fatal(err)
	}
	known := map[string]bool{}
	text, err := os.ReadFile("testdata/beside-postgres")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range strings.Split(string(text), "\n") {
		known[line] = true
	}
	files, err := filepath.Glob("testdata/statements/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		if script := filepath.Base(name); script == "groups" || script == "policies" {
			continue // PostgreSQL has no placement
		}
		t.Run(filepath.Base(name), func(t *testing.T) { compareWithPostgres(t, server+"/app", name, known) })
	}
}

func compareWithPostgres(t *testing.T, dsn, file string, known map[string]bool) {
	ctx := context.Background()
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(ctx)
	if _, err := conn.Exec(ctx, "drop schema public cascade; create schema public"); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	c := bindtest.NewCatalog()
	ddl, compared := false, 0
	for _, line := range strings.Split(string(text), "\n") {
		switch {
		case line == "ddl":
			ddl = true
			continue
		case strings.HasPrefix(line, "plan"):
			ddl = false
			continue
		case !strings.HasPrefix(line, "> "):
			continue
		}
		sql := line[2:]
		if known[sql] || ownWord(sql) {
			if ddl {
				_, rejected := c.Run(sql, nil)
				_, err := conn.Exec(ctx, strings.Replace(sql, "with (placement", "-- with (placement", 1))
				if rejected != nil && err == nil {
					_, _ = conn.Exec(ctx, "drop table if exists x")
				}
			}
			continue
		}
		var theirs, ours string
		if ddl {
			_, err := conn.Exec(ctx, strings.Replace(sql, "with (placement", "-- with (placement", 1))
			theirs = postgresError(err)
			_, rejected := c.Run(sql, nil)
			ours = errorLine(rejected)
			if rejected != nil && err == nil {
				_, _ = conn.Exec(ctx, "drop table if exists x") // all tables that ssmr rejects are named x
			}
		} else {
			theirs = describePostgres(ctx, conn, sql)
			ours = describeOurs(c, sql)
		}
		compared++
		if strings.HasPrefix(ours, "0A000") && strings.Contains(ours, "is not supported") {
			continue // explicitly unsupported
		}
		if ours != theirs {
			t.Errorf("%s\n  ssmr     %s\n  postgres %s", sql, ours, theirs)
		}
	}
	t.Logf("%d statements compared", compared)
}

// ownWord reports whether a statement uses a feature that only ssmr has.
func ownWord(sql string) bool {
	for _, w := range []string{"_partition", "_location_version", "_revision", "(_id", "ssmr.", "placement", "move "} {
		if strings.Contains(sql, w) {
			return true
		}
	}
	return false
}

func describePostgres(ctx context.Context, conn *pgx.Conn, sql string) string {
	d, err := conn.Prepare(ctx, "s", sql)
	if err != nil {
		return postgresError(err)
	}
	defer conn.Deallocate(ctx, "s")
	var b strings.Builder
	for _, oid := range d.ParamOIDs {
		fmt.Fprintf(&b, "$%d ", oid)
	}
	for _, f := range d.Fields {
		fmt.Fprintf(&b, "%s:%d:%d:%v ", f.Name, f.DataTypeOID, f.TypeModifier, f.TableOID != 0)
	}
	return b.String()
}

func postgresError(err error) string {
	var e *pgconn.PgError
	if !errors.As(err, &e) {
		return fmt.Sprint(err)
	}
	return fmt.Sprintf("%s %s (at %d) %s|%s", e.Code, e.Message, e.Position, e.Detail, e.Hint)
}

func errorLine(err error) string {
	e := pgerror.As(err)
	if e == nil {
		return fmt.Sprint(err)
	}
	return fmt.Sprintf("%s %s (at %d) %s|%s", e.Code, e.Message, e.Position, e.Detail, e.Hint)
}

func describeOurs(c *bindtest.Catalog, sql string) string {
	p, err := c.Bind(sql, nil)
	if err != nil {
		return errorLine(err)
	}
	var b strings.Builder
	for _, t := range p.Params {
		fmt.Fprintf(&b, "$%d ", t.OID)
	}
	for _, col := range p.Columns {
		typ := col.Type
		if typ.OID == datum.Void.OID {
			typ.Mod = -1
		}
		fmt.Fprintf(&b, "%s:%d:%d:%v ", col.Name, typ.OID, typ.Mod, col.Table != 0)
	}
	return b.String()
}
