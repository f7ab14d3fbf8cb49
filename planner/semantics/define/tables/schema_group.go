package tables

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// maxSchemaOptionBytes limits catalog.SchemaPlacement.Options, which every table of the schema repeats.
const maxSchemaOptionBytes = 2000

// schemaGroupOf returns the schema of t if t belongs in its placement group, and otherwise nil.
func schemaGroupOf(b *core.Binder, t *catalog.Table) *catalog.Schema {
	if s := b.Config.Catalog.SchemaByID(t.Schema); s != nil && s.IsGroup() && !t.IsView() {
		return s
	}
	return nil
}

// CheckSchemaGroupOptions rejects the placement options of a table whose schema is a placement group.
func CheckSchemaGroupOptions(b *core.Binder, t *catalog.Table, list []ast.Option) error {
	s := schemaGroupOf(b, t)
	if s == nil {
		return nil
	}
	return core.EachOption(list, func(o *core.OptionItem) error {
		switch {
		case o.Name == "oids" || isIgnoredStorageOption(o.Name):
			return nil
		case !mayBePlacementOption(o.Name):
			return o.ErrUnknown()
		}
		return pgerror.New(pgerror.InvalidParameterValue, "option %q cannot be used for table %q", o.Name, t.Name).
			WithDetail("Schema %q is one placement group.", s.Name).
			WithHint("Use ALTER SCHEMA %s SET (...), or put the table in another schema.", expr.QuoteIdent(s.Name)).At(o.Position())
	})
}

// placeInSchemaGroup gives t the placement and the rules of the schema group s. The oracle sets the placement group's ID.
func placeInSchemaGroup(ctx context.Context, b *core.Binder, t *catalog.Table, s *catalog.Schema) error {
	list, err := parseSchemaOptions(ctx, b, s.Placement.Options)
	if err != nil {
		return err
	}
	var o PlacementOptions
	if err := o.Set(list); err != nil {
		return err
	}
	p := s.Placement
	t.Placement, t.Rules = catalog.Placement{Policy: p.Policy, Options: o.options, IsPlugin: p.IsPlugin, Static: p.Static, Schema: p}, o.rules
	return nil
}

// parseSchemaOptions parses an option list without its parentheses, or the name of a placement policy. The text may be empty.
func parseSchemaOptions(ctx context.Context, b *core.Binder, text string) ([]ast.Option, error) {
	if text == "" {
		return nil, nil
	}
	if !strings.Contains(text, "=") {
		text = "placement = " + sqlquote.Literal(text)
	}
	parsed, err := b.Config.Parse(ctx, "ALTER SCHEMA s SET ("+text+")")
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if s, ok := parsed.(*ast.AlterSchema); ok && err == nil {
		return s.Options.Options, nil
	}
	return nil, pgerror.New(pgerror.InvalidParameterValue, "invalid placement of a schema: %s", text).
		WithHint("Specify the name of a placement policy, or the options of ALTER SCHEMA ... SET without the parentheses.")
}

// formatSchemaOptions validates the names in an option list, and returns its text in a canonical order.
func formatSchemaOptions(list []ast.Option) (string, error) {
	var items []string
	err := core.EachOption(list, func(o *core.OptionItem) error {
		name := o.Name
		if !mayBePlacementOption(name) || isIgnoredStorageOption(name) || name == "require_column" || strings.HasPrefix(name, "placement.") {
			return o.ErrUnknown().WithHint("A schema accepts the options of a table, except for those that name its columns or foreign keys.")
		}
		if strings.Contains(name, ".") {
			name = sqlquote.Literal(name)
		}
		items = append(items, name+" = "+sqlquote.Literal(o.Text))
		return nil
	})
	slices.Sort(items)
	return strings.Join(items, ", "), err
}

// setSchemaPlacement validates the complete option list of a schema group, and sets s.Placement.
func setSchemaPlacement(ctx context.Context, b *core.Binder, s *catalog.Schema, list []ast.Option) (err error) {
	snap, p := b.Config.Catalog, &s.Placement
	if p.Options, err = formatSchemaOptions(list); err != nil {
		return err
	}
	var o PlacementOptions
	switch err := o.Set(list); {
	case err != nil:
		return err
	case len(p.Options) > maxSchemaOptionBytes:
		return pgerror.New(pgerror.ProgramLimitExceeded, "options of a schema cannot be longer than %d bytes", maxSchemaOptionBytes)
	case o.Policy == "":
		return pgerror.New(pgerror.InvalidParameterValue, "schema %q needs option \"placement\"", s.Name)
	case FindPluginPolicy(b, o.Policy) == nil && slices.Contains([]string{catalog.AutoPolicy, "replicated", "column", "colocate"}, o.Policy):
		return pgerror.NotSupported("placement %q for a schema", o.Policy).
			WithHint("Use hash, least_loaded, list, range or a plugin. RESET (placement) gives the tables the default placement.")
	}
	if !s.IsGroup() {
		p.Name, p.Slot = s.Name, snap.SchemaSlot(s)
	}
	p.Policy = o.Policy
	member := (&catalog.Table{Schema: s.ID, Name: s.Name, Placement: catalog.Placement{Schema: *p}, Rules: o.rules}).ForPolicy()
	resolved, err := resolvePlacement(ctx, b, member, o.Policy, o.options)
	if err != nil {
		return err
	}
	p.IsPlugin, p.Static = resolved.IsPlugin, resolved.Static && !o.rules.Restricts()
	return checkPlacementRules(b, member)
}

// PlaceNewSchema applies catalog.SchemaPlacementSetting.
func PlaceNewSchema(ctx context.Context, b *core.Binder, s *catalog.Schema) error {
	list, err := parseSchemaOptions(ctx, b, b.Config.SchemaPlacement)
	if len(list) > 0 {
		err = setSchemaPlacement(ctx, b, s, list)
	}
	if e := pgerror.As(err); e != nil && e.Detail == "" {
		e.WithDetail("Parameter %q sets the placement of new schemas.", catalog.SchemaPlacementSetting)
	}
	return resolve.WithoutPosition(err)
}

// optionsAfter returns the complete option list that a statement gives a schema. As for a table, a new policy discards the
// options of the previous one.
func optionsAfter(ctx context.Context, b *core.Binder, schema *catalog.Schema, s *ast.AlterSchema) ([]ast.Option, error) {
	if s.Label != nil {
		return parseSchemaOptions(ctx, b, *s.Label)
	}
	named := s.Options.Options
	newPolicy := core.HasOption(named, "placement")
	if _, err := formatSchemaOptions(named); err != nil || s.Options.Reset && newPolicy {
		return nil, err
	}
	list, err := parseSchemaOptions(ctx, b, schema.Placement.Options)
	list = slices.DeleteFunc(list, func(o ast.Option) bool {
		return core.HasOption(named, o.Name) || newPolicy && strings.Contains(o.Name, ".")
	})
	if !s.Options.Reset {
		list = append(list, named...)
	}
	return list, err
}

// AlterSchemaPlacement binds ALTER SCHEMA ... SET or RESET.
func AlterSchemaPlacement(ctx context.Context, b *core.Binder, schema *catalog.Schema, s *ast.AlterSchema) (*plan.ChangeSchema, error) {
	if catalog.IsSystemSchema(schema.ID) || b.Config.Catalog.TemporarySchema(schema.ID) {
		return nil, pgerror.NotSupported("the placement of a system or temporary schema")
	}
	list, err := optionsAfter(ctx, b, schema, s)
	if err != nil {
		return nil, err
	}
	next := *schema
	if len(list) == 0 {
		next.Placement = catalog.SchemaPlacement{}
	} else if err := setSchemaPlacement(ctx, b, &next, list); err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	out := &plan.ChangeSchema{Change: catalog.SchemaChange{Schema: next}, ChangesPlacement: next.Placement != schema.Placement}
	if !out.ChangesPlacement {
		return out, nil
	}
	for _, t := range b.Config.Catalog.StoredTablesIn(schema.ID) {
		b.Names.DependOnTable(t)
		b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
		a := NewAlterer(b, t)
		if t.InSchemaGroup() && s.Options != nil && core.HasOption(s.Options.Options, "require") {
			a.Table.Rules.Require = nil
		}
		if err := a.adaptToSchema(ctx, &next, t.InSchemaGroup()); err != nil {
			return nil, err
		}
		out.Tables = append(out.Tables, a.Plan)
	}
	return out, nil
}

// adaptToNewSchema adds a table rewrite to a finished SET SCHEMA if the table enters or leaves a schema group.
func (a *Alterer) adaptToNewSchema(ctx context.Context) error {
	if a.Table.Schema == a.Base.Schema || !a.Table.InSchemaGroup() && schemaGroupOf(a.Binder, a.Table) == nil {
		return nil
	}
	rewrite := NewAlterer(a.Binder, a.Table)
	a.Plan.Following = append(a.Plan.Following, rewrite.Plan)
	return rewrite.adaptToSchema(ctx, a.Binder.Config.Catalog.SchemaByID(a.Table.Schema), false)
}

// adaptToSchema plans the change that gives the table the placement of s. If s is not a placement group, the table gets the
// default placement and keeps its requirements. isMember is true if the table is in the placement group of s already.
func (a *Alterer) adaptToSchema(ctx context.Context, s *catalog.Schema, isMember bool) error {
	b, t, old := a.Binder, a.Table, *a.Table
	if !s.IsGroup() {
		t.Placement, t.Rules = catalog.Placement{Policy: DefaultPolicy(b)}, catalog.PlacementRules{Require: t.Rules.Require}
		t.Placement.OverridesDefault = t.Spread.Reason != "" // the server must not repeat what a user has undone
		a.placementChanged, t.Spread = true, catalog.AutoSpread{}
		a.ScheduleReinsert()
		return a.Finish(ctx)
	}
	if err := placeInSchemaGroup(ctx, b, t, s); err != nil {
		return err
	}
	cannotJoin := pgerror.New(pgerror.ObjectNotInPrerequisiteState, "table %q cannot join the placement group of schema %q", t.Name, s.Name)
	switch p, label := &old.Placement, missingRequirement(&old, t); {
	case p.Group.Columns > 0 || p.AwaitedKey != "" || p.Replicated || old.Rules.RegionKey != 0:
		return cannotJoin.WithDetail("The table has its own placement groups, follows a foreign key, is replicated or has a region column.").
			WithHint("Reset these options of the table first, or keep it in another schema.")
	case label != "":
		return cannotJoin.WithDetail("The table requires %s, but the schema does not.", label).
			WithHint("Set option \"require\" for the schema, or reset the table's requirement first.")
	case isMember && p.Static == t.Placement.Static && maps.Equal(a.Base.Rules.Require, t.Rules.Require):
		t.Placement.Group, a.Changed = p.Group, true
	default:
		a.ScheduleReinsert()
	}
	return a.Finish(ctx)
}
