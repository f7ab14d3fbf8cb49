package portals

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// CheckNoCursor fails if the statement alters, indexes, truncates or drops a table that an open cursor of the
// transaction reads.
func (set *Set) CheckNoCursor(p *plan.Plan, tree ast.Statement) error {
	for _, ref := range RedefinedTables(p, tree) {
		for _, c := range set.byName {
			if reads := c.Run.Position().Plan; reads != nil && c.Statement.Cursor && !c.detached && slices.ContainsFunc(reads.Tables, StoresRowsOf(ref)) {
				return ErrTableInUse(p, ref)
			}
		}
	}
	return nil
}

// RedefinedTables returns the tables that must not be in use while a plan runs.
func RedefinedTables(p *plan.Plan, tree ast.Statement) []catalog.TableRef {
	switch root := p.Root.(type) {
	case *plan.Truncate:
		return root.Spec.Tables
	case *plan.Drop:
		return root.Spec.Tables
	case *plan.ChangeSchema:
		refs := make([]catalog.TableRef, len(root.Tables))
		for i, a := range root.Tables {
			refs[i] = a.Spec.Base
		}
		return refs
	case *plan.AlterTable:
		if conflictsWithCursor(tree) || len(root.Following) > 0 && root.Following[0].Spec.Base == root.Spec.Base { // SET SCHEMA may rewrite
			return []catalog.TableRef{root.Spec.Base}
		}
	}
	return nil
}

// StoresRowsOf returns a predicate that accepts the referenced table, unless it is a view.
func StoresRowsOf(ref catalog.TableRef) func(*catalog.Table) bool {
	return func(t *catalog.Table) bool { return t.ID == ref.ID && !t.IsView() }
}

// ErrTableInUse returns the error for a plan that redefines a table while the session reads it.
func ErrTableInUse(p *plan.Plan, ref catalog.TableRef) error {
	return pgerror.New(pgerror.ObjectInUse, "cannot %s \"%s\" because it is being used by active queries in this session", strings.Replace(p.Tag, "TRUNCATE TABLE", "TRUNCATE", 1), ref.Name)
}

// conflictsWithCursor reports whether a statement that changes a table's descriptor must be rejected while a cursor
// reads the table. Renames and changes to policies are allowed.
func conflictsWithCursor(tree ast.Statement) bool {
	if alter, ok := tree.(*ast.AlterTable); ok {
		switch alter.Actions[0].(type) {
		case *ast.RenameTable, *ast.RenameColumn, *ast.RenameConstraint, *ast.SetSchema:
			return false
		}
		return true
	}
	_, indexes := tree.(*ast.CreateIndex)
	return indexes
}
