package attached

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
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// maxRowPolicies is the maximum number of row security policies per table.
const maxRowPolicies = 1000

// alterRowSecurity binds a statement about a row security policy as a change to the table's descriptor.
func alterRowSecurity(ctx context.Context, b *core.Binder, tag string, name ast.TableName, ifExists bool, change func(a *tables.Alterer) error) (*plan.Plan, error) {
	out := &plan.AlterTable{}
	p := &plan.Plan{Tag: tag, Root: out}
	base, err := b.Names.LookupAlterable(name)
	if err != nil {
		if ifExists && tables.IsMissingRelation(err) {
			out.NoOp = true
			out.Notices = append(out.Notices, core.SkipNotice("relation %q does not exist", name.Name))
			return p, nil
		}
		return nil, resolve.WithoutPosition(err)
	}
	if base.View != nil {
		return nil, resolve.NotTableError(base.Name)
	}
	b.Privileges.RequireOwnership(base.OID, catalog.TableClass)
	a := &tables.Alterer{Builder: tables.Builder{Binder: b, Table: tables.CloneTable(base), HasPrimaryKey: true}, Base: base, Plan: out}
	if err := change(a); err != nil {
		return nil, err
	}
	return p, a.FinishWithSubtables(ctx, tables.Recursion{})
}

var rowCommands = map[string]catalog.RowSecurityCommand{
	"all": catalog.EveryCommand, "select": catalog.SelectRows, "insert": catalog.InsertRows, "update": catalog.UpdateRows, "delete": catalog.DeleteRows,
}

// CreateRowPolicy binds CREATE POLICY ... ON a table.
func CreateRowPolicy(ctx context.Context, b *core.Binder, s *ast.CreateRowSecurityPolicy) (*plan.Plan, error) {
	p := catalog.RowSecurityPolicy{Name: s.Name.Name, Command: rowCommands[s.Command], Restrictive: s.Restrictive}
	switch {
	case s.Check != nil && (p.Command == catalog.SelectRows || p.Command == catalog.DeleteRows):
		return nil, pgerror.New(pgerror.SyntaxError, "WITH CHECK cannot be applied to SELECT or DELETE")
	case s.Using != nil && p.Command == catalog.InsertRows:
		return nil, pgerror.New(pgerror.SyntaxError, "only WITH CHECK expression allowed for INSERT")
	}
	return alterRowSecurity(ctx, b, "CREATE POLICY", s.Table, false, func(a *tables.Alterer) error {
		if err := bindPolicyClauses(a, &p, s.Roles, s.Using, s.Check); err != nil {
			return b.Privileges.ErrorOr(err)
		}
		if p.Roles == nil {
			p.Roles = []object.RoleID{privilege.Public}
		}
		return b.Privileges.ErrorOr(addPolicy(a, p))
	})
}

// addPolicy inserts a row security policy, keeping the list sorted by name.
func addPolicy(a *tables.Alterer, p catalog.RowSecurityPolicy) error {
	security := &a.Table.Security
	at, found := security.Policy(p.Name)
	switch {
	case found:
		return policyExists(p.Name, a.Table)
	case len(security.Policies) >= maxRowPolicies:
		return pgerror.New(pgerror.ProgramLimitExceeded, "tables can have at most %d policies", maxRowPolicies)
	}
	security.Policies = slices.Insert(security.Policies, at, p)
	a.Changed = true
	return nil
}

// extractPolicy removes the named row security policy from the table and returns it.
func extractPolicy(a *tables.Alterer, name ast.Ident) (catalog.RowSecurityPolicy, error) {
	security := &a.Table.Security
	at, found := security.Policy(name.Name)
	if !found {
		return catalog.RowSecurityPolicy{}, pgerror.New(pgerror.UndefinedObject, "policy \"%s\" for table \"%s\" does not exist", name.Name, a.Table.Name)
	}
	p := security.Policies[at]
	security.Policies = slices.Delete(security.Policies, at, at+1)
	a.Changed = true
	return p, nil
}

// bindPolicyClauses binds those of the TO, USING and WITH CHECK clauses that are present, and stores them in p.
func bindPolicyClauses(a *tables.Alterer, p *catalog.RowSecurityPolicy, roles []ast.RoleName, using, check *ast.Condition) (err error) {
	if len(roles) > 0 {
		if p.Roles, err = a.Binder.Grantees(roles); err != nil {
			return err
		}
		if slices.Contains(p.Roles, privilege.Public) && len(p.Roles) > 1 {
			p.Roles = []object.RoleID{privilege.Public}
			a.Plan.Notices = append(a.Plan.Notices, plan.Notice{Code: pgerror.InvalidParameterValue, Message: "ignoring specified roles other than PUBLIC",
				Hint: "All roles are members of the PUBLIC role."})
		}
	}
	if using != nil {
		if p.Using, err = policyCondition(a, using); err != nil {
			return err
		}
	}
	if check != nil {
		if p.Check, err = policyCondition(a, check); err != nil {
			return err
		}
	}
	tables.SetPolicyDependencies(a.Binder, p)
	return nil
}

// policyCondition binds a condition of a policy, and returns the form to store.
func policyCondition(a *tables.Alterer, c *ast.Condition) (*catalog.StoredExpr, error) {
	encoded, m, err := a.Binder.RowSecurityCondition(a.Table, c.Expr)
	if err != nil {
		return nil, err
	}
	if m == nil {
		return &catalog.StoredExpr{Text: strings.TrimSpace(c.Text), Expr: encoded}, nil
	}
	stored, err := a.Binder.Store(m, catalog.StoredText{Table: a.Table})
	if err != nil {
		return nil, err
	}
	return catalog.ConditionOf(stored), nil
}

// AlterRowPolicy binds ALTER POLICY ... ON a table.
func AlterRowPolicy(ctx context.Context, b *core.Binder, s *ast.AlterRowSecurityPolicy) (*plan.Plan, error) {
	return alterRowSecurity(ctx, b, "ALTER POLICY", s.Table, false, func(a *tables.Alterer) error {
		if denied := b.Privileges.ErrorOr(nil); denied != nil {
			return denied
		}
		if s.Rename != nil {
			if _, taken := a.Table.Security.Policy(s.Rename.Name); taken {
				return policyExists(s.Rename.Name, a.Table)
			}
		}
		var next catalog.RowSecurityPolicy // the new clauses, which PostgreSQL checks first
		if err := bindPolicyClauses(a, &next, s.Roles, s.Using, s.Check); err != nil {
			return err
		}
		p, err := extractPolicy(a, s.Name)
		switch {
		case err != nil:
			return err
		case s.Check != nil && (p.Command == catalog.SelectRows || p.Command == catalog.DeleteRows):
			return pgerror.New(pgerror.SyntaxError, "only USING expression allowed for SELECT, DELETE")
		case s.Using != nil && p.Command == catalog.InsertRows:
			return pgerror.New(pgerror.SyntaxError, "only WITH CHECK expression allowed for INSERT")
		}
		if s.Rename != nil {
			a.RenameComments(catalog.RowSecurityPolicyComment, p.Name, s.Rename.Name)
			p.Name = s.Rename.Name
		}
		if next.Roles != nil {
			p.Roles = next.Roles
		}
		p.Using, p.Check = cmp.Or(next.Using, p.Using), cmp.Or(next.Check, p.Check)
		return addPolicy(a, p)
	})
}

func policyExists(name string, t *catalog.Table) error {
	return pgerror.New(pgerror.DuplicateObject, "policy \"%s\" for table \"%s\" already exists", name, t.Name)
}

// DropRowPolicy binds DROP POLICY ... ON a table.
func DropRowPolicy(ctx context.Context, b *core.Binder, s *ast.DropRowSecurityPolicy) (*plan.Plan, error) {
	return alterRowSecurity(ctx, b, "DROP POLICY", s.Table, s.IfExists, func(a *tables.Alterer) error {
		_, err := extractPolicy(a, s.Name)
		if err != nil && s.IfExists {
			a.Plan.Notices = append(a.Plan.Notices, core.SkipNotice("policy \"%s\" for relation \"%s\" does not exist", s.Name.Name, a.Table.Name))
			return nil
		}
		return err
	})
}
