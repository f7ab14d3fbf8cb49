package tables

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// A change of a table reaches its subtables in two ways. The actions that name a column or a check constraint are applied again.
// All other differences between the old and the new descriptor are found by comparing them.

// Recursion says how a statement treats the subtables of its table.
type Recursion struct {
	actions []ast.AlterAction
	only    bool // the statement has ONLY
	// CreatesTrigger means that the role needs the privilege TRIGGER on the subtables, instead of owning them.
	CreatesTrigger bool
	cascade        bool // the statement has CASCADE
}

// FinishWithSubtables is like finish, but also changes the subtables at all levels. Those of a divided table always get a new
// version, because a plan may read them without reading that table.
func (a *Alterer) FinishWithSubtables(ctx context.Context, r Recursion) error {
	if !r.only && slices.ContainsFunc(r.actions, maySkipParent) && len(a.Binder.Config.Catalog.Subtables(a.Base)) > 0 {
		a.Changed = true
	}
	if err := a.Finish(ctx); err != nil || a.Plan.NoOp {
		return err
	}
	b := a.Binder
	for _, t := range b.Config.Catalog.Subtables(a.Base) {
		b.Names.DependOnTable(t)
		c := NewAlterer(b, t)
		c.named, c.follow.mayStart = cmp.Or(a.named, a), a.follow.mayStart
		below, err := c.followParent(a, r)
		if err = cmp.Or(err, b.Budget.Interrupted()); err != nil {
			return err
		}
		if c.Changed && r.CreatesTrigger {
			b.Privileges.RequireTable(t.OID, privilege.Trigger)
		} else if c.Changed {
			b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
		}
		c.Changed = c.Changed || t.HasBound()
		if err := c.FinishWithSubtables(ctx, below); err != nil {
			return err
		}
		if !c.Plan.NoOp {
			a.Plan.Following = append(a.Plan.Following, c.Plan)
		}
	}
	return nil
}

// maySkipParent reports whether an action may change a subtable although its parent is already in the requested state.
func maySkipParent(action ast.AlterAction) bool {
	switch x := action.(type) {
	case *ast.AlterColumn:
		return x.Change == ast.SetNotNull || x.Change == ast.DropNotNull
	case *ast.SetTriggers:
		return true
	}
	return false
}

// followParent applies the change of the parent table. It returns the work for the next level of subtables.
func (a *Alterer) followParent(parent *Alterer, r Recursion) (Recursion, error) {
	old, next := parent.Base, parent.Table
	if r.only {
		if next.Division != nil && checkSubtable(next, a.Table) != nil {
			return r, cmp.Or(checkSubtablePlacement(next, a.Table), errMustRecurse("constraint must be added to child tables too"))
		}
		a.setAttachedIndexes(a.keptAttachments(old, next))
		return r, nil
	}
	a.cascade = r.cascade
	r.actions = slices.DeleteFunc(withTriggerNames(old, r.actions), func(x ast.AlterAction) bool { return !a.repeats(old, x) })
	if err := a.applyActions(r.actions); err != nil {
		return r, err
	}
	if err := cmp.Or(a.addParentColumns(old, next), checkSubtablePlacement(next, a.Table)); err != nil {
		return r, err
	}
	if next.Division != nil && old.TriggersDisabled != next.TriggersDisabled {
		if err := a.setSystemTriggers(&ast.SetTriggers{Disable: next.TriggersDisabled}); err != nil {
			return r, err
		}
	}
	if err := a.inheritParts(old, next); err != nil {
		return r, err
	}
	return r, a.inheritFollowOption(parent)
}

// withTriggerNames returns a copy of actions in which ENABLE and DISABLE TRIGGER name the triggers of parent, instead of ALL or USER.
func withTriggerNames(parent *catalog.Table, actions []ast.AlterAction) (list []ast.AlterAction) {
	for _, action := range actions {
		all, ok := action.(*ast.SetTriggers)
		if !ok || all.Name != "" {
			list = append(list, action)
			continue
		}
		for _, g := range parent.Triggers {
			list = append(list, &ast.SetTriggers{Name: g.Name, Disable: all.Disable})
		}
	}
	return list
}

// repeats reports whether an action on the parent table also applies to this one.
func (a *Alterer) repeats(parent *catalog.Table, action ast.AlterAction) bool {
	hasColumn := func(name ast.Ident) bool { return subtable.InheritsColumn(parent, name.Name) }
	switch x := action.(type) {
	case *ast.DropColumn:
		return hasColumn(x.Name) && !a.Table.Columns[a.FindColumn(x.Name.Name)].Redeclared
	case *ast.RenameColumn:
		return hasColumn(x.From)
	case *ast.SetTriggers:
		return subtable.InheritedTrigger(parent, x.Name) != nil
	case *ast.AlterColumn:
		return hasColumn(x.Name) && x.Change != ast.AddIdentity && x.Change != ast.SetIdentity && x.Change != ast.DropIdentity
	case *ast.RenameConstraint:
		return subtable.InheritsCheck(parent, x.From.Name)
	case *ast.ValidateConstraint:
		return subtable.InheritsCheck(parent, x.Name.Name)
	case *ast.DropConstraint:
		return subtable.InheritsCheck(parent, x.Name.Name) &&
			slices.ContainsFunc(a.Table.Checks, func(c catalog.CheckConstraint) bool { return c.Name == x.Name.Name && !c.Redeclared })
	}
	return false
}

// addParentColumns adds the columns and the NOT NULL constraints that the parent has gained.
func (a *Alterer) addParentColumns(old, next *catalog.Table) error {
	for i := range next.Columns {
		want := &next.Columns[i]
		if want.Dropped || want.Hidden {
			continue
		}
		switch at := a.FindColumn(want.Name); {
		case at >= 0:
			c := &a.Table.Columns[at]
			if i >= len(old.Columns) {
				if !sameColumnType(c, want) || !sameCollation(c, want) || c.Generated != nil || want.Generated != nil {
					return pgerror.New(pgerror.DatatypeMismatch, "child table %q has different type for column %q", a.Table.Name, c.Name)
				}
				c.Redeclared, a.Changed = true, true
			}
			if want.NotNull && !c.NotNull && (i >= len(old.Columns) || !old.Columns[i].NotNull) {
				c.NotNull, a.Changed = true, true
			}
		case want.NewSequence != nil:
			return pgerror.NotSupported("adding a serial or identity column to a table that has partitions or children").
				WithHint("Create a sequence, and add a column whose default calls nextval.")
		default:
			c, err := a.likeColumn(&ast.LikeTable{Defaults: true, Generated: true}, want, columnMap(next, a.Table))
			if err != nil {
				return err
			}
			a.Table.Columns = append(a.Table.Columns, c)
			if err := a.fillNewColumn(); err != nil {
				return err
			}
		}
	}
	return nil
}

// columnMap is subtable.Columns for remapColumns.
func columnMap(from, to *catalog.Table) map[int]int {
	return maps.Collect(slices.All(subtable.Columns(from, to)))
}

// inheritParts makes the check constraints, indexes, foreign keys and triggers follow a change of the parent from old to next.
// old is nil if the table has just become a subtable.
func (a *Alterer) inheritParts(old, next *catalog.Table) error {
	before := CloneTable(a.Table)
	if err := a.inheritChecks(old, next); err != nil {
		return err
	}
	if next.Division != nil {
		if err := a.inheritIndexes(old, next); err != nil {
			return err
		}
		if old != nil {
			kept := subtable.MatchForeignKeys(next, a.Table)
			for _, name := range subtable.MatchForeignKeys(old, a.Base) {
				i := slices.IndexFunc(a.Table.ForeignKeys, func(k catalog.ForeignKey) bool { return k.Name == name })
				if i >= 0 && subtable.Source(kept, name) == "" {
					a.dropForeignKey(i)
				}
			}
		}
		a.inheritForeignKeys(next)
		if err := a.inheritTriggers(old, next); err != nil {
			return err
		}
	}
	a.Changed = a.Changed || !reflect.DeepEqual(before, a.Table)
	return nil
}

// inheritChecks adds the check constraints of next that the table lacks. old is as for inheritParts.
func (d *Builder) inheritChecks(old, next *catalog.Table) (err error) {
	t := d.Table
	for _, c := range next.DeclaredChecks() {
		switch i := slices.IndexFunc(t.Checks, func(o catalog.CheckConstraint) bool { return o.Name == c.Name }); {
		case c.NoInherit, i >= 0 && subtable.InheritsCheck(old, c.Name) && !t.Checks[i].Redeclared:
		case i >= 0 && subtable.SameExpr(next, c.Expr, t, t.Checks[i].Expr) && !t.Checks[i].NoInherit && (c.NotValid || !t.Checks[i].NotValid):
			t.Checks[i].Redeclared = !t.HasBound()
		case HasConstraint(t, c.Name):
			return pgerror.New(pgerror.DuplicateObject, "constraint %q for relation %q already exists", c.Name, t.Name)
		default:
			if c.Expr, err = remapColumns(c.Expr, columnMap(next, t)); err != nil {
				return err
			}
			c.NotValid, c.Redeclared = c.NotValid && t.ID != 0, false
			if t.Checks = append(t.Checks, c); t.ID != 0 {
				d.newChecks[c.Name] = true
			}
		}
	}
	return nil
}

// inheritForeignKeys adds the foreign keys of parent that the table lacks.
func (d *Builder) inheritForeignKeys(parent *catalog.Table) {
	t, matches, columns := d.Table, subtable.MatchForeignKeys(parent, d.Table), subtable.Columns(parent, d.Table)
	for _, k := range parent.DeclaredForeignKeys() {
		if matches[k.Name] != "" {
			continue
		}
		copied := catalog.ForeignKey{Name: k.Name, Columns: subtable.Renumber(k.Columns, columns), Parent: k.Parent, ParentColumns: k.ParentColumns,
			OnDelete: k.OnDelete, OnUpdate: k.OnUpdate, SetColumns: subtable.Renumber(k.SetColumns, columns), MatchFull: k.MatchFull,
			Deferrable: k.Deferrable, Deferred: k.Deferred, Building: t.ID != 0}
		if HasConstraint(t, k.Name) {
			copied.Name = d.chooseIndexName([]string{t.Columns[copied.Columns[0]].Name}, "fkey")
		}
		referenced := d.Binder.Config.Catalog.TableByOID(k.Parent)
		d.Binder.Names.DependOnTable(referenced)
		d.Binder.Referenced = append(d.Binder.Referenced, referenced)
		t.ForeignKeys = append(t.ForeignKeys, copied)
	}
}

// inheritTriggers drops, adds and replaces row triggers as the parent has. old is as for inheritParts.
func (a *Alterer) inheritTriggers(old, next *catalog.Table) (err error) {
	renamed := ""
	for _, g := range slices.Clone(a.Table.Triggers) {
		was := subtable.InheritedTrigger(old, g.Name)
		if was == nil || subtable.InheritedTrigger(next, g.Name) != nil {
			continue
		}
		i := slices.IndexFunc(next.Triggers, func(now catalog.Trigger) bool { return now.Number == was.Number })
		if i < 0 {
			a.RemoveTrigger(g.Name)
			continue
		}
		renamed = next.Triggers[i].Name
		if err := a.SetTriggerName(g.Name, renamed); err != nil {
			return err
		}
	}
	columns := subtable.Columns(next, a.Table)
	for _, g := range next.Triggers {
		was := subtable.InheritedTrigger(old, g.Name)
		if !g.Row || g.Name == renamed || was != nil && reflect.DeepEqual(*was, g) {
			continue
		}
		if at, found := a.Table.Trigger(g.Name); found && was != nil {
			a.Table.Triggers = slices.Delete(a.Table.Triggers, at, at+1)
		}
		g.Number, g.Columns = 0, subtable.Renumber(g.Columns, columns)
		if g.When != nil {
			slots := make(map[int]int)
			for _, slot := range expr.StoredColumns(g.When.Expr) {
				column, isNew := catalog.TriggerColumn(slot)
				if slots[slot] = slot; column != catalog.WholeRow {
					slots[slot] = catalog.TriggerSlot(columns[column], isNew)
				}
			}
			if g.When, err = remapCondition(g.When, slots); err != nil {
				return err
			}
		}
		if err := a.PutTrigger(g, false); err != nil {
			return err
		}
	}
	return nil
}

func errMustRecurse(format string, args ...any) error {
	return pgerror.New(pgerror.InvalidTableDefinition, format, args...)
}

// checkKeepsSubtables rejects an action with ONLY that would make the table differ from its subtables.
func (a *Alterer) checkKeepsSubtables(action ast.AlterAction) error {
	t := a.Base
	if !a.Binder.Config.Catalog.HasSubtables(t) {
		return nil
	}
	const removesConstraint = "cannot remove constraint from only the partitioned table when partitions exist"
	switch x := action.(type) {
	case *ast.AddColumn:
		return errMustRecurse("column must be added to child tables too")
	case *ast.DropColumn:
		if t.Division != nil {
			return errMustRecurse("cannot drop column from only the partitioned table when partitions exist")
		}
	case *ast.RenameColumn:
		return errMustRecurse("inherited column %q must be renamed in child tables too", x.From.Name)
	case *ast.AlterColumn:
		switch {
		case x.Change == ast.SetType:
			return errMustRecurse("type of inherited column %q must be changed in child tables too", x.Name.Name)
		case x.Change == ast.DropExpression:
			return pgerror.New(pgerror.FeatureNotSupported, "ALTER TABLE / DROP EXPRESSION must be applied to child tables too")
		case x.Change == ast.DropNotNull && t.Division != nil:
			return errMustRecurse(removesConstraint)
		}
	case *ast.AddConstraint:
		switch con := &x.Constraint; {
		case con.Kind == ast.CheckConstraint && !con.NoInherit:
			return errMustRecurse("constraint must be added to child tables too")
		case con.Kind == ast.ForeignKeyConstraint && t.Division != nil:
			return pgerror.New(pgerror.WrongObjectType, "cannot use ONLY for foreign key on partitioned table %q referencing relation %q", t.Name, con.References.Name)
		}
	case *ast.DropConstraint:
		if t.Division != nil && subtable.InheritsCheck(t, x.Name.Name) {
			return errMustRecurse(removesConstraint)
		}
	case *ast.RenameConstraint:
		if subtable.InheritsCheck(t, x.From.Name) {
			return errMustRecurse("inherited constraint %q must be renamed in child tables too", x.From.Name)
		}
	case *ast.ValidateConstraint:
		if subtable.InheritsCheck(t, x.Name.Name) {
			return errMustRecurse("constraint must be validated on child tables too")
		}
	}
	return nil
}

// checkKeepsInherited rejects an action that would make the table differ from its parent.
func (a *Alterer) checkKeepsInherited(action ast.AlterAction) error {
	t, parent := a.Base, a.Binder.Config.Catalog.ParentOf(a.Base)
	if parent == nil {
		return nil
	}
	inherits := func(constraint ast.Ident) bool {
		return subtable.InheritsCheck(parent, constraint.Name) || t.HasBound() &&
			(subtable.Source(subtable.AttachedIndexes(parent, t), constraint.Name) != "" || subtable.Source(subtable.MatchForeignKeys(parent, t), constraint.Name) != "")
	}
	rejectIf := func(inherited bool, format string, args ...any) error {
		if inherited {
			return pgerror.New(pgerror.InvalidTableDefinition, format, args...)
		}
		return nil
	}
	switch x := action.(type) {
	case *ast.AddColumn:
		if t.HasBound() {
			return pgerror.New(pgerror.WrongObjectType, "cannot add column to a partition")
		}
	case *ast.DropColumn:
		return rejectIf(subtable.InheritsColumn(parent, x.Name.Name), "cannot drop inherited column %q", x.Name.Name)
	case *ast.RenameColumn:
		return rejectIf(subtable.InheritsColumn(parent, x.From.Name), "cannot rename inherited column %q", x.From.Name)
	case *ast.AlterColumn:
		i := slices.IndexFunc(parent.Columns, func(c catalog.Column) bool { return c.HasName(x.Name.Name) })
		switch x.Change {
		case ast.SetType:
			return rejectIf(i >= 0, "cannot alter inherited column %q", x.Name.Name)
		case ast.DropExpression:
			return rejectIf(i >= 0, "cannot drop generation expression from inherited column")
		case ast.DropNotNull:
			return rejectIf(i >= 0 && parent.Columns[i].NotNull && t.HasBound(), "column %q is marked NOT NULL in parent table", x.Name.Name)
		}
	case *ast.DropConstraint:
		return rejectIf(inherits(x.Name), "cannot drop inherited constraint %q of relation %q", x.Name.Name, t.Name)
	case *ast.AlterConstraint:
		return rejectIf(inherits(x.Name), "cannot alter constraint %q on relation %q", x.Name.Name, t.Name)
	case *ast.RenameConstraint:
		return rejectIf(subtable.InheritsCheck(parent, x.From.Name), "cannot rename inherited constraint %q", x.From.Name)
	}
	return nil
}

// alterHierarchy checks the actions of an ALTER TABLE against the table's parent and subtables, applies them, and says how they
// reach the subtables.
func (a *Alterer) alterHierarchy(ctx context.Context, s *ast.AlterTable) (r Recursion, recurses bool, err error) {
	if x, ok := s.Actions[0].(*ast.AttachPartition); ok && x.Bound != nil {
		return r, false, a.attach(ctx, x)
	} else if ok {
		return r, false, a.detach(ctx, x)
	}
	r = Recursion{actions: s.Actions, only: s.Table.Only}
	for _, action := range s.Actions {
		if err = a.checkKeepsInherited(action); err == nil && s.Table.Only {
			err = a.checkKeepsSubtables(action)
		}
		if err != nil {
			return r, false, a.Binder.Privileges.ErrorOr(err)
		}
		switch action.(type) {
		case *ast.DropConstraint, *ast.AlterConstraint: // a key or a foreign key of a divided table is one with those of its subtables
			r.only = r.only && a.Base.Division == nil
		}
	}
	return r, true, a.applyActions(s.Actions)
}

// checkPlacementInHierarchy is called after ALTER TABLE. Of a new placement, only placement.follow reaches the existing subtables.
func (a *Alterer) checkPlacementInHierarchy() error {
	snap := a.Binder.Config.Catalog
	if a.placementChanged && a.Base.Division != nil && snap.HasSubtables(a.Base) {
		a.Plan.Notices = append(a.Plan.Notices, plan.Notice{Code: pgerror.SuccessfulCompletion,
			Message: fmt.Sprintf("the new placement applies only to future partitions of table %q", a.Table.Name),
			Hint:    "Alter the existing partitions one by one."})
	}
	if parent := snap.ParentOf(a.Table); parent != nil {
		return checkSubtablePlacement(parent, a.Table)
	}
	return nil
}
