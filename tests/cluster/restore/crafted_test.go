//go:build cluster

package restore

import (
	"errors"
	"io"
	"regexp"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// copyWithCatalog copies a backup, with correct checksums and an edited catalog. It returns the ID of the copy.
func copyWithCatalog(t *testing.T, dest *backup.Destination, r *backup.Reader, edit func([]byte) []byte) string {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	w, err := dest.Create(t.Context(), r.Manifest.Source, time.Now)
	check(err)
	for _, f := range r.Manifest.Files {
		in, err := r.Open(t.Context(), f.Name)
		check(err)
		data, err := io.ReadAll(in)
		check(errors.Join(err, in.Close()))
		if f.Name == "catalog" {
			data = edit(data)
		}
		out, err := w.Create(t.Context(), f.Name)
		check(err)
		_, err = out.Write(data)
		check(errors.Join(err, out.Close()))
	}
	_, err = w.Commit(t.Context(), r.Manifest.Contents)
	check(err)
	return w.ID()
}

// TestCraftedCatalog checks that descriptors that would stall or crash a state machine never reach one.
func TestCraftedCatalog(t *testing.T) { testcluster.Run(t, testCraftedCatalog) }

func testCraftedCatalog(t *testing.T) {
	conn, url := connect(t, testcluster.Start(t, 1).Nodes[0], "postgres"), "file://"+t.TempDir()
	query(t, conn, "CREATE TYPE mood AS ENUM ('fine')")
	query(t, conn, "CREATE TABLE t (id serial PRIMARY KEY CHECK (id > 0), boss integer REFERENCES t) WITH ('placement.group' = 'id')")
	query(t, conn, "BACKUP TO '%s'", url)
	u, _ := backup.ParseURL(url)
	dest, err := backup.Open(u)
	if err != nil {
		t.Fatal(err)
	}
	defer dest.Close()
	original, err := dest.Backup(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	for pattern, replacement := range map[string]string{
		`("checks":\[\{[^}]*"expr":)"[^"]*"`: `${1}null`,
		`("owner":\{"table":\d+,"column":)1`: `${1}0`,
		`"to":\[0\]`:                         `"to":[9]`,
		`("group":\{"id":[^}]*"columns":)1`:  `${1}9`,
		`"enum":\{"values":\[[^\]]*\]\}`:     `"enum":null`,
		`("static":true,"columns":)\[0\]`:    `${1}[9]`,
	} {
		id := copyWithCatalog(t, dest, original, func(text []byte) []byte {
			re := regexp.MustCompile(pattern)
			if !re.Match(text) {
				t.Fatalf("%s does not match the catalog %s", pattern, text)
			}
			return re.ReplaceAll(text, []byte(replacement))
		})
		expectError(t, conn, "RESTORE DATABASE postgres AS copy FROM '"+url+"' BACKUP '"+id+"'", "XX001", "catalog.zst")
	}
	query(t, conn, "RESTORE DATABASE postgres AS copy FROM '%s' BACKUP '%s'", url, original.Manifest.ID)
}
