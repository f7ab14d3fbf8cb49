package server

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/oracle"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/planner/operations/backups"
	"github.com/ssmr/ssmr/planner/operations/jobs"
	"github.com/ssmr/ssmr/server/durability/autobackup"
	"github.com/ssmr/ssmr/server/durability/datadir"
)

// recordBackupTimeout limits the wait for the oracle at the end of a backup.
const recordBackupTimeout = 5 * time.Second

// newBackupEngine connects the engine of BACKUP and RESTORE to the node's executor and oracle cache.
func (n *Node) newBackupEngine() *backups.Engine {
	return backups.New(backups.Config{
		Cluster: backupClusterID(n.dir.Identity()), Epoch: n.dir.Identity().Epoch(), InitialDatabase: n.cfg.Database,
		Now: time.Now, Logger: n.log.With("part", "backup"), CrashPoints: n.cfg.Env.CrashPoints,
	}, backups.Dependencies{
		Executor: n.sql.executor, Oracle: n.view.Cache, Policies: n.sql.policies, Changes: n.replicas.changes,
		// All nodes learn of the backup through the oracle, for their metrics.
		ClusterBackedUp: func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordBackupTimeout)
			defer cancel()
			if err := autobackup.RecordSuccess(ctx, n.view.Oracle, time.Now()); err != nil {
				n.log.Warn("could not record the time of a successful backup", "error", err)
			}
		},
		CheckTable: func(t *catalog.Table) error {
			_, err := schema.NewTable(t)
			return err
		},
		BeginStaging: func() backups.RestoreTxn { return n.view.Cache.BeginStaging(n.replicas.client.NewTransaction()) },
	})
}

// scheduledBackups returns the kind of job that follows the node's backup schedule.
func (n *Node) scheduledBackups() jobs.Kind {
	b := n.cfg.Backup
	cfg := autobackup.Config{Node: n.cfg.Node, URL: b.URL, Retention: b.Retention, Logger: n.log.With("part", "backup")}
	if !b.URL.IsZero() {
		cfg.Next = b.Schedule.Next
	}
	return autobackup.Schedule(cfg, backupSource{backupClusterID(n.dir.Identity()), n.view.Cache}, n.view.Oracle)
}

func (n *Node) startArchiver() {
	b, logger := n.cfg.Backup, n.log.With("part", "backup")
	source := backupSource{backupClusterID(n.dir.Identity()), n.view.Cache}
	cfg := autobackup.ArchiverConfig{Node: n.cfg.Node, Memory: n.resources.Budget, Logger: logger}
	if b.Archive {
		cfg.URL = b.URL
	}
	n.life.run("archiver", autobackup.NewArchiver(cfg, autobackup.ArchiverDependencies{
		Cluster: source, Oracle: n.view.Oracle, Record: n.view.Cluster, Changes: n.replicas.changes, Engine: n.newBackupEngine(),
		Sessions: n.sql.planner.Jobs().Sessions,
	}).Run)
}

// backupClusterID returns the cluster's name with a suffix that distinguishes it from other clusters of that name.
func backupClusterID(id datadir.Identity) string {
	sum := sha256.Sum256(id.ClusterID())
	return fmt.Sprintf("%s-%x", id.Cluster, sum[:4])
}

// backupSource implements autobackup.Cluster.
type backupSource struct {
	id    string
	cache *oracle.Cache
}

func (s backupSource) ID() string { return s.id }

func (s backupSource) IsEmpty() bool { return !backups.HasTables(s.cache.Catalog()) }
