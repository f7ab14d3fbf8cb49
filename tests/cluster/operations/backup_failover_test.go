//go:build cluster

package operations

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

const backupTables, backupRows = 8, 1000

// createBackupTables creates enough tables that a backup can be paused between two of them.
func createBackupTables(t *testing.T, n *harness.Node) {
	t.Helper()
	conn := harness.Connect(t, n)
	for i := range backupTables {
		harness.MustExec(t, conn, fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY, s text)", i))
		harness.MustExec(t, conn, fmt.Sprintf("INSERT INTO t%d SELECT g, md5(g::text) FROM generate_series(1, %d) g", i, backupRows))
	}
}

// backupsWith returns the IDs of the backups in dir that have a file matching pattern, once for each such file.
func backupsWith(dir, pattern string) (ids []string) {
	paths, _ := filepath.Glob(filepath.Join(dir, "*", pattern))
	for _, path := range paths {
		ids = append(ids, filepath.Base(filepath.Dir(path)))
	}
	return ids
}

// pauseBackup pauses a backup in dir when it has copied some tables and has not begun to read another. It returns the
// backup's ID.
func pauseBackup(t *testing.T, cluster *testcluster.Cluster, dir string) (string, *testcluster.Pause) {
	t.Helper()
	earlyBackup := func() string {
		ids := backupsWith(dir, "started")
		if len(ids) == 0 {
			return ""
		}
		id := ids[len(ids)-1]
		copied, _ := filepath.Glob(filepath.Join(dir, id, "table-*.zst"))
		if len(copied) == 0 || len(copied) > backupTables/2 || slices.Contains(backupsWith(dir, "catalog.zst"), id) {
			return ""
		}
		return id
	}
	const step = "after CloseFile"
	for pause := cluster.PauseAt(step); ; {
		pause.Wait()
		if id := earlyBackup(); id != "" {
			return id, pause
		}
		next := cluster.PauseAt(step)
		pause.Resume()
		pause = next
	}
}

// wantRestorable restores the latest backup in dir, and compares it with the tables of createBackupTables.
func wantRestorable(t *testing.T, dir string) {
	t.Helper()
	n := testcluster.Start(t, 1).Nodes[0]
	harness.MustExec(t, harness.Connect(t, n), "RESTORE FROM 'file://"+dir+"'")
	for i := range backupTables {
		if got := queryInt(t, n, fmt.Sprintf("SELECT count(*) FROM t%d WHERE s = md5(id::text)", i)); got != backupRows {
			t.Errorf("the restored table t%d has %d rows, want %d", i, got, backupRows)
		}
	}
}

// queryNode returns the node whose name a query returns.
func queryNode(t *testing.T, cluster *testcluster.Cluster, query string) *harness.Node {
	t.Helper()
	var name string
	if err := harness.Connect(t, cluster.Nodes[0]).QueryRow(harness.StepContext(t), query).Scan(&name); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return cluster.Nodes[slices.IndexFunc(cluster.Nodes, func(n *harness.Node) bool { return n.Name == name })]
}

// TestBackupLosesSnapshot loses a node that holds a part of a backup's snapshot. The statement must start again,
// succeed, and leave no files of its first attempt.
func TestBackupLosesSnapshot(t *testing.T) {
	for name, lose := range map[string]func(*harness.Node){
		"killed":       (*harness.Node).Kill,
		"unresponsive": (*harness.Node).Stop,
		"restarted":    func(n *harness.Node) { n.Terminate(); n.Start(); n.WaitReady(startLimit) },
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				// With one Raft group, the runner could take the snapshot from its own replica.
				cluster, dir := testcluster.Start(t, 3, harness.Hash, "--cluster-leadership", "stay", "--raft-groups", "2"), t.TempDir()
				createBackupTables(t, cluster.Nodes[0])
				holder := queryNode(t, cluster, "SELECT leader FROM ssmr.partitions WHERE partition = 1")
				runner := cluster.Nodes[(slices.Index(cluster.Nodes, holder)+1)%3]
				conn, restarted := harness.Connect(t, runner), make(chan error, 1)
				ctx, cancel := context.WithTimeout(t.Context(), 3*startLimit)
				defer cancel()
				go func() {
					_, err := conn.Exec(ctx, "BACKUP TO 'file://"+dir+"'")
					restarted <- err
				}()
				first, pause := pauseBackup(t, cluster, dir)
				lose(holder)
				pause.Resume()
				if err := <-restarted; err != nil {
					t.Fatal(err)
				}
				runner.WaitLog("restarting backup")
				if _, err := os.Stat(filepath.Join(dir, first)); err == nil {
					t.Errorf("the files of the interrupted backup %s remain", first)
				}
				if complete := backupsWith(dir, "manifest.json"); !slices.Equal(complete, backupsWith(dir, "started")) || slices.Max(complete) < first {
					t.Errorf("the complete backups are %v of %v, after %s was interrupted", complete, backupsWith(dir, "started"), first)
				}
				wantRestorable(t, dir)
			})
		})
	}
}

// TestBackupScheduleFailover kills a node during a scheduled backup. The other nodes must continue the schedule.
func TestBackupScheduleFailover(t *testing.T) {
	for _, victim := range []string{"oracle leader", "node that runs the backup"} {
		t.Run(victim, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				dir := t.TempDir()
				cluster := testcluster.Start(t, 3, "--backup-url", "file://"+dir, "--backup-schedule", "@every 2s")
				createBackupTables(t, cluster.Nodes[0])
				lost := queryNode(t, cluster, "SELECT node FROM ssmr.nodes WHERE leads_oracle")
				interrupted, pause := pauseBackup(t, cluster, dir)
				if victim != "oracle leader" {
					lost = pause.Wait()
				}
				lost.Kill()
				killed := time.Now()
				survivors := cluster.Others(lost)
				pause.Resume()
				continued := func() bool {
					later := slices.DeleteFunc(backupsWith(dir, "manifest.json"), func(id string) bool { return id <= interrupted })
					return len(later) >= 2 && !slices.ContainsFunc(survivors, func(n *harness.Node) bool {
						return gauge(t, n, "ssmr_backup_last_success_timestamp_seconds") <= float64(killed.Unix()+1)
					})
				}
				poll.Within(t, 3*startLimit-time.Since(killed), "the schedule continues after backup "+interrupted, func() error {
					if !continued() {
						return fmt.Errorf("the complete backups are %v", backupsWith(dir, "manifest.json"))
					}
					return nil
				})
				for _, n := range survivors {
					if strings.Contains(n.Log(200), "scheduled backup failed") {
						t.Errorf("a backup on %s failed instead of starting again", n.Name)
					}
					n.Kill()
				}
				wantRestorable(t, dir)
			})
		})
	}
}
