package ast

// Overriding is the OVERRIDING clause of an INSERT.
type Overriding uint8

// The clauses.
const (
	NotOverriding Overriding = iota
	OverridingSystem
	OverridingUser
)

// Insert is INSERT.
type Insert struct {
	Pos
	With    *With
	Table   Table   // with its alias
	Columns []Ident // nil: all, in their order
	// Parts are the subscripts of Columns, as in Assignment; nil: none has any.
	Parts      [][]Index
	Overriding Overriding
	// Source is a VALUES list (its expressions may be Default), or another query;
	// nil is DEFAULT VALUES.
	Source     *Select
	OnConflict *OnConflict
	Returning  []SelectItem
	// Fills says that Table is new, or a materialized view, and gets its rows: no privilege is needed for that. A
	// view's are those of its own query, without a Source. The table's name must have a schema.
	Fills bool
}

// OnConflict is the ON CONFLICT clause of an INSERT.
type OnConflict struct {
	Pos
	Target     []IndexKey // ON CONFLICT (a, lower(b))
	Where      Expr       // of the target: partial indexes
	Constraint string     // ON CONFLICT ON CONSTRAINT name
	// Update says DO UPDATE; otherwise it is DO NOTHING. In Set and UpdateWhere
	// the table "excluded" stands for the row that was to be inserted.
	Update      bool
	Set         []Assignment
	UpdateWhere Expr
}

// Assignment is column = value, or (a, b) = row or subquery.
type Assignment struct {
	Pos
	Columns []Ident
	// Part are the subscripts of the element that is set: column[1] = value; nil: all of the column.
	Part  []Index
	Multi bool // Columns stood in parentheses; Value is a Row or a Subquery
	Value Expr // may be Default; inside the Row, too, if Multi
}

// Update is UPDATE.
type Update struct {
	Pos
	With      *With
	Table     Table
	Set       []Assignment
	From      []TableExpr
	Where     Expr
	Returning []SelectItem
}

// Delete is DELETE.
type Delete struct {
	Pos
	With      *With
	Table     Table
	Using     []TableExpr
	Where     Expr
	Returning []SelectItem
}

// CurrentOf is the condition WHERE CURRENT OF of an UPDATE or DELETE: the row that a cursor stands on.
type CurrentOf struct {
	Pos
	Cursor string
}

// PinClause is what a MOVE says of pins.
type PinClause uint8

// The clauses.
const (
	DefaultPin PinClause = iota // none was written
	WithPin                     // PIN, of TO PARTITION
	WithoutPin                  // NO PIN of TO PARTITION, UNPIN of TO POLICY
)

// Move is MOVE <table> [WHERE ..] TO PARTITION <n> [PIN | NO PIN] | TO POLICY [UNPIN]:
// ssmr's own. MOVE GROUP <name> ... moves groups of rows; Table.Name is the name of these.
// (PostgreSQL's MOVE of a cursor is Fetch with Move.)
type Move struct {
	Pos
	Group bool
	Table Table
	Where Expr // nil: all rows; never nil with TO PARTITION
	// Partition is the partition's number, an expression without columns; nil is
	// TO POLICY.
	Partition Expr
	Pin       PinClause
}

func (*Insert) statement() {}
func (*Update) statement() {}
func (*Delete) statement() {}
func (*Move) statement()   {}
