package tables

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

func (a *Alterer) addConstraint(x *ast.AddConstraint) error {
	con := x.Constraint
	if err := checkConstraintSupported(&con); err != nil {
		return err
	}
	a.Changed = true
	switch {
	case con.Kind == ast.CheckConstraint:
		return a.addCheck(&con)
	case con.Index != "":
		return a.addConstraintUsingIndex(&con)
	}
	if err := a.defineConstraints([]ast.Constraint{con}); err != nil {
		return err
	}
	return a.addPendingUniques()
}

func (a *Alterer) dropConstraint(x *ast.DropConstraint) error {
	t := a.Table
	i := slices.IndexFunc(t.Checks, func(c catalog.CheckConstraint) bool { return c.Name == x.Name.Name })
	unique := slices.IndexFunc(t.Indexes, func(o catalog.Index) bool { return o.Constraint && o.Name == x.Name.Name })
	key := slices.IndexFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return k.Name == x.Name.Name })
	if unique >= 0 && t.Indexes[unique].Primary || t.KeyName == x.Name.Name && !t.HiddenKey() {
		if err := a.dropKeyDependents(x.Name.Name, nil, x.Cascade); err != nil {
			return err
		}
	} else if unique >= 0 && t.Indexes[unique].OID != 0 {
		if err := a.dropKeyDependents(x.Name.Name, &t.Indexes[unique], x.Cascade); err != nil {
			return err
		}
	}
	switch {
	case unique >= 0:
		return a.removeIndex(unique, x.Cascade, "constraint "+x.Name.Name+" on table "+a.Binder.Names.DisplayTableName(a.Base))
	case key >= 0:
		a.dropForeignKey(key)
		return nil
	case i >= 0:
		t.Checks = slices.Delete(t.Checks, i, i+1)
		delete(a.newChecks, x.Name.Name)
		a.Changed = true
		return nil
	case t.KeyName == x.Name.Name && !t.HiddenKey():
		return a.dropPrimaryKey(x.Cascade)
	case x.IfExists:
		a.Plan.Notices = append(a.Plan.Notices, core.SkipNotice("constraint %q of relation %q does not exist", x.Name.Name, t.Name))
		return nil
	}
	return pgerror.New(pgerror.UndefinedObject, "constraint %q of relation %q does not exist", x.Name.Name, t.Name)
}

// alterConstraint handles ALTER CONSTRAINT, which changes whether a foreign key is deferrable and initially
// deferred.
func (a *Alterer) alterConstraint(x *ast.AlterConstraint) error {
	t := a.Table
	i := slices.IndexFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return k.Name == x.Name.Name })
	switch {
	case i >= 0:
		k := &t.ForeignKeys[i]
		k.Deferrable, k.Deferred, a.Changed = x.Deferrable, x.Deferred, true
		return nil
	case HasConstraint(t, x.Name.Name):
		return pgerror.New(pgerror.WrongObjectType, "constraint %q of relation %q is not a foreign key constraint", x.Name.Name, t.Name)
	}
	return pgerror.New(pgerror.UndefinedObject, "constraint %q of relation %q does not exist", x.Name.Name, t.Name)
}

func (a *Alterer) renameConstraint(x *ast.RenameConstraint) error {
	t := a.Table
	if !HasConstraint(t, x.From.Name) {
		return pgerror.New(pgerror.UndefinedObject, "constraint %q for table %q does not exist", x.From.Name, t.Name)
	}
	if HasConstraint(t, x.To.Name) {
		return pgerror.New(pgerror.DuplicateObject, "constraint %q for relation %q already exists", x.To.Name, t.Name)
	}
	keeps := func(i catalog.Index) bool { return i.Constraint && i.Name == x.From.Name }
	if (t.KeyName == x.From.Name && !t.HiddenKey() || slices.ContainsFunc(t.Indexes, keeps)) && a.relationExists(x.To.Name) {
		return pgerror.New(pgerror.DuplicateTable, "relation %q already exists", x.To.Name)
	}
	a.Changed = true
	a.RenameComments(catalog.ConstraintComment, x.From.Name, x.To.Name)
	if t.KeyName == x.From.Name && !t.HiddenKey() {
		t.KeyName = x.To.Name
		a.RenameComments(catalog.IndexComment, x.From.Name, x.To.Name)
		return nil
	}
	for i := range t.Indexes {
		if keeps(t.Indexes[i]) {
			t.RenameIndex(&t.Indexes[i], x.To.Name)
			a.RenameComments(catalog.IndexComment, x.From.Name, x.To.Name)
		}
	}
	for i := range t.ForeignKeys {
		if t.ForeignKeys[i].Name == x.From.Name {
			t.ForeignKeys[i].Name = x.To.Name
			if t.Placement.AwaitedKey == x.From.Name {
				t.Placement.AwaitedKey = x.To.Name
			}
		}
	}
	for i := range t.Checks {
		if t.Checks[i].Name == x.From.Name {
			t.Checks[i].Name = x.To.Name
			a.newChecks[x.To.Name] = a.newChecks[x.From.Name]
		}
	}
	return nil
}
