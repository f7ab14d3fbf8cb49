package scans

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// SolePartition returns the partition that probably has all rows of a statement that has not started yet, or 0. If the rows
// are in a placement group, it also returns an ID in that group. It reads no row.
func (sc *Scanner) SolePartition(ctx context.Context) (object.PartitionID, object.ID) {
	var buf [8]*catalog.Table
	tables := slices.DeleteFunc(append(buf[:0], sc.Plan.Tables...), func(t *catalog.Table) bool {
		return t.IsView() || t.Placement.Replicated || t.Division != nil && len(sc.Plan.Tables) > 1
	})
	if len(tables) == 0 {
		return cmp.Or(sc.Tx.UsedPartition(), sc.Locality().Partition(ctx, sc.svc.router)), ""
	}
	if parts := sc.Catalog().PartitionsOf(tables...); len(parts) == 1 {
		return parts[0], ""
	}
	if slices.ContainsFunc(tables, func(t *catalog.Table) bool { return !t.Grouped() || t.Placement.Group != tables[0].Placement.Group }) {
		return 0, ""
	}
	t, id := sc.guessGroup(ctx)
	if id == "" {
		return 0, ""
	}
	p, _ := sc.svc.router.LocatePlacementGroup(ctx, t, id)
	return p, id
}

// guessGroup returns an object in the placement group that the statement probably uses, or "" if there is no guess.
func (sc *Scanner) guessGroup(ctx context.Context) (*catalog.Table, object.ID) {
	defer sc.beginPeeking()()
	if n, ok := sc.Plan.ExecutedPlan().Root.(*plan.Insert); ok && n.Source == nil && n.Table.Grouped() {
		return sc.guessGroupOfRow(ctx, n.Table, n.Rows[0])
	}
	for _, a := range sc.Plan.Accesses() {
		if a.Table.Division != nil {
			continue
		}
		if t, id, err := sc.guessFirstObject(ctx, a); err == nil && id != "" {
			return t, id
		}
	}
	return nil, ""
}

// beginPeeking prepares the environment for peek, until end is called.
func (sc *Scanner) beginPeeking() (end func()) {
	subquery := sc.Env.Subquery
	sc.Env.Subquery = nil
	return func() { sc.Env.Subquery = subquery }
}

// peek evaluates an expression before its statement starts. It returns NULL if that fails or could have an effect.
func (sc *Scanner) peek(x expr.Expr) datum.Datum {
	if x == nil || expr.VolatilityOf(x) == expr.Volatile || expr.HasVolatileSessionCall(x) {
		return datum.Null
	}
	v, err := x.Eval(&sc.Env)
	if err != nil {
		return datum.Null
	}
	return v
}

// guessGroupOfRow is guessGroup for a row of INSERT ... VALUES.
func (sc *Scanner) guessGroupOfRow(ctx context.Context, t *catalog.Table, row []expr.Expr) (*catalog.Table, object.ID) {
	columns := t.PrimaryKey[:t.Placement.Group.Columns]
	followed := slices.IndexFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return k.OID == t.Placement.Follow })
	if followed >= 0 {
		columns = t.ForeignKeys[followed].Columns
	}
	values := make([]datum.Datum, len(columns))
	for i, c := range columns {
		if values[i] = sc.peek(row[c]); values[i].IsNull() {
			return nil, ""
		}
	}
	if followed >= 0 {
		return sc.guessParent(ctx, t, &t.ForeignKeys[followed], values)
	}
	group, err := plan.PlacementGroupID(t, values)
	if err != nil {
		return nil, ""
	}
	return t, object.NewID(t.ID, []byte(group.Key()))
}

func (sc *Scanner) guessParent(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, values []datum.Datum) (*catalog.Table, object.ID) {
	p, err := sc.NewParentKeyResolver(t, k)
	if err != nil || p == nil || p.Table.Division != nil {
		return nil, ""
	}
	key, err := p.ID(ForeignKeyValue{Values: values})
	if err != nil {
		return nil, ""
	}
	p, keys, err := sc.placingAncestors(p, []object.ID{key})
	if err != nil || p == nil {
		return nil, ""
	}
	switch key = keys[0]; {
	case key == "":
	case p.keyContainsGroup():
		return p.LookupTable, key
	case plan.UsesGroupHints(p.Table, p.Index):
		rows, _ := idLookup{sc, p.Table, p.Index}.guess(ctx, []object.ID{key}) // no guess after an error
		return p.Table, rows[key]
	}
	return nil, ""
}
