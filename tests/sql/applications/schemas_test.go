//go:build integration

package applications

import (
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// packagedSchemas lists the scripts that Debian's kea-admin, icinga2-ido-pgsql and zabbix-server-pgsql have in /usr/share.
var packagedSchemas = map[string][]string{
	"kea":    {"kea/scripts/pgsql/dhcpdb_create.pgsql"},
	"icinga": {"icinga2-ido-pgsql/schema/pgsql.sql"},
	"zabbix": {"zabbix-server-pgsql/schema.sql.gz", "zabbix-server-pgsql/images.sql.gz"},
}

// TestPackagedSchemas loads each schema, dumps it and restores the dump. The restored database must have the same dump,
// and must run the schema's script in testdata/schemas as PostgreSQL does. DEBIAN_PACKAGES names the directory into
// which the packages are unpacked, if they are not installed.
func TestPackagedSchemas(t *testing.T) {
	for name, files := range packagedSchemas {
		t.Run(name, func(t *testing.T) {
			schema := readPackagedFiles(t, files)
			t.Parallel()
			server := "postgres://postgres@" + harness.Start(t, 1).Nodes[0].SQL
			loaded, restored := server+"/loaded", server+"/restored"
			loadScript(t, server+"/postgres", "CREATE DATABASE loaded; CREATE DATABASE restored;")
			loadScript(t, loaded, schema)
			dump := run(t, "", "pg_dump", loaded)
			loadScript(t, restored, dump)
			compareLines(t, "the dump of the restored database", normalizeDump(run(t, "", "pg_dump", restored)), normalizeDump(dump))

			script, err := os.ReadFile(filepath.Join("testdata", "schemas", name+".sql"))
			if err != nil {
				t.Fatal(err)
			}
			postgres := "postgres://postgres@" + harness.StartPostgres(t, 1) + "/postgres"
			loadScript(t, postgres, schema)
			output := func(url string) []string {
				return strings.Split(run(t, string(script), "psql", "-XA", "-v", "ON_ERROR_STOP=1", "-d", url), "\n")
			}
			compareLines(t, "the output", output(restored), output(postgres))
		})
	}
}

// loadScript runs a script that must not fail. It allows more time than run does, because a schema can have a thousand
// statements.
func loadScript(t *testing.T, url, script string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "psql", "-Xq", "-o", os.DevNull, "-v", "ON_ERROR_STOP=1", "-d", url)
	cmd.Stdin = strings.NewReader(script)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("loading %s: %v\n%s", url, err, out)
	}
}

// readPackagedFiles concatenates files, and decompresses them if necessary. It skips the test if one is missing.
func readPackagedFiles(t *testing.T, names []string) string {
	var text strings.Builder
	for _, name := range names {
		file, err := os.Open(filepath.Join(cmp.Or(os.Getenv("DEBIAN_PACKAGES"), "/"), "usr", "share", name))
		if errors.Is(err, fs.ErrNotExist) {
			t.Skipf("%s is not installed", name)
		} else if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		var r io.Reader = file
		if filepath.Ext(name) == ".gz" {
			r, err = gzip.NewReader(file)
		}
		if err == nil {
			_, err = io.Copy(&text, r)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return text.String()
}

var (
	restrictKey = regexp.MustCompile(`(?m)^\\(un)?restrict .*$`)
	copiedRows  = regexp.MustCompile(`(?ms)^COPY .*?^\\\.$`)
)

// normalizeDump returns the lines of a dump without its random key, and with the rows of each table sorted.
func normalizeDump(dump string) []string {
	dump = copiedRows.ReplaceAllStringFunc(restrictKey.ReplaceAllString(dump, ""), func(rows string) string {
		return strings.Join(slices.Sorted(strings.SplitSeq(rows, "\n")), "\n")
	})
	return strings.Split(dump, "\n")
}

// compareLines reports the first difference between two texts.
func compareLines(t *testing.T, what string, got, want []string) {
	t.Helper()
	i := 0
	for i < len(got) && i < len(want) && got[i] == want[i] {
		i++
	}
	if i < len(got) || i < len(want) {
		excerpt := func(lines []string) string { return strings.Join(lines[max(i-3, 0):min(i+5, len(lines))], "\n") }
		t.Errorf("%s differs in line %d:\n%s\nwant:\n%s", what, i+1, excerpt(got), excerpt(want))
	}
}
