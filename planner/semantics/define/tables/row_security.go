package tables

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// setRowSecurity handles ENABLE, DISABLE, FORCE and NO FORCE ROW LEVEL SECURITY.
func (a *Alterer) setRowSecurity(x *ast.SetRowSecurity) {
	which := &a.Table.Security.Enabled
	if x.Force {
		which = &a.Table.Security.Forced
	}
	a.Changed = a.Changed || *which != x.On
	*which = x.On
}

// EachPolicyCondition calls fn for each USING and WITH CHECK condition of the table's row security policies. fn may
// replace the condition.
func (a *Alterer) EachPolicyCondition(fn func(p *catalog.RowSecurityPolicy, c **catalog.StoredExpr) error) error {
	for i := range a.Table.Security.Policies {
		p := &a.Table.Security.Policies[i]
		for _, c := range []**catalog.StoredExpr{&p.Using, &p.Check} {
			if *c == nil {
				continue
			}
			if err := fn(p, c); err != nil {
				return err
			}
		}
	}
	return nil
}

// SetPolicyDependencies records in p the objects that its conditions use.
func SetPolicyDependencies(b *core.Binder, p *catalog.RowSecurityPolicy) {
	uses := depend.UsedByPolicy(b, p)
	for _, n := range p.Names() {
		uses = append(uses, depend.Use{OID: n.Table})
	}
	p.Dependencies = depend.DependencyOIDs(b, uses)
}
