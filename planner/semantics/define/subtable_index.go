package define

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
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
func (a *tableAlterer) keptAttachments(old, next *catalog.Table) map[string]string {
	kept := make(map[string]string)
	if old == nil || old.Division == nil {
		return kept
	}
	for above, name := range subtable.AttachedIndexes(old, a.base) {
		x, y := indexAfter(old, next, above), indexAfter(a.base, a.table, name)
		if x != nil && y != nil && subtable.Implements(next, x, a.table, y) {
			kept[x.Name] = y.Name
		}
	}
	return kept
}

// setAttachedIndexes records the attached indexes. If the statement does not call it, finish keeps those that remain.
func (a *tableAlterer) setAttachedIndexes(attached map[string]string) {
	a.attachmentsSet = true
	a.recordAttachedIndexes(attached)
}

func (d *tableBuilder) recordAttachedIndexes(attached map[string]string) {
	if t := d.table; t.HasBound() && d.binder.Config.Catalog.Cluster.Has(format.BoundDefinitions) {
		t.Subtable = &catalog.Subtable{Parent: t.Subtable.Parent, Bound: t.Subtable.Bound, Indexes: attached}
	}
}

// inheritIndexes drops and adds indexes as the parent has. A new index of the parent adopts an equal one that is not attached yet.
// An index that was created with ON ONLY stays without one.
func (a *tableAlterer) inheritIndexes(old, next *catalog.Table) error {
	attached, existed := a.keptAttachments(old, next), make(map[string]bool)
	if old != nil {
		if err := a.dropDetachedIndexes(old, attached); err != nil {
			return err
		}
		had := subtable.AttachedIndexes(old, a.base)
		for _, was := range subtable.Indexes(old) {
			if x := indexAfter(old, next, was.Name); x != nil && had[was.Name] == "" {
				existed[x.Name] = true
			}
		}
	}
	isNew := func(x *catalog.Index) bool { return !existed[x.Name] }
	subtable.AttachEqualIndexes(attached, next, a.table, isNew)
	for _, x := range subtable.Indexes(next) {
		if attached[x.Name] != "" || !isNew(&x) {
			continue
		}
		if err := a.likeIndex(&ast.LikeTable{}, next, x, columnMap(next, a.table)); err != nil {
			return err
		}
		if !x.Constraint {
			if err := a.chooseIndexStorage(&a.table.Indexes[len(a.table.Indexes)-1]); err != nil {
				return err
			}
		}
		if err := cmp.Or(a.addPendingUniques(), a.replaceHiddenKey()); err != nil {
			return err
		}
	}
	subtable.AttachEqualIndexes(attached, next, a.table, isNew)
	a.setAttachedIndexes(attached)
	return nil
}

// dropDetachedIndexes drops the indexes that were attached to those of the parent old, and are not among the kept ones.
func (a *tableAlterer) dropDetachedIndexes(old *catalog.Table, kept map[string]string) error {
	had := subtable.AttachedIndexes(old, a.base)
	for _, above := range slices.Sorted(maps.Keys(had)) {
		y := indexAfter(a.base, a.table, had[above])
		if y == nil || subtable.Source(kept, y.Name) != "" {
			continue
		}
		if !y.Constraint {
			if err := a.removeIndex(slices.IndexFunc(a.table.Indexes, func(x catalog.Index) bool { return x.Name == y.Name }), false, "index "+y.Name); err != nil {
				return err
			}
			continue
		}
		if !subtable.IndexNamed(old, above).Constraint { // the constraint is the subtable's own
			own := dependentObject{name: "constraint " + y.Name + " on table " + a.binder.Names.DisplayTableName(a.base), dependsOn: "index " + above}
			if err := cmp.Or(a.named, a).reportCascade([]dependentObject{own}, a.cascade, own.dependsOn); err != nil {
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
func (b *binder) inheritedIndex(t *catalog.Table, name string) string {
	if !t.HasBound() {
		return ""
	}
	return subtable.Source(subtable.AttachedIndexes(b.Config.Catalog.ParentOf(t), t), name)
}

// attachIndex binds ALTER INDEX ... ATTACH PARTITION, which changes only the subtable.
func (b *binder) attachIndex(ctx context.Context, parent *catalog.Table, name string, other ast.TableName) (*plan.Plan, error) {
	a, _, err := b.lookupIndex(other, false)
	if pgerror.HasCode(err, pgerror.UndefinedObject) {
		return nil, pgerror.New(pgerror.UndefinedTable, "relation %q does not exist", bind.QualifiedName(other))
	}
	if err != nil {
		return nil, err
	}
	t := a.base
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
		attached[name], a.changed = other.Name, true
		a.setAttachedIndexes(attached)
	}
	return &plan.Plan{Tag: "ALTER INDEX", Root: a.plan}, a.finish(ctx)
}
