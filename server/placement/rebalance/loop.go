package rebalance

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/plugins/placement"
)

const (
	// interval is the pause between rounds. It roughly matches the load measurement window, so that a policy sees the
	// effect of its previous decision.
	interval = 6 * time.Second
	// After a round, its placement groups are skipped for planningPauseFactor times as long as planning took, but for
	// at most maxPlanningPause.
	planningPauseFactor = 10
	maxPlanningPause    = time.Minute
	// roundTimeout limits one round, including its moves.
	roundTimeout = 90 * time.Second
)

// Dependencies holds the components that a Loop uses. Only Logger may be nil.
type Dependencies struct {
	Oracle   Oracle
	Policies Policies
	Monitor  Monitor
	Tenants  Tenants
	// GiveNode gives a placement group a node, or any free one if node is empty. See admin.Admin.GiveNode.
	GiveNode func(ctx context.Context, group object.ID, node object.NodeID) error
	Samples  workload.Source
	// Active reports whether this node leads the oracle, and no disk is full.
	Active func() bool
	Logger *slog.Logger
}

// Oracle provides the catalog and executes moves.
type Oracle interface {
	Catalog() *catalog.Snapshot
	Move(ctx context.Context, request catalog.MoveRequest) ([]catalog.MoveResult, error)
}

// Policies calls placement policies. registry.Registry implements it and documents the methods.
type Policies interface {
	Rebalances(t *catalog.Table) (defaults placement.Budget, ok bool)
	Governs(t *catalog.Table) bool
	Describe(t *catalog.Table) (table *placement.Table, reads []int, err error)
	Rebalance(ctx context.Context, t *catalog.Table, region string, b *placement.Balance) (moves []placement.Move, version string, err error)
}

// Monitor observes placement groups.
type Monitor interface {
	// BusyGroups returns the placement groups that the nodes have counted commands for, with their rates.
	BusyGroups(ctx context.Context) ([]status.PlacementGroup, error)
	// Groups returns all placement groups that have the given descriptors; see status.Source.
	Groups(ctx context.Context, snap *catalog.Snapshot, descriptors map[object.TableID]*catalog.Table, admit func(object.ID) error) ([]status.PlacementGroup, error)
	// LocateGroups sets each group's location, and omits the groups that have none.
	LocateGroups(ctx context.Context, groups []status.PlacementGroup) ([]status.PlacementGroup, error)
	// MeasureGroups sets the sizes of located groups. It omits those that it cannot get quickly.
	MeasureGroups(ctx context.Context, groups []status.PlacementGroup)
	// GroupWork returns the cumulative work of the placement groups that have any.
	GroupWork(ctx context.Context) (map[object.ID]status.Work, error)
}

// Tenants reads the rows of placement groups and stores their limits. move.Service implements it and documents the methods.
type Tenants interface {
	ReadTenants(ctx context.Context, t *catalog.Table, columns []int, groups []object.ID, visit func(object.ID, []datum.Datum) error) error
	ChangeLimits(ctx context.Context, kind object.TableID, edit func(*catalog.LimitSet)) error
}

// Loop periodically asks placement policies for moves and executes them.
type Loop struct {
	deps Dependencies
	log  *slog.Logger

	// Only Run uses these fields.
	window sampleWindow
	recent recentMoves
	names  map[object.TableID]*groupName // by catalog.PlacementGroup.ID
	// history and nextLevelBatch belong to all names that are leveled.
	history        loadHistory
	nextLevelBatch time.Time

	rounds, failures, moved, dropped, rejected atomic.Int64

	mu       sync.Mutex
	statuses map[object.TableID]status.Rebalancing // guarded by mu
}

// groupName is the state of the placement groups that share one name.
type groupName struct {
	table    *catalog.Table // the first member table
	defaults placement.Budget
	leveled  bool // see isLeveled; the policy is not called
	// nextRound and nextBatch are the earliest times to plan again and to move more groups.
	nextRound, nextBatch time.Time
	nextSweep            time.Time // see withIdleGroups
	rejection            string    // the latest reason for rejecting terms that was logged
}

// New returns a Loop, which does nothing until Run is called.
func New(deps Dependencies) *Loop {
	return &Loop{deps: deps, log: cmp.Or(deps.Logger, slog.New(slog.DiscardHandler)), statuses: make(map[object.TableID]status.Rebalancing)}
}

// Run rebalances until ctx is done.
func (l *Loop) Run(ctx context.Context) {
	for backoff.Sleep(ctx, interval) {
		snap := l.deps.Oracle.Catalog()
		if l.updateNames(snap); len(l.names) == 0 {
			l.window, l.recent, l.history = sampleWindow{}, nil, loadHistory{}
			continue
		}
		l.runRounds(ctx, snap)
	}
}

// updateNames determines which placement groups this node has to rebalance, and forgets all others.
func (l *Loop) updateNames(snap *catalog.Snapshot) {
	names := make(map[object.TableID]*groupName)
	if l.deps.Active() {
		for id, g := range snap.Groups.All() {
			t := snap.TableByOID(g.OID)
			if t == nil {
				continue
			}
			leveled := isLeveled(&snap.Cluster, t)
			defaults, rebalances := l.deps.Policies.Rebalances(t)
			if leveled {
				defaults = hashBudget
			}
			if leveled || rebalances {
				name := cmp.Or(l.names[id], new(groupName))
				name.table, name.defaults, name.leveled = t, defaults, leveled
				names[id] = name
			}
		}
	}
	l.names = names
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.statuses, func(id object.TableID, _ status.Rebalancing) bool { return names[id] == nil })
}

// runRounds runs one round for each name that is due.
func (l *Loop) runRounds(ctx context.Context, snap *catalog.Snapshot) {
	fetching, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	callsPolicy := func(id object.TableID) bool { return l.names[id] != nil && !l.names[id].leveled }
	ids := slices.Sorted(maps.Keys(l.names))
	if !slices.ContainsFunc(ids, callsPolicy) {
		l.window = sampleWindow{}
	} else if err := l.window.update(fetching, l.deps.Samples, snap, callsPolicy); err != nil {
		l.log.Debug("could not fetch transaction samples", "reason", err)
	}
	l.recent.expire()
	busy, err := l.deps.Monitor.BusyGroups(fetching)
	due := slices.DeleteFunc(ids, func(id object.TableID) bool { return !callsPolicy(id) || time.Now().Before(l.names[id].nextRound) })
	var work map[object.ID]status.Work
	if err == nil && len(busy) > 0 && len(due) > 0 {
		work, err = l.deps.Monitor.GroupWork(fetching)
	}
	if err != nil {
		l.log.Debug("could not fetch the traffic of placement groups", "reason", err)
		return
	}
	for _, id := range due {
		if ctx.Err() == nil {
			r := l.newRound(id)
			r.work = work
			r.run(ctx, busy)
		}
	}
	l.level(ctx, busy)
}

func (l *Loop) newRound(id object.TableID) *round {
	name := l.names[id]
	return &round{Loop: l, groupName: name, id: id, report: status.Rebalancing{Group: id, Policy: name.table.Placement.Policy, Started: time.Now()}}
}

// Statuses describes the latest round for each name of placement groups. It is empty unless the loop is active.
func (l *Loop) Statuses() []status.Rebalancing {
	if !l.deps.Active() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.SortedFunc(maps.Values(l.statuses), func(a, b status.Rebalancing) int { return cmp.Compare(a.Group, b.Group) })
}

// Counters returns the totals since the node started.
func (l *Loop) Counters() []status.Counter {
	return []status.Counter{
		{Name: "rebalance_rounds", Value: l.rounds.Load()},
		{Name: "rebalance_failures", Value: l.failures.Load()},
		{Name: "rebalance_moves", Value: l.moved.Load()},
		{Name: "rebalance_dropped_moves", Value: l.dropped.Load()},
		{Name: "rebalance_rejected_terms", Value: l.rejected.Load()},
	}
}
