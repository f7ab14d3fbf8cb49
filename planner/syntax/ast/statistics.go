package ast

// CreateStatistics is CREATE STATISTICS <name> [(<kind>, ...)] ON <column>, ... FROM <table>.
type CreateStatistics struct {
	Pos
	Name        TableName
	IfNotExists bool
	Kinds       []Ident // empty means all kinds
	Columns     []Ident
	Table       TableName
}

// AlterStatistics is ALTER STATISTICS. Exactly one of its pointers is set.
type AlterStatistics struct {
	Pos
	Name     TableName
	IfExists bool
	Rename   *Ident
	Schema   *Ident
	Owner    *RoleName
	Target   *int32 // SET STATISTICS
}

// DropStatistics is DROP STATISTICS.
type DropStatistics struct {
	Pos
	IfExists bool
	Names    []TableName
	Cascade  bool
}

func (*CreateStatistics) class() Class { return ddl() }
func (*AlterStatistics) class() Class  { return ddl() }
func (*DropStatistics) class() Class   { return ddl() }
