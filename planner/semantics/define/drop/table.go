package drop

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Table binds DROP TABLE and DROP VIEW.
func Table(b *core.Binder, s *ast.DropTable) (*plan.Plan, error) {
	d, kind := Builder{Binder: b}, s.Kind.String()
	b.Names.IsDrop = true
	for _, n := range s.Names {
		if err := b.Budget.Interrupted(); err != nil {
			return nil, err
		}
		t, err := b.Names.LookupForDDL(n)
		switch e := pgerror.As(err); {
		case e != nil && e.Code == pgerror.InvalidSchemaName && s.IfExists:
			d.Notices = append(d.Notices, core.SkipNotice("schema %q does not exist", n.Schema))
			continue
		case e != nil && e.Code == pgerror.UndefinedTable && s.IfExists:
			d.Notices = append(d.Notices, core.SkipNotice("%s %q does not exist", kind, n.Name))
			continue
		case e != nil && e.Code == pgerror.UndefinedTable:
			return nil, pgerror.New(pgerror.UndefinedTable, "%s %q does not exist", kind, n.Name)
		case err != nil:
			return nil, err
		case t.Sequence != nil:
			return nil, pgerror.New(pgerror.WrongObjectType, "%q is not a table", n.Name).WithHint("Use DROP SEQUENCE to remove a sequence.")
		case t.Virtual != nil:
			return nil, pgerror.New(pgerror.InsufficientPrivilege, "permission denied: %q is a system table", resolve.QualifiedName(n))
		}
		if is := t.Table.Kind(); is != kind {
			return nil, core.ErrWrongKind(s.Kind, n.Name).WithHint("Use DROP %s to remove a %s.", strings.ToUpper(is), is)
		}
		b.Privileges.Require(catalog.RequiredPrivilege{OID: t.Table.OID, Class: catalog.TableClass, Owner: true, OwningSchema: t.Table.Schema})
		b.Names.DependOnTable(t.Table)
		d.AddTable(t.Table)
	}
	return d.Plan("DROP "+strings.ToUpper(kind), s.Cascade)
}
