package rewrite

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
)

// blockedCallTimeout limits each wait for the partitions while the job blocks clients.
const blockedCallTimeout = 10 * time.Second

// attempt is one set of shadow tables, from their creation until they are published or dropped.
type attempt struct {
	*job
	staging  Staging
	firstOID object.OID
	change   *change
	shadows  []*catalog.Table
	copier   *copier
	checked  uint64 // the catalog version that checkTask has last seen
	inDoubt  bool   // the commit has an unknown outcome
}

func (a *attempt) run(ctx context.Context) (err error) {
	defer a.staging.Close(ctx)
	if err := a.stage(ctx); err != nil {
		return err
	}
	if a.copier, err = newCopier(a.job, a.change, a.shadows); err != nil {
		return err
	}
	defer a.copier.close()
	if err := a.copier.copyRows(ctx); err != nil {
		return err
	}
	unlock, err := a.lockWhenCaughtUp(ctx)
	if err != nil {
		return err
	}
	defer unlock() // which also makes all nodes refresh their catalogs
	return a.switchOver(ctx)
}

// stage plans the change and creates the shadow tables.
func (a *attempt) stage(ctx context.Context) error {
	a.beginPhase("creating tables", 0)
	if err := cmp.Or(a.lease.Flush(ctx), a.Executor.Transactions().RefreshCatalog(ctx)); err != nil {
		return err
	}
	estimate, err := a.planChange(ctx, a.catalog(), placeholderOID)
	if err != nil {
		return err
	}
	oids, version, err := a.staging.Reserve(ctx, estimate.oids+estimate.stagedOIDs())
	if err != nil {
		return err
	}
	if a.firstOID = oids[0]; int(oids[len(oids)-1]-a.firstOID) >= len(oids) { // they are not consecutive
		return routing.ErrReplan
	}
	return a.staging.Stage(ctx, func(snap *catalog.Snapshot) (_ *catalog.StagingStep, err error) {
		if a.change, err = a.planChange(ctx, snap, a.firstOID); err != nil {
			return nil, err
		}
		if a.change.oids+a.change.stagedOIDs() > len(oids) {
			return nil, routing.ErrReplan
		}
		step := a.change.stageShadows(snap, oids[a.change.oids:], version)
		a.shadows = step.Tables
		return step, a.checkTables(a.change)
	})
}

// lockWhenCaughtUp returns with all tables locked, and with their last changes collected. It gives the locks up again if those
// changes are too many; see lastWindow.
func (a *attempt) lockWhenCaughtUp(ctx context.Context) (unlock func(), err error) {
	var locks []locking.TableLock
	for _, t := range a.change.currentTables() {
		locks = append(locks, locking.TableLock{Table: t, Mode: lockmode.AccessExclusive})
	}
	prepare := func() error { // any error must end the attempt, because the changes of a failed window are lost
		defer a.beginPhase("waiting for transactions", 0)
		return a.catchUp(ctx)
	}
	wait := locking.LockWait{Timeout: a.session.Settings.LockTimeout, Concurrently: true, Meanwhile: prepare, WaitsAs: a.session.Settings.WaitsAs}
	for last := (lastWindow{limit: batchRows()}); ; {
		if err := prepare(); err != nil {
			return nil, err
		}
		unlock, err := a.Executor.Transactions().Locks.LockForSchemaChange(ctx, nil, wait, locks, a.change.otherObjects()...)
		if err != nil {
			return nil, err
		}
		if err = a.briefly(ctx, a.copier.endWindow); err == nil && last.accepts(a.copier.backlog()) {
			return unlock, nil
		}
		if unlock(); err != nil {
			return nil, err
		}
	}
}

// lastWindow decides whether the changes that are left under the locks are few enough to apply while the clients wait.
type lastWindow struct {
	limit    int // doubles with each rejected window
	rejected int // the size of the previous window, or 0
	growths  int // consecutive windows that were larger than their predecessors
}

// accepts also accepts any window after two growths. The writers are then faster than the job, and their backlog can grow
// faster than the limit, so every further round would make the pause longer. One growth may be a single large transaction.
func (w *lastWindow) accepts(changes int) bool {
	if w.rejected > 0 && changes > w.rejected {
		w.growths++
	} else {
		w.growths = 0
	}
	if changes <= w.limit || w.growths == 2 {
		return true
	}
	w.limit *= 2
	w.rejected = changes
	return false
}

// catchUp applies changes until few are left, or until their number stops falling.
func (a *attempt) catchUp(ctx context.Context) error {
	for previous := math.MaxInt; ; {
		if err := a.copier.endWindow(ctx); err != nil {
			return err
		}
		backlog := a.copier.backlog()
		a.beginPhase("applying changes", int64(backlog))
		if err := a.copier.applyWindow(ctx); err != nil {
			return err
		}
		if backlog <= batchRows()/4 || backlog >= previous {
			return a.checkTask(ctx)
		}
		previous = backlog
	}
}

// checkTask fails unless the task is still permitted, and still has the same effect.
func (a *attempt) checkTask(ctx context.Context) error {
	if err := a.Executor.Transactions().RefreshCatalog(ctx); err != nil {
		return err
	}
	snap := *a.catalog()
	if snap.Version == a.checked { // planning thousands of tables again would prolong the clients' pause
		return nil
	}
	a.checked = snap.Version
	for _, shadow := range a.shadows {
		snap.RemoveTable(shadow)
	}
	now, err := a.planChange(ctx, &snap, a.firstOID)
	if err == nil && !now.equal(a.change) {
		return routing.ErrReplan
	}
	return err
}

// switchOver applies the last changes and publishes the tables. The caller has locked them.
func (a *attempt) switchOver(ctx context.Context) error {
	a.beginPhase("switching", 0)
	if err := a.copier.applyWindow(ctx); err != nil {
		return err
	}
	if err := a.briefly(ctx, a.checkTask); err != nil { // the wait for the locks may have been long
		return err
	}
	var version object.SchemaVersion
	err := a.briefly(ctx, func(ctx context.Context) (err error) { // locks can be lost, but fences cannot
		if version, err = a.staging.Hold(ctx, a.change.currentTables()); err != nil {
			return err
		}
		return a.copier.checkComplete(ctx)
	})
	if err != nil {
		return err
	}
	spread := catalog.AutoSpread{Reason: a.task.SpreadReason, Baseline: a.task.SpreadBaseline, Undone: a.task.UndoesSpread}
	if spread.Reason != "" {
		spread.At = time.Now().UnixMicro()
	}
	err = a.staging.Commit(ctx, func(snap *catalog.Snapshot) (*catalog.StagingStep, error) {
		return a.change.replaceTables(snap, a.shadows, version, spread, a.copier.hasOrphans)
	})
	if a.inDoubt = pgerror.HasCode(err, pgerror.StatementCompletionUnknown); a.inDoubt {
		return err
	} else if err != nil && pgerror.As(err) == nil {
		return pgerror.New(pgerror.SerializationFailure, "could not publish the tables: %v", err)
	} else if err != nil {
		return err
	}
	a.completed.Add(1)
	if spread.Undone {
		a.undoneSpreads.Add(1)
	} else if spread.Reason != "" {
		a.spreads.Add(1)
	}
	for _, n := range a.change.notices {
		a.session.Settings.Notify(n)
	}
	return nil
}

// briefly calls step with a time limit. An unavailable partition must not block the clients of the others.
func (a *attempt) briefly(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, blockedCallTimeout+20*a.Executor.RoundTrip(),
		pgerror.New(pgerror.SerializationFailure, "a partition did not respond while the tables were locked"))
	defer cancel()
	if err := step(ctx); err != nil {
		return interrupt.Cause(ctx, err)
	}
	return nil
}
