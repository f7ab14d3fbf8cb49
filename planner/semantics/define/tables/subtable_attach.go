package tables

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// parentOfNewTable resolves the table of PARTITION OF or INHERITS, and links the new table to it. It returns nil if there is none.
func (d *Builder) parentOfNewTable(s *ast.CreateTable) (parent *catalog.Table, err error) {
	b := d.Binder
	if s.Parent == nil {
		return nil, nil
	}
	if s.Bound == nil && s.PartitionBy != nil {
		return nil, pgerror.New(pgerror.InvalidObjectDefinition, "cannot create partitioned table as inheritance child")
	}
	if parent, err = ownTable(b, *s.Parent); err != nil {
		return nil, err
	}
	return parent, d.link(parent, s.Bound, "create")
}

// ownTable resolves the name of a table that the current role must own.
func ownTable(b *core.Binder, name ast.TableName) (*catalog.Table, error) {
	t, err := b.Names.LookupAlterable(name)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
	if t.View != nil {
		return nil, resolve.NotTableError(t.Name)
	}
	return t, b.Privileges.ErrorOr(nil)
}

// link makes the table a subtable of parent. bound is nil for inheritance.
func (d *Builder) link(parent *catalog.Table, bound *ast.PartitionBound, verb string) (err error) {
	snap, t := d.Binder.Config.Catalog, d.Table
	wrong := func(format string, args ...any) error { return pgerror.New(pgerror.WrongObjectType, format, args...) }
	kinds := map[bool]string{false: "permanent", true: "temporary"}
	switch mixed := snap.Temporary(t) != snap.Temporary(parent); {
	case bound != nil && parent.Division == nil:
		return errNotDivided(parent, verb)
	case bound != nil && mixed:
		return wrong("cannot %s a %s relation as partition of %s relation %q", verb, kinds[snap.Temporary(t)], kinds[snap.Temporary(parent)], parent.Name)
	case bound != nil:
		t.Subtable = &catalog.Subtable{Parent: parent.OID}
		t.Subtable.Bound, err = newBound(d.Binder, parent, t.Name, bound)
		return err
	case parent.Division != nil:
		return wrong("cannot inherit from partitioned table %q", parent.Name)
	case parent.HasBound():
		return wrong("cannot inherit from partition %q", parent.Name)
	case mixed && snap.Temporary(parent):
		return wrong("cannot inherit from temporary relation %q", parent.Name)
	case mixed:
		return pgerror.NotSupported("a temporary table that inherits from a permanent one").WithHint("Copy the columns with LIKE instead.")
	}
	t.Subtable = &catalog.Subtable{Parent: parent.OID}
	return nil
}

func errNotDivided(t *catalog.Table, verb string) error {
	if verb == "create" {
		return pgerror.New(pgerror.InvalidObjectDefinition, "%q is not partitioned", t.Name)
	}
	return pgerror.New(pgerror.InvalidObjectDefinition, "table %q is not partitioned", t.Name)
}

// inheritColumns starts a new table with the columns of its parent.
func (d *Builder) inheritColumns(parent *catalog.Table) error {
	to := make(map[int]int)
	for i := range parent.Columns {
		if c := &parent.Columns[i]; !c.Dropped && !c.Hidden {
			to[i] = len(to)
		}
	}
	for _, i := range slices.Sorted(maps.Keys(to)) {
		c, err := d.likeColumn(&ast.LikeTable{Defaults: true, Generated: true}, &parent.Columns[i], to)
		if err != nil {
			return err
		}
		d.Table.Columns = append(d.Table.Columns, c)
	}
	d.inherited = len(d.Table.Columns)
	return nil
}

// inheritedColumn returns the index of the named column if a new table has it only from its parent, and -1 otherwise.
func (d *Builder) inheritedColumn(name string) int {
	return slices.IndexFunc(d.Table.Columns[:d.inherited], func(c catalog.Column) bool { return c.Name == name && !c.Redeclared })
}

// mergeColumn combines the inherited column i with a declaration of the same name.
func (d *Builder) mergeColumn(i int, declared catalog.Column) error {
	c := &d.Table.Columns[i]
	if !sameColumnType(c, &declared) {
		return pgerror.New(pgerror.DatatypeMismatch, "column %q has a type conflict", c.Name).WithDetail("%s versus %s", c.Type, declared.Type)
	}
	if !sameCollation(c, &declared) {
		return pgerror.New("42P21", "column %q has a collation conflict", c.Name)
	}
	if !declared.Serial && declared.Default == nil {
		declared.Default, declared.Serial, declared.Sequence = c.Default, c.Serial, c.Sequence
	}
	declared.Generated, declared.NotNull, declared.Redeclared = c.Generated, declared.NotNull || c.NotNull, true
	*c = declared
	d.notices = append(d.notices, plan.Notice{Code: pgerror.SuccessfulCompletion, Message: fmt.Sprintf("merging column %q with inherited definition", c.Name)})
	return nil
}

func sameColumnType(a, b *catalog.Column) bool {
	return a.Type == b.Type && sameDomain(a.Domain, b.Domain)
}

func sameCollation(a, b *catalog.Column) bool {
	return catalog.SameCollation(a.Collation, b.Collation) && a.UserCollation == b.UserCollation
}

// constrainInherited applies the constraints of def to the inherited column i. A default replaces the parent's.
func (d *Builder) constrainInherited(i int, def *ast.ColumnDef) error {
	c := &d.Table.Columns[i]
	for _, con := range def.Constraints {
		switch {
		case con.Kind != ast.DefaultConstraint && con.Kind != ast.IdentityConstraint && con.Kind != ast.GeneratedConstraint:
		case c.Generated != nil || con.Kind == ast.GeneratedConstraint || con.Kind == ast.IdentityConstraint && d.Table.HasBound():
			return pgerror.NotSupported("changing how the inherited column %q is generated", c.Name).WithHint("Define the column in the parent table.").At(con.Position())
		case c.NewSequence == nil:
			c.Default, c.Serial, c.Sequence = nil, false, 0
		}
	}
	return d.columnConstraints(i, def)
}

// constrainPartitionColumns applies the column list of PARTITION OF.
func (d *Builder) constrainPartitionColumns(list []ast.ColumnDef) error {
	for n := range list {
		i := d.FindColumn(list[n].Name)
		if i < 0 {
			return pgerror.New(pgerror.UndefinedColumn, "column %q does not exist", list[n].Name)
		}
		if err := d.constrainInherited(i, &list[n]); err != nil {
			return err
		}
	}
	return nil
}

// inheritAtCreation adds the check constraints of parent to a new table, and the foreign keys and triggers of a divided parent.
func (d *Builder) inheritAtCreation(parent *catalog.Table) error {
	if err := d.inheritChecks(nil, parent); err != nil || parent.Division == nil {
		return err
	}
	d.inheritForeignKeys(parent)
	return (&Alterer{Builder: *d}).inheritTriggers(nil, parent)
}

// finishSubtable completes a new table that is divided or has a parent, which may be nil. It returns the change of the parent.
func (d *Builder) finishSubtable(ctx context.Context, parent *catalog.Table) (*plan.AlterTable, error) {
	t := d.Table
	if t.Division == nil && parent == nil {
		return nil, nil
	}
	if t.HasBound() {
		attached := make(map[string]string)
		subtable.AttachEqualIndexes(attached, parent, t, func(*catalog.Index) bool { return true })
		d.recordAttachedIndexes(attached)
	}
	listed := *t
	listed.ID, listed.OID = math.MaxUint32, math.MaxUint32 // the table has none yet
	snap := catalogWith(d.Binder, &listed)
	if err := cmp.Or(checkDivided(t), setBoundCheck(snap, t)); err != nil || parent == nil {
		return nil, err
	}
	a := NewAlterer(d.Binder, parent)
	if err := cmp.Or(checkSubtable(parent, t), a.ChangeSubtables(ctx, snap, t.HasBound() && !t.Subtable.Bound.Default, true)); err != nil {
		return nil, err
	}
	return a.Plan, a.Finish(ctx)
}

// catalogWith returns the catalog in which t has replaced its current descriptor.
func catalogWith(b *core.Binder, t *catalog.Table) *catalog.Snapshot {
	snap := *b.Config.Catalog
	snap.PutTable(t)
	return &snap
}

// ChangeSubtables gives the table a new version, because it gains or loses subtables. snap shows the result. If affectsDefault is
// true, the default subtable gets a new bound check, which its rows must pass if narrows is true.
func (a *Alterer) ChangeSubtables(ctx context.Context, snap *catalog.Snapshot, affectsDefault, narrows bool) error {
	a.Changed = true
	for _, t := range snap.Subtables(a.Base) {
		if affectsDefault && t.HasBound() && t.Subtable.Bound.Default {
			return a.alterAlso(ctx, NewAlterer(a.Binder, t), func(c *Alterer) error { return c.renewBound(snap, narrows) })
		}
	}
	return nil
}

// alterAlso applies a change to the table of c and to its subtables at all levels, and adds the results to the plan of a.
func (a *Alterer) alterAlso(ctx context.Context, c *Alterer, change func(*Alterer) error) error {
	a.Binder.Names.DependOnTable(c.Base)
	c.named = a
	if err := cmp.Or(a.Binder.Budget.Interrupted(), change(c)); err != nil {
		return err
	}
	if err := c.Finish(ctx); err != nil {
		return err
	}
	a.Plan.Following = append(a.Plan.Following, c.Plan)
	for _, t := range a.Binder.Config.Catalog.Subtables(c.Base) {
		below := NewAlterer(a.Binder, t)
		below.parent = c
		if err := a.alterAlso(ctx, below, change); err != nil {
			return err
		}
	}
	return nil
}

// renewBound replaces the bound check. If validate is true, the existing rows must pass it.
func (a *Alterer) renewBound(snap *catalog.Snapshot, validate bool) error {
	a.Changed, a.newChecks[""] = true, validate
	return setBoundCheck(snap, a.Table)
}

// attach handles ATTACH PARTITION.
func (a *Alterer) attach(ctx context.Context, x *ast.AttachPartition) error {
	b, parent := a.Binder, a.Base
	if parent.Division == nil {
		return errNotDivided(parent, "attach")
	}
	t, err := ownTable(b, x.Name)
	switch {
	case err != nil:
		return err
	case t.HasBound():
		return pgerror.New(pgerror.WrongObjectType, "%q is already a partition", t.Name)
	case t.Subtable != nil:
		return pgerror.New(pgerror.WrongObjectType, "cannot attach inheritance child as partition")
	case t.Division == nil && b.Config.Catalog.HasSubtables(t):
		return pgerror.New(pgerror.WrongObjectType, "cannot attach inheritance parent as partition")
	}
	top := NewAlterer(b, t)
	if err := top.join(parent, x.Bound); err != nil {
		return err
	}
	snap := catalogWith(b, CloneTable(top.Table))
	model := top.placementModel(parent, nil)
	err = a.alterAlso(ctx, top, func(c *Alterer) error {
		old, next := (*catalog.Table)(nil), parent
		if c != top {
			old, next = c.parent.Base, c.parent.Table
		}
		if err := c.inheritParts(old, next); err != nil {
			return err
		}
		return cmp.Or(c.joinGroupsOf(model), c.renewBound(snap, true))
	})
	if err != nil {
		return err
	}
	return a.ChangeSubtables(ctx, snap, !top.Table.Subtable.Bound.Default, true)
}

// join makes an existing table a subtable of parent, whose columns and check constraints it must have.
func (a *Alterer) join(parent *catalog.Table, bound *ast.PartitionBound) error {
	t, snap := a.Table, a.Binder.Config.Catalog
	if t.OID == parent.OID || slices.Contains(snap.Descendants(t), parent) {
		return pgerror.New(pgerror.DuplicateTable, "circular inheritance not allowed").WithDetail("%q is already a child of %q.", parent.Name, t.Name)
	}
	if err := a.link(parent, bound, "attach"); err != nil {
		return err
	}
	if slices.ContainsFunc(t.Triggers, func(g catalog.Trigger) bool { return g.Row && g.OldTable+g.NewTable != "" }) {
		return ErrRowTransitions(t)
	}
	a.Changed = true
	for i := range t.Columns {
		c := &t.Columns[i]
		inherited := subtable.InheritsColumn(parent, c.Name)
		if c.Redeclared = inherited && bound == nil; !inherited && bound != nil && !c.Dropped && !c.Hidden {
			return pgerror.New(pgerror.DatatypeMismatch, "table %q contains column %q not found in parent %q", t.Name, c.Name, parent.Name).
				WithDetail("The new partition may contain only the columns present in parent.")
		}
	}
	for i := range t.Checks {
		t.Checks[i].Redeclared = bound == nil && subtable.InheritsCheck(parent, t.Checks[i].Name)
	}
	return checkSubtable(parent, t)
}

// checkSubtable fails unless t has the columns, the check constraints and the placement requirements of parent.
func checkSubtable(parent, t *catalog.Table) error {
	mismatch := func(format string, args ...any) error { return pgerror.New(pgerror.DatatypeMismatch, format, args...) }
	columns := subtable.Columns(parent, t)
	for i := range parent.Columns {
		want := &parent.Columns[i]
		if want.Dropped || want.Hidden {
			continue
		}
		if columns[i] < 0 {
			return mismatch("child table is missing column %q", want.Name)
		}
		switch c := &t.Columns[columns[i]]; {
		case !sameColumnType(c, want):
			return mismatch("child table %q has different type for column %q", t.Name, c.Name)
		case !sameCollation(c, want):
			return pgerror.New("42P21", "child table %q has different collation for column %q", t.Name, c.Name)
		case want.NotNull && !c.NotNull:
			return mismatch("column %q in child table must be marked NOT NULL", c.Name)
		case want.Generated != nil && c.Generated == nil:
			return mismatch("column %q in child table must be a generated column", c.Name)
		case want.Generated != nil && !subtable.SameExpr(parent, want.Generated.Expr, t, c.Generated.Expr):
			return mismatch("column %q in child table has a conflicting generation expression", c.Name)
		case want.Generated == nil && c.Generated != nil:
			return pgerror.NotSupported("a generated column %q that is an ordinary column in the parent table", c.Name).WithHint("Generate the column in both tables.")
		}
	}
	for _, want := range parent.DeclaredChecks() {
		switch i := slices.IndexFunc(t.Checks, func(c catalog.CheckConstraint) bool { return c.Name == want.Name }); {
		case want.NoInherit:
		case i < 0:
			return mismatch("child table is missing constraint %q", want.Name)
		case !subtable.SameExpr(parent, want.Expr, t, t.Checks[i].Expr) || t.Checks[i].NoInherit || t.Checks[i].NotValid && !want.NotValid:
			return mismatch("child table %q has different definition for check constraint %q", t.Name, want.Name)
		}
	}
	return checkSubtablePlacement(parent, t)
}

// checkSubtablePlacement fails if a row that is inserted into a divided table could leave the regions that this table requires.
func checkSubtablePlacement(parent, t *catalog.Table) error {
	region := parent.RegionColumn()
	keepsRegion := region < 0 || t.RegionColumn() == subtable.Columns(parent, t)[region]
	if parent.Division == nil || missingRequirement(parent, t) == "" && keepsRegion {
		return nil
	}
	return pgerror.New(pgerror.InvalidTableDefinition, "partition %q lacks a placement requirement of table %q", t.Name, parent.Name).
		WithHint("Give the partition the same options require and require_column first.")
}

// detach handles DETACH PARTITION.
func (a *Alterer) detach(ctx context.Context, x *ast.AttachPartition) error {
	b, parent := a.Binder, a.Base
	if parent.Division == nil {
		return errNotDivided(parent, "detach")
	}
	t, err := b.Names.LookupAlterable(x.Name)
	if err != nil {
		return resolve.WithoutPosition(err)
	}
	isDefault := func(t *catalog.Table) bool { return t.Subtable.Bound.Default }
	switch {
	case x.Concurrently && slices.ContainsFunc(b.Config.Catalog.Subtables(parent), isDefault):
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot detach partitions concurrently when a default partition exists")
	case t.Subtable == nil || t.Subtable.Parent != parent.OID:
		return pgerror.New(pgerror.UndefinedTable, "relation %q is not a partition of relation %q", t.Name, parent.Name)
	case x.Finalize: // CONCURRENTLY is atomic, so it never leaves work behind
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot complete detaching partition %q", t.Name).
			WithDetail("There's no pending concurrent detach.")
	}
	top := NewAlterer(b, t)
	top.Table.Subtable = nil
	if a.Plan.DetachesConcurrently = x.Concurrently; x.Concurrently {
		if err := top.declareBound(); err != nil {
			return err
		}
	}
	snap := catalogWith(b, CloneTable(top.Table))
	err = a.alterAlso(ctx, top, func(c *Alterer) error {
		for _, g := range parent.Triggers {
			if g.Row {
				c.RemoveTrigger(g.Name)
			}
		}
		if c != top {
			if err := c.inheritChecks(c.parent.Base, c.parent.Table); err != nil {
				return err
			}
			clear(c.newChecks) // the rows satisfy the result of declareBound
		}
		return c.renewBound(snap, false)
	})
	if err != nil {
		return err
	}
	return cmp.Or(a.ChangeSubtables(ctx, snap, true, false), a.recheckReferences(ctx))
}

// declareBound gives a subtable that is being detached a check constraint for its former bound, as PostgreSQL does with
// CONCURRENTLY. The bound of a hash partition names its parent, and is therefore left out.
func (a *Alterer) declareBound() error {
	snap, t := a.Binder.Config.Catalog, a.Table
	if slices.ContainsFunc(snap.Lineage(a.Base)[1:], func(above *catalog.Table) bool { return above.Division.Strategy == catalog.ByHash }) {
		return nil
	}
	cond, err := subtable.Condition(snap, a.Base)
	if cond == nil || err != nil {
		return err
	}
	encoded, err := bind.EncodeStoredExpr(cond)
	isSame := func(c catalog.CheckConstraint) bool { return subtable.SameExpr(t, encoded, t, c.Expr) }
	if err == nil && !slices.ContainsFunc(t.DeclaredChecks(), isSame) {
		t.Checks = append(t.Checks, catalog.CheckConstraint{Name: a.defaultCheckName(cond), Text: expr.Format(cond), Expr: encoded})
	}
	return err
}

// setInherit handles INHERIT and NO INHERIT.
func (a *Alterer) setInherit(x *ast.SetInherit) error {
	b, t := a.Binder, a.Table
	parent, err := b.Names.LookupAlterable(x.Parent)
	switch {
	case err != nil:
		return resolve.WithoutPosition(err)
	case t.View != nil:
		return resolve.NotTableError(t.Name)
	case t.HasBound():
		return pgerror.New(pgerror.WrongObjectType, "cannot change inheritance of a partition")
	case x.No && (t.Subtable == nil || t.Subtable.Parent != parent.OID):
		return pgerror.New(pgerror.UndefinedTable, "relation %q is not a parent of relation %q", parent.Name, t.Name)
	case x.No:
		t.Subtable, a.Changed = nil, true
	case t.Division != nil:
		return pgerror.New(pgerror.WrongObjectType, "cannot change inheritance of partitioned table")
	case t.Subtable != nil && t.Subtable.Parent == parent.OID:
		return pgerror.New(pgerror.DuplicateTable, "relation %q would be inherited from more than once", parent.Name)
	case t.Subtable != nil:
		return pgerror.NotSupported("inheritance from several tables").WithHint("Use NO INHERIT for the current parent first.")
	default:
		if _, err := ownTable(b, x.Parent); err != nil {
			return err
		}
		if err := a.join(parent, nil); err != nil {
			return err
		}
	}
	a.mutableTable(parent) // gives it a new version
	return nil
}
