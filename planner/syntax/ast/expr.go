package ast

// LiteralKind is the kind of a Literal.
type LiteralKind uint8

// The kinds of literals.
const (
	Null    LiteralKind = iota
	Bool                // Text is "true" or "false"
	Integer             // Text is any number of decimal digits, optionally preceded by "-"
	Numeric             // Text has a decimal point or an exponent, and may start with "-"
	String              // Text is the value; the context determines its type
	Bits                // Text is the digits of B'0101'
	HexBits             // Text is the digits of X'1F'
)

// Literal is a constant. As in PostgreSQL, a leading minus sign is part of a numeric literal, so -2147483648 is a
// single literal of type integer.
type Literal struct {
	Pos
	Kind LiteralKind
	Text string
}

// Param is a parameter reference, $n.
type Param struct {
	Pos
	Number int // 1-based
}

// ColumnRef is a column reference, or * or t.*.
type ColumnRef struct {
	Pos
	Parts []string // [schema,] [table,] column; without the column if Star
	Star  bool
}

// Operator is the name of an operator.
type Operator struct {
	Pos
	Schema string // the schema in OPERATOR(schema.op); usually empty
	Name   string // "+", "||", "<>" (also for !=), "->>"
}

// Unary is a prefix operator expression, such as -x, @x or ~x. NOT has its own node type, Not.
type Unary struct {
	Pos // the position of the operator
	Op  Operator
	X   Expr
}

// Binary is an infix operator expression, including comparisons. AND and OR have their own node types.
type Binary struct {
	Pos  // the position of the operator
	Op   Operator
	L, R Expr
}

// And is a conjunction of two or more operands. a AND b AND c is a single And node.
type And struct {
	Pos
	Args []Expr
}

// Or is a disjunction of two or more operands.
type Or struct {
	Pos
	Args []Expr
}

// Not is the logical negation NOT x.
type Not struct {
	Pos
	X Expr
}

// IsNull is x IS [NOT] NULL, or the equivalent ISNULL or NOTNULL.
type IsNull struct {
	Pos
	X   Expr
	Not bool
}

// TruthValue is the value that an IsBool tests for.
type TruthValue uint8

// The truth values.
const (
	True TruthValue = iota
	False
	Unknown
)

// IsBool is x IS [NOT] TRUE, FALSE or UNKNOWN.
type IsBool struct {
	Pos
	X    Expr
	What TruthValue
	Not  bool
}

// IsDistinct is l IS [NOT] DISTINCT FROM r.
type IsDistinct struct {
	Pos
	L, R Expr
	Not  bool
}

// Between is x [NOT] BETWEEN [SYMMETRIC] lo AND hi.
type Between struct {
	Pos
	X, Lo, Hi Expr
	Not       bool
	Symmetric bool
}

// LikeKind is the kind of a pattern match.
type LikeKind uint8

// The kinds of pattern matches.
const (
	LikeMatch LikeKind = iota
	ILikeMatch
	SimilarMatch // SIMILAR TO
)

// Like is x [NOT] LIKE, ILIKE or SIMILAR TO pattern [ESCAPE escape].
type Like struct {
	Pos
	Kind    LikeKind
	X       Expr
	Pattern Expr
	Escape  Expr // nil if omitted; the escape character is then the backslash
	Not     bool
}

// In is x [NOT] IN (list) or x [NOT] IN (query). If x has several columns, it is a Row.
type In struct {
	Pos
	X     Expr
	List  []Expr  // one or more values; nil if Query is set
	Query *Select // the subquery; nil if List is set
	Not   bool
}

// AnyAll is x op ANY|SOME|ALL (array or query).
type AnyAll struct {
	Pos   // the position of the operator
	X     Expr
	Op    Operator // LIKE is "~~", NOT LIKE "!~~", ILIKE "~~*", NOT ILIKE "!~~*"
	All   bool
	Array Expr    // the array operand; nil if Query is set
	Query *Select // the subquery; nil if Array is set
}

// Exists is EXISTS (query).
type Exists struct {
	Pos
	Query *Select
}

// Subquery is a parenthesized query that is used as a value.
type Subquery struct {
	Pos
	Query *Select
}

// ArraySubquery is ARRAY(query).
type ArraySubquery struct {
	Pos
	Query *Select
}

// When is a WHEN ... THEN ... branch of a Case.
type When struct {
	Pos
	Cond, Result Expr
}

// Case is CASE [operand] WHEN ... END.
type Case struct {
	Pos
	Operand Expr // nil in a searched CASE
	Whens   []When
	Else    Expr // nil if there is no ELSE, which yields NULL
}

// Coalesce is COALESCE(...).
type Coalesce struct {
	Pos
	Args []Expr
}

// NullIf is NULLIF(l, r).
type NullIf struct {
	Pos
	L, R Expr
}

// MinMax is GREATEST(...) or LEAST(...).
type MinMax struct {
	Pos
	Least bool
	Args  []Expr
}

// Cast is CAST(x AS type), x::type, or type 'literal'.
type Cast struct {
	Pos
	X    Expr
	Type TypeName
}

// Collate is x COLLATE name.
type Collate struct {
	Pos
	X    Expr
	Name TableName
}

// Call is a call of a function, an aggregate or a window function.
type Call struct {
	Pos
	Catalog  string // the database; empty unless the name has three parts
	Schema   string // empty if the name is unqualified
	Name     string
	Args     []Expr
	ArgNames []string // nil or parallel to Args, with "" for positional arguments
	Star     bool     // f(*)
	Distinct bool     // f(DISTINCT ...)
	Variadic bool     // the last argument is VARIADIC
	OrderBy  []SortItem
	// WithinGroup is true if OrderBy comes from WITHIN GROUP (ORDER BY ...).
	WithinGroup bool
	Filter      Expr
	Over        *Window // nil if there is no OVER clause
	// Special is true if the call was written in special syntax (EXTRACT, SUBSTRING ... FROM, TRIM, AT TIME ZONE
	// and so on) rather than as name(...). It then always refers to the built-in function, regardless of the search
	// path.
	Special bool
}

// Value is an SQL value function that is written as a bare keyword: current_date, current_time, current_timestamp,
// localtime, localtimestamp, current_user, current_role, session_user, user, current_catalog or current_schema.
type Value struct {
	Pos
	Name      string // lower case
	Precision int    // the 3 in current_timestamp(3); -1 if omitted
}

// Row is ROW(...) or (a, b, ...).
type Row struct {
	Pos
	Args     []Expr
	Explicit bool // written with the ROW keyword
}

// Array is ARRAY[...]. A nested [...] without the keyword is also an Array.
type Array struct {
	Pos
	Elems []Expr
}

// Subscript is an expression followed by subscripts, such as x[i][lower:upper].
type Subscript struct {
	Pos
	X       Expr
	Indexes []Index
}

// Index is one bracketed subscript of a Subscript: [i] or [lower:upper].
type Index struct {
	// Field is set instead of the other members for .name in the target of an assignment.
	Field *Ident
	At    Expr // the i in [i]
	Slice bool
	Lower Expr // the slice's lower bound; nil if omitted
	Upper Expr // the slice's upper bound; nil if omitted
}

// Field is the field selection (x).name, or (x).* if Name is empty.
type Field struct {
	Pos
	X    Expr
	Name string
}

// Default is the keyword DEFAULT used as a value. It is valid only in the VALUES list of an INSERT and the SET
// clause of an UPDATE.
type Default struct {
	Pos
}

// Grouping is GROUPING(...).
type Grouping struct {
	Pos
	Args []Expr
}

// GroupingKind is the kind of a GroupingSet.
type GroupingKind uint8

// The kinds of grouping sets.
const (
	EmptySet GroupingKind = iota // ()
	Rollup
	Cube
	Sets // GROUPING SETS (...)
)

// GroupingSet is a GROUP BY element other than a plain expression: (), ROLLUP, CUBE or GROUPING SETS.
type GroupingSet struct {
	Pos
	Kind GroupingKind
	Args []Expr
}

func (*Literal) expression()       {}
func (*Param) expression()         {}
func (*ColumnRef) expression()     {}
func (*Unary) expression()         {}
func (*Binary) expression()        {}
func (*And) expression()           {}
func (*Or) expression()            {}
func (*Not) expression()           {}
func (*IsNull) expression()        {}
func (*IsBool) expression()        {}
func (*IsDistinct) expression()    {}
func (*Between) expression()       {}
func (*Like) expression()          {}
func (*In) expression()            {}
func (*AnyAll) expression()        {}
func (*Exists) expression()        {}
func (*Subquery) expression()      {}
func (*ArraySubquery) expression() {}
func (*Case) expression()          {}
func (*Coalesce) expression()      {}
func (*NullIf) expression()        {}
func (*MinMax) expression()        {}
func (*Cast) expression()          {}
func (*Collate) expression()       {}
func (*Call) expression()          {}
func (*Value) expression()         {}
func (*Row) expression()           {}
func (*Array) expression()         {}
func (*Subscript) expression()     {}
func (*Field) expression()         {}
func (*Default) expression()       {}
func (*Grouping) expression()      {}
func (*GroupingSet) expression()   {}
func (*CurrentOf) expression()     {}
