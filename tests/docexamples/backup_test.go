//go:build integration

package docexamples

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestBackupGuide runs the shell commands of the backup guide, with a directory and with S3 as the destination.
func TestBackupGuide(t *testing.T) {
	script := strings.Join(harness.CodeBlocks(t, filepath.Join(root, "docs/guides/backup.md"), "sh"), "\n")
	run := func(t *testing.T, url string) {
		node := harness.Start(t, 1).Nodes[0]
		conn := harness.Connect(t, node)
		harness.MustExec(t, conn, "CREATE DATABASE shop")
		host, port := conn.Config().Host, conn.Config().Port
		cmd := exec.Command("bash", "-e", "-c", `ssmr-server() { "$SERVER" "$@"; }
			psql -Xq shop -c "CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item SELECT generate_series(1, 1000)"
			`+strings.ReplaceAll(script, "file:///var/backups/ssmr", `"$URL"`)+`
			psql -XAt shop_copy -c "SELECT 'sum ' || sum(id) FROM item"`)
		cmd.Env = append(harness.Environ(), "SERVER="+harness.Binary(t), "URL="+url, "PGHOST="+host, fmt.Sprint("PGPORT=", port), "PGUSER=postgres")
		out, err := cmd.CombinedOutput()
		t.Logf("%s", out)
		if err != nil || !strings.Contains(string(out), "sum 500500") {
			t.Fatalf("the restored rows are missing: %v", err)
		}
		if strings.Contains(string(out)+node.Log(1000), harness.S3KeyID) {
			t.Error("credentials were printed")
		}
	}
	t.Run("file", func(t *testing.T) { run(t, "file://"+t.TempDir()) })
	t.Run("s3", func(t *testing.T) {
		if !harness.HasS3() {
			t.Skip("SeaweedFS (weed) is not installed")
		}
		run(t, harness.S3URL(harness.StartS3(t), "guide"))
	})
}

// TestUndoMistake runs the commands with which the backup guide gets deleted rows back.
func TestUndoMistake(t *testing.T) {
	url := "file://" + t.TempDir()
	conn := harness.Connect(t, harness.Start(t, 1, "--backup-url", url, "--backup-archive").Nodes[0])
	script := strings.NewReplacer("s3://backups/ssmr", url, "2026-03-14 09:26:52+00", "$BEFORE").
		Replace(strings.Join(harness.CodeBlocks(t, filepath.Join(root, "docs/guides/backup.md"), "bash"), "\n"))
	cmd := exec.CommandContext(harness.StepContext(t), "bash", "-e", "-c", `ssmr-server() { "$SERVER" "$@"; }
		await() { until [ "$(psql -XAtc "SELECT $1 FROM ssmr.archive")" = t ]; do sleep 0.2; done; }
		psql -Xqc "CREATE DATABASE shop"
		await "restorable_from IS NOT NULL"
		psql -Xq shop -c "CREATE TABLE item (id serial PRIMARY KEY); INSERT INTO item SELECT FROM generate_series(1, 1000);
			CREATE TABLE audit (id int); CREATE TABLE log (n int); INSERT INTO log VALUES (1), (2), (2), (4);
			CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit VALUES (NEW.id); RETURN NEW; END';
			CREATE TRIGGER note AFTER INSERT ON item FOR EACH ROW EXECUTE FUNCTION note()"
		BEFORE=$(psql -XAtc "SELECT clock_timestamp()")
		psql -Xq shop -c "DELETE FROM log WHERE n < 4; DELETE FROM item WHERE id > 10; ALTER SEQUENCE item_id_seq RESTART 2000; INSERT INTO item DEFAULT VALUES"
		await "restorable_until > '$BEFORE'"
		`+script+`
		psql -XAt shop -c "SELECT concat_ws(' ', 'sum', sum(id), (SELECT count(*) FROM audit), nextval('item_id_seq') > 2000,
			(SELECT sum(n) FROM log)) FROM item"`)
	cmd.Env = append(harness.Environ(), "SERVER="+harness.Binary(t), "PGHOST="+conn.Config().Host, fmt.Sprint("PGPORT=", conn.Config().Port), "PGUSER=postgres")
	cmd.Dir = t.TempDir() // the commands write a file
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "sum 502500 1 t 9") {
		t.Fatalf("want the deleted rows, one run of the trigger and an unchanged sequence: %v\n%s", err, out)
	}
}
