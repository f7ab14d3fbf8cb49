package jobs

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/advisor"
	"github.com/ssmr/ssmr/planner/rewrite"
	"github.com/ssmr/ssmr/planner/settings"
)

const (
	// minSettlingTime is the least time in which the allocator's weights reflect that tables have left their partition.
	minSettlingTime = time.Minute
	// maxSpreadDelay limits the time between attempts whose jobs fail.
	maxSpreadDelay = 24 * time.Hour
)

// spreader spreads the auto tables of databases that have outgrown their partition. See "Spreading without a statement" in
// ../advisor/DESIGN.md.
type spreader struct {
	*Dependencies

	mu      sync.Mutex // guards the fields below
	retries map[tableOwner]spreadRetry
	running map[object.OID]bool // by database
}

// tableOwner identifies the tables that one job may spread. Placement groups would tie together the tables of different owners.
type tableOwner struct {
	database object.OID
	role     object.RoleID
}

type spreadRetry struct {
	at    time.Time
	delay time.Duration
}

func newSpreader(d *Dependencies) *spreader {
	return &spreader{Dependencies: d, retries: make(map[tableOwner]spreadRetry), running: make(map[object.OID]bool)}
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
	snap, now := sp.Catalog.Catalog(), time.Now() // a job may have ended in the meantime
	due := slices.Collect(maps.Keys(dueForSpreading(snap, now)))
	maps.DeleteFunc(sp.retries, func(_ tableOwner, r spreadRetry) bool { return now.Sub(r.at) > maxSpreadDelay })
	due = slices.DeleteFunc(due, func(o tableOwner) bool {
		rewriting := slices.ContainsFunc(rewrites, func(r rewrite.Record) bool { return r.Database == o.database })
		return rewriting || sp.running[o.database] || now.Before(sp.retries[o].at)
	})
	if len(due) == 0 {
		return nil, nil
	}
	owner := slices.MinFunc(due, func(x, y tableOwner) int { return sp.retries[x].at.Compare(sp.retries[y].at) })
	run := func(ctx context.Context, s Session) error {
		return sp.attempt(ctx, s, owner, snap.Cluster.Settings.AutoSplitDelay)
	}
	return []Job{{Key: owner, Database: owner.database, Run: run}}, nil
}

// attempt spreads the tables of an owner. The next attempt follows after delay, or later if this one fails.
func (sp *spreader) attempt(ctx context.Context, s Session, owner tableOwner, delay time.Duration) error {
	sp.mu.Lock()
	sp.running[owner.database] = true
	next := min(2*max(delay, sp.retries[owner].delay, time.Second), maxSpreadDelay)
	sp.mu.Unlock()
	defer func() {
		sp.mu.Lock()
		defer sp.mu.Unlock()
		delete(sp.running, owner.database)
		sp.retries[owner] = spreadRetry{time.Now().Add(next), next}
	}()
	err := sp.spreadTables(ctx, s, owner)
	if err == nil {
		next = delay
	}
	return err
}

// dueForSpreading returns the owners of the tables that may be spread now.
func dueForSpreading(snap *catalog.Snapshot, now time.Time) map[tableOwner]bool {
	c := &snap.Cluster
	if !snap.SpreadsTables() {
		return nil
	}
	due, unsettled := make(map[tableOwner]bool), make(map[object.OID]bool)
	settled := now.Add(-max(2*c.Settings.AutoSplitDelay, minSettlingTime)).UnixMicro()
	for i := range snap.Schemas {
		s := &snap.Schemas[i]
		if snap.IsStaged(s) {
			continue
		}
		if c.Settings.Pressure(c.Weights.Databases[snap.DatabaseSlot(s.Database)]) < 1 || c.DatabasePin(s.Database) != nil || snap.TemporarySchema(s.ID) {
			continue
		}
		for _, t := range snap.StoredTablesIn(s.ID) {
			if t.Spread.At > settled {
				unsettled[s.Database] = true
			} else if canSpread(t) {
				due[tableOwner{s.Database, snap.Entry(t.OID, catalog.TableClass).Owner}] = true
			}
		}
	}
	maps.DeleteFunc(due, func(o tableOwner, _ bool) bool { return unsettled[o.database] })
	return due
}

// canSpread excludes keys of user-defined types, because the values of an enum cannot be renamed once a table follows them.
func canSpread(t *catalog.Table) bool {
	return t.MaySpread() && rewrite.Obstacle(t) == "" && !slices.ContainsFunc(t.PrimaryKey, func(c int) bool { return t.Columns[c].Type.IsUserDefined() })
}

// spreadTables applies the result of advisor.Spread to the tables of one owner.
func (sp *spreader) spreadTables(ctx context.Context, s Session, owner tableOwner) error {
	snap := sp.Catalog.Catalog().ForDatabase(owner.database)
	fixed := func(t *catalog.Table) bool {
		return !canSpread(t) || snap.Entry(t.OID, catalog.TableClass).Owner != owner.role
	}
	advice, err := s.Advise(ctx, advisor.Spread, advisor.Input{Catalog: snap, Fixed: fixed})
	if err != nil {
		return err
	}
	log := sp.Logger.With("database", catalog.DatabaseOrInitial(owner.database), "reason", advice.Summary)
	if len(advice.Changes) == 0 {
		log.Info("not spreading tables")
		return nil
	}
	role := owner.role
	if advice.Changes[0].Kind == advisor.Schema { // the schemas may have other owners than their tables
		role = catalog.BootstrapRole
	}
	var failed error
	for _, statements := range advice.Jobs() {
		log.Info("spreading tables", "statements", statements)
		task := rewrite.Task{Command: "AUTO SPREAD", Statements: statements, Role: role, SearchPath: settings.ByKey("search_path").Boot, SpreadReason: advice.Summary}
		err := s.ForRewrite(task, func(as rewrite.Session) error { return sp.Rewrites.Run(ctx, as, task) })
		if failed = cmp.Or(failed, err); ctx.Err() != nil {
			break
		}
	}
	return failed
}
