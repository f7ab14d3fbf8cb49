package jobs

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/operations/advisor"
	"github.com/ssmr/ssmr/planner/operations/rewrite"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
)

const (
	// minSettlingTime is the least time in which the allocator's weights reflect that tables have left their partition.
	minSettlingTime = time.Minute
	// The rows that transactions read are counted for a tenth of auto_split_delay, within these limits.
	minCountingTime = 5 * time.Second
	maxCountingTime = time.Minute
)

// spreader spreads the auto tables of databases that have outgrown their partition. See "Spreading without a statement" in
// ../advisor/DESIGN.md.
type spreader struct {
	*Dependencies
	retries schedule[tableOwner]

	mu      sync.Mutex
	running map[object.OID]bool // by database; guarded by mu
}

// tableOwner identifies the tables that one job may spread. Placement groups would tie together the tables of different owners.
type tableOwner struct {
	database object.OID
	role     object.RoleID
}

func ownerOf(snap *catalog.Snapshot, t *catalog.Table) object.RoleID {
	return snap.Entry(t.OID, catalog.TableClass).Owner
}

// settlingTime returns how long the allocator may need to adapt to a change of placement.
func settlingTime(c *catalog.Cluster) time.Duration {
	return max(2*c.Settings.AutoSplitDelay, minSettlingTime)
}

func newSpreader(d *Dependencies) *spreader {
	return &spreader{Dependencies: d, retries: schedule[tableOwner]{growth: 2}, running: make(map[object.OID]bool)}
}

// next lists at most one attempt that has not begun, in a database that has no online rewrite.
func (sp *spreader) next(ctx context.Context) ([]Job, error) {
	if len(dueForSpreading(sp.Catalog.Catalog(), time.Now())) == 0 {
		return nil, nil
	}
	rewrites, err := sp.Rewrites.Records(ctx)
	if err != nil {
		return nil, err
	}
	sp.mu.Lock()
	defer sp.mu.Unlock()
	snap := sp.Catalog.Catalog() // a job may have ended in the meantime
	due := slices.Collect(maps.Keys(dueForSpreading(snap, time.Now())))
	due = slices.DeleteFunc(due, func(o tableOwner) bool {
		rewriting := slices.ContainsFunc(rewrites, func(r rewrite.Record) bool { return r.Database == o.database })
		return rewriting || sp.running[o.database] || !sp.retries.isDue(o, 0)
	})
	if len(due) == 0 {
		return nil, nil
	}
	owner := slices.MinFunc(due, sp.retries.compare)
	run := func(ctx context.Context, s Session) error {
		return sp.attempt(ctx, s, owner, snap.Cluster.Settings.AutoSplitDelay)
	}
	return []Job{{Key: owner, Database: owner.database, Run: run}}, nil
}

// attempt spreads the tables of an owner. The next attempt follows after delay, or later if this one fails.
func (sp *spreader) attempt(ctx context.Context, s Session, owner tableOwner, delay time.Duration) error {
	sp.mu.Lock()
	sp.running[owner.database] = true
	sp.mu.Unlock()
	succeeded := false
	defer func() {
		if succeeded {
			sp.retries.restart(owner, delay)
		} else {
			sp.retries.postpone(owner, min(2*max(delay, time.Second), maxDelay))
		}
		sp.mu.Lock()
		defer sp.mu.Unlock()
		delete(sp.running, owner.database)
	}()
	err := sp.spreadTables(ctx, s, owner)
	succeeded = err == nil
	return err
}

// dueForSpreading returns the owners of the tables that may be spread now.
func dueForSpreading(snap *catalog.Snapshot, now time.Time) map[tableOwner]bool {
	c := &snap.Cluster
	if !snap.SpreadsTables() {
		return nil
	}
	due, unsettled := make(map[tableOwner]bool), make(map[object.OID]bool)
	settled := now.Add(-settlingTime(c)).UnixMicro()
	for s := range snap.Schemas.All() {
		if snap.IsStaged(s) {
			continue
		}
		if c.Pressure(c.Weights.Databases[snap.DatabaseSlot(s.Database)]) < 1 || c.DatabasePin(s.Database) != nil || snap.TemporarySchema(s.ID) {
			continue
		}
		for _, t := range snap.StoredTablesIn(s.ID) {
			if t.Spread.At > settled {
				unsettled[s.Database] = true
			} else if canSpread(t) {
				due[tableOwner{s.Database, ownerOf(snap, t)}] = true
			}
		}
	}
	maps.DeleteFunc(due, func(o tableOwner, _ bool) bool { return unsettled[o.database] })
	return due
}

// canSpread excludes keys of user-defined types, because the values of an enum cannot be renamed once a table follows them.
func canSpread(t *catalog.Table) bool {
	return t.MaySpread() && rewrite.Obstacle(t) == "" && !slices.ContainsFunc(t.PrimaryKey, func(c int) bool { return catalog.UserTypeOID(t.Columns[c].Type) != 0 })
}

// spreadTables applies the result of advisor.Spread to the tables of one owner.
func (sp *spreader) spreadTables(ctx context.Context, s Session, owner tableOwner) error {
	fixed := func(snap *catalog.Snapshot, t *catalog.Table) bool {
		return !canSpread(t) || ownerOf(snap, t) != owner.role
	}
	advice, err := sp.measure(ctx, s, owner.database, advisor.Spread, fixed)
	if err != nil {
		return err
	}
	log := sp.Logger.With("database", catalog.DatabaseOrInitial(owner.database), "reason", advice.Summary)
	if len(advice.Changes) == 0 {
		log.Info("not spreading tables")
		return nil
	}
	log.Info("spreading tables", "statements", advice.Statements())
	task := rewrite.Task{SpreadReason: advice.Summary, SpreadBaseline: advice.Baseline}
	return sp.runSpreading(ctx, s, owner, advice, task)
}

// measure counts the rows that the transactions of a database read for a while, and then calls advise.
func (d *Dependencies) measure(ctx context.Context, s Session, database object.OID, advise func(context.Context, advisor.Input) (*advisor.Advice, error),
	fixed func(*catalog.Snapshot, *catalog.Table) bool) (*advisor.Advice, error) {
	before, err := s.Counters(ctx)
	if err != nil {
		return nil, err
	}
	backoff.Sleep(ctx, min(max(d.Catalog.Catalog().Cluster.Settings.AutoSplitDelay/10, minCountingTime), maxCountingTime))
	after, err := s.Counters(ctx)
	if err != nil {
		return nil, err
	}
	snap := d.Catalog.Catalog().ForDatabase(database)
	in := advisor.Input{Catalog: snap, Fixed: func(t *catalog.Table) bool { return fixed(snap, t) }}
	growth := func(k counters.Kind) int64 { return after[k] - before[k] } // negative if a node has restarted
	if rows, commits := growth(counters.SeqRows)+growth(counters.IndexRows), growth(counters.Commits); rows > 0 && commits > 0 {
		in.RowsRead = float64(rows) / float64(commits)
	}
	return s.Advise(ctx, advise, in)
}

// runSpreading makes the changes of an advice by online rewrites. task needs only the fields about spreading.
func (d *Dependencies) runSpreading(ctx context.Context, s Session, owner tableOwner, advice *advisor.Advice, task rewrite.Task) (failed error) {
	task.Command, task.Role, task.SearchPath = "AUTO SPREAD", owner.role, settings.ByKey("search_path").Boot
	if slices.ContainsFunc(advice.Changes, func(c advisor.Change) bool { return c.Kind == advisor.Schema }) {
		task.Role = catalog.BootstrapRole // the schemas may have other owners than their tables
	}
	for _, task.Statements = range advice.Jobs() {
		err := s.ForRewrite(task, func(as rewrite.Session) error { return d.Rewrites.Run(ctx, as, task) })
		if failed = cmp.Or(failed, err); ctx.Err() != nil {
			break
		}
	}
	return failed
}
