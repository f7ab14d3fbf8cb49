package server

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/ssmr/ssmr/server/durability/datadir"
)

// failureGrace limits the shutdown of a node that has failed.
const failureGrace = time.Second

// Run starts a node, calls ready when it serves clients, and shuts it down when it fails or stop is closed. Sessions get
// timing.drain to finish, or until ctx ends. Run returns nil after stop and after a decommission. If the error matches
// datadir.ErrRestart, the caller should run the node again.
func Run(ctx context.Context, cfg Config, stop <-chan struct{}, ready func(*Node)) error {
	log := cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	running, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-stop:
			cancel()
		case <-running.Done():
		}
	}()
	// A node that has started keeps using the context of Start, so stop must cancel that only until then.
	starting, abortStart := context.WithCancel(ctx)
	defer abortStart()
	detach := context.AfterFunc(running, abortStart)
	node, err := Start(starting, cfg)
	detach()
	if err != nil {
		if running.Err() != nil {
			return nil
		}
		return err
	}
	ready(node)

	grace := cfg.Timing.Drain
	select {
	case <-running.Done():
		log.Info("stopping", "grace", grace.String())
	case err = <-node.Failed():
		grace = failureGrace
	}
	draining, endDrain := context.WithTimeout(ctx, grace)
	defer endDrain()
	if err := node.Shutdown(draining); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		log.Warn("stopping the node failed", "error", err)
	}
	log.Info("stopped")

	switch {
	case errors.Is(err, datadir.ErrRemoved):
		log.Info("decommission is complete; this node has been removed from the cluster, and its data directory can be deleted")
		return nil
	case errors.Is(err, datadir.ErrRestart) && running.Err() != nil:
		return nil // stop was closed during the shutdown
	}
	return err
}
