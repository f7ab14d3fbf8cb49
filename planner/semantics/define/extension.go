package define

import (
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/drop"
	"github.com/ssmr/ssmr/planner/semantics/define/routines"
	"github.com/ssmr/ssmr/planner/semantics/define/types"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// createExtension binds CREATE EXTENSION.
func createExtension(b *core.Binder, s *ast.CreateExtension) (*plan.Plan, error) {
	out := &plan.ChangeDefinitions{}
	p := &plan.Plan{Tag: "CREATE EXTENSION", Root: out}
	if b.Config.Catalog.Extension(s.Name.Name) != nil {
		exists := pgerror.New(pgerror.DuplicateObject, "extension %q already exists", s.Name.Name)
		if !s.IfNotExists {
			return nil, exists
		}
		out.Notices = []plan.Notice{{Code: exists.Code, Message: exists.Message + ", skipping"}}
		return p, nil
	}
	x := bundled.Named(s.Name.Name)
	if x == nil {
		return nil, pgerror.NotSupported("extension %q", s.Name.Name).At(s.Name.Position())
	}
	if x.Untrusted && !b.Actor().Superuser {
		return nil, pgerror.New(pgerror.InsufficientPrivilege, "permission denied to create extension %q", s.Name.Name).
			WithHint("Must be superuser to create this extension.")
	}
	name := ast.TableName{Pos: s.Pos, Name: s.Name.Name}
	if s.Schema != nil {
		name.Schema = s.Schema.Name
	}
	schema, err := b.CreationSchema(name)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	if err := checkExtensionNames(b, x.Name, schema); err != nil {
		return nil, err
	}
	b.Privileges.Require(catalog.RequiredPrivilege{OID: b.Config.Catalog.DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Create})
	out.Change = catalog.DefinitionChange{Owner: b.Config.Role, Set: []catalog.Definition{{Class: catalog.ExtensionClass, Schema: schema, Name: s.Name.Name}}}
	out.Change.Set[0].AllAccents = x.Name == "unaccent" && b.Config.Catalog.Cluster.Has(format.AllAccents)
	return p, nil
}

// checkExtensionNames fails if the name of one of an extension's types is taken in a schema, or if the extension would hide a
// routine there.
func checkExtensionNames(b *core.Binder, extension string, schema object.OID) error {
	for d := range b.Config.Catalog.Definitions.Values() {
		isNamesake := d.Routine != nil && d.Schema == schema && resolve.ExtensionOfFunction(d.Routine.Name) == extension
		if isNamesake && routines.HasBuiltinSignature(d.Routine) && !b.Names.MayReplaceExtensionFunction(d) {
			return pgerror.New(routines.DuplicateFunction, "function %q already exists with same argument types", d.Routine.Name)
		}
	}
	for _, t := range datum.ExtensionTypes() {
		if t.Extension() != extension {
			continue
		}
		if err := types.CheckNewTypeName(b, &catalog.Definition{Class: catalog.TypeClass, Schema: schema, Name: t.Name()}); err != nil {
			return err
		}
	}
	return nil
}

// moveExtension binds ALTER EXTENSION ... SET SCHEMA. The members of an extension take their schema from its definition.
func moveExtension(b *core.Binder, s *ast.MoveExtension) (*plan.Plan, error) {
	d := b.Config.Catalog.Extension(s.Name.Name)
	if d == nil {
		return nil, pgerror.New(pgerror.UndefinedObject, "extension %q does not exist", s.Name.Name)
	}
	b.Privileges.RequireOwnership(d.OID, d.Class)
	if d.Schema == catalog.CatalogSchema {
		return nil, pgerror.New(pgerror.FeatureNotSupported, "extension %q does not support SET SCHEMA", d.Name)
	}
	schema, err := b.SetSchemaTarget("extension", d.FullName(), s.Schema.Name)
	if err != nil {
		return nil, err
	}
	b.Privileges.RequireSchema(schema.ID, privilege.Create)
	out := &plan.ChangeDefinitions{}
	if schema.ID != d.Schema {
		if err := checkExtensionNames(b, d.Name, schema.ID); err != nil {
			return nil, err
		}
		moved := *d
		moved.Schema = schema.ID
		out.Change.Set = []catalog.Definition{moved}
	}
	return &plan.Plan{Tag: "ALTER EXTENSION", Root: out}, nil
}

// updateExtension binds ALTER EXTENSION ... UPDATE. Each extension has one version, so there is nothing to do.
func updateExtension(b *core.Binder, s *ast.UpdateExtension) (*plan.Plan, error) {
	name := s.Name.Name
	d, x := b.Config.Catalog.Extension(name), bundled.Named(name)
	if d == nil || x == nil {
		return nil, pgerror.New(pgerror.UndefinedObject, "extension %q does not exist", name)
	}
	b.Privileges.RequireOwnership(d.OID, d.Class)
	version := x.Version
	if s.Version != nil && *s.Version != version {
		return nil, pgerror.New(pgerror.InvalidParameterValue, "extension %q has no update path from version %q to version %q", name, version, *s.Version)
	}
	notice := plan.Notice{Code: "00000", Message: fmt.Sprintf("version %q of extension %q is already installed", version, name)}
	return &plan.Plan{Tag: "ALTER EXTENSION", Root: &plan.ChangeDefinitions{Notices: []plan.Notice{notice}}}, nil
}

// dropExtension binds DROP EXTENSION.
func dropExtension(b *core.Binder, s *ast.DropExtension) (*plan.Plan, error) {
	d := drop.Builder{Binder: b}
	for _, name := range s.Names {
		x := b.Config.Catalog.Extension(name.Name)
		switch {
		case x == nil && s.IfExists:
			d.Notices = append(d.Notices, core.SkipNotice("extension %q does not exist", name.Name))
			continue
		case x == nil:
			return nil, pgerror.New(pgerror.UndefinedObject, "extension %q does not exist", name.Name)
		case x.Schema == catalog.CatalogSchema:
			return nil, pgerror.New(pgerror.FeatureNotSupported, "extension %q cannot be dropped", name.Name)
		}
		b.Privileges.RequireOwnership(x.OID, x.Class)
		d.AddDefinition(x)
	}
	return d.Plan("DROP EXTENSION", s.Cascade)
}
