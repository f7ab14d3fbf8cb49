package tables

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/inflect"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
)

// alterFollowingTables adds the changes to the plan that the altered table causes in its following tables, and in the tables that
// await a key to it.
func (a *Alterer) alterFollowingTables(ctx context.Context) error {
	b := a.Binder
	for _, r := range b.Config.Catalog.ReferencingKeys(a.Base) {
		if r.Table.OID == a.Base.OID || b.Dropping[r.Table.ID] || !r.Followed() && !a.enablesFollowing(r) {
			continue
		}
		f := NewAlterer(b, r.Table)
		f.Table, f.follow = CloneTable(a.currentTable(r.Table)), followChange{parent: a.Table, mayStart: true}
		switch {
		case !r.Followed():
		case a.Table.Placement.Group.Columns == 0 && (a.placementChanged || a.follow.reset) && a.Table.Placement.AwaitedKey == "":
			return pgerror.New(pgerror.DependentObjectsStillExist, "cannot remove the placement groups of table %q because other tables follow it", a.Table.Name).
				WithDetail("Table %q follows foreign key %q.", r.Table.Name, r.Key.LastName()).
				WithHint("Use %s first.", alterStatement(b, r.Table, resetFollow))
		case a.Plan.Spec.Rekeyed || slices.Contains(a.Plan.Recheck, r.Key.OID) || !a.foreignKeyRemains(r):
			f.stopFollowing()
		case sameInheritance(a.Base, a.Table):
			continue
		default:
			inheritPlacement(f.Table, a.Table)
			f.Changed = true
		}
		b.Names.DependOnTable(r.Table)
		if err := f.Finish(ctx); err != nil {
			return err
		}
		a.Plan.Following = append(a.Plan.Following, f.Plan)
	}
	return nil
}

// enablesFollowing reports whether the statement gives placement groups to the parent of a table that awaits the key r.
// The current role must own that table, and the table must not lose a requirement.
func (a *Alterer) enablesFollowing(r catalog.ReferencingKey) bool {
	b := a.Binder
	if r.Table.Placement.AwaitedKey != r.Key.Name || r.Table.Division != nil || a.Base.Grouped() || a.Table.Placement.Group.Columns == 0 {
		return false
	}
	return b.Actor().Owns(b.Config.Catalog.Entry(r.Table.OID, catalog.TableClass)) && missingRequirement(r.Table, a.Table) == ""
}

// sameInheritance reports whether inheritPlacement has the same result for two descriptors of a parent table.
func sameInheritance(old, next *catalog.Table) bool {
	p, q, n := &old.Placement, &next.Placement, old.Placement.Group.Columns
	return p.Policy == q.Policy && p.IsPlugin == q.IsPlugin && maps.Equal(p.Options, q.Options) && slices.Equal(old.KeyTypes()[:n], next.KeyTypes()[:n]) &&
		maps.Equal(old.Rules.Require, next.Rules.Require) && old.Rules.RegionKey == next.Rules.RegionKey &&
		old.Rules.Fallback == next.Rules.Fallback && old.Rules.Budget == next.Rules.Budget
}

// AltersFollowingTable reports whether a plan changes a table because its parent changes, at any level.
func AltersFollowingTable(p *plan.AlterTable, id object.TableID) bool {
	return slices.ContainsFunc(p.Following, func(f *plan.AlterTable) bool { return f.Spec.Base.ID == id || AltersFollowingTable(f, id) })
}

// tableColumn identifies a column.
type tableColumn struct {
	table  object.OID
	column int
}

// referencedThrough returns a column and all columns that it references through one or more foreign keys.
func referencedThrough(b *core.Binder, t *catalog.Table, column int) []tableColumn {
	all := []tableColumn{{t.OID, column}}
	for i := 0; i < len(all); i++ {
		from := t
		if all[i].table != t.OID {
			from = b.Config.Catalog.TableByOID(all[i].table)
		}
		for _, k := range from.ForeignKeys {
			at := slices.Index(k.Columns, all[i].column)
			if at >= 0 && !slices.Contains(all, tableColumn{k.Parent, k.ParentColumns[at]}) {
				all = append(all, tableColumn{k.Parent, k.ParentColumns[at]})
			}
		}
	}
	return all
}

// identifiesRows reports whether foreign keys show that a column identifies the rows of some table, alone or with the other columns
// of a placement group of the given width. Being part of a wider key, as a tenant column often is, shows nothing. chain is the result
// of referencedThrough.
func identifiesRows(b *core.Binder, t *catalog.Table, chain []tableColumn, width int) bool {
	refersTo := func(k *catalog.ForeignKey, c tableColumn) bool {
		return k.Parent == c.table && len(k.Columns) <= width && slices.Contains(k.ParentColumns, c.column)
	}
	return slices.ContainsFunc(chain, func(c tableColumn) bool {
		parent := t
		if c.table != t.OID {
			parent = b.Config.Catalog.TableByOID(c.table)
		}
		return slices.ContainsFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return refersTo(&k, c) }) ||
			slices.ContainsFunc(b.Config.Catalog.ReferencingKeys(parent), func(r catalog.ReferencingKey) bool { return refersTo(r.Key, c) })
	})
}

// groupColumn is a column of the key of a table's placement groups.
type groupColumn struct {
	table  *catalog.Table
	column int
	chain  []tableColumn // see referencedThrough
}

// isNamedAfter reports whether c, or a column that it references, has the name by which the application refers to other.
// The advisor finds a tenant's columns by such names if they lack a foreign key to the tenant's table.
func isNamedAfter(b *core.Binder, c, other groupColumn) bool {
	names := []string{inflect.Fold(other.table.Columns[other.column].Name)}
	for _, r := range b.Config.Catalog.ReferencingKeys(other.table) {
		if slices.Equal(r.Key.ParentColumns, []int{other.column}) {
			names = append(names, inflect.Fold(r.Table.Columns[r.Key.Columns[0]].Name))
		}
	}
	return slices.ContainsFunc(c.chain, func(link tableColumn) bool {
		t := c.table
		if link.table != t.OID {
			t = b.Config.Catalog.TableByOID(link.table)
		}
		name := t.Columns[link.column].Name
		return inflect.NamesKeyOf(name, other.table.Name) || inflect.Fold(name) != "id" && slices.Contains(names, inflect.Fold(name))
	})
}

// haveSameMeaning reports whether foreign keys or names connect two columns.
func haveSameMeaning(b *core.Binder, x, y groupColumn) bool {
	return slices.ContainsFunc(x.chain, func(c tableColumn) bool { return slices.Contains(y.chain, c) }) ||
		isNamedAfter(b, x, y) || isNamedAfter(b, y, x)
}

// checkGroupMeaning rejects a table that joins existing placement groups if foreign keys show that one of its group
// columns identifies something else than that of the other tables. Its rows would share groups with unrelated rows.
func checkGroupMeaning(b *core.Binder, t *catalog.Table, g catalog.PlacementGroup) error {
	members := slices.DeleteFunc(b.Config.Catalog.TablesByGroupName(t.Schema, g.Name, t.ID), func(m *catalog.Table) bool {
		return m.Follows() || m.Placement.Group.Columns != g.Columns
	})
	for i, column := range t.PrimaryKey[:g.Columns] {
		own := groupColumn{t, column, referencedThrough(b, t, column)}
		var conflict error
		for _, m := range members {
			other := groupColumn{m, m.PrimaryKey[i], referencedThrough(b, m, m.PrimaryKey[i])}
			if haveSameMeaning(b, own, other) {
				conflict = nil
				break
			}
			switch {
			case conflict != nil || !identifiesRows(b, t, own.chain, g.Columns) || !identifiesRows(b, m, other.chain, g.Columns):
			case len(own.chain) > 1:
				conflict = errGroupMeaning(b, g, own, other)
			case len(other.chain) > 1: // the table with the wrong column came first
				conflict = errGroupMeaning(b, g, other, own)
			}
		}
		if conflict != nil {
			return conflict
		}
	}
	return nil
}

func errGroupMeaning(b *core.Binder, g catalog.PlacementGroup, wrong, member groupColumn) error {
	t, column := wrong.table, wrong.column
	k := &t.ForeignKeys[slices.IndexFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return slices.Contains(k.Columns, column) })]
	parent := t
	if k.Parent != t.OID {
		parent = b.Config.Catalog.TableByOID(k.Parent)
	}
	return pgerror.New(pgerror.InvalidTableDefinition, "column %q of table %q does not identify placement groups %q", t.Columns[column].Name, t.Name, g.Name).
		WithDetail("The column references table %q, and no foreign key connects it with column %q of table %q.", parent.Name, member.table.Columns[member.column].Name, member.table.Name).
		WithHint("To keep each row with its parent, set '%s' = %s for table %q instead.", catalog.FollowOption, sqlquote.Literal(k.Name), t.Name)
}
