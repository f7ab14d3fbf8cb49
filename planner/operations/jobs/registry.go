package jobs

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/operations/rewrite"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// Dependencies are the services that a Registry and the built-in kinds call.
type Dependencies struct {
	Executor *execute.Executor
	Catalog  txn.Catalog
	Rewrites *rewrite.Engine // nil if the node has no online rewrites
	Sessions Sessions
	// CancelStatement cancels a statement on any node, unless its session has begun another one.
	CancelStatement func(ctx context.Context, of *pgcatalog.Activity) error
	InitialDatabase string
	Logger          *slog.Logger
}

// Registry is a node's access to the jobs of the cluster. It is safe for concurrent use.
type Registry struct {
	Runner
	deps     Dependencies
	canceled atomic.Int64
}

// New returns a registry of the built-in kinds and the given ones. It starts no job until Run is called.
func New(deps Dependencies, kinds ...Kind) *Registry {
	return &Registry{Runner: Runner{Kinds: append(builtinKinds(&deps), kinds...), Sessions: deps.Sessions, Logger: deps.Logger}, deps: deps}
}

// Counters returns the registry's counters. The caller fills in Node.
func (r *Registry) Counters() []status.Counter {
	return []status.Counter{
		{Name: "jobs_running", Value: r.running.Load()}, {Name: "jobs_resumed", Value: r.resumed.Load()},
		{Name: "jobs_failed", Value: r.failed.Load()}, {Name: "jobs_canceled", Value: r.canceled.Load()},
	}
}

// records returns the jobs that have a record, without their owners. After an error, it returns those of the other kinds.
func (r *Registry) records(ctx context.Context) ([]entry, error) {
	lists, errs := make([][]entry, len(r.Kinds)), make([]error, len(r.Kinds))
	var all sync.WaitGroup
	for i, k := range r.Kinds {
		all.Go(func() { lists[i], errs[i] = k.entries(ctx) })
	}
	all.Wait()
	return slices.Concat(lists...), cmp.Or(errs...)
}

// withOwners finds the owners of records, and appends the statements that report progress but have no record.
func withOwners(records []entry, sessions []pgcatalog.Activity, snap *catalog.Snapshot) (list []entry) {
	listed := make(map[*pgcatalog.Activity]bool)
	for _, e := range records {
		e.findOwner(sessions)
		if e.periodic && (e.owner == nil || e.owner.Job.Command == "" || listed[e.owner]) {
			continue
		}
		list = append(list, e)
		listed[e.owner] = true
	}
	for i := range sessions {
		s := &sessions[i]
		if listed[s] || s.Job.Command == "" && s.Building == nil {
			continue
		}
		e := entry{Job: Job{Database: s.DatabaseOID}, id: statementID(s), kind: statementKind, owner: s}
		if b := s.Building; b != nil {
			e.Table = snap.TableByOID(object.OID(b.Table))
			e.Progress.Command = b.Command
		}
		e.Progress.ID = s.Job.ID
		if e.Table != nil {
			e.Progress.ID = e.Table.Name
		}
		list = append(list, e)
	}
	return list
}
