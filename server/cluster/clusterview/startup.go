package clusterview

import (
	"context"
	"errors"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
)

// AwaitCatalog waits until this node has a catalog and all partitions are initialized. In a new cluster, the first node
// to reach the oracle supplies the partition layout. saved is the result of LoadSavedCatalog.
func (v *View) AwaitCatalog(ctx context.Context, saved *catalog.Snapshot) error {
	if v.startWithoutMajority(ctx, saved) {
		return nil
	}
	record, layout := v.cfg.Formation.InitialCluster()
	initialised := make(chan error, 1)
	go func() {
		initialised <- v.retryDuringStartup(ctx, "waiting for the oracle and the partitions", func(ctx context.Context) error {
			return v.Oracle.Initialise(ctx, layout, *record)
		})
	}()
	err := v.retryDuringStartup(ctx, "waiting for the oracle's leader", func(ctx context.Context) error {
		if err := v.Cache.RefreshPlaces(ctx); err != nil {
			return err
		}
		if len(v.Cache.Catalog().Partitions) == 0 {
			return errNotInitialised
		}
		return nil
	})
	if err := errors.Join(err, <-initialised); err != nil {
		return err
	}
	// Let the first clients see the outcome of an interrupted schema change. The wait is limited, because the partition
	// with the commit decision may have no majority.
	v.cfg.Startup.SetStartupStatus("waiting for the outcome of a schema change")
	bounded, cancel := context.WithTimeout(ctx, schemaOutcomeWait)
	defer cancel()
	_ = v.Cache.Refresh(bounded)
	v.cfg.Startup.SetStartupStatus("")
	return ctx.Err()
}

// startWithoutMajority waits for the oracle's leader for half of timing.leader-wait. If there is none, it uses the
// catalog in this node's replica or the saved one, so that operators can log in and read the status views, and returns
// true. It returns false if startup should continue normally.
func (v *View) startWithoutMajority(ctx context.Context, saved *catalog.Snapshot) bool {
	newest := func() *catalog.Snapshot {
		if local := v.Oracle.Local(); local != nil && local.LocalCatalog().Version > saved.Version {
			return local.LocalCatalog()
		}
		return saved
	}
	if len(v.cfg.Peers.Members.Names()) == 1 || len(newest().Partitions) == 0 {
		return false
	}
	v.cfg.Startup.SetStartupStatus("waiting for the oracle's leader")
	waiting, cancel := context.WithTimeout(ctx, v.cfg.LeaderWait/2)
	defer cancel()
	if v.Cache.RefreshPlaces(waiting) == nil || ctx.Err() != nil || v.FollowsOracle() {
		return false
	}
	v.cfg.Logger.Warn("this node cannot reach a majority; it accepts connections, but can answer only the status views until other nodes are back")
	v.Cache.Seed(newest())
	return true
}

// schemaOutcomeWait is longer than the oracle takes to notice and resolve an orphaned catalog transaction.
const schemaOutcomeWait = 15 * time.Second

// errNotInitialised is returned while the oracle has no partition layout.
var errNotInitialised = errors.New("the oracle is not initialized yet")

// retryDuringStartup calls f until it succeeds or ctx ends, and periodically logs why it is still waiting.
func (v *View) retryDuringStartup(ctx context.Context, what string, f func(context.Context) error) error {
	const attempt, pause, logs = 5 * time.Second, 20 * time.Millisecond, 5 * time.Second
	logged := time.Now()
	for {
		attemptCtx, cancel := context.WithTimeout(ctx, attempt)
		err := f(attemptCtx)
		cancel()
		if err == nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		v.cfg.Startup.SetStartupStatus(what)
		if time.Since(logged) > logs {
			v.cfg.Logger.Info(what, "reason", err)
			logged = time.Now()
			v.cfg.Formation.Reintroduce(ctx) // peers reject a node that they no longer list, and do not visit it
		}
		if !backoff.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}
