package advisor

import (
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// replaceSpreading returns the advice for in.Tenant if automatic spreading has put some of its tables into other placement groups.
// The changes first dissolve those. It returns nil if there are no such tables.
func (s *schema) replaceSpreading(ctx context.Context, in Input) (*Advice, error) {
	if in.Tenant == nil || s.byOID[in.Tenant.OID] == nil {
		return nil, nil
	}
	in.Samples = nil // the model cannot replay them against descriptors that do not exist
	for replaced := s.replaceableTables(s.byOID[in.Tenant.OID]); len(replaced) > 0; {
		in.unplaced = make(map[object.OID]bool)
		for _, t := range replaced {
			in.unplaced[t.OID] = true
		}
		a, err := newSchema(&in).advise(ctx, &in)
		if err != nil {
			return nil, err
		}
		needed := make(map[*tree]bool)
		for _, c := range a.Changes {
			if c.Kind == Group || c.Kind == Follow {
				needed[s.byOID[c.Table.OID].current.tree] = true
			}
		}
		if replaced = slices.DeleteFunc(replaced, func(t *table) bool { return !needed[t.current.tree] }); len(replaced) == len(in.unplaced) {
			a.Summary = fmt.Sprintf("These statements keep the rows of each tenant in table %q together. "+
				"They replace the placement that the server has chosen for these tables: %s.", in.Tenant.Name, listNames(replaced))
			a.Changes = append(s.changesToHash(replaced), a.Changes...)
			return a, nil
		}
	}
	return nil, nil
}

// replaceableTables returns the tables of the trees in which the server has placed every table. It omits the tree that already has one
// placement group for each tenant.
func (s *schema) replaceableTables(tenant *table) []*table {
	stays := map[*tree]bool{nil: true}
	if tenant.Grouped() && slices.Equal(tenant.current.columns, tenant.key) {
		stays[tenant.current.tree] = true
	}
	for _, t := range s.tables {
		if t.Spread.Reason == "" || t.fixed || !t.hasDefaultPolicy() || t.Rules.Restricts() {
			stays[t.current.tree] = true
		}
	}
	return s.tablesWhere(func(t *table) bool { return !stays[t.current.tree] })
}

// changesToHash returns the statements that take tables out of their placement groups. The tables that the further advice leaves
// alone thus stay spread, because they may be too large for one partition.
func (s *schema) changesToHash(tables []*table) (changes []Change) {
	s.sortFollowersFirst(tables)
	for _, t := range tables {
		changes = append(changes, Change{
			Kind: Hash, Table: t.Table, Statement: t.alter("RESET ('" + t.groupingOption() + "')"),
			Reason: fmt.Sprintf("Table %q leaves the placement groups that the server has chosen.", t.Name),
		})
	}
	return changes
}

// adopt returns the statement that makes the server's placement of a tenant table the user's choice.
func (s *schema) adopt(tenant *table) Change {
	c := alterTable(s, tenant, &tenant.current)
	c.RewriteBytes = 0
	c.Reason = fmt.Sprintf("Table %q keeps its placement groups, but the server will no longer undo them, and dumps will name them.", tenant.Name)
	return c
}

// withoutGroups returns the descriptor that t has after changesToHash, as far as the advice depends on it.
func withoutGroups(t *catalog.Table) *catalog.Table {
	plain := *t
	plain.PrimaryKey = t.OrderColumns()
	plain.Indexes = slices.DeleteFunc(slices.Clone(t.Indexes), func(x catalog.Index) bool { return x.Primary })
	plain.Placement = catalog.Placement{Policy: catalog.HashPolicy, Static: true}
	return &plain
}
