package scans

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
)

// FollowedKeyResolver returns the resolver for the followed key of t. The error is routing.ErrReplan if the catalog is newer than t.
func (sc *Scanner) FollowedKeyResolver(t *catalog.Table) (*ParentKeyResolver, error) {
	p, err := sc.NewParentKeyResolver(t, t.FollowedKey())
	if err == nil && (p == nil || p.Table.Placement.Group.ID != t.Placement.Group.ID) {
		return nil, routing.ErrReplan
	}
	return p, err
}

// Groups returns the values of the placement group columns for n values of the key, or nil for a value without a parent. read
// must return its objects as LockParentObjects does.
func (p *ParentKeyResolver) Groups(ctx context.Context, n int, key func(int) ForeignKeyValue,
	read func([]object.ID) (map[object.ID][]datum.Datum, error)) (_ [][]datum.Datum, err error) {
	ids, wanted := make([]object.ID, n), make([]object.ID, 0, n)
	for i := range n {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		if value := key(i); value.Values != nil {
			if ids[i], err = p.ID(value); err != nil {
				return nil, err
			}
		}
		if ids[i] != "" {
			wanted = append(wanted, ids[i])
		}
	}
	parents, err := read(wanted)
	if err != nil {
		return nil, err
	}
	groups := make([][]datum.Datum, n)
	for i, id := range ids {
		if values := parents[id]; values != nil {
			groups[i] = p.GroupOf(values)
		}
	}
	return groups, nil
}

// ReadParentGroups calls Groups for the followed key of t, and takes no locks. It reads the given snapshot. If that is nil, it
// reads the latest state in the statement's transaction, and no other transaction may write the parent table.
func (sc *Scanner) ReadParentGroups(ctx context.Context, t *catalog.Table, from *snapshots.Snapshot, keys []ForeignKeyValue) ([][]datum.Datum, error) {
	sub := sc.Step(ctx, stmt.Ordinary)
	defer sub.Close()
	p, err := sub.FollowedKeyResolver(t)
	if err != nil {
		return nil, err
	}
	return p.Groups(ctx, len(keys), func(i int) ForeignKeyValue { return keys[i] }, func(ids []object.ID) (map[object.ID][]datum.Datum, error) {
		if slices.Sort(ids); from == nil || len(ids) == 0 {
			return sub.ReadHeldParents(ctx, p, ids)
		}
		sub.Tx, sub.Snapshot = nil, from
		return sub.ReadParents(ctx, p, slices.Compact(ids), sub.ReadInSnapshot)
	})
}
