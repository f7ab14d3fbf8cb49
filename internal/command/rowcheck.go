package command

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// RowCheck is a condition of row level security, or of a view WITH CHECK OPTION, that a row must meet for
// a statement to go on.
type RowCheck struct {
	// View is whose condition it is; empty: it is one of row level security.
	View string
	// Policy is whose condition it is; empty where it is that of several policies, or of none.
	Policy string
	// Existing says that the row is there already, and that ON CONFLICT DO UPDATE would change it.
	Existing bool
	Cond     expr.Expr
}

// RefuseRow returns the error of the first check that the row in env does not pass. As in PostgreSQL, NULL does not pass.
//
// A new row is tested against the row security policies (42501). An existing row, which ON CONFLICT DO UPDATE has found, is
// also tested against the conditions of the views (55000). It may be hidden from the client, so the caller must run this
// test before it evaluates any of the statement's own expressions on that row.
func RefuseRow(checks []RowCheck, existing bool, env *expr.Env, table string) error {
	for i := range checks {
		c := &checks[i]
		if c.Existing != existing || c.View != "" && !existing {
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

// RefuseInView returns the error of the first view WITH CHECK OPTION that does not show the row in env (44000). As in
// PostgreSQL, it comes behind the table's constraints, and only for a row that is written. The error names the table, by which
// the client's node decides who may see the row.
func RefuseInView(checks []RowCheck, env *expr.Env, t *catalog.Table) error {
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
