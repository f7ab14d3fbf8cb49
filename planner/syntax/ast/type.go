package ast

// CreateEnum is CREATE TYPE ... AS ENUM.
type CreateEnum struct {
	Pos
	Name   TableName
	Labels []string
}

// CreateComposite is CREATE TYPE ... AS (...).
type CreateComposite struct {
	Pos
	Name       TableName
	Attributes []ColumnDef
}

// CreateDomain is CREATE DOMAIN. Its constraints have the same form as column constraints.
type CreateDomain struct {
	Pos
	Name        TableName
	Type        TypeName
	Constraints []Constraint
}

// AlterType is ALTER TYPE, or ALTER DOMAIN; one of Add, From, Attributes, Rename, Schema and Owner is set.
type AlterType struct {
	Pos
	Name   TableName
	Domain bool
	// Add is the enum label in ADD VALUE. If Neighbour is set, the label is inserted before or after it.
	Add         *string
	IfNotExists bool
	Before      bool
	Neighbour   *string
	// From and To are the old and new enum labels in RENAME VALUE.
	From, To *string
	// Attributes holds the changes to a composite type, each an *AddColumn, *DropColumn, *AlterColumn or *RenameColumn.
	Attributes []AlterAction
	Rename     *Ident
	Schema     *Ident
	Owner      *RoleName
}

// AlterDomain covers the forms of ALTER DOMAIN that also exist for columns. Action is an *AlterColumn,
// *AddConstraint, *DropConstraint, *RenameConstraint or *ValidateConstraint.
type AlterDomain struct {
	Pos
	Name   TableName
	Action AlterAction
}

// DropType is DROP TYPE, or DROP DOMAIN.
type DropType struct {
	Pos
	Domain   bool
	IfExists bool
	Names    []TableName
	Cascade  bool
}

func (c *CreateEnum) class() Class      { return creates(c.Name, Permanent) }
func (c *CreateDomain) class() Class    { return creates(c.Name, Permanent) }
func (*AlterType) class() Class         { return ddl() }
func (*AlterDomain) class() Class       { return ddl() }
func (*DropType) class() Class          { return ddl() }
func (c *CreateComposite) class() Class { return creates(c.Name, Permanent) }
