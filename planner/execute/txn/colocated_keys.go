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
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
)

// A transaction that separates a row from its parent clears catalog.ForeignKey.Colocated before it commits. See "Colocated
// foreign keys" in ../DESIGN.md.

// claimTimeout limits one attempt to claim a table in order to clear a mark. The deadlock detector cannot see that wait.
const claimTimeout = 5 * time.Second

// Separation names rows that may be in another placement group than their parent: those in one placement group that have one
// value of a foreign key.
type Separation struct {
	Values     string    // an encoded tuple, in the order of the foreign key's columns
	FromParent bool      // the values have the parent's column types
	Group      object.ID // the directory ID of the placement group
}

// separationOverhead is the approximate memory of a Separation in a set, excluding its strings.
const separationOverhead = 80

// separations holds the possible separations of a transaction. It ignores savepoints, because the commit checks the final state.
type separations struct {
	byKey   map[object.OID]*keySeparations
	bytes   int64
	checker Checker
}

type keySeparations struct {
	table    object.OID
	possible map[Separation]struct{} // nil if the key loses its mark without a check
}

func (cs *separations) of(r catalog.ReferencingKey) *keySeparations {
	if cs.byKey == nil {
		cs.byKey = make(map[object.OID]*keySeparations)
	}
	if cs.byKey[r.Key.OID] == nil {
		cs.byKey[r.Key.OID] = &keySeparations{r.Table.OID, make(map[Separation]struct{})}
	}
	return cs.byKey[r.Key.OID]
}

// NoteSeparation makes the commit clear the mark of a colocated key if c then has rows whose parent is elsewhere. If the
// transaction has too many separations to remember, it acts like AssumeSeparation.
func (t *Transaction) NoteSeparation(r catalog.ReferencingKey, c Separation, newChecker func() Checker) {
	cs := &t.separations
	k, size := cs.of(r), int64(separationOverhead+len(c.Values)+len(c.Group))
	switch _, known := k.possible[c]; {
	case known || k.possible == nil:
	case cs.bytes+size > t.maxDeferredBytes():
		k.possible = nil
	default:
		k.possible[c], cs.bytes = struct{}{}, cs.bytes+size
		if cs.checker == nil {
			cs.checker = newChecker()
		}
	}
}

// AssumeSeparation makes the commit clear the mark of a colocated key.
func (t *Transaction) AssumeSeparation(r catalog.ReferencingKey) { t.separations.of(r).possible = nil }

// WroteOnlyIn reports whether all of the transaction's writes to the tables are in the placement group with the given
// directory ID. t may be nil.
func (t *Transaction) WroteOnlyIn(group object.ID, tables ...*catalog.Table) bool {
	return t == nil || !slices.ContainsFunc(tables, func(table *catalog.Table) bool {
		return !t.readWriteSet.WroteOnlyUnder(object.NewID(table.ID, []byte(group.Key())))
	})
}

// resolveSeparations clears the marks that the transaction's writes would make false. The deferred checks must have passed.
func (t *Transaction) resolveSeparations(ctx context.Context) error {
	if t.separations.byKey == nil {
		return nil
	}
	byKey := t.separations.byKey
	var lost []object.OID
	for key, k := range byKey {
		if separated, err := t.maySeparate(ctx, key, k); err != nil {
			return err
		} else if separated {
			lost = append(lost, key)
		}
	}
	slices.SortFunc(lost, func(a, b object.OID) int { return cmp.Compare(byKey[a].table, byKey[b].table) }) // avoids deadlocks
	for _, key := range lost {
		if err := t.clearColocated(ctx, byKey[key].table, key); err != nil {
			return err
		}
	}
	t.separations = separations{}
	return nil
}

// maySeparate reports whether a key must lose its mark. It returns true instead of waiting for a table.
func (t *Transaction) maySeparate(ctx context.Context, key object.OID, of *keySeparations) (bool, error) {
	snap := t.Catalog()
	child := snap.TableByOID(of.table)
	k := child.ForeignKeyByOID(key)
	if k == nil || !k.Colocated {
		return false, nil
	}
	if of.possible == nil || !k.RoutesSearches() {
		return true, nil
	}
	for _, table := range []*catalog.Table{child, snap.TableByOID(k.Parent)} {
		if t.OwnedTable(table.ID) != nil || !t.tryReading(ctx, table) { // a rewrite may have changed the recorded values
			return true, nil
		}
	}
	separated, err := t.separations.checker.CheckSeparations(ctx, child, k, slices.Collect(maps.Keys(of.possible)))
	if t.failed == nil && (errors.Is(err, routing.ErrRestart) || errors.Is(err, routing.ErrReplan)) {
		return true, nil
	}
	return separated, err
}

// tryReading locks a table for reading, unless it would have to wait.
func (t *Transaction) tryReading(ctx context.Context, table *catalog.Table) bool {
	if t.loan != nil {
		return t.noteRelatedTable(ctx, table, lockmode.AccessShare) == nil
	}
	r := t.lockRequest(tablelocks.Lock{Table: table.ID, Mode: lockmode.AccessShare})
	r.NoWait = true
	return !table.Blocks(catalog.ReadAccess) && t.mgr.tableLocks.Use(ctx, r) == nil
}

// clearColocated returns once no partition accepts a request that relies on the key. It takes no table lock, but waits while
// another transaction is changing the table's descriptor.
func (t *Transaction) clearColocated(ctx context.Context, tableOID, key object.OID) error {
	if t.opts.DelegatedCommit != nil {
		return delegation.ErrUnsuitable
	}
	var delay backoff.Exponential
	for failures := 0; ; {
		if err := t.mgr.RefreshCatalog(ctx); err != nil {
			return err
		}
		table := t.Catalog().TableByOID(tableOID)
		switch k := table.ForeignKeyByOID(key); {
		case k == nil || !k.Colocated:
			return nil
		case table.Fenced:
			if err := t.awaitNextDescriptor(ctx, table); err != nil {
				return err
			}
			continue
		}
		if err := t.tryClearing(ctx, table, key); err == nil || t.failed != nil || !routing.Interrupted(err) {
			return err
		}
		if failures++; failures >= t.mgr.cfg.MaxRounds {
			return routing.ErrSchemaChanged()
		}
		if err := interrupt.Sleep(ctx, delay.Next(2*time.Millisecond, SchemaPollInterval)); err != nil {
			return err
		}
	}
}

// tryClearing is one attempt of clearColocated. If the read set relies on the mark, the transaction clears it together with its
// own commit. It holds the table until then, so no other transaction can commit a row that those reads have missed.
func (t *Transaction) tryClearing(ctx context.Context, table *catalog.Table, key object.OID) error {
	relies := func(r *rwset.TrackedRange) bool { return r.Context.ColocatedKey == key }
	if t.OwnedTable(table.ID) == nil && !slices.ContainsFunc(t.readWriteSet.Ranges(), relies) {
		return t.clearSeparately(ctx, table, key)
	}
	if err := t.Schema.clearColocated(ctx, table, key); err != nil {
		return err
	}
	for _, r := range t.readWriteSet.Ranges() {
		if relies(r) {
			r.Context.ColocatedKey = 0
		}
	}
	return nil
}

// clearSeparately clears a mark in a transaction of its own. Unlike a schema change outside a transaction, it blocks no
// statement, and the catalog keeps the mark until all partitions have lost it.
func (t *Transaction) clearSeparately(ctx context.Context, table *catalog.Table, key object.OID) error {
	other := t.mgr.Begin(Options{Database: t.opts.Database})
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
		return ts.tx.fail(err)
	}
	return nil
}

// installEverywhere is like install, but also reaches the partitions that are added during the call.
func (ts *SchemaChanges) installEverywhere(ctx context.Context, table *catalog.Table) error {
	for mgr := ts.tx.mgr; ; { // a slot split may have given the old descriptor to a new partition
		partitions := len(mgr.deps.Catalog.Catalog().Partitions)
		if err := ts.install(ctx, table); err != nil {
			return err
		}
		if err := mgr.RefreshCatalog(ctx); err != nil || len(mgr.deps.Catalog.Catalog().Partitions) == partitions {
			return err
		}
	}
}
