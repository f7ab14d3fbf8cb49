package ast

// Pos is the 1-based character offset of a node in the statement text, or 0 if the node has no position. Every node
// embeds a Pos.
type Pos int

// Position returns p as an int. It implements Node.
func (p Pos) Position() int { return int(p) }

// Node is any part of the tree that has a position.
type Node interface {
	Position() int
}

// Statement is a complete SQL statement.
type Statement interface {
	Node
	class() Class
}

// Expr is a value expression.
type Expr interface {
	Node
	expression()
}

// TableExpr is an item of a FROM list.
type TableExpr interface {
	Node
	tableExpression()
}

// Ident is an unqualified identifier.
type Ident struct {
	Pos
	Name string
}

// TableName is the possibly qualified name of a table or of another object in a schema.
type TableName struct {
	Pos
	Catalog string // the database; empty if omitted
	Schema  string // empty if the name is unqualified
	Name    string
}

// String returns the parts of the name, unquoted and joined by dots.
func (n TableName) String() string {
	s := n.Name
	if n.Schema != "" {
		s = n.Schema + "." + s
	}
	if n.Catalog != "" {
		s = n.Catalog + "." + s
	}
	return s
}

// TypeName is the name of a type.
type TypeName struct {
	Pos
	Catalog string // the database; empty unless the name has three parts
	Schema  string // empty if the name is unqualified
	Name    string // "int4", "varchar", "bpchar", "timestamptz", "serial", "my_type", ...
	// Mods holds the type modifiers in parentheses. The type char without a length gets the modifier 1. The type
	// float(n) gets no modifier, because it becomes float4 or float8.
	Mods []int32
	// Fields holds an interval type's field restriction in lower case, such as "day to second".
	Fields string
	// Bounds holds the declared size of each dimension of an array type, or -1 for an omitted size. PostgreSQL
	// ignores the sizes and the number of dimensions.
	Bounds []int32
}

// Option is an item of an option list: name = value, or a name alone.
type Option struct {
	Pos
	Name  string // includes any namespace, as in "toast.autovacuum_enabled"
	Value Expr   // a *Literal (bare words become strings), or nil if omitted
}
