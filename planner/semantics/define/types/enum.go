package types

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/drop"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// maxLabel is the maximum length of an enum label in bytes.
const maxLabel = 63

func checkLabel(label string) error {
	if len(label) > maxLabel {
		return pgerror.New(pgerror.InvalidName, "invalid enum label %q", label).WithDetail("Labels must be %d bytes or less.", maxLabel)
	}
	return nil
}

// checkLabels validates the labels of a new enum. It rejects an oversized list early. The oracle enforces its own
// limit, but only after receiving the whole list.
func checkLabels(b *core.Binder, labels []string) error {
	size, seen := 0, make(map[string]bool)
	for _, label := range labels {
		if err := checkLabel(label); err != nil {
			return err
		}
		if size += len(label); size > tables.MaxDefinitionBytes {
			return pgerror.New(pgerror.ProgramLimitExceeded, "enum labels can total at most %d bytes", tables.MaxDefinitionBytes)
		}
		if seen[label] {
			return pgerror.New(pgerror.UniqueViolation, "enum label %q specified more than once", label)
		}
		seen[label] = true
	}
	return nil
}

// CreateEnum binds CREATE TYPE ... AS ENUM.
func CreateEnum(b *core.Binder, s *ast.CreateEnum) (*plan.Plan, error) {
	schema, err := b.CreationSchema(s.Name)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	d := catalog.Definition{Class: catalog.TypeClass, Schema: schema, Name: s.Name.Name}
	if err := CheckNewTypeName(b, &d); err != nil {
		return nil, err
	}
	b.Privileges.RequireSchema(schema, privilege.Create)
	if err := checkLabels(b, s.Labels); err != nil {
		return nil, err
	}
	d.Enum = catalog.NewEnum(s.Labels)
	out := &plan.ChangeDefinitions{Change: catalog.DefinitionChange{Set: []catalog.Definition{d}, Owner: b.Config.Role}}
	return &plan.Plan{Tag: "CREATE TYPE", Root: out}, nil
}

// CheckNewTypeName fails if a type or a table already has d's name. Every table also defines a type.
func CheckNewTypeName(b *core.Binder, d *catalog.Definition) error {
	snap := b.Config.Catalog
	if snap.Definition(d.FullName()) != nil || snap.TablesByName.Get(catalog.QualifiedName{Schema: d.Schema, Name: d.Name}) != nil {
		return pgerror.New(pgerror.DuplicateObject, "type %q already exists", d.Name)
	}
	return nil
}

// existingType looks up the type that a DDL statement names.
func existingType(b *core.Binder, n ast.TableName) (*catalog.Definition, error) {
	if n.Schema != "" && b.Names.SchemaNamed(n.Schema) == nil {
		return nil, resolve.UndefinedSchemaError(n.Schema)
	}
	d := b.Names.NamedType(ast.TypeName{Pos: n.Pos, Schema: n.Schema, Name: n.Name})
	if d == nil {
		return nil, pgerror.New(pgerror.UndefinedObject, "type %q does not exist", resolve.QualifiedName(n))
	}
	return d, nil
}

// Alter binds ALTER TYPE.
func Alter(b *core.Binder, s *ast.AlterType) (*plan.Plan, error) {
	old, err := existingType(b, s.Name)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(CheckIsDomain(old, s.Domain), rejectTableRow(old)); err != nil {
		return nil, err
	}
	if err := RejectExtensionType(old, "ALTER TYPE"); err != nil {
		return nil, err
	}
	b.Privileges.RequireOwnership(old.OID, old.Class)
	p, next := &plan.Plan{Tag: "ALTER TYPE"}, *old
	if s.Domain {
		p.Tag = "ALTER DOMAIN"
	}
	switch {
	case s.Owner != nil:
		p.Root, err = b.ChangeOwnerInSchema(old.Schema, old.OID, old.Class, *s.Owner)
		return p, err
	case s.Rename != nil:
		next.Name = s.Rename.Name
		err = CheckNewTypeName(b, &next)
	case s.Schema != nil:
		var schema *catalog.Schema
		if schema, err = b.SetSchemaTarget("type", old.FullName(), s.Schema.Name); err != nil {
			return nil, err
		}
		next.Schema = schema.ID
		b.Privileges.RequireSchema(schema.ID, privilege.Create)
		if schema.ID != old.Schema {
			err = CheckNewTypeName(b, &next)
		}
	case s.Attributes != nil:
		return alterAttributes(b, next, s.Attributes)
	case old.Enum == nil:
		return nil, pgerror.New(pgerror.WrongObjectType, "%s is not an enum", old.Name)
	case s.From != nil:
		p.Root, err = renameEnumValue(b, next, *s.From, *s.To)
		return p, err
	default:
		values := *old.Enum
		next.Enum = &values
		var notice *plan.Notice
		if notice, err = addEnumValue(b, &values, s); notice != nil {
			p.Root = &plan.ChangeDefinitions{Notices: []plan.Notice{*notice}}
			return p, nil
		}
	}
	p.Root = &plan.ChangeDefinitions{Change: catalog.DefinitionChange{Set: []catalog.Definition{next}}}
	return p, err
}

// addEnumValue adds a value to an enum. With IF NOT EXISTS, it returns a notice if the value already exists.
func addEnumValue(b *core.Binder, e *catalog.Enum, s *ast.AlterType) (*plan.Notice, error) {
	if err := checkLabel(*s.Add); err != nil {
		return nil, err
	}
	if e.Find(*s.Add) >= 0 {
		err := pgerror.New(pgerror.DuplicateObject, "enum label %q already exists", *s.Add)
		if s.IfNotExists {
			return &plan.Notice{Code: err.Code, Message: err.Message + ", skipping"}, nil
		}
		return nil, err
	}
	at := len(e.Values)
	if s.Neighbour != nil {
		if at = e.Find(*s.Neighbour); at < 0 {
			return nil, pgerror.New(pgerror.InvalidParameterValue, "%q is not an existing enum label", *s.Neighbour)
		}
		if !s.Before {
			at++
		}
	}
	if !e.Insert(at, *s.Add) {
		return nil, pgerror.New(pgerror.ProgramLimitExceeded, "no sort position is left for a new enum value next to %q", *s.Neighbour).
			WithHint("Create a new type and convert the columns with ALTER COLUMN ... TYPE.")
	}
	return nil, nil
}

// Drop binds DROP TYPE.
func Drop(b *core.Binder, s *ast.DropType) (*plan.Plan, error) {
	d := drop.Builder{Binder: b}
	for _, n := range s.Names {
		if err := b.Budget.Interrupted(); err != nil {
			return nil, err
		}
		t, err := existingType(b, n)
		switch {
		case err != nil && s.IfExists:
			d.Notices = append(d.Notices, core.SkipNotice("type %q does not exist", resolve.QualifiedName(n)))
			continue
		case err != nil:
			return nil, err
		}
		if err := CheckIsDomain(t, s.Domain); err != nil {
			return nil, err
		}
		if table := b.Config.Catalog.TableOfRow(datum.Type{OID: uint32(t.OID)}); table != nil {
			name := table.Kind() + " " + b.Names.DisplayTableName(table)
			return nil, pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop type %s because %s requires it", b.Names.DisplayTableName(table), name).
				WithHint("You can drop %s instead.", name)
		}
		if t.Extension() != "" {
			return nil, pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop type %s because extension %s requires it", t.Name, t.Extension()).
				WithHint("You can drop extension %s instead.", t.Extension())
		}
		b.Privileges.Require(catalog.RequiredPrivilege{OID: t.OID, Class: t.Class, Owner: true, OwningSchema: t.Schema})
		d.AddDefinition(t)
	}
	if s.Domain {
		return d.Plan("DROP DOMAIN", s.Cascade)
	}
	return d.Plan("DROP TYPE", s.Cascade)
}

// CheckIsDomain fails if the statement requires a domain and d is not one. The wanted argument is true for ALTER
// DOMAIN and DROP DOMAIN.
func CheckIsDomain(d *catalog.Definition, wanted bool) error {
	if wanted && d.Domain == nil {
		return pgerror.New(pgerror.WrongObjectType, "%q is not a domain", d.Name)
	}
	return nil
}

// rejectTableRow fails if d is the row type of a table, which has no definition of its own to change.
func rejectTableRow(d *catalog.Definition) error {
	if (datum.Type{OID: uint32(d.OID)}).IsTableRow() {
		return pgerror.New(pgerror.WrongObjectType, "%s is a table's row type", d.Name).WithHint("Use ALTER TABLE instead.")
	}
	return nil
}

// RejectExtensionType fails if d belongs to an extension, because the oracle stores nothing about such types.
func RejectExtensionType(d *catalog.Definition, statement string) error {
	if d.Extension() != "" {
		return pgerror.NotSupported("%s %s, which belongs to an extension,", statement, d.Name)
	}
	return nil
}
