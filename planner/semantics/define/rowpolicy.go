package define

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/deparse"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// maxRowPolicies is the maximum number of row security policies per table.
const maxRowPolicies = 1000

// alterRowSecurity binds a statement about a row security policy as a change to the table's descriptor.
func (b *binder) alterRowSecurity(ctx context.Context, tag string, name ast.TableName, ifExists bool, change func(a *tableAlterer) error) (*plan.Plan, error) {
	out := &plan.AlterTable{}
	p := &plan.Plan{Tag: tag, Root: out}
	base, err := b.Names.LookupAlterable(name)
	if err != nil {
		if ifExists && isMissingRelation(err) {
			out.NoOp = true
			out.Notices = append(out.Notices, skipNotice("relation %q does not exist", name.Name))
			return p, nil
		}
		return nil, bind.WithoutPosition(err)
	}
	if base.View != nil {
		return nil, bind.NotTableError(base.Name)
	}
	b.Privileges.RequireOwnership(base.OID, catalog.TableClass)
	a := &tableAlterer{tableBuilder: tableBuilder{binder: b, table: cloneTable(base), hasPrimaryKey: true}, base: base, plan: out}
	if err := change(a); err != nil {
		return nil, err
	}
	return p, a.finishWithSubtables(ctx, recursion{})
}

var rowCommands = map[string]catalog.RowSecurityCommand{
	"all": catalog.EveryCommand, "select": catalog.SelectRows, "insert": catalog.InsertRows, "update": catalog.UpdateRows, "delete": catalog.DeleteRows,
}

// createRowPolicy binds CREATE POLICY ... ON a table.
func (b *binder) createRowPolicy(ctx context.Context, s *ast.CreateRowSecurityPolicy) (*plan.Plan, error) {
	p := catalog.RowSecurityPolicy{Name: s.Name.Name, Command: rowCommands[s.Command], Restrictive: s.Restrictive}
	switch {
	case s.Check != nil && (p.Command == catalog.SelectRows || p.Command == catalog.DeleteRows):
		return nil, pgerror.New(pgerror.SyntaxError, "WITH CHECK cannot be applied to SELECT or DELETE")
	case s.Using != nil && p.Command == catalog.InsertRows:
		return nil, pgerror.New(pgerror.SyntaxError, "only WITH CHECK expression allowed for INSERT")
	}
	return b.alterRowSecurity(ctx, "CREATE POLICY", s.Table, false, func(a *tableAlterer) error {
		if err := a.bindPolicyClauses(&p, s.Roles, s.Using, s.Check); err != nil {
			return b.Privileges.ErrorOr(err)
		}
		if p.Roles == nil {
			p.Roles = []object.RoleID{privilege.Public}
		}
		return b.Privileges.ErrorOr(a.addPolicy(p))
	})
}

// addPolicy inserts a row security policy, keeping the list sorted by name.
func (a *tableAlterer) addPolicy(p catalog.RowSecurityPolicy) error {
	security := &a.table.Security
	at, found := security.Policy(p.Name)
	switch {
	case found:
		return policyExists(p.Name, a.table)
	case len(security.Policies) >= maxRowPolicies:
		return pgerror.New(pgerror.ProgramLimitExceeded, "tables can have at most %d policies", maxRowPolicies)
	}
	security.Policies = slices.Insert(security.Policies, at, p)
	a.changed = true
	return nil
}

// extractPolicy removes the named row security policy from the table and returns it.
func (a *tableAlterer) extractPolicy(name ast.Ident) (catalog.RowSecurityPolicy, error) {
	security := &a.table.Security
	at, found := security.Policy(name.Name)
	if !found {
		return catalog.RowSecurityPolicy{}, pgerror.New(pgerror.UndefinedObject, "policy \"%s\" for table \"%s\" does not exist", name.Name, a.table.Name)
	}
	p := security.Policies[at]
	security.Policies = slices.Delete(security.Policies, at, at+1)
	a.changed = true
	return p, nil
}

// bindPolicyClauses binds those of the TO, USING and WITH CHECK clauses that are present, and stores them in p.
func (a *tableAlterer) bindPolicyClauses(p *catalog.RowSecurityPolicy, roles []ast.RoleName, using, check *ast.Condition) (err error) {
	if len(roles) > 0 {
		if p.Roles, err = a.binder.grantees(roles); err != nil {
			return err
		}
		if slices.Contains(p.Roles, privilege.Public) && len(p.Roles) > 1 {
			p.Roles = []object.RoleID{privilege.Public}
			a.plan.Notices = append(a.plan.Notices, plan.Notice{Code: pgerror.InvalidParameterValue, Message: "ignoring specified roles other than PUBLIC",
				Hint: "All roles are members of the PUBLIC role."})
		}
	}
	if using != nil {
		if p.Using, err = a.policyCondition(using); err != nil {
			return err
		}
	}
	if check != nil {
		if p.Check, err = a.policyCondition(check); err != nil {
			return err
		}
	}
	a.binder.setPolicyDependencies(p)
	return nil
}

// policyCondition binds a condition of a policy, and returns the form to store.
func (a *tableAlterer) policyCondition(c *ast.Condition) (*catalog.StoredExpr, error) {
	encoded, m, err := a.binder.RowSecurityCondition(a.table, c.Expr)
	if err != nil {
		return nil, err
	}
	if m == nil {
		return &catalog.StoredExpr{Text: strings.TrimSpace(c.Text), Expr: encoded}, nil
	}
	stored, err := deparse.Store(m, catalog.StoredText{Table: a.table}, a.binder.Binder)
	if err != nil {
		return nil, err
	}
	return catalog.ConditionOf(stored), nil
}

func (b *binder) setPolicyDependencies(p *catalog.RowSecurityPolicy) {
	uses := b.usedByPolicy(p)
	for _, n := range p.Names() {
		uses = append(uses, objectUse{oid: n.Table})
	}
	p.Dependencies = b.dependencyOIDs(uses)
}

// alterRowPolicy binds ALTER POLICY ... ON a table.
func (b *binder) alterRowPolicy(ctx context.Context, s *ast.AlterRowSecurityPolicy) (*plan.Plan, error) {
	return b.alterRowSecurity(ctx, "ALTER POLICY", s.Table, false, func(a *tableAlterer) error {
		if denied := b.Privileges.ErrorOr(nil); denied != nil {
			return denied
		}
		if s.Rename != nil {
			if _, taken := a.table.Security.Policy(s.Rename.Name); taken {
				return policyExists(s.Rename.Name, a.table)
			}
		}
		var next catalog.RowSecurityPolicy // the new clauses, which PostgreSQL checks first
		if err := a.bindPolicyClauses(&next, s.Roles, s.Using, s.Check); err != nil {
			return err
		}
		p, err := a.extractPolicy(s.Name)
		switch {
		case err != nil:
			return err
		case s.Check != nil && (p.Command == catalog.SelectRows || p.Command == catalog.DeleteRows):
			return pgerror.New(pgerror.SyntaxError, "only USING expression allowed for SELECT, DELETE")
		case s.Using != nil && p.Command == catalog.InsertRows:
			return pgerror.New(pgerror.SyntaxError, "only WITH CHECK expression allowed for INSERT")
		}
		if s.Rename != nil {
			a.renameComments(catalog.RowSecurityPolicyComment, p.Name, s.Rename.Name)
			p.Name = s.Rename.Name
		}
		if next.Roles != nil {
			p.Roles = next.Roles
		}
		p.Using, p.Check = cmp.Or(next.Using, p.Using), cmp.Or(next.Check, p.Check)
		return a.addPolicy(p)
	})
}

func policyExists(name string, t *catalog.Table) error {
	return pgerror.New(pgerror.DuplicateObject, "policy \"%s\" for table \"%s\" already exists", name, t.Name)
}

// dropRowPolicy binds DROP POLICY ... ON a table.
func (b *binder) dropRowPolicy(ctx context.Context, s *ast.DropRowSecurityPolicy) (*plan.Plan, error) {
	return b.alterRowSecurity(ctx, "DROP POLICY", s.Table, s.IfExists, func(a *tableAlterer) error {
		_, err := a.extractPolicy(s.Name)
		if err != nil && s.IfExists {
			a.plan.Notices = append(a.plan.Notices, skipNotice("policy \"%s\" for relation \"%s\" does not exist", s.Name.Name, a.table.Name))
			return nil
		}
		return err
	})
}

// setRowSecurity handles ENABLE, DISABLE, FORCE and NO FORCE ROW LEVEL SECURITY.
func (a *tableAlterer) setRowSecurity(x *ast.SetRowSecurity) {
	which := &a.table.Security.Enabled
	if x.Force {
		which = &a.table.Security.Forced
	}
	a.changed = a.changed || *which != x.On
	*which = x.On
}

// eachPolicyCondition calls fn for each USING and WITH CHECK condition of the table's row security policies. fn may
// replace the condition.
func (a *tableAlterer) eachPolicyCondition(fn func(p *catalog.RowSecurityPolicy, c **catalog.StoredExpr) error) error {
	for i := range a.table.Security.Policies {
		p := &a.table.Security.Policies[i]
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

// removePolicy removes the named row security policy from t and reports whether it existed.
func removePolicy(t *catalog.Table, name string) bool {
	before := len(t.Security.Policies)
	t.Security.Policies = slices.DeleteFunc(t.Security.Policies, func(p catalog.RowSecurityPolicy) bool { return p.Name == name })
	return len(t.Security.Policies) < before
}
