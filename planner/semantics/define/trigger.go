package define

import (
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

var triggerEvents = map[string]catalog.TriggerEvents{
	"INSERT": catalog.InsertEvent, "UPDATE": catalog.UpdateEvent, "DELETE": catalog.DeleteEvent, "TRUNCATE": catalog.TruncateEvent,
}

// triggerTable resolves the table or view of a statement about a trigger.
func (b *binder) triggerTable(name ast.TableName) (*catalog.Table, error) {
	reject := func(kinds string) error {
		return pgerror.New(pgerror.WrongObjectType, "relation \"%s\" cannot have triggers", name.Name).WithDetail("This operation is not supported for %s.", kinds)
	}
	if found, err := b.Names.LookupForDDL(name); err == nil && found.Sequence != nil {
		return nil, reject("sequences")
	}
	t, err := b.Names.LookupAlterable(name)
	if err != nil {
		return nil, bind.WithoutPosition(err)
	}
	if t.View != nil && t.View.Materialized {
		return nil, reject("materialized views")
	}
	return t, nil
}

// createTrigger binds CREATE TRIGGER.
func (b *binder) createTrigger(ctx context.Context, s *ast.CreateTrigger) (*plan.Plan, error) {
	t, err := b.triggerTable(s.Table)
	if err != nil {
		return nil, err
	}
	b.Privileges.RequireTable(t.OID, privilege.Trigger)
	g, err := b.newTrigger(t, s)
	a := newTableAlterer(b, t)
	if err == nil && s.Replace && subtable.InheritedTrigger(b.Config.Catalog.ParentOf(t), g.Name) != nil {
		err = pgerror.New(pgerror.DuplicateObject, "trigger %q for relation %q is an internal or a child trigger", g.Name, t.Name)
	}
	if err == nil {
		err = a.putTrigger(g, s.Replace)
	}
	if err != nil {
		return nil, b.Privileges.ErrorOr(err)
	}
	return &plan.Plan{Tag: "CREATE TRIGGER", Root: a.plan}, a.finishWithSubtables(ctx, recursion{createsTrigger: true})
}

// newTrigger returns the descriptor of a trigger, without its number.
func (b *binder) newTrigger(t *catalog.Table, s *ast.CreateTrigger) (g catalog.Trigger, err error) {
	g = catalog.Trigger{
		Name: s.Name.Name, Args: s.Args, Timing: catalog.TriggerTiming(s.Timing), Row: s.Row, Mode: catalog.OriginTrigger,
		Constraint: s.Constraint, Deferrable: s.Deferrable, Deferred: s.Deferred,
	}
	for _, event := range s.Events {
		g.Events |= triggerEvents[event]
	}
	if err := checkTriggerKind(t, &g, s); err != nil {
		return g, err
	}
	if s.From != nil {
		from, err := b.Names.LookupAlterable(*s.From)
		if err != nil {
			return g, bind.WithoutPosition(err)
		}
		b.Privileges.RequireTable(from.OID, privilege.Trigger)
		g.From = from.OID
	}
	if err := setTransitionTables(t, &g, s); err != nil {
		return g, err
	}
	if s.When != nil {
		if g.When, err = b.TriggerCondition(t, &g, s.When); err != nil {
			return g, err
		}
	}
	if err := b.setTriggerFunction(&g, s.Function); err != nil {
		return g, err
	}
	for _, name := range s.Columns {
		i := slices.IndexFunc(t.Columns, func(c catalog.Column) bool { return c.HasName(name.Name) && !c.Hidden })
		switch {
		case i < 0:
			return g, pgerror.New(pgerror.UndefinedColumn, "column %q of relation %q does not exist", name.Name, t.Name)
		case slices.Contains(g.Columns, i):
			return g, pgerror.New(pgerror.DuplicateColumn, "column %q specified more than once", name.Name)
		}
		g.Columns = append(g.Columns, i)
	}
	g.Dependencies = b.dependencyOIDs(b.usedByTrigger(t, &g))
	return g, nil
}

// checkTriggerKind rejects the combinations of relation, timing, level and events that PostgreSQL does not have.
func checkTriggerKind(t *catalog.Table, g *catalog.Trigger, s *ast.CreateTrigger) error {
	wrongKind := func(detail string) error {
		return pgerror.New(pgerror.WrongObjectType, "\"%s\" is a %s", t.Name, t.Kind()).WithDetail("%s", detail)
	}
	instead, truncates := g.Timing == catalog.InsteadOfTrigger, g.Events&catalog.TruncateEvent != 0
	switch {
	case instead && !t.IsView():
		return wrongKind("Tables cannot have INSTEAD OF triggers.")
	case t.IsView() && g.Row && !instead:
		return wrongKind("Views cannot have row-level BEFORE or AFTER triggers.")
	case t.IsView() && truncates:
		return wrongKind("Views cannot have TRUNCATE triggers.")
	case g.Row && truncates:
		return pgerror.New(pgerror.FeatureNotSupported, "TRUNCATE FOR EACH ROW triggers are not supported")
	case instead && !g.Row:
		return pgerror.New(pgerror.FeatureNotSupported, "INSTEAD OF triggers must be FOR EACH ROW")
	case instead && s.When != nil:
		return pgerror.New(pgerror.FeatureNotSupported, "INSTEAD OF triggers cannot have WHEN conditions")
	case instead && s.Columns != nil:
		return pgerror.New(pgerror.FeatureNotSupported, "INSTEAD OF triggers cannot have column lists")
	}
	return nil
}

// setTransitionTables checks the REFERENCING clause, and stores its names in g.
func setTransitionTables(t *catalog.Table, g *catalog.Trigger, s *ast.CreateTrigger) error {
	for _, item := range s.Transitions {
		name, word, other := &g.OldTable, "OLD", catalog.DeleteEvent
		if item.New {
			name, word, other = &g.NewTable, "NEW", catalog.InsertEvent
		}
		switch {
		case item.Row:
			return pgerror.New(pgerror.FeatureNotSupported, "ROW variable naming in the REFERENCING clause is not supported").
				WithHint("Use OLD TABLE or NEW TABLE for naming transition tables.")
		case t.IsView():
			return pgerror.New(pgerror.WrongObjectType, "\"%s\" is a view", t.Name).WithDetail("Triggers on views cannot have transition tables.")
		case g.Row && t.Division != nil:
			return pgerror.New(pgerror.FeatureNotSupported, "%q is a partitioned table", t.Name).
				WithDetail("ROW triggers with transition tables are not supported on partitioned tables.")
		case g.Row && t.Subtable != nil:
			return errRowTransitions(t)
		case g.Timing != catalog.AfterTrigger:
			return pgerror.New(pgerror.InvalidObjectDefinition, "transition table name can only be specified for an AFTER trigger")
		case g.Events&catalog.TruncateEvent != 0:
			return pgerror.New(pgerror.FeatureNotSupported, "TRUNCATE triggers with transition tables are not supported")
		case len(s.Events) > 1:
			return pgerror.New(pgerror.FeatureNotSupported, "transition tables cannot be specified for triggers with more than one event")
		case s.Columns != nil:
			return pgerror.New(pgerror.FeatureNotSupported, "transition tables cannot be specified for triggers with column lists")
		case g.Events&(other|catalog.UpdateEvent) == 0:
			article := map[bool]string{false: "a", true: "an"}[item.New]
			return pgerror.New(pgerror.InvalidObjectDefinition, "%s TABLE can only be specified for %s %s or UPDATE trigger", word, article, other.String())
		case *name != "":
			return pgerror.New(pgerror.InvalidObjectDefinition, "%s TABLE cannot be specified multiple times", word)
		}
		*name = item.Name.Name
	}
	if g.OldTable != "" && g.OldTable == g.NewTable {
		return pgerror.New(pgerror.InvalidObjectDefinition, "OLD TABLE name and NEW TABLE name cannot be the same")
	}
	return nil
}

// setTriggerFunction finds the function without arguments that a trigger executes, and stores it in g.
func (b *binder) setTriggerFunction(g *catalog.Trigger, name ast.TableName) error {
	schemas := b.Names.SearchPath()
	if name.Schema != "" {
		schema := b.Names.LookupSchema(name.Schema)
		if schema == nil {
			return pgerror.New(pgerror.InvalidSchemaName, "schema %q does not exist", name.Schema)
		}
		schemas = []object.OID{schema.ID}
	}
	snap, signature := b.Config.Catalog, (&catalog.Routine{Name: name.Name}).Signature()
	for _, schema := range schemas {
		d := snap.Definition(catalog.QualifiedName{Schema: schema, Name: signature, Space: catalog.RoutineNames})
		builtin := catalog.BuiltinTrigger(name.Name)
		if schema == snap.BuiltinTriggerSchema(builtin) && (d == nil || !b.Names.MayReplaceExtensionFunction(d)) {
			g.Builtin = builtin
			return nil
		}
		if d == nil || name.Schema == "" && snap.TemporarySchema(schema) {
			continue
		}
		b.Privileges.Require(catalog.RequiredPrivilege{OID: d.OID, Class: catalog.RoutineClass, Rights: privilege.Execute})
		if !d.Routine.Returns.Type.Is(catalog.TriggerType) {
			return pgerror.New(pgerror.InvalidObjectDefinition, "function %s must return type trigger", bind.QualifiedName(name))
		}
		g.Function = d.OID
		return nil
	}
	return pgerror.New(pgerror.UndefinedFunction, "function %s() does not exist", bind.QualifiedName(name))
}

// putTrigger adds a trigger to the table, or replaces the one with the same name.
func (a *tableAlterer) putTrigger(g catalog.Trigger, replace bool) error {
	t := a.table
	at, found := t.Trigger(g.Name)
	switch {
	case found && !replace:
		return triggerExists(g.Name, t)
	case found && t.Triggers[at].Constraint:
		return pgerror.New(pgerror.DuplicateObject, "trigger \"%s\" for relation \"%s\" is a constraint trigger", g.Name, t.Name)
	case found:
		g.Number = t.Triggers[at].Number
		t.Triggers[at], a.changed = g, true
		return nil
	case g.Constraint && hasConstraint(t, g.Name):
		return pgerror.New(pgerror.DuplicateObject, "constraint %q for relation %q already exists", g.Name, t.Name)
	case len(t.Triggers) == catalog.MaxTriggers:
		return pgerror.New(pgerror.ProgramLimitExceeded, "tables can have at most %d triggers", catalog.MaxTriggers)
	}
	for slices.ContainsFunc(t.Triggers, func(other catalog.Trigger) bool { return other.Number == g.Number }) {
		g.Number++
	}
	t.Triggers, a.changed = slices.Insert(t.Triggers, at, g), true
	return nil
}

func triggerExists(name string, t *catalog.Table) error {
	return pgerror.New(pgerror.DuplicateObject, "trigger \"%s\" for relation \"%s\" already exists", name, t.Name)
}

// existingTrigger returns the named trigger of the altered table.
func (a *tableAlterer) existingTrigger(name string) (*catalog.Trigger, error) {
	at, found := a.table.Trigger(name)
	if !found {
		return nil, a.binder.Privileges.ErrorOr(pgerror.New(pgerror.UndefinedObject, "trigger \"%s\" for table \"%s\" does not exist", name, a.table.Name))
	}
	return &a.table.Triggers[at], nil
}

// renameTrigger binds ALTER TRIGGER ... RENAME TO.
func (b *binder) renameTrigger(ctx context.Context, s *ast.RenameTrigger) (*plan.Plan, error) {
	t, err := b.triggerTable(s.Table)
	if err != nil {
		return nil, err
	}
	b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
	a := newTableAlterer(b, t)
	g, err := a.existingTrigger(s.Name.Name)
	if err != nil {
		return nil, err
	}
	if parent := b.Config.Catalog.ParentOf(t); subtable.InheritedTrigger(parent, g.Name) != nil {
		return nil, pgerror.New(pgerror.FeatureNotSupported, "cannot rename trigger %q on table %q", g.Name, t.Name).
			WithHint("Rename the trigger on the partitioned table %q instead.", parent.Name)
	}
	if err := a.setTriggerName(g.Name, s.To.Name); err != nil {
		return nil, err
	}
	return &plan.Plan{Tag: "ALTER TRIGGER", Root: a.plan}, a.finishWithSubtables(ctx, recursion{})
}

// setTriggerName renames an existing trigger.
func (a *tableAlterer) setTriggerName(from, to string) error {
	t := a.table
	at, _ := t.Trigger(from)
	if _, taken := t.Trigger(to); to != from && (taken || t.Triggers[at].Constraint && hasConstraint(t, to)) {
		return a.binder.Privileges.ErrorOr(triggerExists(to, t))
	}
	a.renameComments(catalog.TriggerComment, from, to)
	t.Triggers[at].Name, a.changed = to, true
	slices.SortFunc(t.Triggers, func(x, y catalog.Trigger) int { return strings.Compare(x.Name, y.Name) })
	return nil
}

// dropTrigger binds DROP TRIGGER.
func (b *binder) dropTrigger(ctx context.Context, s *ast.DropTrigger) (*plan.Plan, error) {
	skip := func(format string, args ...any) (*plan.Plan, error) {
		return &plan.Plan{Tag: "DROP TRIGGER", Root: &plan.AlterTable{NoOp: true, Notices: []plan.Notice{skipNotice(format, args...)}}}, nil
	}
	t, err := b.Names.LookupAlterable(s.Table)
	switch {
	case s.IfExists && isMissingRelation(err) && s.Table.Schema != "" && b.Names.SchemaNamed(s.Table.Schema) == nil:
		return skip("schema %q does not exist", s.Table.Schema)
	case s.IfExists && isMissingRelation(err):
		return skip("relation %q does not exist", bind.QualifiedName(s.Table))
	case err != nil:
		return nil, bind.WithoutPosition(err)
	}
	if _, found := t.Trigger(s.Name.Name); !found && s.IfExists {
		return skip("trigger %q for relation %q does not exist", s.Name.Name, bind.QualifiedName(s.Table))
	}
	a := newTableAlterer(b, t)
	if _, err := a.existingTrigger(s.Name.Name); err != nil {
		return nil, err
	}
	b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
	if parent, name := b.Config.Catalog.ParentOf(t), s.Name.Name; subtable.InheritedTrigger(parent, name) != nil {
		return nil, b.Privileges.ErrorOr(pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop trigger %s on table %s because trigger %s on table %s requires it",
			name, b.Names.DisplayTableName(t), name, b.Names.DisplayTableName(parent)).
			WithHint("You can drop trigger %s on table %s instead.", name, b.Names.DisplayTableName(parent)))
	}
	a.removeTrigger(s.Name.Name)
	return &plan.Plan{Tag: "DROP TRIGGER", Root: a.plan}, a.finishWithSubtables(ctx, recursion{})
}

// removeTrigger drops the named trigger with its comment, and reports whether it existed.
func (a *tableAlterer) removeTrigger(name string) bool {
	at, found := a.table.Trigger(name)
	if !found {
		return false
	}
	a.table.Triggers, a.changed = slices.Delete(a.table.Triggers, at, at+1), true
	e := *a.binder.Config.Catalog.Entry(a.base.OID, catalog.TableClass)
	if entries := a.plan.Drop.Entries; len(entries) > 0 {
		e = entries[0]
	}
	comments := len(e.Comments)
	if e.SetComment(catalog.Comment{Target: catalog.TriggerComment, Name: name}); len(e.Comments) < comments {
		a.plan.Drop.Entries = []catalog.Entry{e}
	}
	return true
}

// setTriggers handles ENABLE and DISABLE TRIGGER.
func (a *tableAlterer) setTriggers(x *ast.SetTriggers) error {
	mode := map[string]catalog.TriggerMode{"": catalog.OriginTrigger, "replica": catalog.ReplicaTrigger, "always": catalog.AlwaysTrigger}[x.Role]
	if x.Disable {
		mode = catalog.DisabledTrigger
	}
	for i := range a.table.Triggers {
		if g := &a.table.Triggers[i]; g.Mode != mode && (x.Name == "" || x.Name == g.Name) {
			g.Mode, a.changed = mode, true
		}
	}
	a.changed = a.changed || a.table.Division != nil // the subtables may be in another state
	switch {
	case x.Name != "":
		_, err := a.existingTrigger(x.Name)
		return err
	case x.User:
		return nil
	}
	return a.setSystemTriggers(x)
}

// usedByTrigger returns the function of a trigger on t or its extension, the FROM table, and the objects that the
// condition uses.
func (b *binder) usedByTrigger(t *catalog.Table, g *catalog.Trigger) []objectUse {
	uses := append(b.usedByExprs(conditionExprs(g.When)...), objectUse{oid: g.Function})
	if extension := b.Config.Catalog.Extension(string(g.Builtin)); extension != nil {
		uses = append(uses, objectUse{oid: extension.OID})
	}
	if g.From != t.OID {
		uses = append(uses, objectUse{oid: g.From})
	}
	return uses
}

func (b *binder) triggerDependent(t *catalog.Table, g *catalog.Trigger) dependentObject {
	name := g.Name
	x := b.partDependent(t, dependentID{t.OID, triggerPart, g.Number}, "trigger "+name+" on "+t.Kind()+" "+b.Names.DisplayTableName(t))
	x.from = g.From
	x.partName = name
	return x
}

// triggersUsing returns the triggers of t that name a column in UPDATE OF or WHEN.
func triggersUsing(t *catalog.Table, column int) (list []*catalog.Trigger) {
	isColumn := func(slot int) bool { c, _ := catalog.TriggerColumn(slot); return c == column }
	for i := range t.Triggers {
		if g := &t.Triggers[i]; slices.Contains(g.Columns, column) || g.When != nil && slices.ContainsFunc(expr.StoredColumns(g.When.Expr), isColumn) {
			list = append(list, g)
		}
	}
	return list
}

// dropTriggerDependent drops the trigger that x describes, if it belongs to the altered table and still exists.
func (a *tableAlterer) dropTriggerDependent(x dependentObject) bool {
	at := slices.IndexFunc(a.table.Triggers, func(g catalog.Trigger) bool { return g.Number == x.position })
	return x.oid == a.base.OID && at >= 0 && a.removeTrigger(a.table.Triggers[at].Name)
}

// checkNotUsedByTrigger fails if a trigger names the column, which prevents changing its type.
func (a *tableAlterer) checkNotUsedByTrigger(column int) error {
	if users := triggersUsing(a.table, column); len(users) > 0 {
		return pgerror.New(pgerror.FeatureNotSupported, "cannot alter type of a column used in a trigger definition").
			WithDetail("%s depends on column %q", a.binder.triggerDependent(a.table, users[0]).name, a.table.Columns[column].Name)
	}
	return nil
}

// triggers relabels the renamed enum value in the WHEN conditions of t.
func (r *enumRenamer) triggers(t *catalog.Table) error {
	for i := range t.Triggers {
		if err := r.inCondition(&t.Triggers[i].When); err != nil {
			return err
		}
	}
	return nil
}

func errRowTransitions(t *catalog.Table) error {
	kind := "inheritance children"
	if t.HasBound() {
		kind = "partitions"
	}
	return pgerror.New(pgerror.FeatureNotSupported, "ROW triggers with transition tables are not supported on %s", kind)
}
