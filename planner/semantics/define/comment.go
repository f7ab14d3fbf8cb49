package define

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/attached"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/roles"
	"github.com/ssmr/ssmr/planner/semantics/define/routines"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/semantics/define/types"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// comment binds COMMENT ON.
func comment(b *core.Binder, s *ast.Comment) (*plan.Plan, error) {
	p := &plan.Plan{Tag: "COMMENT"}
	if len(s.Text) > 4*tables.MaxDefinitionBytes { // above the oracle's limit; it would have to decode the text in one step
		return nil, pgerror.New(pgerror.ProgramLimitExceeded, "comment is too long (%d bytes)", len(s.Text))
	}
	if s.On == "role" {
		return commentRole(b, s)
	}
	if d := b.Config.Catalog.Extension(s.Name.Name); s.On == "extension" && d != nil && d.Schema == catalog.CatalogSchema {
		return commentBuiltinExtension(b, s, d)
	}
	c := catalog.Comment{Text: s.Text}
	id, class, err := resolveCommentTarget(b, s, &c)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	b.Privileges.RequireOwnership(id, class)
	e := *sharedEntry(b, id, class)
	e.SetComment(c)
	p.Root = &plan.ChangePrivileges{Change: catalog.EntryChange{Set: []catalog.Entry{e}}}
	return p, nil
}

// commentBuiltinExtension binds a comment on the built-in extension that all databases share. The comment cannot
// change, but setting it to its current text is accepted because older dumps do so.
func commentBuiltinExtension(b *core.Binder, s *ast.Comment, d *catalog.Definition) (*plan.Plan, error) {
	if bundled.Named(d.Name).About != s.Text {
		return nil, pgerror.NotSupported("changing the comment on extension %q", d.Name)
	}
	return &plan.Plan{Tag: "COMMENT", Root: &plan.ChangeDefinitions{}}, nil
}

// commentRole binds COMMENT ON ROLE.
func commentRole(b *core.Binder, s *ast.Comment) (*plan.Plan, error) {
	r := &roles.Changes{B: b}
	role, err := r.MutableRole(ast.RoleName{Ident: ast.Ident{Pos: s.Name.Pos, Name: s.Name.Name}})
	if err != nil {
		return nil, err
	}
	role.Comment = s.Text
	return r.Plan("COMMENT"), nil
}

// resolveCommentTarget returns the catalog entry that a comment belongs to. If the comment is on a part of that
// object, it records the part in c.
func resolveCommentTarget(b *core.Binder, s *ast.Comment, c *catalog.Comment) (object.OID, catalog.ObjectClass, error) {
	snap, name := b.Config.Catalog, s.Name
	if s.Routine != nil || s.Operator != nil {
		return resolveOverloadTarget(b, s)
	}
	switch s.On {
	case "schema":
		schema := snap.Schema(name.Name)
		if schema == nil {
			return 0, 0, resolve.UndefinedSchemaError(name.Name)
		}
		return schema.ID, catalog.SchemaClass, nil
	case "database":
		id, err := b.DatabaseNamed(name.Name)
		return id, catalog.DatabaseClass, err
	case "extension":
		d := snap.Extension(name.Name)
		if d == nil {
			return 0, 0, pgerror.New(pgerror.UndefinedObject, "extension %q does not exist", name.Name)
		}
		return d.OID, d.Class, nil
	case "type", "domain":
		d := b.Names.NamedType(ast.TypeName{Pos: name.Pos, Schema: name.Schema, Name: name.Name})
		if d == nil {
			return 0, 0, pgerror.New(pgerror.UndefinedObject, "type %q does not exist", resolve.QualifiedName(name))
		}
		if err := types.CheckIsDomain(d, s.On == "domain"); err != nil {
			return 0, 0, err
		}
		if t := snap.TableOfRow(datum.Type{OID: uint32(d.OID)}); t != nil {
			b.Names.DependOnTable(t)
			c.Target = catalog.RowTypeComment
			return t.OID, catalog.TableClass, nil
		}
		return d.OID, d.Class, types.RejectExtensionType(d, "COMMENT ON TYPE")
	case "publication":
		d, err := attached.ExistingPublication(b, name.Name)
		if err != nil {
			return 0, 0, err
		}
		return d.OID, d.Class, nil
	case "collation":
		d, err := types.ExistingCollation(b, name)
		if err != nil {
			return 0, 0, err
		}
		return d.OID, d.Class, nil
	case "statistics":
		d, err := attached.ExistingStatistics(b, name)
		if err != nil {
			return 0, 0, err
		}
		return d.OID, d.Class, nil
	case "index":
		a, _, err := tables.LookupIndex(b, name, false)
		if err != nil {
			return 0, 0, pgerror.New(pgerror.UndefinedTable, "relation %q does not exist", resolve.QualifiedName(name))
		}
		c.Target, c.Name = catalog.IndexComment, name.Name
		return a.Table.OID, catalog.TableClass, nil
	}
	t, err := b.Names.LookupForDDL(name)
	whole := s.Part.Name == ""
	switch {
	case err != nil:
		if t := tables.CompositeAsTable(b, name); t != nil && s.On == "column" && snap.Definitions.Get(t.OID) != nil {
			return t.OID, catalog.TypeClass, resolveTablePart(b, t, s, c)
		}
		return 0, 0, err
	case whole && (s.On == "sequence") != (t.Sequence != nil), whole && t.Virtual == nil && t.Sequence == nil && s.On != t.Table.Kind():
		return 0, 0, pgerror.New(pgerror.WrongObjectType, "%q is not a %s", name.Name, s.On)
	case t.Sequence != nil:
		return t.Sequence.OID, catalog.SequenceClass, nil
	case t.Virtual != nil:
		return 0, 0, pgerror.New(pgerror.InsufficientPrivilege, "permission denied: %q is a system catalog", name.Name)
	}
	b.Names.DependOnTable(t.Table)
	return t.Table.OID, catalog.TableClass, resolveTablePart(b, t.Table, s, c)
}

// resolveOverloadTarget returns the catalog entry of the routine or operator that a comment is on.
func resolveOverloadTarget(b *core.Binder, s *ast.Comment) (_ object.OID, _ catalog.ObjectClass, err error) {
	var d *catalog.Definition
	if s.Routine != nil {
		d, err = routines.ExistingRoutine(b, ast.RoutineKind(s.On), *s.Routine)
	} else {
		d, err = routines.ExistingOperator(b, *s.Operator)
	}
	if err != nil {
		return 0, 0, err
	}
	return d.OID, d.Class, nil
}

// resolveTablePart records in c the column, constraint or policy of t that the comment is on.
func resolveTablePart(b *core.Binder, t *catalog.Table, s *ast.Comment, c *catalog.Comment) error {
	exists, missing := true, ""
	c.Name = s.Part.Name
	switch s.On {
	case "column":
		i := slices.IndexFunc(t.Columns, func(c catalog.Column) bool { return !c.Dropped && !c.Hidden && c.Name == s.Part.Name })
		if i < 0 {
			return pgerror.New(pgerror.UndefinedColumn, "column %q of relation %q does not exist", s.Part.Name, t.Name)
		}
		c.Target, c.Name, c.Column = catalog.ColumnComment, "", i+1
	case "constraint":
		c.Target, exists, missing = catalog.ConstraintComment, tables.HasConstraint(t, s.Part.Name), "constraint %q for table %q does not exist"
		if i, found := t.Trigger(s.Part.Name); found && t.Triggers[i].Constraint {
			exists = true
		}
	case "policy":
		_, exists = t.Security.Policy(s.Part.Name)
		c.Target, missing = catalog.RowSecurityPolicyComment, "policy %q for table %q does not exist"
	case "trigger":
		_, exists = t.Trigger(s.Part.Name)
		c.Target, missing = catalog.TriggerComment, "trigger %q for table %q does not exist"
	default:
		c.Name = ""
	}
	if !exists {
		return pgerror.New(pgerror.UndefinedObject, missing, s.Part.Name, t.Name)
	}
	return nil
}
