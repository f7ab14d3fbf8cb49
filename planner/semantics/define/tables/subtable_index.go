package tables

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// indexAfter returns the index of next that the named index of old has become, or nil if it was dropped.
func indexAfter(old, next *catalog.Table, name string) *catalog.Index {
	was, list := subtable.IndexNamed(old, name), subtable.Indexes(next)
	for _, isSame := range []func(catalog.Index) bool{
		func(x catalog.Index) bool { return was.OID != 0 && x.OID == was.OID },
		func(x catalog.Index) bool { return x.Name == name },
		func(x catalog.Index) bool { return was.Primary && x.Primary }, // a storage key has no OID
	} {
		if i := slices.IndexFunc(list, isSame); i >= 0 {
			return &list[i]
		}
	}
	return nil
}

// keptAttachments returns the attached indexes that remain, under their new names, while the parent changes from old to next. old
// is nil if the table has just become a subtable.
func (a *Alterer) keptAttachments(old, next *catalog.Table) map[string]string {
	kept := make(map[string]string)
	if old == nil || old.Division == nil {
		return kept
	}
	for above, name := range subtable.AttachedIndexes(old, a.Base) {
		x, y := indexAfter(old, next, above), indexAfter(a.Base, a.Table, name)
		if x != nil && y != nil && subtable.Implements(next, x, a.Table, y) {
			kept[x.Name] = y.Name
		}
	}
	return kept
}

// setAttachedIndexes records the attached indexes. If the statement does not call it, finish keeps those that remain.
func (a *Alterer) setAttachedIndexes(attached map[string]string) {
	a.attachmentsSet = true
	a.recordAttachedIndexes(attached)
}

func (d *Builder) recordAttachedIndexes(attached map[string]string) {
	if t := d.Table; t.HasBound() && d.Binder.Config.Catalog.Cluster.Has(format.BoundDefinitions) {
		t.Subtable = &catalog.Subtable{Parent: t.Subtable.Parent, Bound: t.Subtable.Bound, Indexes: attached}
	}
}

// inheritIndexes drops and adds indexes as the parent has. A new index of the parent adopts an equal one that is not attached yet.
// An index that was created with ON ONLY stays without one.
func (a *Alterer) inheritIndexes(old, next *catalog.Table) error {
	attached, existed := a.keptAttachments(old, next), make(map[string]bool)
	if old != nil {
		if err := a.dropDetachedIndexes(old, attached); err != nil {
			return err
		}
		had := subtable.AttachedIndexes(old, a.Base)
		for _, was := range subtable.Indexes(old) {
			if x := indexAfter(old, next, was.Name); x != nil && had[was.Name] == "" {
				existed[x.Name] = true
			}
		}
	}
	isNew := func(x *catalog.Index) bool { return !existed[x.Name] }
	subtable.AttachEqualIndexes(attached, next, a.Table, isNew)
	for _, x := range subtable.Indexes(next) {
		if attached[x.Name] != "" || !isNew(&x) {
			continue
		}
		if err := a.likeIndex(&ast.LikeTable{}, next, x, columnMap(next, a.Table)); err != nil {
			return err
		}
		if !x.Constraint {
			if err := a.chooseIndexStorage(&a.Table.Indexes[len(a.Table.Indexes)-1]); err != nil {
				return err
			}
		}
		if err := cmp.Or(a.addPendingUniques(), a.replaceHiddenKey()); err != nil {
			return err
		}
	}
	subtable.AttachEqualIndexes(attached, next, a.Table, isNew)
	a.setAttachedIndexes(attached)
	return nil
}

// dropDetachedIndexes drops the indexes that were attached to those of the parent old, and are not among the kept ones.
func (a *Alterer) dropDetachedIndexes(old *catalog.Table, kept map[string]string) error {
	had := subtable.AttachedIndexes(old, a.Base)
	for _, above := range slices.Sorted(maps.Keys(had)) {
		y := indexAfter(a.Base, a.Table, had[above])
		if y == nil || subtable.Source(kept, y.Name) != "" {
			continue
		}
		if !y.Constraint {
			if err := a.removeIndex(slices.IndexFunc(a.Table.Indexes, func(x catalog.Index) bool { return x.Name == y.Name }), false, "index "+y.Name); err != nil {
				return err
			}
			continue
		}
		if !subtable.IndexNamed(old, above).Constraint { // the constraint is the subtable's own
			own := depend.Object{Name: "constraint " + y.Name + " on table " + a.Binder.Names.DisplayTableName(a.Base), DependsOn: "index " + above}
			if err := cmp.Or(a.named, a).reportCascade([]depend.Object{own}, a.cascade, own.DependsOn); err != nil {
				return err
			}
		}
		if err := a.dropConstraint(&ast.DropConstraint{Name: ast.Ident{Name: y.Name}}); err != nil {
			return err
		}
	}
	return nil
}

// inheritedIndex returns the name of the parent's index to which the named index of t is attached, or "" if there is none.
func inheritedIndex(b *core.Binder, t *catalog.Table, name string) string {
	if !t.HasBound() {
		return ""
	}
	return subtable.Source(subtable.AttachedIndexes(b.Config.Catalog.ParentOf(t), t), name)
}

// attachIndex binds ALTER INDEX ... ATTACH PARTITION, which changes only the subtable.
func attachIndex(ctx context.Context, b *core.Binder, parent *catalog.Table, name string, other ast.TableName) (*plan.Plan, error) {
	a, _, err := LookupIndex(b, other, false)
	if pgerror.HasCode(err, pgerror.UndefinedObject) {
		return nil, pgerror.New(pgerror.UndefinedTable, "relation %q does not exist", resolve.QualifiedName(other))
	}
	if err != nil {
		return nil, err
	}
	t := a.Base
	reject := func(code, detail string, args ...any) error {
		return pgerror.New(code, "cannot attach index %q as a partition of index %q", other.Name, name).WithDetail(detail, args...)
	}
	if parent.Division == nil {
		return nil, pgerror.New(pgerror.WrongObjectType, "ALTER action ATTACH PARTITION cannot be performed on relation %q", name)
	}
	if !t.HasBound() || t.Subtable.Parent != parent.OID {
		return nil, reject(pgerror.ObjectNotInPrerequisiteState, "Index %q is not an index on any partition of table %q.", other.Name, parent.Name)
	}
	attached, isRecorded := subtable.AttachedIndexes(parent, t), b.Config.Catalog.Cluster.Has(format.BoundDefinitions)
	switch {
	case attached[name] == other.Name:
	case isRecorded && attached[name] != "":
		return nil, reject(pgerror.ObjectNotInPrerequisiteState, "Another index is already attached for partition %q.", t.Name)
	case isRecorded && subtable.Source(attached, other.Name) != "":
		return nil, reject(pgerror.ObjectNotInPrerequisiteState, "Index %q is already attached to another index.", other.Name)
	case !subtable.Implements(parent, subtable.IndexNamed(parent, name), t, subtable.IndexNamed(t, other.Name)):
		return nil, reject(pgerror.InvalidObjectDefinition, "The index definitions do not match.")
	case isRecorded:
		attached[name], a.Changed = other.Name, true
		a.setAttachedIndexes(attached)
	}
	return &plan.Plan{Tag: "ALTER INDEX", Root: a.Plan}, a.Finish(ctx)
}
