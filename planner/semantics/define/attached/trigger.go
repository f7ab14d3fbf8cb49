package attached

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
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

var triggerEvents = map[string]catalog.TriggerEvents{
	"INSERT": catalog.InsertEvent, "UPDATE": catalog.UpdateEvent, "DELETE": catalog.DeleteEvent, "TRUNCATE": catalog.TruncateEvent,
}

// triggerTable resolves the table or view of a statement about a trigger.
func triggerTable(b *core.Binder, name ast.TableName) (*catalog.Table, error) {
	reject := func(kinds string) error {
		return pgerror.New(pgerror.WrongObjectType, "relation \"%s\" cannot have triggers", name.Name).WithDetail("This operation is not supported for %s.", kinds)
	}
	if found, err := b.Names.LookupForDDL(name); err == nil && found.Sequence != nil {
		return nil, reject("sequences")
	}
	t, err := b.Names.LookupAlterable(name)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	if t.View != nil && t.View.Materialized {
		return nil, reject("materialized views")
	}
	return t, nil
}

// CreateTrigger binds CREATE TRIGGER.
func CreateTrigger(ctx context.Context, b *core.Binder, s *ast.CreateTrigger) (*plan.Plan, error) {
	t, err := triggerTable(b, s.Table)
	if err != nil {
		return nil, err
	}
	b.Privileges.RequireTable(t.OID, privilege.Trigger)
	g, err := newTrigger(b, t, s)
	a := tables.NewAlterer(b, t)
	if err == nil && s.Replace && subtable.InheritedTrigger(b.Config.Catalog.ParentOf(t), g.Name) != nil {
		err = pgerror.New(pgerror.DuplicateObject, "trigger %q for relation %q is an internal or a child trigger", g.Name, t.Name)
	}
	if err == nil {
		err = a.PutTrigger(g, s.Replace)
	}
	if err != nil {
		return nil, b.Privileges.ErrorOr(err)
	}
	return &plan.Plan{Tag: "CREATE TRIGGER", Root: a.Plan}, a.FinishWithSubtables(ctx, tables.Recursion{CreatesTrigger: true})
}

// newTrigger returns the descriptor of a trigger, without its number.
func newTrigger(b *core.Binder, t *catalog.Table, s *ast.CreateTrigger) (g catalog.Trigger, err error) {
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
			return g, resolve.WithoutPosition(err)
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
	if err := setTriggerFunction(b, &g, s.Function); err != nil {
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
	g.Dependencies = depend.DependencyOIDs(b, depend.UsedByTrigger(b, t, &g))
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
			return tables.ErrRowTransitions(t)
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
func setTriggerFunction(b *core.Binder, g *catalog.Trigger, name ast.TableName) error {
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
			return pgerror.New(pgerror.InvalidObjectDefinition, "function %s must return type trigger", resolve.QualifiedName(name))
		}
		g.Function = d.OID
		return nil
	}
	return pgerror.New(pgerror.UndefinedFunction, "function %s() does not exist", resolve.QualifiedName(name))
}

// RenameTrigger binds ALTER TRIGGER ... RENAME TO.
func RenameTrigger(ctx context.Context, b *core.Binder, s *ast.RenameTrigger) (*plan.Plan, error) {
	t, err := triggerTable(b, s.Table)
	if err != nil {
		return nil, err
	}
	b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
	a := tables.NewAlterer(b, t)
	g, err := a.ExistingTrigger(s.Name.Name)
	if err != nil {
		return nil, err
	}
	if parent := b.Config.Catalog.ParentOf(t); subtable.InheritedTrigger(parent, g.Name) != nil {
		return nil, pgerror.New(pgerror.FeatureNotSupported, "cannot rename trigger %q on table %q", g.Name, t.Name).
			WithHint("Rename the trigger on the partitioned table %q instead.", parent.Name)
	}
	if err := a.SetTriggerName(g.Name, s.To.Name); err != nil {
		return nil, err
	}
	return &plan.Plan{Tag: "ALTER TRIGGER", Root: a.Plan}, a.FinishWithSubtables(ctx, tables.Recursion{})
}

// DropTrigger binds DROP TRIGGER.
func DropTrigger(ctx context.Context, b *core.Binder, s *ast.DropTrigger) (*plan.Plan, error) {
	skip := func(format string, args ...any) (*plan.Plan, error) {
		return &plan.Plan{Tag: "DROP TRIGGER", Root: &plan.AlterTable{NoOp: true, Notices: []plan.Notice{core.SkipNotice(format, args...)}}}, nil
	}
	t, err := b.Names.LookupAlterable(s.Table)
	switch {
	case s.IfExists && tables.IsMissingRelation(err) && s.Table.Schema != "" && b.Names.SchemaNamed(s.Table.Schema) == nil:
		return skip("schema %q does not exist", s.Table.Schema)
	case s.IfExists && tables.IsMissingRelation(err):
		return skip("relation %q does not exist", resolve.QualifiedName(s.Table))
	case err != nil:
		return nil, resolve.WithoutPosition(err)
	}
	if _, found := t.Trigger(s.Name.Name); !found && s.IfExists {
		return skip("trigger %q for relation %q does not exist", s.Name.Name, resolve.QualifiedName(s.Table))
	}
	a := tables.NewAlterer(b, t)
	if _, err := a.ExistingTrigger(s.Name.Name); err != nil {
		return nil, err
	}
	b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
	if parent, name := b.Config.Catalog.ParentOf(t), s.Name.Name; subtable.InheritedTrigger(parent, name) != nil {
		return nil, b.Privileges.ErrorOr(pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop trigger %s on table %s because trigger %s on table %s requires it",
			name, b.Names.DisplayTableName(t), name, b.Names.DisplayTableName(parent)).
			WithHint("You can drop trigger %s on table %s instead.", name, b.Names.DisplayTableName(parent)))
	}
	a.RemoveTrigger(s.Name.Name)
	return &plan.Plan{Tag: "DROP TRIGGER", Root: a.Plan}, a.FinishWithSubtables(ctx, tables.Recursion{})
}
