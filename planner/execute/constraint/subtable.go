package constraint

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// lockRoutedParents is lockParents for a divided parent table. A key without a subtable is looked up in the divided table itself,
// so that a partition rejects the statement if the node has missed a new subtable.
func (ce *Enforcer) lockRoutedParents(ctx context.Context, t *catalog.Table, p *scans.ParentKeyResolver, n int, key func(int) scans.ForeignKeyValue) (orphans []int, err error) {
	tree, err := subtable.NewTree(ce.Catalog(), p.Table)
	if err != nil {
		return nil, err
	}
	defer func(outer []datum.Datum) { ce.Env.Row = outer }(ce.Env.Row)
	routed := make(map[*catalog.Table][]int)
	for i := range n {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		v, in := key(i), tree.Table
		if v.Values == nil {
			continue
		}
		if ce.Env.Row, err = p.Row(v); ce.Env.Row != nil {
			in, _, err = tree.Route(&ce.Env)
		}
		if err != nil {
			return nil, err
		}
		routed[in] = append(routed[in], i)
	}
	for _, in := range slices.SortedFunc(maps.Keys(routed), func(a, b *catalog.Table) int { return cmp.Compare(a.OID, b.OID) }) {
		if err := ce.Tx.Tables().UseRelatedTable(ctx, in, lockmode.RowShare); err != nil {
			return nil, err
		}
		resolver, err := scans.ResolverOfKey(t, subtable.KeyTo(p.Key, p.Table, in), in, &ce.Env)
		if err != nil {
			return nil, err
		}
		missing, err := ce.lockStoredParents(ctx, t, resolver, len(routed[in]), func(i int) scans.ForeignKeyValue { return key(routed[in][i]) })
		if err != nil {
			return nil, err
		}
		orphans = append(orphans, subtable.Renumber(missing, routed[in])...)
	}
	slices.Sort(orphans)
	return orphans, nil
}

// declaringTable returns the table on which a user has declared the foreign key of t with the given name.
func declaringTable(snap *catalog.Snapshot, t *catalog.Table, key string) (_ *catalog.Table, name string) {
	for _, above := range snap.Lineage(t)[1:] {
		source := subtable.Source(subtable.MatchForeignKeys(above, t), key)
		if source == "" {
			break
		}
		t, key = above, source
	}
	return t, key
}
