// Package jsonpath parses and prints the SQL/JSON path language, as implemented by PostgreSQL.
//
//	path, err := jsonpath.Parse(`$.items[*] ? (@.price > $limit)`)
//	path.String() // $."items"[*]?(@."price" > $"limit")
//
// Package expr evaluates paths.
package jsonpath

// Path is a parsed jsonpath expression.
type Path struct {
	// Strict selects strict mode, in which structural mismatches such as a missing member are errors.
	Strict bool
	Root   *Node
}

// Node is one item of a path. The item in Next is applied to each value that this one produces.
type Node struct {
	Kind NodeKind
	// Text holds the string, number, variable name, member name, method name or regular expression. Flags holds the
	// flags of a regular expression.
	Text, Flags string
	// Args holds the operands of an operator or filter. For Subscripts it holds pairs of lower and upper bounds,
	// and the upper bound of a single index is nil.
	Args []*Node
	// First and Last are the range of nesting levels for Descend. Last is Unbounded if there is no upper limit.
	First, Last int
	Next        *Node
}

// Unbounded is the level "last" in the .** accessor.
const Unbounded = 1<<31 - 1

// NodeKind identifies the type of a Node.
type NodeKind uint8

const (
	Null NodeKind = iota
	True
	False
	String
	Number
	Variable   // $name
	Root       // $
	Current    // @
	Last       // the keyword last in a subscript
	Member     // .name
	Members    // .*
	Descend    // .**
	Elements   // [*]
	Subscripts // [1, 3 to last]
	Filter     // ?(...)
	Method     // .size()
	Or
	And
	Not
	Exists
	IsUnknown
	StartsWith
	LikeRegex
	Equal
	NotEqual
	Less
	Greater
	LessEqual
	GreaterEqual
	Add
	Subtract
	Multiply
	Divide
	Modulo
	Plus
	Minus
)

// operators maps each operator kind to its spelling.
var operators = map[NodeKind]string{Or: "||", And: "&&", Equal: "==", NotEqual: "!=", Less: "<", Greater: ">", LessEqual: "<=",
	GreaterEqual: ">=", Add: "+", Subtract: "-", Multiply: "*", Divide: "/", Modulo: "%", Plus: "+", Minus: "-", StartsWith: "starts with"}

// Operator returns the spelling of an operator, or "" if k is not an operator.
func (k NodeKind) Operator() string { return operators[k] }

// precedence returns the precedence of an operator. A higher one binds more tightly.
func (k NodeKind) precedence() int {
	switch k {
	case Or:
		return 0
	case And:
		return 1
	case Equal, NotEqual, Less, Greater, LessEqual, GreaterEqual, StartsWith:
		return 2
	case Add, Subtract:
		return 3
	case Multiply, Divide, Modulo:
		return 4
	case Plus, Minus:
		return 5
	}
	return 6
}
