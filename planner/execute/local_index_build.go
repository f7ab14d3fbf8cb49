package execute

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/index"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
)

// buildLocalIndexes makes all partitions build the local indexes that a schema change added, and waits for them. t
// is the descriptor after the change. A partition maintains an index from the first build step and uses it once it
// is complete. Indexes created in a transaction, and the local entries of unique indexes, are built in the
// background instead.
func (e *Execution) buildLocalIndexes(ctx context.Context, wanted, t *catalog.Table) error {
	own := make(map[object.OID]bool)
	for i := range t.Indexes {
		x := &t.Indexes[i]
		isNew := slices.ContainsFunc(wanted.Indexes, func(w catalog.Index) bool { return w.OID == 0 && w.Name == x.Name })
		if isNew && !x.Global() && index.New(t, x) != nil {
			own[x.OID] = true
		}
	}
	if len(own) == 0 || e.tx != nil {
		return nil
	}
	parts, err := e.partitions()
	if err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(own)) {
		told := e.startProgress(ctx, t, id)
		var building sync.WaitGroup
		for _, p := range parts {
			building.Go(func() {
				var lost error // ignored: the partition's leader continues the build
				defer e.x.router.RecoverPanic(&lost)
				e.buildInPartition(ctx, p, &command.BuildIndex{Table: t.ID, Index: id}, told)
			})
		}
		building.Wait()
		told.end()
	}
	if ctx.Err() == nil {
		return nil
	}
	e.rollBackBuild(ctx, &addedConstraints{table: t.OID, made: own}, ctx.Err())
	return context.Cause(ctx)
}

// buildInPartition builds an index in one partition, step by step. If the partition is unreachable, its next leader
// continues the build.
func (e *Execution) buildInPartition(ctx context.Context, p object.PartitionID, b *command.BuildIndex, told *buildProgress) {
	for {
		began := time.Now()
		outcome, err := e.x.deps.Partitions.Execute(ctx, p, b)
		result, ok := outcome.(*command.Result)
		if ok {
			told.addRows(result.Affected)
		}
		if err != nil || !ok || len(result.Rest) == 0 || interrupt.Sleep(ctx, command.BuildPause*time.Since(began)) != nil {
			return
		}
	}
}
