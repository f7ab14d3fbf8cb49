package tables

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// validateConstraint handles VALIDATE CONSTRAINT, which checks the rows that predate the constraint.
func (a *Alterer) validateConstraint(x *ast.ValidateConstraint) error {
	t, name := a.Table, x.Name.Name
	if i := slices.IndexFunc(t.Checks, func(c catalog.CheckConstraint) bool { return c.Name == name }); i >= 0 {
		if t.Checks[i].NotValid {
			t.Checks[i].NotValid = false
			a.newChecks[name], a.Changed = true, true
		}
		return nil
	}
	if i := slices.IndexFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return k.Name == name }); i >= 0 {
		switch k := &t.ForeignKeys[i]; {
		case k.OID == 0: // added by the same statement
			k.Building, k.NotValid = true, false
		case !k.Valid():
			a.Plan.Validate = append(a.Plan.Validate, k.OID)
		}
		return nil
	}
	if HasConstraint(t, name) {
		return pgerror.New(pgerror.WrongObjectType, "constraint %q of relation %q is not a foreign key or check constraint", name, t.Name)
	}
	return pgerror.New(pgerror.UndefinedObject, "constraint %q of relation %q does not exist", name, t.Name)
}
