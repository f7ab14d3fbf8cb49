package tables

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// LimitGroups binds LIMIT GROUP, LIMIT SCHEMA and LIMIT ALL SCHEMAS.
func LimitGroups(b *core.Binder, s *ast.LimitGroups) (*plan.Plan, error) {
	snap := b.Config.Catalog
	b.Privileges.RequireRole(catalog.Admin) // the owner of a schema may be the tenant
	change, err := limitChangeOf(s)
	if err != nil {
		return nil, err
	}
	var entries catalog.EntryChange
	changeDefault := func(l *catalog.LimitSet) { l.Default = change.Apply(l.Default) }
	switch {
	case !s.Schema:
		var g *catalog.Table
		if g, err = placementGroupsToLimit(b, s.Name); err != nil {
			return nil, err
		}
		if s.Where != nil {
			return b.LimitPlacementGroups(s, change)
		}
		entries, err = snap.LimitHolder(g).ChangeLimits(g.Placement.Group.Name, changeDefault)
	case s.Name.Name == "":
		entries, err = snap.Entry(snap.DatabaseOID(), catalog.DatabaseClass).ChangeLimits("", changeDefault)
	default:
		var schema *catalog.Schema
		if schema, err = b.Names.SchemaGroup(s.Name.Name); err != nil {
			return nil, err
		}
		key := catalog.DigestOf("") // a schema group has an empty key
		entries, err = snap.Entry(schema.ID, catalog.SchemaClass).ChangeLimits("", func(l *catalog.LimitSet) {
			l.ByUser.Set(key, change.Apply(l.ByUser[key]))
		})
	}
	return &plan.Plan{Tag: "LIMIT", Root: &plan.ChangePrivileges{Change: entries}}, err
}

// placementGroupsToLimit returns the descriptor in catalog.Snapshot.Groups for a name.
func placementGroupsToLimit(b *core.Binder, name ast.TableName) (*catalog.Table, error) {
	tables, err := b.Names.PlacementGroupTables(name)
	if err != nil {
		return nil, err
	}
	g := b.Config.Catalog.Groups.Get(tables[0].Placement.Group.ID)
	if g == nil {
		return nil, pgerror.NotSupported("limiting placement groups in the transaction that creates them")
	}
	return g, nil
}

// limitChangeOf parses the options of the statement.
func limitChangeOf(s *ast.LimitGroups) (c catalog.LimitChange, _ error) {
	err := core.EachOption(s.Options, func(o *core.OptionItem) error {
		parse, to := o.Bytes, &c.To.Size
		switch o.Name {
		case "size_limit":
			c.Size = true
		case "rate_limit":
			c.Rate = true
			parse, to = o.NonNegativeInt, &c.To.Rate
		default:
			return o.ErrUnknown().WithHint("The limits are size_limit and rate_limit.")
		}
		if s.Reset {
			return nil
		}
		value, err := parse()
		*to = cmp.Or(value, catalog.NoLimit)
		if invalid := c.To.Check(); err == nil && invalid != nil {
			return invalid.At(o.Position())
		}
		return err
	})
	return c, err
}
