package ast

// Locale holds the locale options of CREATE COLLATION or CREATE DATABASE. An option that was omitted is nil.
type Locale struct {
	Provider  *string
	Locale    *string
	Collate   *string // LC_COLLATE
	CType     *string // LC_CTYPE
	ICULocale *string
}

// CreateCollation is CREATE COLLATION.
type CreateCollation struct {
	Pos
	Name        TableName
	IfNotExists bool
	From        *TableName // the collation to copy; if it is nil, Locale applies
	Locale      Locale
}

// AlterCollation is ALTER COLLATION. If no field other than Name is set, it is REFRESH VERSION.
type AlterCollation struct {
	Pos
	Name   TableName
	Rename *Ident
	Schema *Ident
	Owner  *RoleName
}

// DropCollation is DROP COLLATION.
type DropCollation struct {
	Pos
	IfExists bool
	Names    []TableName
	Cascade  bool
}

func (c *CreateCollation) class() Class { return creates(c.Name, Permanent) }
func (*AlterCollation) class() Class    { return ddl() }
func (*DropCollation) class() Class     { return ddl() }
