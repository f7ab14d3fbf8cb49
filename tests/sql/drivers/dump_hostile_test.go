//go:build integration

package drivers

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/lib/pq"
)

// placeholder matches the placeholders that testdata/hostile.sql describes.
var placeholder = regexp.MustCompile(`@\w+|@'\w+'|@<[^>]*>`)

func withHostileText(sql, hostile string) string {
	return placeholder.ReplaceAllStringFunc(sql, func(p string) string {
		switch p[1] {
		case '<':
			return pq.QuoteLiteral(withHostileText(p[2:len(p)-1], hostile))
		case '\'':
			return pq.QuoteLiteral(p[2:len(p)-1] + hostile)
		}
		return pgx.Identifier{p[1:] + hostile}.Sanitize()
	})
}

// TestDumpOfHostileText puts hostile text into every name and literal, and restores the dumps of the roles and the
// database with psql. The definitions and the results of queries must be the same afterwards.
func TestDumpOfHostileText(t *testing.T) {
	file, err := os.ReadFile("testdata/hostile.sql")
	if err != nil {
		t.Fatal(err)
	}
	schema := string(file[strings.Index(string(file), "CREATE"):])
	for name, hostile := range map[string]string{
		"sql":  `'"); CREATE TABLE public.planted (); /* --\`,
		"psql": "\n\\.\n\\q\r:USER :'PORT' $$ $function$ {é}=%s",
	} {
		t.Run(name, func(t *testing.T) {
			run := runner(t)
			query := func(database, sql string) string { // -c bypasses psql's lexer
				t.Helper()
				return run("psql", "-XAtq", "-d", database, "-c", withHostileText(sql, hostile))
			}
			database := "hostile_" + name
			state := func() (roles, dump, results string) {
				// The dump would otherwise create a role for the user of the other tests, which has none.
				return run("pg_dumpall", "--roles-only", "-U", "postgres"), run("pg_dump", "--create", database),
					query(database, "SELECT *, @s.@return('') FROM @s.@view, @s.@again, @s.@mat, @s.@child")
			}
			drop := func() {
				run("dropdb", database)
				query("postgres", "DROP ROLE @owner, @reader")
			}
			run("createdb", database)
			query(database, schema)
			query(database, "ALTER DATABASE "+database+" SET application.label = @'setting'")
			roles, dump, results := state()
			drop()

			if out, err := program(t, roles, "psql", "-Xq"); err != nil || strings.Contains(out, "syntax error") { // the other roles still exist
				t.Fatalf("restoring the roles: %v\n%s", err, out)
			}
			if out, err := program(t, dump, "psql", "-Xq", "-v", "ON_ERROR_STOP=1"); err != nil {
				t.Fatalf("restoring the database: %v\n%s\nthe dump is\n%s", err, out, dump)
			}
			newRoles, newDump, newResults := state()
			for want, got := range map[string]string{roles: newRoles, dump: newDump, results: newResults} {
				if got != want {
					t.Errorf("after the restore, got\n%s\nwant\n%s", got, want)
				}
			}
			drop()
		})
	}
}
