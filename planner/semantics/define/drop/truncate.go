package drop

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Truncate binds TRUNCATE.
func Truncate(b *core.Binder, s *ast.Truncate) (*plan.Plan, error) {
	out := &plan.Truncate{Cascade: s.Cascade}
	out.Spec.RestartIdentity = s.RestartIdentity
	for _, ref := range s.Tables {
		t, err := b.Names.LookupAlterable(ref.Name)
		if err != nil {
			return nil, resolve.WithoutPosition(err)
		}
		if t.View != nil && !s.Refresh {
			return nil, resolve.NotTableError(t.Name)
		}
		if s.Refresh {
			b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
		} else {
			b.Privileges.RequireTable(t.OID, privilege.Truncate)
		}
		if s.RestartIdentity && slices.ContainsFunc(t.Columns, func(c catalog.Column) bool { return c.Serial && !c.Dropped }) {
			b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
		}
		out.Spec.Tables = core.AddRef(out.Spec.Tables, t)
		if ref.Only && t.Division != nil {
			return nil, pgerror.New(pgerror.WrongObjectType, "cannot truncate only a partitioned table").
				WithHint("Do not specify the ONLY keyword, or use TRUNCATE ONLY on the partitions directly.")
		}
		if !ref.Only {
			for _, sub := range b.Config.Catalog.Descendants(t) {
				b.Names.DependOnTable(sub)
				out.Spec.Tables = core.AddRef(out.Spec.Tables, sub)
			}
		}
	}
	if s.Cascade {
		truncateReferrers(b, out)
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
	if out.Released, err = releaseFollowers(b, droppedKeys, out.Spec.Tables); err != nil {
		return nil, err
	}
	return &plan.Plan{Tag: "TRUNCATE TABLE", Root: out}, nil
}

// truncateReferrers adds the tables whose foreign keys reference a truncated table, recursively.
func truncateReferrers(b *core.Binder, out *plan.Truncate) {
	for i := 0; i < len(out.Spec.Tables); i++ {
		for _, r := range subtable.ReferencingKeys(b.Config.Catalog, b.Config.Catalog.Tables.Get(out.Spec.Tables[i].ID)) {
			if n := len(out.Spec.Tables); r.Key.Dropped() || len(core.AddRef(out.Spec.Tables, r.Table)) == n {
				continue
			}
			out.Spec.Tables = core.AddRef(out.Spec.Tables, r.Table)
			b.Names.DependOnTable(r.Table)
			b.Privileges.RequireTable(r.Table.OID, privilege.Truncate)
			out.Notices = append(out.Notices, plan.Notice{Code: pgerror.SuccessfulCompletion, Message: "truncate cascades to table \"" + r.Table.Name + "\""})
		}
	}
}

// releaseFollowers returns the changes of the tables that stay although they follow a truncated table by a dropped key.
func releaseFollowers(b *core.Binder, keys []catalog.ReferencingKey, truncated []catalog.TableRef) ([]*plan.AlterTable, error) {
	var list []depend.Object
	for _, r := range keys {
		list = append(list, depend.ForeignKey(b, r))
	}
	changes, err := (&Builder{Binder: b}).alterTables(list)
	for _, a := range changes {
		if i := slices.IndexFunc(truncated, func(t catalog.TableRef) bool { return tables.AltersFollowingTable(a, t.ID) }); i >= 0 {
			return nil, pgerror.NotSupported("truncating table %q together with the former parent of table %q", truncated[i].Name, a.Spec.Base.Name).
				WithHint("Truncate the tables in separate statements.")
		}
	}
	return changes, err
}
