package ast

// CreatePlacementPolicy is the ssmr extension CREATE PLACEMENT POLICY <name> FROM '<plugin>' [WITH (...)]. PostgreSQL's
// CREATE POLICY is CreateRowSecurityPolicy.
type CreatePlacementPolicy struct {
	Pos
	Name    Ident
	Program Literal // a string literal that names the plugin executable
	Options []Option
}

// AlterPlacementPolicy is ALTER PLACEMENT POLICY <name> USING '<plugin>' [WITH (...)] | SET (...) | RESET (...).
type AlterPlacementPolicy struct {
	Pos
	Name    Ident
	Program *Literal // the plugin executable; nil for SET and RESET
	Reset   bool
	Options []Option // for RESET, the options have no values
}

// DropPlacementPolicy is DROP PLACEMENT POLICY [IF EXISTS] <name>.
type DropPlacementPolicy struct {
	Pos
	IfExists bool
	Name     Ident
}

// AlterPlacementGroup is ALTER PLACEMENT GROUP <name> SET (...) | RESET (...).
type AlterPlacementGroup struct {
	Pos
	Name    TableName
	Reset   bool
	Options []Option // for RESET, the options have no values
}

// LimitGroups is LIMIT {GROUP <name> [WHERE ...] | SCHEMA <name> | ALL SCHEMAS} SET (...) | RESET (...).
type LimitGroups struct {
	Pos
	Schema  bool
	Name    TableName // empty for ALL SCHEMAS
	Where   Expr      // nil if the statement changes the default, or a schema
	Reset   bool
	Options []Option // for RESET, the options have no values
}

func (s *LimitGroups) class() Class { return Class{Subject: LimitSubject, BindsEarly: s.Where != nil} }

// AlterPartition is ALTER PARTITION <n> SET (...) | RESET (...).
type AlterPartition struct {
	Pos
	Partition Literal // the partition number, an integer literal
	Reset     bool
	Options   []Option // for RESET, the options have no values
}

// ShowPlacementAdvice is SHOW PLACEMENT ADVICE [STATEMENTS] [FOR <table>].
type ShowPlacementAdvice struct {
	Pos
	StatementsOnly bool
	Tenant         *TableName // nil without FOR
}

func (*ShowPlacementAdvice) class() Class { return Class{Subject: MaintenanceSubject} }

// ApplyPlacementAdvice is APPLY PLACEMENT ADVICE [FOR <table>].
type ApplyPlacementAdvice struct {
	Pos
	Tenant *TableName // nil without FOR
}

func (*ApplyPlacementAdvice) class() Class { return Class{Subject: SchemaSubject} }

// ShowPlacementHistory is SHOW PLACEMENT HISTORY FOR <table> WHERE ...
type ShowPlacementHistory struct {
	Pos
	Table Table
	Where Expr
}

func (*CreatePlacementPolicy) class() Class { return Class{Subject: PlacementPolicySubject} }
func (*AlterPlacementPolicy) class() Class  { return Class{Subject: PlacementPolicySubject} }
func (*DropPlacementPolicy) class() Class   { return Class{Subject: PlacementPolicySubject} }
func (*AlterPlacementGroup) class() Class   { return ddl() }
func (*AlterPartition) class() Class        { return ddl() }
func (*ShowPlacementHistory) class() Class  { return dml() }
