package txn

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/txn/deferred"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// A transaction that separates a row from its parent clears catalog.ForeignKey.Colocated before it commits. See "Colocated
// foreign keys" in ../DESIGN.md.

// claimTimeout limits one attempt to claim a table in order to clear a mark. The deadlock detector cannot see that wait.
const claimTimeout = 5 * time.Second

// separationOverhead is the approximate memory of a deferred.Separation in a set, excluding its strings.
const separationOverhead = 80

// Separations holds the possible separations of a transaction. It ignores savepoints, because the commit checks the final state.
type Separations struct {
	mgr      *Manager
	opts     *Options
	state    *txnstate.State
	catalogs *txnstate.Catalogs
	memory   *txnstate.Memory
	tables   *locking.Tables
	schema   *SchemaChanges

	byKey   map[object.OID]*keySeparations
	checker deferred.Checker
}

type keySeparations struct {
	table    object.OID
	possible map[deferred.Separation]struct{} // nil if the key loses its mark without a check
}

func (cs *Separations) of(r catalog.ReferencingKey) *keySeparations {
	if cs.byKey == nil {
		cs.byKey = make(map[object.OID]*keySeparations)
	}
	if cs.byKey[r.Key.OID] == nil {
		cs.byKey[r.Key.OID] = &keySeparations{r.Table.OID, make(map[deferred.Separation]struct{})}
	}
	return cs.byKey[r.Key.OID]
}

// Note makes the commit clear the mark of a colocated key if c then has rows whose parent is elsewhere. If the
// transaction has too many separations to remember, it acts like Assume.
func (cs *Separations) Note(r catalog.ReferencingKey, c deferred.Separation, newChecker func() deferred.Checker) {
	k, size := cs.of(r), int64(separationOverhead+len(c.Values)+len(c.Group))
	switch _, known := k.possible[c]; {
	case known || k.possible == nil:
	case cs.memory.SeparationBytes+size > cs.memory.MaxDeferredBytes():
		k.possible = nil
	default:
		k.possible[c] = struct{}{}
		cs.memory.SeparationBytes += size
		if cs.checker == nil {
			cs.checker = newChecker()
		}
	}
}

// Assume makes the commit clear the mark of a colocated key.
func (cs *Separations) Assume(r catalog.ReferencingKey) { cs.of(r).possible = nil }

// resolve clears the marks that the transaction's writes would make false. The deferred checks must have passed.
func (cs *Separations) resolve(ctx context.Context) error {
	if cs.byKey == nil {
		return nil
	}
	byKey := cs.byKey
	var lost []object.OID
	for key, k := range byKey {
		if separated, err := cs.maySeparate(ctx, key, k); err != nil {
			return err
		} else if separated {
			lost = append(lost, key)
		}
	}
	slices.SortFunc(lost, func(a, b object.OID) int { return cmp.Compare(byKey[a].table, byKey[b].table) }) // avoids deadlocks
	for _, key := range lost {
		if err := cs.clearColocated(ctx, byKey[key].table, key); err != nil {
			return err
		}
	}
	cs.byKey, cs.checker = nil, nil
	cs.memory.SeparationBytes = 0
	return nil
}

// maySeparate reports whether a key must lose its mark. It returns true instead of waiting for a table.
func (cs *Separations) maySeparate(ctx context.Context, key object.OID, of *keySeparations) (bool, error) {
	snap := cs.catalogs.Visible()
	child := snap.TableByOID(of.table)
	k := child.ForeignKeyByOID(key)
	if k == nil || !k.Colocated {
		return false, nil
	}
	if of.possible == nil || !k.RoutesSearches() {
		return true, nil
	}
	for _, table := range []*catalog.Table{child, snap.TableByOID(k.Parent)} {
		if cs.catalogs.OwnedTable(table.ID) != nil || !cs.tables.TryReading(ctx, table) { // a rewrite may have changed the recorded values
			return true, nil
		}
	}
	separated, err := cs.checker.CheckSeparations(ctx, child, k, slices.Collect(maps.Keys(of.possible)))
	if cs.state.Err() == nil && (errors.Is(err, routing.ErrRestart) || errors.Is(err, routing.ErrReplan)) {
		return true, nil
	}
	return separated, err
}

// clearColocated returns once no partition accepts a request that relies on the key. It takes no table lock, but waits while
// another transaction is changing the table's descriptor.
func (cs *Separations) clearColocated(ctx context.Context, tableOID, key object.OID) error {
	if cs.state.Delegated {
		return delegation.ErrUnsuitable
	}
	var delay backoff.Exponential
	var loop retry.Loop
	for {
		ctx := loop.Attempt(ctx)
		if err := cs.mgr.RefreshCatalog(ctx); err != nil {
			return err
		}
		table := cs.catalogs.Visible().TableByOID(tableOID)
		switch k := table.ForeignKeyByOID(key); {
		case k == nil || !k.Colocated:
			return nil
		case table.Fenced:
			if err := cs.tables.AwaitNextDescriptor(ctx, table); err != nil {
				return err
			}
			continue
		}
		if err := cs.tryClearing(ctx, table, key); err == nil || cs.state.Err() != nil || !routing.Interrupted(err) {
			return err
		}
		if !loop.Retry(ctx, retry.Doubtful) {
			return routing.ErrSchemaChanged()
		}
		if err := interrupt.Sleep(ctx, delay.Next(2*time.Millisecond, locking.SchemaPollInterval)); err != nil {
			return err
		}
	}
}

// tryClearing is one attempt of clearColocated. If the read set relies on the mark, the transaction clears it together with its
// own commit. It holds the table until then, so no other transaction can commit a row that those reads have missed.
func (cs *Separations) tryClearing(ctx context.Context, table *catalog.Table, key object.OID) error {
	relies := func(r *rwset.TrackedRange) bool { return r.Context.ColocatedKey == key }
	if cs.catalogs.OwnedTable(table.ID) == nil && !slices.ContainsFunc(cs.state.Set.Ranges(), relies) {
		return cs.clearSeparately(ctx, table, key)
	}
	if err := cs.schema.clearColocated(ctx, table, key); err != nil {
		return err
	}
	for _, r := range cs.state.Set.Ranges() {
		if relies(r) {
			r.Context.ColocatedKey = 0
		}
	}
	return nil
}

// clearSeparately clears a mark in a transaction of its own. Unlike a schema change outside a transaction, it blocks no
// statement, and the catalog keeps the mark until all partitions have lost it.
func (cs *Separations) clearSeparately(ctx context.Context, table *catalog.Table, key object.OID) error {
	// The mark is cleared before the separated rows commit, or a search that relies on it would miss them. A crash between
	// the two commits leaves a key without its mark, which only makes searches slower.
	other := cs.mgr.Begin(Options{Database: cs.opts.Database})
	defer other.Rollback()
	if err := other.Schema.clearColocated(ctx, table, key); err != nil {
		return err
	}
	return other.Commit(ctx)
}

// clearColocated clears a mark in the catalog transaction, and sends the descriptor to all partitions.
func (ts *SchemaChanges) clearColocated(ctx context.Context, table *catalog.Table, key object.OID) error {
	claimCtx, stop := context.WithTimeoutCause(ctx, claimTimeout, routing.ErrReplan)
	defer stop()
	next, err := ts.Begin().AlterTable(claimCtx, catalog.TableChange{
		Base:  catalog.TableRef{ID: table.ID, Version: table.Version, Name: table.Name},
		Table: table.WithColocated(key, false), Keeps: catalog.WriteAccess,
	})
	if err != nil {
		return ts.Finish(claimCtx, err)
	}
	if err = ts.Finish(ctx, nil); err == nil {
		err = ts.installEverywhere(ctx, next)
	}
	if err != nil { // another attempt would find the mark cleared
		return ts.state.Fail(err)
	}
	return nil
}

// installEverywhere is like install, but also reaches the partitions that are added during the call.
func (ts *SchemaChanges) installEverywhere(ctx context.Context, table *catalog.Table) error {
	for mgr := ts.mgr; ; { // a slot split may have given the old descriptor to a new partition
		partitions := len(mgr.deps.Catalog.Catalog().Partitions)
		if err := ts.install(ctx, table); err != nil {
			return err
		}
		if err := mgr.RefreshCatalog(ctx); err != nil || len(mgr.deps.Catalog.Catalog().Partitions) == partitions {
			return err
		}
	}
}
