package ast

// Overriding is the OVERRIDING clause of an INSERT.
type Overriding uint8

// The forms of the OVERRIDING clause.
const (
	NotOverriding Overriding = iota
	OverridingSystem
	OverridingUser
)

// Insert is an INSERT statement.
type Insert struct {
	Pos
	With    *With
	Table   Table   // the target table and its alias
	Columns []Ident // nil means all columns, in table order
	// Parts holds the subscripts of each element of Columns, like Assignment.Part. It is nil if no column has
	// subscripts.
	Parts      [][]Index
	Overriding Overriding
	// Source is a VALUES list, whose expressions may be Default, or another query. It is nil for DEFAULT VALUES.
	Source     *Select
	OnConflict *OnConflict
	Returning  []SelectItem
	// Fills is true for the internal INSERT that populates a newly created table or a materialized view. It
	// requires no INSERT privilege. For a materialized view, Source is nil and the rows come from the view's query.
	// The table name must be schema-qualified.
	Fills bool
}

// OnConflict is the ON CONFLICT clause of an INSERT.
type OnConflict struct {
	Pos
	Target     []IndexKey // ON CONFLICT (a, lower(b))
	Where      Expr       // the conflict target's predicate, which selects partial indexes
	Constraint string     // ON CONFLICT ON CONSTRAINT name
	// Update is true for DO UPDATE and false for DO NOTHING. In Set and UpdateWhere, the table name "excluded"
	// refers to the row proposed for insertion.
	Update      bool
	Set         []Assignment
	UpdateWhere Expr
}

// Assignment is column = value, or (a, b) = row or subquery.
type Assignment struct {
	Pos
	Columns []Ident
	// Part holds the subscripts in an assignment such as column[1] = value. It is nil if the whole column is
	// assigned.
	Part  []Index
	Multi bool // Columns was parenthesized; Value is a Row or a Subquery
	Value Expr // may be Default or, if Multi, a Row that contains Default
}

// Update is an UPDATE statement.
type Update struct {
	Pos
	With      *With
	Table     Table
	Set       []Assignment
	From      []TableExpr
	Where     Expr
	Returning []SelectItem
}

// Delete is a DELETE statement.
type Delete struct {
	Pos
	With      *With
	Table     Table
	Using     []TableExpr
	Where     Expr
	Returning []SelectItem
	// Refresh means that the statement is a step of REFRESH MATERIALIZED VIEW CONCURRENTLY.
	Refresh bool
}

// CurrentOf is the WHERE CURRENT OF condition of an UPDATE or DELETE. It selects the current row of a cursor.
type CurrentOf struct {
	Pos
	Cursor string
}

// PinClause specifies whether a MOVE pins rows to their destination partition or unpins them.
type PinClause uint8

// The forms of the pin clause.
const (
	DefaultPin PinClause = iota // no pin clause
	WithPin                     // TO PARTITION ... PIN
	WithoutPin                  // TO PARTITION ... NO PIN, or TO POLICY UNPIN
)

// Move is the ssmr extension MOVE <table> [WHERE ...] TO PARTITION <n> [PIN | NO PIN] | TO POLICY [UNPIN]. MOVE
// GROUP <name> ... moves placement groups, in which case Table.Name holds the placement group name. PostgreSQL's
// MOVE for cursors is represented by Fetch.
type Move struct {
	Pos
	Group bool
	Table Table
	// Schema is set for MOVE SCHEMA <name>, which has no WHERE. Group is then set too, and Table.Name holds the schema's name.
	Schema bool
	Where  Expr // nil means all rows; always set with TO PARTITION
	// Partition is the destination partition's number, as an expression without column references. It is nil for TO
	// POLICY.
	Partition Expr
	// Node is set instead of Partition for TO NODE <node>, which needs Group.
	Node *Ident
	Pin  PinClause
}

func (*Insert) class() Class { return dml() }
func (*Update) class() Class { return dml() }
func (*Delete) class() Class { return dml() }
func (*Move) class() Class   { return Class{Subject: MoveSubject, BindsEarly: true} }
