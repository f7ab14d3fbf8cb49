package tables

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/dml"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Alter binds ALTER TABLE. The plan holds the new descriptor and the conditions that existing rows must
// satisfy before the descriptor is published.
func Alter(ctx context.Context, b *core.Binder, s *ast.AlterTable) (*plan.Plan, error) {
	if t, err := b.Names.LookupForDDL(s.Table.Name); err == nil && t.Sequence != nil && len(s.Actions) == 1 {
		return alterSequenceAsTable(b, s)
	}
	if x, ok := s.Actions[0].(*ast.SetOwner); ok && len(s.Actions) == 1 {
		return alterTableOwner(b, s, x)
	}
	base, err := alterTarget(b, s)
	if x, ok := s.Actions[0].(*ast.RenameTable); ok && IsMissingRelation(err) && s.Kind.String() == "table" { // the name may be that of an index
		if p, err := AlterIndex(ctx, b, &ast.AlterIndex{Pos: s.Pos, Name: s.Table.Name, To: x.To}); !IsMissingRelation(err) {
			if err == nil {
				p.Tag = alterTag(s)
			}
			return p, err
		}
	}
	if err != nil {
		if s.IfExists && IsMissingRelation(err) {
			return &plan.Plan{Tag: alterTag(s), Root: &plan.AlterTable{NoOp: true,
				Notices: []plan.Notice{core.SkipNotice("relation %q does not exist", s.Table.Name.Name)}}}, nil
		}
		return nil, resolve.WithoutPosition(err)
	}
	b.Privileges.RequireOwnership(base.OID, catalog.TableClass)
	a := NewAlterer(b, base)
	a.follow.mayStart = true
	p := &plan.Plan{Tag: alterTag(s), Root: a.Plan}
	below, recurses, err := a.alterHierarchy(ctx, s)
	if err != nil {
		return nil, err
	}
	if err := a.checkSelfReferenceTypes(); err != nil {
		return nil, err
	}
	if err := a.checkDefaultDependencies(); err != nil {
		return nil, err
	}
	if recurses {
		err = a.FinishWithSubtables(ctx, below)
	} else {
		err = a.Finish(ctx)
	}
	if err = cmp.Or(err, a.checkPlacementInHierarchy()); err != nil {
		return nil, err
	}
	if err := a.adaptToNewSchema(ctx); err != nil {
		return nil, err
	}
	a.skipBuilds()
	a.Plan.Atomic = a.buildMayFail() && (slices.ContainsFunc(s.Actions, survivesFailedBuild) || len(a.Plan.Spec.NotNull) > 0 || a.referencesUnbuiltIndex()) ||
		len(a.Plan.Validate) > 0 && len(s.Actions) > 1 || a.Table.FullName() != base.FullName()
	return p, a.planForTransaction(ctx)
}

// applyActions applies the actions of a statement, pass by pass. Foreign keys, including those of new columns, are
// added after the statement's primary key and unique constraints.
func (a *Alterer) applyActions(list []ast.AlterAction) error {
	list = slices.SortedStableFunc(slices.Values(list), func(x, y ast.AlterAction) int { return actionPass(x) - actionPass(y) })
	for i, action := range list {
		if err := a.Binder.Budget.Interrupted(); err != nil {
			return err
		}
		if err := a.applyAction(action); err != nil {
			return err
		}
		if i+1 == len(list) || actionPass(list[i+1]) > typesPass {
			if err := a.propagateTypeChanges(); err != nil {
				return err
			}
		}
		if err := a.replaceHiddenKey(); err != nil {
			return err
		}
		if i+1 < len(list) && actionPass(list[i+1]) <= keysPass {
			continue
		}
		if err := a.addPendingForeignKeys(); err != nil {
			return err
		}
	}
	return nil
}

// skipBuilds marks a new unique index or foreign key as valid without building it, if one of its columns is new and
// NULL in every row. The statement is then a single catalog change, which succeeds or fails atomically.
func (a *Alterer) skipBuilds() {
	if a.Plan.PlanRewrite != nil {
		return
	}
	null := func(i int) bool { return i >= len(a.Base.Columns) && a.Table.Columns[i].Missing == nil }
	for i := range a.Table.Indexes {
		if x := &a.Table.Indexes[i]; x.OID == 0 && x.Unique && !x.NullsNotDistinct && slices.ContainsFunc(x.Columns(), null) {
			x.Building = false
		}
	}
	for i := range a.Table.ForeignKeys {
		if k := &a.Table.ForeignKeys[i]; k.OID == 0 && !k.MatchFull && slices.ContainsFunc(k.Columns, null) {
			k.Building = false
		}
	}
}

// buildMayFail reports whether the statement builds a global index or a foreign key. Such a build fails if existing
// rows violate the constraint or if it is cancelled.
func (a *Alterer) buildMayFail() bool {
	return slices.ContainsFunc(a.Table.Indexes, func(x catalog.Index) bool { return x.Entries == 0 && x.Building }) ||
		slices.ContainsFunc(a.Table.ForeignKeys, func(k catalog.ForeignKey) bool { return k.OID == 0 && k.Building })
}

// referencesUnbuiltIndex reports whether a new self-referencing foreign key needs an index that the statement has
// yet to build. The table could not be written until that index is complete.
func (a *Alterer) referencesUnbuiltIndex() bool {
	return slices.ContainsFunc(a.Table.ForeignKeys, func(k catalog.ForeignKey) bool {
		if k.OID != 0 || k.Parent != a.Table.OID {
			return false
		}
		_, built := a.Table.UniqueKey(k.ParentColumns)
		return !built
	})
}

// survivesFailedBuild reports whether the effect of an action would remain after a failed index or foreign key
// build is rolled back.
func survivesFailedBuild(action ast.AlterAction) bool {
	x, ok := action.(*ast.AddConstraint)
	return !ok || x.Constraint.Kind == ast.CheckConstraint || x.Constraint.NotValid || x.Constraint.Index != ""
}

const (
	typesPass = 1 // the pass that changes the types of columns
	keysPass  = 4 // the pass that adds primary keys and unique constraints
)

// actionPass returns the pass in which an action is applied. As in PostgreSQL, passes override the order in the
// statement. Drops come first to make room for the other actions, and a default is parsed after its column has its
// new type.
func actionPass(action ast.AlterAction) int {
	switch x := action.(type) {
	case *ast.DropColumn, *ast.DropConstraint:
		return 0
	case *ast.AlterColumn:
		switch x.Change {
		case ast.DropDefault, ast.DropNotNull, ast.DropIdentity, ast.DropExpression:
			return 0
		case ast.SetType:
			return typesPass
		case ast.SetNotNull, ast.SetIdentity, ast.SetColumnStorage:
			return 3
		}
		return 5
	case *ast.AddColumn:
		return 2
	case *ast.AddConstraint:
		if x.Constraint.Kind == ast.PrimaryKeyConstraint || x.Constraint.Kind == ast.UniqueConstraint {
			return keysPass
		}
		return 5
	}
	return 6
}

func alterTag(s *ast.AlterTable) string { return "ALTER " + strings.ToUpper(s.Kind.String()) }

// IsMissingRelation reports whether err is an undefined table or schema error, which IF EXISTS suppresses.
func IsMissingRelation(err error) bool {
	e := pgerror.As(err)
	return e != nil && (e.Code == pgerror.UndefinedTable || e.Code == pgerror.InvalidSchemaName)
}

// alterTableOwner binds an ALTER TABLE whose only action is OWNER TO.
func alterTableOwner(b *core.Binder, s *ast.AlterTable, x *ast.SetOwner) (*plan.Plan, error) {
	p := &plan.Plan{Tag: alterTag(s)}
	t, err := alterTarget(b, s)
	switch {
	case err != nil && s.IfExists && IsMissingRelation(err):
		p.Root = &plan.ChangePrivileges{Notices: []plan.Notice{core.SkipNotice("relation %q does not exist", s.Table.Name.Name)}}
		return p, nil
	case err != nil:
		return nil, resolve.WithoutPosition(err)
	}
	b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
	p.Root, err = changeTableOwner(b, t, x)
	return p, err
}

// changeTableOwner returns the change that transfers a table and its sequences to a new owner.
func changeTableOwner(b *core.Binder, t *catalog.Table, x *ast.SetOwner) (*plan.ChangePrivileges, error) {
	change, err := b.ChangeOwnerInSchema(t.Schema, t.OID, catalog.TableClass, x.Owner)
	if err != nil {
		return nil, err
	}
	if set := &change.Change.Set; len(*set) > 0 { // the owner changes, so transfer the sequences too
		for _, seq := range b.Config.Catalog.Sequences(t) {
			if e := b.Config.Catalog.Entries.Get(seq.OID); e != nil {
				next := *e
				next.ChangeOwner((*set)[0].Owner)
				*set = append(*set, next)
			}
		}
	}
	return change, nil
}

// setOwner handles OWNER TO in a statement that has other actions. If it appears several times, the last one wins.
func (a *Alterer) setOwner(x *ast.SetOwner) error {
	owned, err := changeTableOwner(a.Binder, a.Base, x)
	if err == nil {
		a.Plan.Drop.Entries = owned.Change.Set
	}
	return err
}

// CloneTable copies a descriptor, including the slices that a schema change may modify in place.
func CloneTable(t *catalog.Table) *catalog.Table {
	c := *t
	c.Columns = slices.Clone(t.Columns)
	c.PrimaryKey = slices.Clone(t.PrimaryKey)
	c.Checks = slices.Clone(t.Checks)
	c.Indexes = slices.Clone(t.Indexes)
	c.ForeignKeys = slices.Clone(t.ForeignKeys)
	c.Security.Policies = slices.Clone(t.Security.Policies)
	c.Triggers = slices.Clone(t.Triggers)
	return &c
}

// NewAlterer returns an Alterer for a copy of base.
func NewAlterer(b *core.Binder, base *catalog.Table) *Alterer {
	return &Alterer{Builder: Builder{Binder: b, Table: CloneTable(base), HasPrimaryKey: !base.HiddenKey() || base.PrimaryKeyIndex() != nil, newChecks: map[string]bool{}}, Base: base, Plan: &plan.AlterTable{}}
}

// Alterer applies ALTER TABLE actions to a copy of the descriptor base.
type Alterer struct {
	Builder
	Base             *catalog.Table
	Plan             *plan.AlterTable
	parent           *Alterer // set by alterAlso for a subtable
	named            *Alterer // that of the table in the statement, if this table is changed as its subtable
	Changed          bool
	cascade          bool // the statement that reaches this subtable has CASCADE
	attachmentsSet   bool // see setAttachedIndexes
	recheckPlacement bool // the placement must be validated again
	placementChanged bool // the statement changed the placement options
	newRegionColumn  *int // set if the statement has SET or RESET; see regionColumn
	follow           followChange
	suspended        *suspendedGroups // set from changeStorageKey to restoreGroups
	// rewriteValues lists the columns that a table rewrite sets to new values. If RewriteFilter is not nil, only
	// the rows that match it are rewritten.
	rewriteValues []dml.ColumnRewrite
	RewriteFilter expr.Expr
	retyped       []typeChange // type changes waiting for propagateTypeChanges
	recollated    []object.OID // see resetCompanions
	refolded      []object.OID // see chooseCaseFolding
	// changedSequences holds the sequences that change together with the table.
	changedSequences []catalog.Definition
}

func (a *Alterer) applyAction(action ast.AlterAction) error {
	switch x := action.(type) {
	case *ast.AddColumn:
		return a.addColumn(x)
	case *ast.DropColumn:
		return a.dropColumn(x)
	case *ast.RenameColumn:
		return a.renameColumn(x)
	case *ast.RenameTable:
		return a.renameTable(x)
	case *ast.SetSchema:
		return a.setSchema(x)
	case *ast.SetOwner:
		return a.setOwner(x)
	case *ast.AlterColumn:
		return a.alterColumn(x)
	case *ast.AddConstraint:
		return a.addConstraint(x)
	case *ast.DropConstraint:
		return a.dropConstraint(x)
	case *ast.RenameConstraint:
		return a.renameConstraint(x)
	case *ast.AlterConstraint:
		return a.alterConstraint(x)
	case *ast.ValidateConstraint:
		return a.validateConstraint(x)
	case *ast.SetOptions:
		return a.setOptions(x)
	case *ast.SetRowSecurity:
		a.setRowSecurity(x)
		return nil
	case *ast.SetStorage:
		if x.Index.Name != "" && !a.Table.HasIndex(x.Index.Name) {
			return pgerror.New(pgerror.UndefinedObject, "index %q for table %q does not exist", x.Index.Name, a.Table.Name)
		}
		if x.Logged || x.Unlogged {
			return a.setUnlogged(x.Unlogged)
		}
		return nil
	case *ast.SetReplicaIdentity:
		return a.setReplicaIdentity(x)
	case *ast.SetTriggers:
		return a.setTriggers(x)
	case *ast.SetInherit:
		return a.setInherit(x)
	case *ast.UnsupportedAction:
		return pgerror.NotSupported("%s", x.What).At(x.Position())
	}
	return pgerror.NotSupported("this form of ALTER TABLE").At(action.Position())
}

// Finish validates the altered descriptor as a whole and fills in the plan.
func (a *Alterer) Finish(ctx context.Context) error {
	a.Plan.Definitions.Set, a.Plan.Drop.DependentsRemovedLater = a.changedSequences, true
	a.Plan.Spec.Base = catalog.TableRef{ID: a.Base.ID, Version: a.Base.Version, Name: a.Base.Name}
	if err := a.restoreGroups(); err != nil {
		return err
	}
	if err := a.finishFollow(); err != nil {
		return err
	}
	if !a.Changed {
		a.Plan.NoOp = true
		return nil
	}
	keepBoundCheckLast(a.Table)
	if err := cmp.Or(CheckRowTypeChange(a.Binder, a.Base, a.Table), a.refreshWholeRows(), checkDivided(a.Table)); err != nil {
		return err
	}
	if a.Table.PrimaryKey == nil || a.Table.KeyName == "" {
		if err := a.CompleteStorageKey(); err != nil {
			return err
		}
	}
	if err := cmp.Or(a.finishPlacement(ctx), a.checkKeepsRegion()); err != nil {
		return err
	}
	newIndex := func(x catalog.Index) bool { return x.OID == 0 && !a.Base.HasIndex(x.Name) }
	if slices.ContainsFunc(a.Table.Indexes, newIndex) || len(a.Binder.NewSequences) > 0 {
		a.Binder.Privileges.RequireSchema(a.Table.Schema, privilege.Create)
	}
	if parent := a.Binder.Config.Catalog.ParentOf(a.Base); a.Base.HasBound() && !a.attachmentsSet {
		a.setAttachedIndexes(a.keptAttachments(parent, parent))
	}
	a.limitIndexCost()
	if err := a.addCompanions(a.recollated); err != nil {
		return err
	}
	a.chooseCaseFolding(a.refolded)
	a.placeIndexEntries(a.follow.parent)
	if err := CheckTableSize(a.Binder.Config.Catalog, a.Table); err != nil {
		return err
	}
	if err := a.extendComposites(); err != nil {
		return err
	}
	a.Plan.Spec.Table = a.Table
	if a.Plan.PlanRewrite = a.rewritePlanner(); a.Plan.PlanRewrite != nil {
		a.Table.Rewrites++
	}
	filled := func(column int) bool {
		return slices.ContainsFunc(a.rewriteValues, func(v dml.ColumnRewrite) bool { return v.Column == column })
	}
	for i, c := range a.Table.Columns {
		if c.NotNull && !c.Dropped && i < len(a.Base.Columns) && !a.Base.Columns[i].NotNull {
			a.Plan.Spec.NotNull = append(a.Plan.Spec.NotNull, i)
		}
		if (c.NotNull || a.checkDomain(c, datum.Null) != nil) && !c.Dropped && !a.Plan.Spec.Rekeyed && i >= len(a.Base.Columns) && c.Missing == nil && !filled(i) {
			a.Plan.Spec.Empty = append(a.Plan.Spec.Empty, i)
		}
	}
	for i, c := range a.Table.Checks {
		if a.newChecks[c.Name] && !c.NotValid {
			a.Plan.Spec.Checks = append(a.Plan.Spec.Checks, i)
		}
	}
	return a.alterFollowingTables(ctx)
}

// finishPlacement validates the altered table's placement and rules. A following table has those of its parent, and
// a table in a schema group has those of its schema.
func (a *Alterer) finishPlacement(ctx context.Context) error {
	if a.Table.Follows() || a.Table.InSchemaGroup() {
		return nil
	}
	if err := a.applyRequirements(); err != nil {
		return err
	}
	if a.recheckPlacement {
		if !a.placementChanged {
			a.adaptPolicy(ctx)
		}
		p := a.Table.Placement
		if err := setPlacement(ctx, a.Binder, a.Table, p.Policy, p.Options); err != nil {
			return err
		}
		if a.Base.Grouped() && !a.Base.Placement.Static && !a.placementChanged && !a.Plan.Spec.Rekeyed {
			a.Table.Placement.Static = false // ALTER PLACEMENT GROUP may have kept the directory entries
		}
		if err := a.checkSharedPlacement(); err != nil {
			return err
		}
		if a.Base.Grouped() && a.Base.Placement.Static != a.Table.Placement.Static { // the home partitions of the placement groups change
			a.ScheduleReinsert()
		}
		if a.Base.Placement.Replicated != a.Table.Placement.Replicated {
			a.ScheduleReinsert()
		}
		a.finishAutoPlacement()
	} else if err := checkPlacementRules(a.Binder, a.Table); err != nil {
		return err
	}
	return nil
}

// FindColumn returns the index of the named column, or -1 if there is none.
func (d *Builder) FindColumn(name string) int {
	return slices.IndexFunc(d.Table.Columns, func(c catalog.Column) bool { return c.HasName(name) })
}

// existingColumn returns the index of the column that an action names, or an error if there is no such user column.
func (a *Alterer) existingColumn(name ast.Ident) (int, error) {
	if i := a.FindColumn(name.Name); i >= 0 {
		return i, nil
	}
	if bind.IsSystemColumn(name.Name) {
		return 0, pgerror.New(pgerror.FeatureNotSupported, "cannot alter system column %q", name.Name)
	}
	return 0, pgerror.New(pgerror.UndefinedColumn, "column %q of relation %q does not exist", name.Name, a.Table.Name)
}

func (a *Alterer) renameTable(x *ast.RenameTable) error {
	a.Binder.Privileges.RequireSchema(a.Base.Schema, privilege.Create)
	if RelationExists(a.Binder, catalog.QualifiedName{Schema: a.Table.Schema, Name: x.To.Name}) {
		return pgerror.New(pgerror.DuplicateTable, "relation %q already exists", x.To.Name)
	}
	a.Table.Name = x.To.Name
	a.Changed = true
	return nil
}

// setSystemTriggers turns foreign key enforcement for the table on or off, for ENABLE and DISABLE TRIGGER ALL. Only
// a superuser may do so for a table with foreign keys, because other users rely on them.
func (a *Alterer) setSystemTriggers(x *ast.SetTriggers) error {
	snap := a.Binder.Config.Catalog
	if !snap.Actor(a.Binder.Config.Role).Superuser {
		isDeclared := func(r catalog.ReferencingKey) bool { return !r.Key.Dropped() }
		if slices.ContainsFunc(append(snap.KeysFromAndTo(a.Table), subtable.InheritedReferences(snap, a.Table)...), isDeclared) {
			return pgerror.New(pgerror.InsufficientPrivilege, "permission denied: foreign keys of table %q are enforced by system triggers", a.Table.Name)
		}
		if x.Disable {
			return nil // do not disable foreign keys that are added later
		}
	}
	a.Changed = a.Changed || a.Table.TriggersDisabled != x.Disable
	a.Table.TriggersDisabled = x.Disable
	return nil
}

func (a *Alterer) setSchema(x *ast.SetSchema) error {
	schema, err := a.Binder.SetSchemaTarget("table", a.Table.FullName(), x.Schema.Name)
	switch {
	case err != nil:
		return err
	case schema.ID == a.Table.Schema:
		return nil
	case RelationExists(a.Binder, catalog.QualifiedName{Schema: schema.ID, Name: a.Table.Name}):
		return pgerror.New(pgerror.DuplicateTable, "relation %q already exists in schema %q", a.Table.Name, schema.Name)
	}
	if g := a.Table.Placement.Group; g.Name != "" && !a.Table.Follows() {
		if others := a.Binder.Config.Catalog.TablesByGroupName(schema.ID, g.Name, a.Table.ID); others != nil && others[0].Placement.Group.ID != g.ID {
			return pgerror.New(pgerror.DuplicateObject, "placement groups %q already exist in schema %q", g.Name, schema.Name)
		}
	}
	a.Binder.Privileges.RequireSchema(schema.ID, privilege.Create)
	a.Table.Schema, a.Changed = schema.ID, true
	return nil
}

// RenameComments moves the comment on a constraint, index or policy of the table to its new name.
func (a *Alterer) RenameComments(part catalog.CommentTarget, from, to string) {
	e := a.Binder.Config.Catalog.Entry(a.Base.OID, catalog.TableClass)
	if entries := a.Plan.Drop.Entries; len(entries) > 0 {
		e = &entries[0]
	}
	i := slices.IndexFunc(e.Comments, func(c catalog.Comment) bool { return c.Target == part && c.Name == from })
	if i < 0 {
		return
	}
	next, c := *e, e.Comments[i]
	next.SetComment(catalog.Comment{Target: part, Name: from})
	c.Name = to
	next.SetComment(c)
	a.Plan.Drop.Entries = []catalog.Entry{next}
}

// setOptions handles SET (...) and RESET (...), which change the placement and its rules. SET (placement = ...)
// discards the options of the previous placement policy. All other options are merged with the existing ones.
func (a *Alterer) setOptions(x *ast.SetOptions) error {
	if a.Table.IsView() {
		return a.setViewOptions(x)
	}
	x, err := a.alterTenantOption(x)
	if x == nil {
		return err
	}
	if a.Table.InSchemaGroup() {
		return CheckSchemaGroupOptions(a.Binder, a.Table, x.Options)
	}
	if err := a.restoreGroups(); err != nil {
		return err
	}
	if err := a.setFollowOption(x); err != nil {
		return err
	}
	old := a.Table.Placement
	o := PlacementOptions{Policy: old.Policy, options: a.Table.PlacementOptions(), rules: a.Table.Rules, defaultPolicy: DefaultPolicy(a.Binder)}
	if c := a.regionColumn(); c >= 0 && !a.Table.Follows() {
		o.regionColumn = a.Table.Columns[c].Name
	}
	change := o.Set
	if x.Reset {
		change = o.reset
	}
	if err := change(x.Options); err != nil {
		return err
	}
	column, err := findRegionColumn(a.Table, o.regionColumn)
	if err != nil {
		return err
	}
	a.follow.resetRegion = a.follow.resetRegion || o.regionColumnReset
	a.Changed, a.Table.Rules, a.newRegionColumn = true, o.rules, &column
	if o.policyChanged {
		if err := cmp.Or(checkAutoOptions(a.Binder, a.Table, &o), a.regroup(&o)); err != nil {
			return err
		}
		a.Table.Placement = catalog.Placement{Policy: o.Policy, Options: o.options, Group: a.Table.Placement.Group, OverridesDefault: overridesDefault(a.Binder, &o)}
		if old.IsAuto() && !core.HasOption(x.Options, "placement") {
			a.Table.Placement.OverridesDefault = old.OverridesDefault
		}
		if a.Base.Spread.Reason != "" && IsAutoPolicy(a.Binder, o.Policy) { // the server must not repeat what a user has undone
			a.Table.Placement.OverridesDefault = true
		}
		a.Table.Spread = catalog.AutoSpread{}
		a.recheckPlacement, a.placementChanged = true, true
	}
	return nil
}
