package planner

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/quota"
	"github.com/ssmr/ssmr/planner/advisor"
	"github.com/ssmr/ssmr/planner/rewrite"
	"github.com/ssmr/ssmr/planner/sessionenv"
)

const (
	// minSettlingTime is the least time in which the allocator's weights reflect that tables have left their partition.
	minSettlingTime = time.Minute
	// maxSpreadDelay limits the time between attempts whose jobs fail.
	maxSpreadDelay = 24 * time.Hour
)

// Spreader spreads the auto tables of databases that have outgrown their partition. See "Spreading without a statement" in
// advisor/DESIGN.md.
type Spreader struct {
	backend  *Backend
	sessions BackgroundSessions

	mu      sync.Mutex // guards retries
	retries map[tableOwner]spreadRetry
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

// NewSpreader returns a Spreader. Only one node at a time should use one.
func (b *Backend) NewSpreader(sessions BackgroundSessions) *Spreader {
	return &Spreader{backend: b, sessions: sessions, retries: make(map[tableOwner]spreadRetry)}
}

// Spread starts at most one attempt, in a database that has no online rewrite.
func (sp *Spreader) Spread(ctx context.Context, jobs *quota.Jobs) {
	b := sp.backend
	if len(dueForSpreading(b.deps.Catalog.Catalog(), b.deps.Clock.Now())) == 0 {
		return
	}
	rewriting, err := b.deps.Rewrites.Databases(ctx)
	if err != nil {
		return // the next call tries again
	}
	sp.mu.Lock()
	defer sp.mu.Unlock()
	snap, now := b.deps.Catalog.Catalog(), b.deps.Clock.Now() // a job may have ended in the meantime
	due := slices.Collect(maps.Keys(dueForSpreading(snap, now)))
	maps.DeleteFunc(sp.retries, func(_ tableOwner, r spreadRetry) bool { return now.Sub(r.at) > maxSpreadDelay })
	due = slices.DeleteFunc(due, func(o tableOwner) bool {
		return rewriting[o.database] || jobs.Running(quota.Owner(o.database)) || now.Before(sp.retries[o].at)
	})
	if len(due) == 0 {
		return
	}
	owner := slices.MinFunc(due, func(x, y tableOwner) int { return sp.retries[x].at.Compare(sp.retries[y].at) })
	lastDelay := sp.retries[owner].delay
	jobs.Start(quota.Owner(owner.database), func() { sp.attempt(ctx, owner, snap.Cluster.Settings.AutoSplitDelay, lastDelay) })
}

// attempt spreads the tables of an owner. The next attempt follows after delay, or later if this one fails.
func (sp *Spreader) attempt(ctx context.Context, owner tableOwner, delay, lastDelay time.Duration) {
	b := sp.backend
	err := b.runJob(ctx, sp.sessions, owner.database, func(ctx context.Context, s *Session) error { return s.spreadTables(ctx, owner.role) })
	if err != nil && ctx.Err() == nil {
		delay = min(2*max(delay, lastDelay, time.Second), maxSpreadDelay)
		b.cfg.Logger.Warn("could not spread tables", "database", catalog.DatabaseOrInitial(owner.database), "reason", err, "retry", delay)
	}
	sp.mu.Lock()
	defer sp.mu.Unlock()
	sp.retries[owner] = spreadRetry{b.deps.Clock.Now().Add(delay), delay}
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
		if isStaged(snap, s.ID) {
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
func (s *Session) spreadTables(ctx context.Context, owner object.RoleID) error {
	snap := s.catalog.Current()
	fixed := func(t *catalog.Table) bool {
		return !canSpread(t) || snap.Entry(t.OID, catalog.TableClass).Owner != owner
	}
	advice, err := s.admin().RunAdvisor(ctx, advisor.Spread, advisor.Input{Catalog: snap, Fixed: fixed})
	if err != nil {
		return err
	}
	log := s.backend.cfg.Logger.With("database", catalog.DatabaseOrInitial(s.catalog.Database), "reason", advice.Summary)
	if len(advice.Changes) == 0 {
		log.Info("not spreading tables")
		return nil
	}
	role := owner
	if advice.Changes[0].Kind == advisor.Schema { // the schemas may have other owners than their tables
		role = catalog.BootstrapRole
	}
	var failed error
	for _, statements := range advice.Jobs() {
		log.Info("spreading tables", "statements", statements)
		task := rewrite.Task{Command: "AUTO SPREAD", Statements: statements, SpreadReason: advice.Summary}
		err := s.roles.RunAs(role, sessionenv.SecurityDefiner, func() error { return s.runRewrite(ctx, task) })
		if failed = cmp.Or(failed, err); ctx.Err() != nil {
			break
		}
	}
	return failed
}
