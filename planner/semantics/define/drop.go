package define

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// dropTable binds DROP TABLE and DROP VIEW.
func (b *binder) dropTable(s *ast.DropTable) (*plan.Plan, error) {
	d, kind := dropBuilder{binder: b}, s.Kind.String()
	b.Names.IsDrop = true
	for _, n := range s.Names {
		if err := b.Budget.Interrupted(); err != nil {
			return nil, err
		}
		t, err := b.Names.LookupForDDL(n)
		switch e := pgerror.As(err); {
		case e != nil && e.Code == pgerror.InvalidSchemaName && s.IfExists:
			d.notices = append(d.notices, skipNotice("schema %q does not exist", n.Schema))
			continue
		case e != nil && e.Code == pgerror.UndefinedTable && s.IfExists:
			d.notices = append(d.notices, skipNotice("%s %q does not exist", kind, n.Name))
			continue
		case e != nil && e.Code == pgerror.UndefinedTable:
			return nil, pgerror.New(pgerror.UndefinedTable, "%s %q does not exist", kind, n.Name)
		case err != nil:
			return nil, err
		case t.Sequence != nil:
			return nil, pgerror.New(pgerror.WrongObjectType, "%q is not a table", n.Name).WithHint("Use DROP SEQUENCE to remove a sequence.")
		case t.Virtual != nil:
			return nil, pgerror.New(pgerror.InsufficientPrivilege, "permission denied: %q is a system table", bind.QualifiedName(n))
		}
		if is := t.Table.Kind(); is != kind {
			return nil, errWrongKind(s.Kind, n.Name).WithHint("Use DROP %s to remove a %s.", strings.ToUpper(is), is)
		}
		b.Privileges.Require(catalog.RequiredPrivilege{OID: t.Table.OID, Class: catalog.TableClass, Owner: true, OwningSchema: t.Table.Schema})
		b.Names.DependOnTable(t.Table)
		d.addTable(t.Table)
	}
	return d.plan("DROP "+strings.ToUpper(kind), s.Cascade)
}

// truncate binds TRUNCATE.
func (b *binder) truncate(s *ast.Truncate) (*plan.Plan, error) {
	out := &plan.Truncate{Cascade: s.Cascade}
	out.Spec.RestartIdentity = s.RestartIdentity
	for _, ref := range s.Tables {
		t, err := b.Names.LookupAlterable(ref.Name)
		if err != nil {
			return nil, bind.WithoutPosition(err)
		}
		if t.View != nil && !s.Refresh {
			return nil, bind.NotTableError(t.Name)
		}
		if s.Refresh {
			b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
		} else {
			b.Privileges.RequireTable(t.OID, privilege.Truncate)
		}
		if s.RestartIdentity && slices.ContainsFunc(t.Columns, func(c catalog.Column) bool { return c.Serial && !c.Dropped }) {
			b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
		}
		out.Spec.Tables = addRef(out.Spec.Tables, t)
		if ref.Only && t.Division != nil {
			return nil, pgerror.New(pgerror.WrongObjectType, "cannot truncate only a partitioned table").
				WithHint("Do not specify the ONLY keyword, or use TRUNCATE ONLY on the partitions directly.")
		}
		if !ref.Only {
			for _, sub := range b.Config.Catalog.Descendants(t) {
				b.Names.DependOnTable(sub)
				out.Spec.Tables = addRef(out.Spec.Tables, sub)
			}
		}
	}
	if s.Cascade {
		b.truncateReferrers(out)
	}
	var droppedKeys []catalog.ReferencingKey
	for _, ref := range out.Spec.Tables {
		t := b.Config.Catalog.Tables.Get(ref.ID)
		if err := b.RejectForTenant(t, "truncate"); err != nil {
			return nil, err
		}
		if t.HasTriggers(catalog.TruncateEvent) {
			b.Exprs.NoteRoutine(expr.Volatile)
		}
		for _, r := range subtable.ReferencingKeys(b.Config.Catalog, t) {
			switch {
			case slices.ContainsFunc(out.Spec.Tables, func(ref catalog.TableRef) bool { return ref.ID == r.Table.ID }):
			case r.Key.Dropped():
				droppedKeys = append(droppedKeys, r)
			default:
				return nil, pgerror.New(pgerror.FeatureNotSupported, "cannot truncate a table referenced in a foreign key constraint").
					WithDetail("Table %q references %q.", r.Table.Name, t.Name).
					WithHint("Truncate table %q at the same time, or use TRUNCATE ... CASCADE.", r.Table.Name)
			}
		}
	}
	var err error
	if out.Released, err = b.releaseFollowers(droppedKeys, out.Spec.Tables); err != nil {
		return nil, err
	}
	return &plan.Plan{Tag: "TRUNCATE TABLE", Root: out}, nil
}

// truncateReferrers adds the tables whose foreign keys reference a truncated table, recursively.
func (b *binder) truncateReferrers(out *plan.Truncate) {
	for i := 0; i < len(out.Spec.Tables); i++ {
		for _, r := range subtable.ReferencingKeys(b.Config.Catalog, b.Config.Catalog.Tables.Get(out.Spec.Tables[i].ID)) {
			if n := len(out.Spec.Tables); r.Key.Dropped() || len(addRef(out.Spec.Tables, r.Table)) == n {
				continue
			}
			out.Spec.Tables = addRef(out.Spec.Tables, r.Table)
			b.Names.DependOnTable(r.Table)
			b.Privileges.RequireTable(r.Table.OID, privilege.Truncate)
			out.Notices = append(out.Notices, plan.Notice{Code: pgerror.SuccessfulCompletion, Message: "truncate cascades to table \"" + r.Table.Name + "\""})
		}
	}
}

func addRef(list []catalog.TableRef, t *catalog.Table) []catalog.TableRef {
	for _, r := range list {
		if r.ID == t.ID {
			return list
		}
	}
	return append(list, tableRefOf(t))
}

func tableRefOf(t *catalog.Table) catalog.TableRef {
	return catalog.TableRef{ID: t.ID, Version: t.Version, Name: t.Name}
}
