package jobs

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/semantics/define"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// definitionConverter converts the definitions that an earlier release has stored, after the upgrade is finalized or its backup
// is restored. A conversion is a conditional change of one descriptor, so two runs are harmless.
type definitionConverter struct {
	*Dependencies
	finished atomic.Pointer[catalog.Snapshot] // a catalog that has nothing to convert
	retries  schedule[object.OID]             // by table or routine
}

// list returns one job for each database that has such definitions.
func (c *definitionConverter) list(context.Context) (list []Job, _ error) {
	snap := c.Catalog.Catalog()
	if !snap.Cluster.Has(format.BoundDefinitions) {
		return nil, nil
	}
	all, byDatabase := define.Unconverted(snap, cmp.Or(c.finished.Load(), &catalog.Snapshot{})), map[object.OID][]object.OID{}
	if all == nil {
		c.finished.Store(snap)
	}
	for _, id := range all {
		var schema object.OID
		if t := snap.TableByOID(id); t == nil {
			schema = snap.Definitions.Get(id).Schema
		} else if !t.Fenced && !t.Shadow && !snap.Temporary(t) {
			schema = t.Schema
		}
		if s := snap.SchemaByID(schema); s != nil && !snap.IsStaged(s) && c.retries.isDue(id, 0) {
			byDatabase[s.Database] = append(byDatabase[s.Database], id)
		}
	}
	for database, ids := range byDatabase {
		j := Job{Key: database, Database: database, Progress: pgcatalog.JobProgress{Command: "CONVERT DEFINITIONS"}}
		j.Run = func(ctx context.Context, s Session) error {
			s.Settings().JobProgress(j.Progress)
			return c.convert(ctx, s, ids)
		}
		list = append(list, j)
	}
	return list, nil
}

// convert continues after a failure. That definition keeps working as it did, and is tried again later.
func (c *definitionConverter) convert(ctx context.Context, s Session, ids []object.OID) error {
	for _, id := range ids {
		err := s.ConvertDefinition(ctx, id, markLockTimeout)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			c.Logger.Warn("could not convert a definition of an earlier release", "oid", id, "reason", err)
			c.retries.postpone(id, 10*time.Second)
		}
	}
	return nil
}
