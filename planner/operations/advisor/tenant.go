package advisor

import (
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// checkTenant fails unless a table can be the root of a tree.
func (s *schema) checkTenant(named *catalog.Table) error {
	t := s.byOID[named.OID]
	unsuitable := pgerror.New(pgerror.ObjectNotInPrerequisiteState, "table %q cannot be the tenant table", named.Name)
	switch {
	case named.View != nil:
		return pgerror.New(pgerror.WrongObjectType, "%q is not a table", named.Name)
	case s.unreadable[named.OID]:
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied for table %s", named.Name).
			WithDetail("Placement advice requires access to all rows and columns of the table, and of the tables that share its placement groups.")
	case t == nil:
		return unsuitable.WithDetail("The table is temporary.")
	case t.Follows() || t.awaitsKey():
		return unsuitable.WithDetail("The table has option %q, so its rows are stored with their parents.", catalog.FollowOption).
			WithHint("Name the table at the top of the followed keys, or reset the option.")
	case t.InSchemaGroup():
		return unsuitable.WithDetail("Its schema is one placement group.")
	case t.Grouped():
		return nil
	case t.key == nil:
		return unsuitable.WithDetail("The table has no primary key.")
	case t.PrimaryKeyIndex() != nil || !t.canGroupBy(t.key):
		return unsuitable.WithDetail("The advice cannot group the rows by their primary key, for example because it is deferrable.").
			WithHint("Set option %q for the table, and ask again.", catalog.GroupOption)
	case !t.changeable():
		return unsuitable.WithDetail("The table has its own placement policy or requirement, and the advice does not change those.").
			WithHint("Set option %q for the table, and ask again.", catalog.GroupOption)
	}
	return nil
}

// adviseFor computes the advice for a tenant table that has passed checkTenant. It needs no samples.
func (r *report) adviseFor(ctx context.Context, tenant *table) (*Advice, error) {
	var transactions []*transaction
	if r.predicts() {
		transactions = r.history.transactions
	}
	s := r.schema
	l, err := newSearch(s, transactions).tenantLayout(ctx, tenant)
	if err != nil {
		return nil, err
	}
	a, tree := r.describe(l), l[tenant.position].tree
	a.Changes = append(a.Changes, s.replaceAwaitedKeys(tree)...)
	if tenant.Grouped() && tenant.Spread.Reason != "" && !tenant.fixed {
		a.Changes = slices.Insert(a.Changes, 0, s.adopt(tenant))
	}
	a.Summary = fmt.Sprintf("These statements keep the rows of each tenant in table %q together.", tenant.Name)
	if len(a.Changes) == 0 {
		a.Summary = fmt.Sprintf("No further table can be placed under table %q as the schema is.", tenant.Name)
	}
	if p := a.Prediction; p != nil {
		a.Summary += fmt.Sprintf(" The share of single-partition transactions is %s, and will be %s.",
			percent(p.Current.All.Share()), percent(p.Predicted.All.Share()))
	} else {
		a.Summary += fmt.Sprintf(" A prediction needs %d sampled transactions, and there are %d.", minSamples, len(r.history.transactions))
	}
	outside := func(t *table) bool {
		return l[t.position].tree != tree && l[t.position].method != replicate && !a.changes(t)
	}
	if left := s.tablesWhere(outside); len(left) > 0 {
		a.Notes = append(a.Notes, "These tables are not under the tenant table, and keep their placement: "+listNames(left)+".")
	}
	if a.Prediction == nil { // otherwise the crossings name those that matter
		a.Notes = append(a.Notes, s.remoteWriteNotes(l, tree)...)
	}
	if a.Prerequisites = s.missingKeys(l, tenant); len(a.Prerequisites) > 0 {
		a.Summary += " After the prerequisites, new advice can place more tables."
		a.Notes = slices.Insert(a.Notes, 0, "The prerequisites add constraints, so they are not among the statements to run. "+
			"If the application never violates them, run the prerequisites first, and ask again.")
	}
	return a, nil
}

// tenantLayout places every table that can join the tenant's tree, and replicates the lookup tables that these use.
// Samples decide only between the ways in which a table can join.
func (s *search) tenantLayout(ctx context.Context, tenant *table) (layout, error) {
	s.tables = s.schema.tables
	l, tree := s.schema.currentLayout(), tenant.current.tree
	if tree == nil {
		tree = s.newTree(l, tenant, tenant.key)
	} else {
		tree.root, tree.columns = tenant, tenant.current.columns
	}
	c := s.grow(l, tree)
	c.placeAll(l)
	used := slices.Clone(c.members)
	for i := 0; i < len(used); i++ {
		for _, t := range used[i].parents() {
			if s.free(l, t) && l[t.position].method != replicate && s.replicable(t) {
				l[t.position], used = choice{method: replicate}, append(used, t)
			}
		}
	}
	l = s.schema.keepAutoTables(l)
	if len(s.transactions) == 0 {
		return l, context.Cause(ctx)
	}
	best := s.evaluate(l)
	for _, t := range c.members {
		for _, option := range c.options[t] {
			if ctx.Err() != nil || s.work >= maxWork || len(c.options[t]) == 1 {
				break
			}
			l := slices.Clone(best.layout)
			if l[t.position] = option; s.valid(l) {
				if tried := s.reevaluate(l, t, best); tried.score > best.score+rewriteCost {
					best = tried
				}
			}
		}
	}
	return best.layout, context.Cause(ctx)
}

// missingKeys returns the statements that would let tables join the tenant's tree through their implied keys.
func (s *schema) missingKeys(l layout, tenant *table) (statements []string) {
	joined := make(map[*table]bool)
	for _, t := range s.tables {
		joined[t] = l[t.position].tree == l[tenant.position].tree
	}
	for _, nullable := range []bool{false, true} {
		for changed := true; changed; {
			changed = false
			for _, t := range s.tables {
				for _, k := range t.implied {
					if !joined[t] && joined[k.parent] && t.changeable() && (nullable || t.Columns[k.column].NotNull) {
						joined[t], changed, statements = true, true, append(statements, t.declare(k, tenant))
					}
				}
			}
		}
	}
	return statements
}

// declare returns the statement that makes an implied key usable. A tenant column needs no foreign key.
func (t *table) declare(k impliedKey, tenant *table) string {
	c := &t.Columns[k.column]
	if k.parent == tenant && !c.NotNull && c.Type == tenant.Columns[tenant.key[0]].Type {
		return t.alter("ALTER COLUMN " + expr.QuoteIdent(c.Name) + " SET NOT NULL")
	}
	return t.alter(fmt.Sprintf("ADD FOREIGN KEY (%s) REFERENCES %s", expr.QuoteIdent(c.Name), k.parent.qualify(k.parent.Name)))
}
