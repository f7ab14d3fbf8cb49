package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plan"
)

// maxParentKeys limits the parents whose placement groups a scan looks up. With more, it asks all partitions.
const maxParentKeys = 1024

// childrenOf resolves an access that fixes the followed foreign key (plan.Access.ParentKeys). If the parents are in one
// placement group, it returns the follower's key range in that group. Otherwise it returns the whole table.
func (sc *scanner) childrenOf(ctx context.Context, a *plan.Access) (plan.ResolvedKeys, error) {
	group, err := sc.groupOfParents(ctx, a)
	if err != nil {
		return plan.ResolvedKeys{}, err
	}
	if group == "" {
		return a.Resolve(&sc.e.env)
	}
	return plan.ResolvedKeys{Spans: []command.Span{command.GroupSpan(a.Table.ID, group)}, Home: true}, nil
}

// groupOfParents returns the directory ID of the placement group that holds all parents of an access, or "" if there
// is none or it cannot be determined cheaply.
func (sc *scanner) groupOfParents(ctx context.Context, a *plan.Access) (object.ID, error) {
	p, keys := sc.parentKeys(a)
	if len(keys) == 0 {
		return "", nil
	}
	if p.keyContainsGroup() {
		return commonGroup(p.lookupTable, keys), nil
	}
	l := idLookup{sc.e, p.table, p.index}
	if !plan.UsesGroupHints(l.table, l.index) {
		return "", nil
	}
	var rows rowsByKey
	var err error
	switch read := sc.consistentReader(l.table); {
	case sc.snapshot != nil && !sc.snapshot.perStatement: // the parent table may have been altered since the snapshot
	case read != nil:
		if rows, err = l.guess(ctx, keys); err != nil || len(keys) > 1 && commonGroup(l.table, rows.ids()) == "" {
			return "", err
		}
		rows, err = l.find(ctx, keys, read)
	case sc.attempt.access == a && len(keys) == 1:
		rows, err = sc.attempt.guess(ctx, l, keys)
		sc.attempt.expected = len(rows) // one child proves that its parent is in the group
	}
	if err != nil || len(rows) < len(keys) {
		return "", err
	}
	return commonGroup(l.table, rows.ids()), nil
}

// parentKeys returns the IDs of the objects through which the followed foreign key finds the parents of an access. It
// returns none if the lookup should not be tried. It ignores errors, because the filter has the same expressions.
func (sc *scanner) parentKeys(a *plan.Access) (*parentKeyResolver, []object.ID) {
	e := sc.e
	if e.tx != nil && (e.tx.ChangesSchema() || !e.tx.bulkLoads.none()) {
		return nil, nil
	}
	named, err := a.ParentKeys.Resolve(&e.env)
	if err != nil || len(named.IDs) > maxParentKeys {
		return nil, nil
	}
	p, err := e.constraints.newParentKeyResolver(a.Table, a.Table.FollowedKey())
	if p == nil || err != nil || p.table.Placement.Group != a.Table.Placement.Group || p.table.Fenced {
		return nil, nil
	}
	keys, types := make([]object.ID, len(named.IDs)), a.ParentKeys.Table.KeyTypes()
	for i, from := range types { // with different types, equal values may reference different parents
		if to := p.table.Columns[p.key.ParentColumns[i]].Type; from.OID != to.OID && !(from.IsInteger() && to.IsInteger()) {
			return nil, nil
		}
	}
	for i, id := range named.IDs {
		values, err := datum.DecodeKey([]byte(id.Key()), types)
		if err == nil {
			keys[i], err = p.id(foreignKeyValue{values: values})
		}
		if err != nil || keys[i] == "" {
			return nil, nil
		}
	}
	slices.Sort(keys)
	return p, slices.Compact(keys)
}

// onlyDeletes reports whether the statement has so far only deleted rows and set foreign keys to NULL. The children of a
// deleted row are then still in its placement group. After other changes, they may be waiting to be regrouped.
func (ce *constraintEnforcer) onlyDeletes() bool {
	m, ok := ce.e.plan.ExecutedPlan().Root.(*plan.Modify)
	return ok && m.Kind == command.Delete && !ce.e.plan.HasModifyingCTE() && !ce.reassigned
}

// inGroupOf restricts a condition on the rows of t to the placement group with the given values.
func inGroupOf(where expr.Expr, t *catalog.Table, group []datum.Datum) (expr.Expr, error) {
	terms := []expr.Expr{where}
	for i, v := range group {
		c := &t.Columns[t.PrimaryKey[i]]
		same, err := expr.NewOperator("=", expr.NewColumn(t.PrimaryKey[i], c.Type, c.Name), expr.NewConst(v, c.Type))
		if err != nil {
			return nil, err
		}
		terms = append(terms, same)
	}
	return expr.NewAnd(terms...)
}

// keyContainsGroup reports whether the referenced key includes the parent's placement group columns.
func (p *parentKeyResolver) keyContainsGroup() bool { return p.index == nil || p.index.InGroup }

// commonGroup returns the directory ID of the placement group that all objects belong to, or "" if there is none.
func commonGroup(t *catalog.Table, ids []object.ID) object.ID {
	if len(ids) == 0 {
		return ""
	}
	group := t.DirectoryID(ids[0])
	if slices.ContainsFunc(ids[1:], func(id object.ID) bool { return t.DirectoryID(id) != group }) {
		return ""
	}
	return group
}
