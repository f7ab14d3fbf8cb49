package ast

// CreateExtension is CREATE EXTENSION.
type CreateExtension struct {
	Pos
	IfNotExists bool
	Name        Ident
	Schema      *Ident
}

// UpdateExtension is ALTER EXTENSION <name> UPDATE [TO <version>].
type UpdateExtension struct {
	Pos
	Name    Ident
	Version *string
}

// MoveExtension is ALTER EXTENSION <name> SET SCHEMA <schema>.
type MoveExtension struct {
	Pos
	Name   Ident
	Schema Ident
}

// DropExtension is DROP EXTENSION.
type DropExtension struct {
	Pos
	IfExists bool
	Names    []Ident
	Cascade  bool
}

func (*CreateExtension) class() Class { return ddl() }
func (*UpdateExtension) class() Class { return ddl() }
func (*MoveExtension) class() Class   { return ddl() }
func (*DropExtension) class() Class   { return ddl() }
