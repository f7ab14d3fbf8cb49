package vitess

import "github.com/ssmr/ssmr/planner/syntax/ast"

// Skeleton is the outline of a SELECT, VALUES, INSERT, UPDATE or DELETE that is passed to the Vitess parser. Its
// text is in Vitess's syntax, and every expression and name is a numbered placeholder. The number is an index into
// one of the side tables, which hold the parts that were already parsed by PostgreSQL's rules:
//
//	:e3   expression 3
//	:i3   select list 3
//	:v3   the rows of VALUES list 3
//	:s3   ORDER BY list 3
//	:a3   assignment 3
//	:j3   the type and condition of join 3
//	:q3   the QueryParts of query 3
//	`t3`  table or table function 3
//	`c3`  column name 3
type Skeleton struct {
	Text []byte

	Exprs            []ast.Expr
	Items            [][]ast.SelectItem
	Values           [][][]ast.Expr
	Sorts            [][]ast.SortItem
	Assignments      []ast.Assignment
	Tables           []ast.TableExpr
	Columns          []ast.Ident
	ColumnSubscripts [][]ast.Index // parallel to Columns; trailing entries without subscripts are omitted
	Joins            []ast.Join
	Queries          []QueryParts
}

// QueryParts holds the parts of a query that are not expressed in the skeleton text.
type QueryParts struct {
	Position      ast.Pos
	With          *ast.With
	DistinctOn    []ast.Expr
	NoItems       bool
	GroupDistinct bool
	Windows       []ast.Window
	Limit, Offset ast.Expr
	WithTies      bool
	Locking       []ast.Locking
	// Op and All describe the set operation that combines this query with the query on its left.
	Op  ast.SetOp
	All bool
}
