//go:build cluster

package main

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestBackupUnderTraffic takes backups while the workloads, moves and schema changes run, and restores each into a
// cluster of another size. The checkers treat the restored rows as the result of a read that ran during the backup. It
// must therefore contain every write that was acknowledged before the backup began, and satisfy all invariants.
func TestBackupUnderTraffic(t *testing.T) {
	t.Run("directory", func(t *testing.T) { backUpAndRestore(t, "file://"+t.TempDir()) })
	t.Run("S3", func(t *testing.T) {
		if !harness.HasS3() {
			t.Skip("SeaweedFS (weed) is not installed")
		}
		backUpAndRestore(t, fmt.Sprintf("s3://backups/traffic?AWS_ENDPOINT_URL=%s&AWS_ACCESS_KEY_ID=%s&AWS_SECRET_ACCESS_KEY=%s",
			harness.StartS3(t), harness.S3KeyID, harness.S3Secret))
	})
}

func backUpAndRestore(t *testing.T, url string) {
	cfg := configure(t, *duration/2, "-traffic", "set,bank,orders,constraints", "-clients", "2", "-raft-groups", "4", "-failure", "none",
		"-moves", "-policies", "-schema", "-indexes")
	r, err := newTestRun(cfg, t, t.Logf)
	if err != nil {
		t.Fatal(err)
	}
	defer r.log.close()
	var traffic sync.WaitGroup
	traffic.Go(r.drive)
	var backups []takenBackup
	for _, n := range r.cluster.nodes {
		time.Sleep(cfg.duration / time.Duration(len(r.cluster.nodes)+1))
		b := takenBackup{result: result{call: r.log.now(), outcome: done}}
		if err := runOnce(n, "BACKUP TO '"+url+"'", &b.id); err != nil {
			t.Errorf("backup through %s: %v", n.Name, err)
			break
		}
		b.returned = r.log.now()
		backups = append(backups, b)
	}
	traffic.Wait()

	for i, b := range backups {
		target := harness.Prepare(t, 1, harness.Hash, "--partitions", fmt.Sprint(partitions+i))
		target.Nodes[0].UseBinary(harness.FaultBinary(t))
		target.Start()
		r.cluster.nodes = []*node{{Node: target.Nodes[0], cluster: r.cluster}}
		r.cluster.all = r.cluster.nodes
		if err := runOnce(r.cluster.nodes[0], "RESTORE FROM '"+url+"' BACKUP '"+b.id+"'", new(string)); err != nil {
			t.Fatal(err)
		}
		for _, l := range r.workloads {
			r.finalRead(r.client(l.name, 1000+i, streamFinish, &outcomeCounts{}), l)
			switch w := l.traffic.(type) {
			case *setTraffic:
				scan := &w.scans[len(w.scans)-1]
				scan.result = b.result
				t.Logf("backup %s: %s", b.id, scan.describe())
			case *bankTraffic: // the balances are not final, so only their sum is checked
				w.reads, w.finals = append(w.reads, w.finals...), nil
			}
		}
		r.checkDuplicateRows()
		r.checkTables()
	}
	for _, l := range r.workloads {
		l.check(r.verdict)
	}
	hold(t, r.verdict)
}

// runOnce runs BACKUP or RESTORE through a node, and stores the ID of the backup in id.
func runOnce(n *node, sql string, id *string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	conn, err := n.Connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	return conn.QueryRow(ctx, sql).Scan(id, nil, nil, nil)
}
