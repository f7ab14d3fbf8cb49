package ast

// RoutineKind is the keyword by which a statement refers to a routine.
type RoutineKind string

// The kinds of routines. AnyRoutine matches all of them.
const (
	FunctionKind  RoutineKind = "function"
	ProcedureKind RoutineKind = "procedure"
	AggregateKind RoutineKind = "aggregate"
	AnyRoutine    RoutineKind = "routine"
)

// RoutineType is a type in the signature of a routine.
type RoutineType struct {
	TypeName
	// Table is set for table.column%TYPE. Name is then the name of the column.
	Table *TableName
}

// RoutineArg is an argument in the signature of a routine, or a column of RETURNS TABLE.
type RoutineArg struct {
	Pos
	Mode        string // "in", "out", "inout", "variadic" or "table"; empty if omitted
	Name        string
	Type        RoutineType
	Default     Expr
	DefaultText string
}

// RoutineName refers to an existing routine.
type RoutineName struct {
	Name    TableName
	Args    []RoutineArg
	HasArgs bool // false if the name has no parentheses
}

// RoutineOptions holds the attributes that CREATE FUNCTION and ALTER FUNCTION have in common.
type RoutineOptions struct {
	Volatility, Parallel               string
	Strict, SecurityDefiner, Leakproof *bool
	Cost, Rows                         *float64
	Settings                           []RoutineSetting
	// FunctionOnly is the position of the first attribute that a procedure cannot have, or 0.
	FunctionOnly Pos
}

// RoutineSetting is a SET or RESET clause of a routine. RESET has no values, and RESET ALL has the name "all".
type RoutineSetting struct {
	Set
	FromCurrent bool
}

// CreateRoutine is CREATE [OR REPLACE] FUNCTION or PROCEDURE.
type CreateRoutine struct {
	Pos
	Kind       RoutineKind
	Replace    bool
	Name       TableName
	Args       []RoutineArg
	Returns    *RoutineType
	ReturnsSet bool
	Language   string
	Options    RoutineOptions
	Source     []string // the strings after AS
	Body       *StandardBody
}

// StandardBody is RETURN ... or BEGIN ATOMIC ... END.
type StandardBody struct {
	Atomic     bool
	Statements []string // without their semicolons
}

// AlterObject holds the actions that ALTER has for most objects in a schema. At most one field is set.
type AlterObject struct {
	Rename, Schema *Ident
	Owner          *RoleName
}

// AlterRoutine is ALTER FUNCTION, PROCEDURE, AGGREGATE or ROUTINE.
type AlterRoutine struct {
	Pos
	Kind    RoutineKind
	Routine RoutineName
	AlterObject
	Options RoutineOptions
}

// DropRoutine is DROP FUNCTION, PROCEDURE, AGGREGATE or ROUTINE.
type DropRoutine struct {
	Pos
	Kind     RoutineKind
	IfExists bool
	Routines []RoutineName
	Cascade  bool
}

// Attribute is an item of the list that defines an aggregate or an operator. At most one of the values is set.
type Attribute struct {
	Ident
	Type     *RoutineType // a type, or the name of a function
	Operator *Operator
	Text     *string // a string, a number or a reserved word
}

// CreateAggregate is CREATE [OR REPLACE] AGGREGATE.
type CreateAggregate struct {
	Pos
	Replace    bool
	Name       TableName
	Args       []RoutineArg
	OldSyntax  bool // the attribute BASETYPE gives the argument
	Attributes []Attribute
}

// OperatorName refers to an existing operator.
type OperatorName struct {
	Operator
	Left, Right *TypeName // nil for NONE
}

// CreateOperator is CREATE OPERATOR.
type CreateOperator struct {
	Pos
	Name       Operator
	Attributes []Attribute
}

// AlterOperator is ALTER OPERATOR.
type AlterOperator struct {
	Pos
	Operator OperatorName
	AlterObject
}

// DropOperator is DROP OPERATOR.
type DropOperator struct {
	Pos
	IfExists  bool
	Operators []OperatorName
	Cascade   bool
}

func (c *CreateRoutine) class() Class   { return creates(c.Name, Permanent) }
func (*AlterRoutine) class() Class      { return ddl() }
func (*DropRoutine) class() Class       { return ddl() }
func (c *CreateAggregate) class() Class { return creates(c.Name, Permanent) }
func (c *CreateOperator) class() Class {
	return creates(TableName{Schema: c.Name.Schema, Name: c.Name.Name}, Permanent)
}
func (*AlterOperator) class() Class { return ddl() }
func (*DropOperator) class() Class  { return ddl() }
