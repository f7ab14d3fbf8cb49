package txn

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
)

// BuildLocalIndex builds an index in the given partitions concurrently. It calls progress, which may be
// nil, with the rows of each step. It fails only if a disk is full.
func (mgr *Manager) BuildLocalIndex(ctx context.Context, parts []object.PartitionID, t *catalog.Table, id object.OID, progress func(rows int64)) error {
	var building sync.WaitGroup
	errs := make([]error, len(parts))
	for i, p := range parts {
		building.Go(func() {
			var lost error // ignored: the partition's leader continues the build
			defer mgr.router.RecoverPanic(&lost)
			errs[i] = mgr.buildInPartition(ctx, p, &command.BuildIndex{Table: t.ID, Index: id}, progress)
			if errs[i] == nil && t.Placement.Replicated {
				errs[i] = mgr.buildInPartition(ctx, p, &command.BuildIndex{Table: t.ID.Copies(), Index: id}, nil)
			}
		})
	}
	building.Wait()
	return cmp.Or(errs...)
}

// buildInPartition builds an index in one partition, step by step. If the partition is unreachable, its next leader
// continues the build.
func (mgr *Manager) buildInPartition(ctx context.Context, p object.PartitionID, b *command.BuildIndex, progress func(rows int64)) error {
	for {
		began := time.Now()
		outcome, err := mgr.deps.Partitions.Execute(ctx, p, b)
		if pgerror.HasCode(err, pgerror.DiskFull) {
			return err
		}
		result, ok := outcome.(*command.Result)
		if ok && progress != nil {
			progress(result.Affected)
		}
		if err != nil || !ok || len(result.Rest) == 0 || interrupt.Sleep(ctx, mgr.deps.Throttle.Pause(min(command.BuildPause*time.Since(began), locking.SchemaPollInterval))) != nil {
			return nil
		}
	}
}
