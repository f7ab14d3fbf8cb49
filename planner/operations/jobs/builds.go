package jobs

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// buildGrace covers the time between the publication of an index and its session's first report.
const buildGrace = 5 * time.Second

// build is an unfinished foreign key, or an unfinished index with its companion.
type build struct {
	table         *catalog.Table
	command, name string
	oids          []object.OID
}

// indexBuilds returns the builds of the indexes that match.
func indexBuilds(t *catalog.Table, matches func(*catalog.Index) bool) (list []build) {
	for i := range t.Indexes {
		x := &t.Indexes[i]
		switch same := slices.IndexFunc(list, func(b build) bool { return b.name == x.Name }); {
		case !matches(x):
		case same >= 0:
			list[same].oids = append(list[same].oids, x.OID)
		case x.Constraint:
			list = append(list, build{t, "ADD CONSTRAINT", x.Name, []object.OID{x.OID}})
		default:
			list = append(list, build{t, "CREATE INDEX", x.Name, []object.OID{x.OID}})
		}
	}
	return list
}

func (b build) job(snap *catalog.Snapshot) Job {
	j := tableJob(snap, b.table, b.oids[0], b.command, b.name)
	j.Partitions = len(snap.Partitions)
	j.OwnedBy = func(s *pgcatalog.Activity) bool {
		p := s.Building
		if p == nil || object.OID(p.Table) != b.table.OID {
			return false
		}
		isReported := func(id object.OID) bool { return id == object.OID(p.Index) || slices.Contains(p.Others, id) }
		return slices.ContainsFunc(b.oids, isReported)
	}
	return j
}

// builds lists the indexes and foreign keys that the catalog marks as being built. Simultaneous runs are harmless: all check
// all rows in transactions, and the first to finish decides the outcome.
func (d *Dependencies) builds(context.Context) (list []Job, _ error) {
	snap := d.Catalog.Catalog()
	for t := range snap.Tables.Values() {
		builds := indexBuilds(t, func(x *catalog.Index) bool { return x.Building })
		for i := range t.ForeignKeys { // after the indexes, which they may reference
			if k := &t.ForeignKeys[i]; k.Building {
				builds = append(builds, build{t, "ADD CONSTRAINT", k.Name, []object.OID{k.OID}})
			}
		}
		for _, b := range builds {
			j := b.job(snap)
			j.Grace = buildGrace
			j.Run = func(ctx context.Context, s Session) error {
				if p := b.plan(d.Catalog.Catalog()); p != nil {
					return s.Execute(ctx, p)
				}
				return nil
			}
			j.Abort = func(ctx context.Context, s Session) error {
				if p := b.plan(d.Catalog.Catalog()); p != nil {
					return d.Executor.AbortBuild(ctx, p, s.Settings())
				}
				return nil
			}
			list = append(list, j)
		}
	}
	return list, nil
}

// plan returns the plan that completes the build, or rolls it back if a row violates it. It returns nil if the build has ended.
func (b build) plan(snap *catalog.Snapshot) *plan.Plan {
	t := snap.TableByOID(b.table.OID)
	if t == nil || !slices.Contains(t.BuildsInProgress(), b.oids[0]) {
		return nil
	}
	return &plan.Plan{Tag: "ALTER TABLE", Tables: []*catalog.Table{t}, Root: &plan.AlterTable{
		Spec: catalog.TableChange{Base: catalog.TableRef{ID: t.ID, Version: t.Version, Name: t.Name}}, NoOp: true, Validate: b.oids,
		Concurrently: t.ForeignKeyByOID(b.oids[0]) == nil,
	}}
}

// localBuilds lists the valid indexes whose local entries some partitions lack. Their leaders build them with or without a session.
func (d *Dependencies) localBuilds(ctx context.Context) (list []Job, _ error) {
	partitions, err := d.Executor.Partitions(ctx)
	unbuilt := make(map[object.OID]int) // for each index, the number of partitions that have not built it
	for _, p := range partitions {
		counted := make(map[object.OID]bool) // a reference table's index is listed for the originals and for the copy
		for _, b := range p.Unbuilt {
			if !counted[b.Index] {
				unbuilt[b.Index]++
			}
			counted[b.Index] = true
		}
	}
	snap := d.Catalog.Catalog()
	for t := range snap.Tables.Values() {
		isUnbuilt := func(x *catalog.Index) bool {
			isListed := func(other catalog.Index) bool { return other.Building && other.Name == x.Name }
			return unbuilt[x.OID] > 0 && index.New(t, x) != nil && !slices.ContainsFunc(t.Indexes, isListed) && !snap.InStagedSchema(t)
		}
		for _, b := range indexBuilds(t, isUnbuilt) {
			j := b.job(snap)
			j.PartitionsDone = new(j.Partitions - unbuilt[b.oids[0]])
			j.Abort = func(context.Context, Session) error {
				return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot cancel the build of index %q because the index is committed", b.name).
					WithHint("Drop the index or its constraint instead.")
			}
			list = append(list, j)
		}
	}
	return list, err
}
