package command

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// RowCheck is a condition from row-level security, from a view's WITH CHECK OPTION or from DomainChecks. The statement
// fails if a row does not satisfy it.
type RowCheck struct {
	// View is the name of the view that the condition comes from. It is empty for a row-level security condition.
	View string
	// Policy is the name of the row security policy that the condition comes from. It is empty unless the condition
	// comes from exactly one policy.
	Policy string
	// Existing means that the condition applies to the existing row that ON CONFLICT DO UPDATE would change.
	Existing bool
	// Cast means that Cond is a cast to a domain. It fails with the domain's error, and its value is ignored. It needs
	// format.DomainReferences.
	Cast bool
	Cond expr.Expr
}

// DomainChecks returns the checks that a partition needs to apply set to a row of t. They enforce the domains that the assigned
// columns refer to, which the partition does not know.
func DomainChecks(snap *catalog.Snapshot, t *catalog.Table, set []Assignment) (checks []RowCheck, err error) {
	for i := range t.Columns {
		c := &t.Columns[i]
		if !c.Domain.IsReference() || !slices.ContainsFunc(set, func(s Assignment) bool { return s.Column == i }) {
			continue
		}
		domain := snap.ResolveDomain(c.Domain)
		if len(domain.Checks) == 0 {
			continue
		}
		x, err := domain.Cast(expr.NewColumn(i, c.Type, c.Name))
		if err != nil {
			return nil, err
		}
		checks = append(checks, RowCheck{Cast: true, Cond: x})
	}
	return checks, nil
}

// CheckRowSecurity returns the error for the first check that the row in env fails. As in PostgreSQL, a NULL result
// counts as failure.
//
// A new row is tested against the row security policies (42501). An existing row, which ON CONFLICT DO UPDATE has
// found, is also tested against the conditions of the views (55000). The client may not be allowed to see an
// existing row, so the caller must call CheckRowSecurity before it evaluates any of the statement's own expressions
// on that row.
func CheckRowSecurity(checks []RowCheck, existing bool, env *expr.Env, table string) error {
	for i := range checks {
		c := &checks[i]
		if c.Existing != existing || c.View != "" && !existing {
			continue
		}
		if c.Cast {
			if _, err := c.Cond.Eval(env); err != nil {
				return err
			}
			continue
		}
		ok, null, err := expr.EvalBool(c.Cond, env)
		if err != nil {
			return err
		}
		if ok && !null {
			continue
		}
		if c.View != "" {
			return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "conflicting row is not visible through view \"%s\"", c.View)
		}
		which := "policy"
		if c.Policy != "" {
			which += " \"" + c.Policy + "\""
		}
		if c.Existing {
			which += " (USING expression)"
		}
		return pgerror.New(pgerror.InsufficientPrivilege, "new row violates row-level security %s for table \"%s\"", which, table)
	}
	return nil
}

// CheckViewOptions returns an error (44000) if the row in env would not be visible through a view that has WITH
// CHECK OPTION. The error names the first such view. As in PostgreSQL, this check runs after the table's
// constraints, and only for rows that are written. The error also includes the table's name, which the client's node
// uses to decide whether the client may see the row.
func CheckViewOptions(checks []RowCheck, env *expr.Env, t *catalog.Table) error {
	for i := range checks {
		c := &checks[i]
		if c.View == "" || c.Existing {
			continue
		}
		ok, null, err := expr.EvalBool(c.Cond, env)
		if err != nil {
			return err
		}
		if !ok || null {
			e := ConstraintError(pgerror.WithCheckOptionViolation, t, "", "new row violates check option for view \"%s\"", c.View)
			e.Detail = failingRow(t, env)
			return e
		}
	}
	return nil
}
