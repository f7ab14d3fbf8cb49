package jobs

import (
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

func builtinKinds(d *Dependencies) []Kind {
	kinds := []Kind{
		{Name: "build", List: d.builds, Interval: 5 * time.Second},
		{Name: "build", List: d.localBuilds}, // the same name lets an index keep its job's ID
		{Name: "database move", List: d.databaseMoves},
		{Name: "partition split", List: d.partitionSplits},
		{Name: "parent check", List: (&parentChecker{Dependencies: d}).list, Interval: 10 * time.Second, Periodic: true},
		{Name: "colocation check", List: (&colocationChecker{Dependencies: d}).list, Interval: 5 * time.Second, Periodic: true},
		{Name: "conversion", List: (&definitionConverter{Dependencies: d}).list, Interval: 5 * time.Second, Periodic: true},
		{Name: "vacuum", List: d.vacuums, Interval: 30 * time.Second, Periodic: true},
		{Name: "analyze", List: d.analyses, Interval: 30 * time.Second, Periodic: true},
	}
	if d.Rewrites == nil {
		return kinds
	}
	return append(kinds,
		Kind{Name: "rewrite", List: d.rewrites, Interval: 5 * time.Second},
		Kind{Name: "auto spread", List: newSpreader(d).next, Interval: 5 * time.Second, Periodic: true},
		Kind{Name: "spread review", List: (&spreadReviewer{Dependencies: d}).list, Interval: 20 * time.Second, Periodic: true},
		Kind{Name: "new tables", List: (&tenantJoiner{Dependencies: d}).list, Interval: 10 * time.Second, Periodic: true},
	)
}

// tableJob returns a job that belongs to the owner of a table.
func tableJob(snap *catalog.Snapshot, t *catalog.Table, key object.OID, command, name string) Job {
	j := Job{Key: key, Role: ownerOf(snap, t), Table: t, Progress: pgcatalog.JobProgress{Command: command, ID: name}}
	if s := snap.SchemaByID(t.Schema); s != nil {
		j.Database = s.Database
	}
	return j
}
