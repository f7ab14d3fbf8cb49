package ast

// CreatePolicy is the ssmr extension CREATE PLACEMENT POLICY <name> FROM '<plugin>' [WITH (...)]. PostgreSQL's
// CREATE POLICY is CreateRowPolicy.
type CreatePolicy struct {
	Pos
	Name    Ident
	Program Literal // a string literal that names the plugin executable
	Options []Option
}

// AlterPolicy is ALTER PLACEMENT POLICY <name> USING '<plugin>' [WITH (...)] | SET (...) | RESET (...).
type AlterPolicy struct {
	Pos
	Name    Ident
	Program *Literal // the plugin executable; nil for SET and RESET
	Reset   bool
	Options []Option // for RESET, the options have no values
}

// DropPolicy is DROP PLACEMENT POLICY [IF EXISTS] <name>.
type DropPolicy struct {
	Pos
	IfExists bool
	Name     Ident
}

// AlterPartition is ALTER PARTITION <n> SET (...) | RESET (...).
type AlterPartition struct {
	Pos
	Partition Literal // the partition number, an integer literal
	Reset     bool
	Options   []Option // for RESET, the options have no values
}

// ShowPlacementHistory is SHOW PLACEMENT HISTORY FOR <table> WHERE ...
type ShowPlacementHistory struct {
	Pos
	Table Table
	Where Expr
}

func (*CreatePolicy) statement()         {}
func (*AlterPolicy) statement()          {}
func (*DropPolicy) statement()           {}
func (*AlterPartition) statement()       {}
func (*ShowPlacementHistory) statement() {}
