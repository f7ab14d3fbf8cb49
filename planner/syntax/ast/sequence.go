package ast

// CreateSequence is CREATE SEQUENCE.
type CreateSequence struct {
	Pos
	Persistence Persistence
	IfNotExists bool
	Name        TableName
	Options     SequenceOptions
}

// AlterSequence is ALTER SEQUENCE; one of Options, Parameters, Rename, Schema and Owner is set.
type AlterSequence struct {
	Pos
	IfExists   bool
	Name       TableName
	Options    *SequenceOptions
	Parameters *SetOptions // SET (...) or RESET (...)
	Rename     *Ident
	Schema     *Ident
	Owner      *RoleName
}

// DropSequence is DROP SEQUENCE.
type DropSequence struct {
	Pos
	IfExists bool
	Names    []TableName
	Cascade  bool
}

// SequenceOptions holds the options of CREATE SEQUENCE, ALTER SEQUENCE or an identity column.
type SequenceOptions struct {
	// Values holds the START, INCREMENT, RESTART, MINVALUE, MAXVALUE, CACHE and CYCLE options. Their names are in
	// lower case, and negated options have the prefix "no ".
	Values []Option
	Type   *TypeName // the type after AS
	// Owner is the qualified column name after OWNED BY. It is nil if the clause was omitted, and empty for OWNED
	// BY NONE.
	Owner []Ident
	Name  *TableName // the SEQUENCE NAME option of an identity column
	// Parameters holds the list after WITH.
	Parameters []Option
}

func (c *CreateSequence) class() Class { return creates(c.Name, c.Persistence) }
func (*AlterSequence) class() Class    { return ddl() }
func (*DropSequence) class() Class     { return ddl() }
