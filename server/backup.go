package server

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/planner/backups"
	"github.com/ssmr/ssmr/server/autobackup"
)

// recordBackupTimeout limits the wait for the oracle at the end of a backup.
const recordBackupTimeout = 5 * time.Second

// startBackupScheduler runs this node's share of the scheduled backups, if it has a destination for them.
func (n *Node) startBackupScheduler(context.Context) error {
	if b := n.cfg.Backup; !b.URL.IsZero() {
		scheduler := autobackup.New(autobackup.Config{
			Node: n.cfg.Node, URL: b.URL, Next: b.Schedule.Next, Retention: b.Retention, Logger: n.log.With("part", "backup"),
		}, backupSource{n}, n.oracleClient)
		n.runUntilClosed("backup scheduler", scheduler.Run)
	}
	return nil
}

// recordBackup tells all nodes, for their metrics, that a backup of the whole cluster has succeeded.
func (n *Node) recordBackup(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordBackupTimeout)
	defer cancel()
	if err := autobackup.RecordSuccess(ctx, n.oracleClient, time.Now()); err != nil {
		n.log.Warn("could not record the time of a successful backup", "error", err)
	}
}

// backupSource implements autobackup.Cluster.
type backupSource struct{ n *Node }

// ID returns the cluster's name with a suffix that distinguishes it from other clusters of that name.
func (s backupSource) ID() string {
	sum := sha256.Sum256(authBackend(s).ClusterSecret())
	return fmt.Sprintf("%s-%x", s.n.cfg.Cluster.Name, sum[:4])
}

func (s backupSource) IsEmpty() bool { return !backups.HasTables(s.n.cache.Catalog()) }

func (s backupSource) Backup(ctx context.Context, to backup.URL) error {
	return s.n.planner.BackUpCluster(ctx, to.WithCredentials())
}
