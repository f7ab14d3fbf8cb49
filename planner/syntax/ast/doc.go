// Package ast defines the syntax tree of an SQL statement, following PostgreSQL's grammar.
//
// Package dialect builds the tree from text, and package bind resolves its names and types. The tree does not
// depend on the underlying parser, and nothing in it is resolved: names, operators and literals are all plain
// strings.
//
// Users of the tree can rely on the following:
//
//   - Every node has a position: the 1-based character offset in the statement text at which PostgreSQL's errors
//     about that node point. For an operator expression this is the operator, and for a call it is the function
//     name. For a cast it is the "::", the CAST keyword or the type name before the string. For any other node it
//     is the first character.
//   - Names are folded to lower case unless quoted, and truncated to 63 bytes.
//   - Types that the SQL standard spells with keywords have PostgreSQL's internal names ("int4", "varchar",
//     "timestamptz"). Other type names are as written.
//   - Parentheses have no nodes. The structure of the tree reflects them.
//   - Syntax that PostgreSQL's grammar turns into a function call becomes a Call with PostgreSQL's function name.
//     For example, x AT TIME ZONE z becomes timezone(z, x).
//
// Omitted clauses are nil, empty or zero. A tree is immutable once built and may be shared. Apart from the strings
// that it contains, it holds no reference to the statement text.
package ast
