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
	script := strings.Join(blocksOf(t, filepath.Join(root, "docs/guides/backup.md"), "sh"), "\n")
	run := func(t *testing.T, url string) {
		node := harness.Start(t, 1).Nodes[0]
		conn := harness.Connect(t, node)
		harness.MustExec(t, conn, "CREATE DATABASE shop")
		host, port := conn.Config().Host, conn.Config().Port
		cmd := exec.Command("bash", "-e", "-c", `ssmr-server() { "$SERVER" "$@"; }
			psql -Xq shop -c "CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item SELECT generate_series(1, 1000)"
			`+strings.ReplaceAll(script, "file:///var/backups/ssmr", `"$URL"`)+`
			psql -XAt shop_copy -c "SELECT 'sum ' || sum(id) FROM item"`)
		cmd.Env = append(harness.Environ(), "SERVER="+harness.Binary(t), "URL="+url, "PGHOST="+host, fmt.Sprint("PGPORT=", port))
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
