package define

import (
	"cmp"
	"context"
	"fmt"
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
	"github.com/ssmr/ssmr/planner/semantics/subtable"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// alterTable binds ALTER TABLE. The plan holds the new descriptor and the conditions that existing rows must
// satisfy before the descriptor is published.
func (b *binder) alterTable(ctx context.Context, s *ast.AlterTable) (*plan.Plan, error) {
	if t, err := b.Names.LookupForDDL(s.Table.Name); err == nil && t.Sequence != nil && len(s.Actions) == 1 {
		return b.alterSequenceAsTable(s)
	}
	if x, ok := s.Actions[0].(*ast.SetOwner); ok && len(s.Actions) == 1 {
		return b.alterTableOwner(s, x)
	}
	base, err := b.alterTarget(s)
	if x, ok := s.Actions[0].(*ast.RenameTable); ok && isMissingRelation(err) && s.Kind.String() == "table" { // the name may be that of an index
		if p, err := b.alterIndex(ctx, &ast.AlterIndex{Pos: s.Pos, Name: s.Table.Name, To: x.To}); !isMissingRelation(err) {
			if err == nil {
				p.Tag = alterTag(s)
			}
			return p, err
		}
	}
	if err != nil {
		if s.IfExists && isMissingRelation(err) {
			return &plan.Plan{Tag: alterTag(s), Root: &plan.AlterTable{NoOp: true,
				Notices: []plan.Notice{skipNotice("relation %q does not exist", s.Table.Name.Name)}}}, nil
		}
		return nil, bind.WithoutPosition(err)
	}
	b.Privileges.RequireOwnership(base.OID, catalog.TableClass)
	a := newTableAlterer(b, base)
	a.follow.mayStart = true
	p := &plan.Plan{Tag: alterTag(s), Root: a.plan}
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
		err = a.finishWithSubtables(ctx, below)
	} else {
		err = a.finish(ctx)
	}
	if err = cmp.Or(err, a.checkPlacementInHierarchy()); err != nil {
		return nil, err
	}
	if err := a.adaptToNewSchema(ctx); err != nil {
		return nil, err
	}
	a.skipBuilds()
	a.plan.Atomic = a.buildMayFail() && (slices.ContainsFunc(s.Actions, survivesFailedBuild) || len(a.plan.Spec.NotNull) > 0 || a.referencesUnbuiltIndex()) ||
		len(a.plan.Validate) > 0 && len(s.Actions) > 1 || a.table.FullName() != base.FullName()
	return p, a.planForTransaction(ctx)
}

// applyActions applies the actions of a statement, pass by pass. Foreign keys, including those of new columns, are
// added after the statement's primary key and unique constraints.
func (a *tableAlterer) applyActions(list []ast.AlterAction) error {
	list = slices.SortedStableFunc(slices.Values(list), func(x, y ast.AlterAction) int { return actionPass(x) - actionPass(y) })
	for i, action := range list {
		if err := a.binder.Budget.Interrupted(); err != nil {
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
func (a *tableAlterer) skipBuilds() {
	if a.plan.PlanRewrite != nil {
		return
	}
	null := func(i int) bool { return i >= len(a.base.Columns) && a.table.Columns[i].Missing == nil }
	for i := range a.table.Indexes {
		if x := &a.table.Indexes[i]; x.OID == 0 && x.Unique && !x.NullsNotDistinct && slices.ContainsFunc(x.Columns(), null) {
			x.Building = false
		}
	}
	for i := range a.table.ForeignKeys {
		if k := &a.table.ForeignKeys[i]; k.OID == 0 && !k.MatchFull && slices.ContainsFunc(k.Columns, null) {
			k.Building = false
		}
	}
}

// buildMayFail reports whether the statement builds a global index or a foreign key. Such a build fails if existing
// rows violate the constraint or if it is cancelled.
func (a *tableAlterer) buildMayFail() bool {
	return slices.ContainsFunc(a.table.Indexes, func(x catalog.Index) bool { return x.Entries == 0 && x.Building }) ||
		slices.ContainsFunc(a.table.ForeignKeys, func(k catalog.ForeignKey) bool { return k.OID == 0 && k.Building })
}

// referencesUnbuiltIndex reports whether a new self-referencing foreign key needs an index that the statement has
// yet to build. The table could not be written until that index is complete.
func (a *tableAlterer) referencesUnbuiltIndex() bool {
	return slices.ContainsFunc(a.table.ForeignKeys, func(k catalog.ForeignKey) bool {
		if k.OID != 0 || k.Parent != a.table.OID {
			return false
		}
		_, built := a.table.UniqueKey(k.ParentColumns)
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

// isMissingRelation reports whether err is an undefined table or schema error, which IF EXISTS suppresses.
func isMissingRelation(err error) bool {
	e := pgerror.As(err)
	return e != nil && (e.Code == pgerror.UndefinedTable || e.Code == pgerror.InvalidSchemaName)
}

// alterTableOwner binds an ALTER TABLE whose only action is OWNER TO.
func (b *binder) alterTableOwner(s *ast.AlterTable, x *ast.SetOwner) (*plan.Plan, error) {
	p := &plan.Plan{Tag: alterTag(s)}
	t, err := b.alterTarget(s)
	switch {
	case err != nil && s.IfExists && isMissingRelation(err):
		p.Root = &plan.ChangePrivileges{Notices: []plan.Notice{skipNotice("relation %q does not exist", s.Table.Name.Name)}}
		return p, nil
	case err != nil:
		return nil, bind.WithoutPosition(err)
	}
	b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
	p.Root, err = b.changeTableOwner(t, x)
	return p, err
}

// changeTableOwner returns the change that transfers a table and its sequences to a new owner.
func (b *binder) changeTableOwner(t *catalog.Table, x *ast.SetOwner) (*plan.ChangePrivileges, error) {
	change, err := b.changeOwnerInSchema(t.Schema, t.OID, catalog.TableClass, x.Owner)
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
func (a *tableAlterer) setOwner(x *ast.SetOwner) error {
	owned, err := a.binder.changeTableOwner(a.base, x)
	if err == nil {
		a.plan.Drop.Entries = owned.Change.Set
	}
	return err
}

// cloneTable copies a descriptor, including the slices that a schema change may modify in place.
func cloneTable(t *catalog.Table) *catalog.Table {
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

func skipNotice(format string, args ...any) plan.Notice {
	return plan.Notice{Code: pgerror.SuccessfulCompletion, Message: fmt.Sprintf(format, args...) + ", skipping"}
}

func newTableAlterer(b *binder, base *catalog.Table) *tableAlterer {
	return &tableAlterer{tableBuilder: tableBuilder{binder: b, table: cloneTable(base), hasPrimaryKey: !base.HiddenKey() || base.PrimaryKeyIndex() != nil, newChecks: map[string]bool{}}, base: base, plan: &plan.AlterTable{}}
}

// tableAlterer applies ALTER TABLE actions to a copy of the descriptor base.
type tableAlterer struct {
	tableBuilder
	base             *catalog.Table
	plan             *plan.AlterTable
	parent           *tableAlterer // set by alterAlso for a subtable
	named            *tableAlterer // that of the table in the statement, if this table is changed as its subtable
	changed          bool
	cascade          bool // the statement that reaches this subtable has CASCADE
	attachmentsSet   bool // see setAttachedIndexes
	recheckPlacement bool // the placement must be validated again
	placementChanged bool // the statement changed the placement options
	newRegionColumn  *int // set if the statement has SET or RESET; see regionColumn
	follow           followChange
	suspended        *suspendedGroups // set from changeStorageKey to restoreGroups
	// rewriteValues lists the columns that a table rewrite sets to new values. If rewriteFilter is not nil, only
	// the rows that match it are rewritten.
	rewriteValues []bind.ColumnRewrite
	rewriteFilter expr.Expr
	retyped       []typeChange // type changes waiting for propagateTypeChanges
	recollated    []object.OID // see resetCompanions
	refolded      []object.OID // see chooseCaseFolding
	// changedSequences holds the sequences that change together with the table.
	changedSequences []catalog.Definition
}

func (a *tableAlterer) applyAction(action ast.AlterAction) error {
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
		if x.Index.Name != "" && !a.table.HasIndex(x.Index.Name) {
			return pgerror.New(pgerror.UndefinedObject, "index %q for table %q does not exist", x.Index.Name, a.table.Name)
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

// finish validates the altered descriptor as a whole and fills in the plan.
func (a *tableAlterer) finish(ctx context.Context) error {
	a.plan.Definitions.Set, a.plan.Drop.DependentsRemovedLater = a.changedSequences, true
	a.plan.Spec.Base = catalog.TableRef{ID: a.base.ID, Version: a.base.Version, Name: a.base.Name}
	if err := a.restoreGroups(); err != nil {
		return err
	}
	if err := a.finishFollow(); err != nil {
		return err
	}
	if !a.changed {
		a.plan.NoOp = true
		return nil
	}
	keepBoundCheckLast(a.table)
	if err := cmp.Or(a.binder.checkRowTypeChange(a.base, a.table), a.refreshWholeRows(), checkDivided(a.table)); err != nil {
		return err
	}
	if a.table.PrimaryKey == nil || a.table.KeyName == "" {
		if err := a.completeStorageKey(); err != nil {
			return err
		}
	}
	if err := cmp.Or(a.finishPlacement(ctx), a.checkKeepsRegion()); err != nil {
		return err
	}
	newIndex := func(x catalog.Index) bool { return x.OID == 0 && !a.base.HasIndex(x.Name) }
	if slices.ContainsFunc(a.table.Indexes, newIndex) || len(a.binder.newSequences) > 0 {
		a.binder.Privileges.RequireSchema(a.table.Schema, privilege.Create)
	}
	if parent := a.binder.Config.Catalog.ParentOf(a.base); a.base.HasBound() && !a.attachmentsSet {
		a.setAttachedIndexes(a.keptAttachments(parent, parent))
	}
	a.limitIndexCost()
	if err := a.addCompanions(a.recollated); err != nil {
		return err
	}
	a.chooseCaseFolding(a.refolded)
	a.placeIndexEntries(a.follow.parent)
	if err := checkTableSize(a.binder.Config.Catalog, a.table); err != nil {
		return err
	}
	if err := a.extendComposites(); err != nil {
		return err
	}
	a.plan.Spec.Table = a.table
	if a.plan.PlanRewrite = a.rewritePlanner(); a.plan.PlanRewrite != nil {
		a.table.Rewrites++
	}
	filled := func(column int) bool {
		return slices.ContainsFunc(a.rewriteValues, func(v bind.ColumnRewrite) bool { return v.Column == column })
	}
	for i, c := range a.table.Columns {
		if c.NotNull && !c.Dropped && i < len(a.base.Columns) && !a.base.Columns[i].NotNull {
			a.plan.Spec.NotNull = append(a.plan.Spec.NotNull, i)
		}
		if (c.NotNull || a.checkDomain(c, datum.Null) != nil) && !c.Dropped && !a.plan.Spec.Rekeyed && i >= len(a.base.Columns) && c.Missing == nil && !filled(i) {
			a.plan.Spec.Empty = append(a.plan.Spec.Empty, i)
		}
	}
	for i, c := range a.table.Checks {
		if a.newChecks[c.Name] && !c.NotValid {
			a.plan.Spec.Checks = append(a.plan.Spec.Checks, i)
		}
	}
	return a.alterFollowingTables(ctx)
}

// finishPlacement validates the altered table's placement and rules. A following table has those of its parent, and
// a table in a schema group has those of its schema.
func (a *tableAlterer) finishPlacement(ctx context.Context) error {
	if a.table.Follows() || a.table.InSchemaGroup() {
		return nil
	}
	if err := a.applyRequirements(); err != nil {
		return err
	}
	if a.recheckPlacement {
		if !a.placementChanged {
			a.adaptPolicy(ctx)
		}
		p := a.table.Placement
		if err := a.binder.setPlacement(ctx, a.table, p.Policy, p.Options); err != nil {
			return err
		}
		if a.base.Grouped() && !a.base.Placement.Static && !a.placementChanged && !a.plan.Spec.Rekeyed {
			a.table.Placement.Static = false // ALTER PLACEMENT GROUP may have kept the directory entries
		}
		if err := a.checkSharedPlacement(); err != nil {
			return err
		}
		if a.base.Grouped() && a.base.Placement.Static != a.table.Placement.Static { // the home partitions of the placement groups change
			a.scheduleReinsert()
		}
		if a.base.Placement.Replicated != a.table.Placement.Replicated {
			a.scheduleReinsert()
		}
		a.finishAutoPlacement()
	} else if err := a.binder.checkPlacementRules(a.table); err != nil {
		return err
	}
	return nil
}

// findColumn returns the index of the named column, or -1 if there is none.
func (d *tableBuilder) findColumn(name string) int {
	return slices.IndexFunc(d.table.Columns, func(c catalog.Column) bool { return c.HasName(name) })
}

// existingColumn returns the index of the column that an action names, or an error if there is no such user column.
func (a *tableAlterer) existingColumn(name ast.Ident) (int, error) {
	if i := a.findColumn(name.Name); i >= 0 {
		return i, nil
	}
	if bind.IsSystemColumn(name.Name) {
		return 0, pgerror.New(pgerror.FeatureNotSupported, "cannot alter system column %q", name.Name)
	}
	return 0, pgerror.New(pgerror.UndefinedColumn, "column %q of relation %q does not exist", name.Name, a.table.Name)
}

func (a *tableAlterer) renameTable(x *ast.RenameTable) error {
	a.binder.Privileges.RequireSchema(a.base.Schema, privilege.Create)
	if a.binder.relationExists(catalog.QualifiedName{Schema: a.table.Schema, Name: x.To.Name}) {
		return pgerror.New(pgerror.DuplicateTable, "relation %q already exists", x.To.Name)
	}
	a.table.Name = x.To.Name
	a.changed = true
	return nil
}

// setSystemTriggers turns foreign key enforcement for the table on or off, for ENABLE and DISABLE TRIGGER ALL. Only
// a superuser may do so for a table with foreign keys, because other users rely on them.
func (a *tableAlterer) setSystemTriggers(x *ast.SetTriggers) error {
	snap := a.binder.Config.Catalog
	if !snap.Actor(a.binder.Config.Role).Superuser {
		isDeclared := func(r catalog.ReferencingKey) bool { return !r.Key.Dropped() }
		if slices.ContainsFunc(append(snap.KeysFromAndTo(a.table), subtable.InheritedReferences(snap, a.table)...), isDeclared) {
			return pgerror.New(pgerror.InsufficientPrivilege, "permission denied: foreign keys of table %q are enforced by system triggers", a.table.Name)
		}
		if x.Disable {
			return nil // do not disable foreign keys that are added later
		}
	}
	a.changed = a.changed || a.table.TriggersDisabled != x.Disable
	a.table.TriggersDisabled = x.Disable
	return nil
}

func (a *tableAlterer) setSchema(x *ast.SetSchema) error {
	schema, err := a.binder.setSchemaTarget("table", a.table.FullName(), x.Schema.Name)
	switch {
	case err != nil:
		return err
	case schema.ID == a.table.Schema:
		return nil
	case a.binder.relationExists(catalog.QualifiedName{Schema: schema.ID, Name: a.table.Name}):
		return pgerror.New(pgerror.DuplicateTable, "relation %q already exists in schema %q", a.table.Name, schema.Name)
	}
	if g := a.table.Placement.Group; g.Name != "" && !a.table.Follows() {
		if others := a.binder.Config.Catalog.TablesByGroupName(schema.ID, g.Name, a.table.ID); others != nil && others[0].Placement.Group.ID != g.ID {
			return pgerror.New(pgerror.DuplicateObject, "placement groups %q already exist in schema %q", g.Name, schema.Name)
		}
	}
	a.binder.Privileges.RequireSchema(schema.ID, privilege.Create)
	a.table.Schema, a.changed = schema.ID, true
	return nil
}

// renameComments moves the comment on a constraint, index or policy of the table to its new name.
func (a *tableAlterer) renameComments(part catalog.CommentTarget, from, to string) {
	e := a.binder.Config.Catalog.Entry(a.base.OID, catalog.TableClass)
	if entries := a.plan.Drop.Entries; len(entries) > 0 {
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
	a.plan.Drop.Entries = []catalog.Entry{next}
}

// setOptions handles SET (...) and RESET (...), which change the placement and its rules. SET (placement = ...)
// discards the options of the previous placement policy. All other options are merged with the existing ones.
func (a *tableAlterer) setOptions(x *ast.SetOptions) error {
	if a.table.IsView() {
		return a.setViewOptions(x)
	}
	x, err := a.alterTenantOption(x)
	if x == nil {
		return err
	}
	if a.table.InSchemaGroup() {
		return a.binder.checkSchemaGroupOptions(a.table, x.Options)
	}
	if err := a.restoreGroups(); err != nil {
		return err
	}
	if err := a.setFollowOption(x); err != nil {
		return err
	}
	old := a.table.Placement
	o := placementOptions{policy: old.Policy, options: a.table.PlacementOptions(), rules: a.table.Rules, defaultPolicy: a.binder.defaultPolicy()}
	if c := a.regionColumn(); c >= 0 && !a.table.Follows() {
		o.regionColumn = a.table.Columns[c].Name
	}
	change := o.set
	if x.Reset {
		change = o.reset
	}
	if err := change(x.Options); err != nil {
		return err
	}
	column, err := findRegionColumn(a.table, o.regionColumn)
	if err != nil {
		return err
	}
	a.follow.resetRegion = a.follow.resetRegion || o.regionColumnReset
	a.changed, a.table.Rules, a.newRegionColumn = true, o.rules, &column
	if o.policyChanged {
		if err := cmp.Or(a.binder.checkAutoOptions(a.table, &o), a.regroup(&o)); err != nil {
			return err
		}
		a.table.Placement = catalog.Placement{Policy: o.policy, Options: o.options, Group: a.table.Placement.Group, OverridesDefault: a.binder.overridesDefault(&o)}
		if old.IsAuto() && !hasOption(x.Options, "placement") {
			a.table.Placement.OverridesDefault = old.OverridesDefault
		}
		if a.base.Spread.Reason != "" && a.binder.isAutoPolicy(o.policy) { // the server must not repeat what a user has undone
			a.table.Placement.OverridesDefault = true
		}
		a.table.Spread = catalog.AutoSpread{}
		a.recheckPlacement, a.placementChanged = true, true
	}
	return nil
}
