package dml

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/deferred"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

var errOrphansRemain = errors.New("dml: rows of a following table have no parent")

// PlaceOrphans implements deferred.Checker. It changes no descriptor if all rows have found their parents.
func (c *checker) PlaceOrphans(ctx context.Context, t *catalog.Table, keys *deferred.Keys) error {
	if err := c.placeOrphans(ctx, t.OID, keys, false); !errors.Is(err, errOrphansRemain) {
		return err
	}
	if err := c.tx.Schema.MarkOrphans(ctx, t); err != nil {
		return err
	}
	return c.placeOrphans(ctx, t.OID, keys, true)
}

func (c *checker) placeOrphans(ctx context.Context, table object.OID, keys *deferred.Keys, gather bool) error {
	t, err := c.followingTable(table)
	if err != nil {
		return err
	}
	return c.eachBatch(ctx, t, t.FollowedKey(), keys, func(ce *constraint.Enforcer, some []deferred.Key) error {
		return rejectRemaining(ce.PlaceOrphans(ctx, t, some, gather))
	})
}

func (c *checker) followingTable(table object.OID) (*catalog.Table, error) {
	if t := c.tx.Catalog().TableByOID(table); t != nil && t.Follows() {
		return t, nil
	}
	return nil, routing.ErrReplan
}

func rejectRemaining(remain bool, err error) error {
	if remain && err == nil {
		return errOrphansRemain
	}
	return err
}

// UnmarkOrphans clears catalog.ForeignKey.Orphans of a following table if it no longer has any. It then blocks the table's writers
// briefly, and waits for them for at most settings.LockTimeout.
func (svc *Service) UnmarkOrphans(ctx context.Context, t *catalog.Table, settings *stmt.Settings) error {
	tx := svc.deps.Txns.Begin(txn.Options{Isolation: txn.ReadCommitted, Memory: settings.Memory, Database: settings.Database, LosesDeadlocks: true})
	defer tx.Rollback()
	c := &checker{svc: svc, tx: tx, settings: *settings}
	search := func() error {
		now, err := c.followingTable(t.OID)
		if err != nil {
			return err
		}
		return c.run(ctx, []*catalog.Table{now}, func(ce *constraint.Enforcer) error { return rejectRemaining(ce.MayHaveOrphans(ctx, now)) })
	}
	for _, step := range []func() error{
		func() error { return tx.BeginStatement(ctx, &plan.Plan{}, settings.LockTimeout) },
		search,
		func() error { return tx.Schema.UnmarkOrphans(ctx, t) },
		search,
	} {
		if err := step(); errors.Is(err, errOrphansRemain) {
			return nil
		} else if err != nil {
			return err
		}
	}
	return tx.Commit(ctx)
}
