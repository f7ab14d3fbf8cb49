package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/backup"
)

// storeBackup writes a backup with one file to dir and returns its ID.
func storeBackup(t *testing.T, dir, database string, started time.Time, complete bool) string {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	u, err := backup.ParseURL("file://" + dir)
	check(err)
	dest, err := backup.Open(u)
	check(err)
	w, err := dest.Create(t.Context(), backup.Source{Cluster: "c1", Database: database}, func() time.Time { return started })
	check(err)
	f, err := w.Create(t.Context(), "rows")
	check(err)
	_, _ = f.Write([]byte("some rows"))
	check(f.Close())
	if complete {
		_, err = w.Commit(t.Context(), nil)
		check(err)
	}
	return w.ID()
}

func TestBackupListAndVerify(t *testing.T) {
	dir, start := t.TempDir(), time.Date(2026, 3, 14, 2, 0, 0, 0, time.UTC)
	url := "file://" + dir
	damaged := storeBackup(t, dir, "", start, true)
	intact := storeBackup(t, dir, "shop", start.Add(time.Hour), true)
	incomplete := storeBackup(t, dir, "", start.Add(2*time.Hour), false)
	if err := os.Truncate(filepath.Join(dir, damaged, "rows.zst"), 5); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"backup", "list", url}, 0, intact + ` 2026-03-14 03:00:00 0s 34 bytes c1 database "shop" complete`},
		{[]string{"backup", "list"}, 0, incomplete + " 2026-03-14 04:00:00 - - - - incomplete"},
		{[]string{"backup", "list", url + "/none"}, 0, "there are no backups"},
		{[]string{"backup", "verify"}, 0, "backup " + intact + " is intact: 1 file, 34 bytes"},
		{[]string{"backup", "verify"}, 0, "warning: the newer backup " + incomplete + " is incomplete"},
		{[]string{"backup", "verify", "--backup", damaged}, exitFailure, `file "rows.zst" of backup ` + damaged + " is damaged"},
		{[]string{"backup", "verify", "--backup", incomplete}, exitFailure, "is incomplete"},
		{[]string{"backup", "s3://bucket?AWS_ACCESS_KEY_ID=HIDDEN"}, exitUsage, "invalid backup URL"},
		{[]string{"backup", "lst", "s3://bucket?AWS_ACCESS_KEY_ID=HIDDEN"}, exitUsage, "too many arguments"},
		{[]string{"restore", "--as", "copy"}, exitUsage, "--as requires --database"},
		{[]string{"restore", "--connect", "port=1 password=HIDDEN"}, exitFailure, `could not connect as user "postgres": 127.0.0.1:1`},
		{[]string{"backup", "list", url + "/" + intact}, exitFailure, "remove the backup's ID from the URL"},
	} {
		o := call(t, []string{"SSMR_BACKUP_URL=" + url}, c.args...)
		output := strings.Join(strings.Fields(o.stdout+o.stderr), " ")
		if o.code != c.code || !strings.Contains(output, c.want) || strings.Contains(output, "HIDDEN") {
			t.Errorf("%v: exit code %d, want %d and %q in:\n%s", c.args, o.code, c.code, c.want, output)
		}
	}
}

func TestConnectionDefaults(t *testing.T) {
	services := filepath.Join(t.TempDir(), "services")
	if err := os.WriteFile(services, []byte("[prod]\nhost=db1\nport=6000\nuser=admin\ndbname=shop\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for connect, want := range map[string]string{
		"":                  "postgres@127.0.0.1:5433/postgres",
		"host=db2 user=ada": "ada@db2:5433/postgres",
		"service=prod servicefile='" + services + "'": "admin@db1:6000/shop",
	} {
		cfg, err := connectionConfig(connect, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%s@%s:%d/%s", cfg.User, cfg.Host, cfg.Port, cfg.Database); got != want {
			t.Errorf("%q connects to %s, want %s", connect, got, want)
		}
		if got := cfg.RuntimeParams["search_path"]; got != "pg_catalog" {
			t.Errorf("%q connects with search path %q, want pg_catalog", connect, got)
		}
	}
}

func TestProgressBar(t *testing.T) {
	for terminal, want := range map[bool]string{
		false: "notice\n",
		true:  "\r\x1b[Kcopying [=====               ]  25%  1.0 MiB of 4.0 MiB\r\x1b[Knotice\n\r\x1b[Kcommitting...\r\x1b[K",
	} {
		var out strings.Builder
		bar := &progressBar{out: &out, terminal: terminal}
		bar.show(progress{"copying", 1 << 20, 4 << 20, "bytes"})
		bar.show(progress{"copying", 1<<20 + 1, 4 << 20, "bytes"})
		bar.println("notice")
		bar.show(progress{phase: "committing"})
		bar.clear()
		if out.String() != want {
			t.Errorf("got %q, want %q", &out, want)
		}
	}
}
