package constraint

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/txn/deferred"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// While a followed key is deferred, rows may lack their parents. Such orphans stay in their placement groups until the key is
// checked. See "Rows without a parent" in ../DESIGN.md.

// DeferOrphans records that a placement group has rows of the following table t whose key has no parent yet. The deferred
// check of the key moves them to their parent. If unchecked is true, PlaceOrphans does so instead, and the parent need not exist.
func (ce *Enforcer) DeferOrphans(ctx context.Context, t *catalog.Table, key scans.ForeignKeyValue, group []datum.Datum, unchecked bool) error {
	id, err := plan.PlacementGroupID(t, group)
	if err != nil {
		return err
	}
	tuple, err := datum.AppendTupleCancelable(ctx, nil, key.Values)
	if err != nil {
		return interrupt.Cause(ctx, err)
	}
	pair := deferred.Key{Values: string(tuple), Lost: key.FromParent, Row: id}
	if unchecked {
		return ce.deferCheck(ctx, t, t.OID, pair)
	}
	// The session may have another tenant when the key is checked.
	tenant, err := ce.Plan.TenantKey(ce.Catalog(), t, &ce.Env)
	if err == nil && !tenant.IsNull() {
		pair.Entry, err = plan.PlacementGroupID(t, []datum.Datum{tenant})
	}
	if err != nil {
		return err
	}
	return ce.deferCheck(ctx, t, t.Placement.Follow, pair)
}

// findOrphans returns the indexes of the keys of s that have no parent, as shown by the result of ParentGroups, and may have rows.
// A search confirms that, unless the current statement has assigned the keys.
func (g *regrouper) findOrphans(ctx context.Context, s strayRows, wanted [][]datum.Datum) (orphans []int, _ error) {
	err := s.eachSource(ctx, func(i int) bool { return wanted[i] == nil }, func(at []int) error {
		if s.keys[0].FromParent || g.checked {
			where, err := s.condition(ctx, g.ce.Catalog().TableByOID(s.table.FollowedKey().Parent), at)
			if err != nil {
				return err
			}
			if found, err := g.ce.findsRowWhere(ctx, s.table, where); err != nil || !found {
				return err
			}
		}
		orphans = append(orphans, at...)
		return nil
	})
	return orphans, err
}

func (ce *Enforcer) findsRowWhere(ctx context.Context, t *catalog.Table, where expr.Expr) (bool, error) {
	search, err := searchFor(ctx, t, where)
	if err != nil {
		return false, err
	}
	return ce.findsRow(ctx, search, nil)
}

// rejectOrphanDuplicates fails if a changed row has taken a key of x that a row in another placement group has too. The entries of
// the two rows would not collide before the followed key is checked, whereas PostgreSQL reports the duplicate at once.
func (ce *Enforcer) rejectOrphanDuplicates(ctx context.Context, t *catalog.Table, x *catalog.Index, changes []RowChange) error {
	if !t.PlacedByParent(x) || x.Building || !ce.Tx.HasOrphans() || !ce.Tx.Deferred.Pending(t.Placement.Follow) && !ce.Tx.Deferred.Pending(t.OID) {
		return nil
	}
	n, err := globalindex.New(t, t.BareIndex(x))
	if err != nil {
		return err
	}
	taken := make(map[object.ID][]datum.Datum)
	for _, c := range changes {
		old, _, err := ce.IndexEntry(ctx, n, c.Old)
		if err != nil {
			return err
		}
		id, values, err := ce.IndexEntry(ctx, n, c.New)
		if err != nil {
			return err
		}
		if id != "" && id != old {
			taken[id] = values
		}
	}
	seen := make(map[object.ID]bool)
	return ce.scanner.SearchEntries(ctx, n, taken, func(id object.ID, values []datum.Datum) error {
		if seen[id] {
			return n.Duplicate(values, ce.Env.Format)
		}
		seen[id] = true
		return nil
	})
}

// unlockMissingParents releases the new locks on those of the wanted parents that do not exist, so that another transaction
// can insert them.
func (ce *Enforcer) unlockMissingParents(ctx context.Context, since int, wanted []object.ID, parents map[object.ID][]datum.Datum) error {
	missing, err := locking.IDSet(ctx, slices.DeleteFunc(wanted, func(id object.ID) bool { return parents[id] != nil }))
	if err != nil || len(missing) == 0 {
		return err
	}
	return ce.Tx.Locks.UnlockExcept(ctx, since, func(id object.ID) bool { return !missing[id] })
}

// regroupOrphans moves the rows that DeferOrphans has recorded in keys. kind has their table and flags, and no keys. The result is
// true if they are unchecked, and some remain without a parent.
func (ce *Enforcer) regroupOrphans(ctx context.Context, kind strayRows, keys []deferred.Key) (remain bool, err error) {
	t, assigned, lost := kind.table, kind, kind
	for _, key := range keys {
		if key.Row == "" || key.Row.Table() != t.Placement.Group.ID { // a table rewrite has placed all rows since
			continue
		}
		group, err := datum.DecodeKey([]byte(key.Row.Key()), t.KeyTypes()[:t.Placement.Group.Columns])
		if err != nil {
			return false, err
		}
		values, err := decodeKey(ctx, t.FollowedKey(), key)
		if err != nil {
			return false, err
		}
		tenant, err := decodeGroup(t, key.Entry)
		if err != nil {
			return false, err
		}
		s := &assigned
		if key.Lost {
			s = &lost
		}
		s.keys, s.groups = append(s.keys, scans.ForeignKeyValue{Values: values, FromParent: key.Lost}), append(s.groups, group)
		s.tenants = append(s.tenants, tenant)
	}
	strays := slices.DeleteFunc([]strayRows{assigned, lost}, func(s strayRows) bool { return len(s.keys) == 0 })
	if len(strays) == 0 {
		return false, nil
	}
	err = ce.Tx.WithSavepoint(func() error { // a repeated check would not find the descendants of rows that have moved
		g := regrouper{ce: ce, checked: true}
		defer func() { g.writes.Clear() }()
		for _, s := range strays {
			orphans, err := g.regroup(ctx, s)
			if err != nil {
				return ce.NoteError(t, err)
			}
			remain = remain || orphans != nil
		}
		return g.run(ctx)
	})
	return remain, err
}
