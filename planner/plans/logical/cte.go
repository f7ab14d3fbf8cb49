package logical

import (
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// CTE is a common table expression: one query of a WITH clause.
type CTE struct {
	Name string
	// Query is the CTE's query. It is nil if the CTE is recursive.
	Query *Select
	// Base and Step are the two sides of a recursive CTE's UNION. All means UNION ALL.
	Base, Step *Select
	All        bool
	Columns    int
	// Change is the finished plan of a data-modifying CTE (INSERT, UPDATE or DELETE). Query is then nil.
	Change plan.Root
	Hint   ast.MaterializeHint
	// References counts the references to the CTE from outside its own definition.
	References int
	// Nested means that a reference is in a subquery or a LATERAL item, which may run many times.
	Nested bool
	// Correlated means that the CTE refers to an outer query's row or to the working table of an enclosing recursive CTE, so
	// its result changes during one execution.
	Correlated bool
	// Volatile means that the CTE calls a volatile function. All references must then see the rows of the same run.
	Volatile bool
	// HasEffect has the same meaning as in SubqueryExpr. It is false for a data-modifying CTE.
	HasEffect bool
	// Scoped means that the CTE is correlated, and that its references share the rows that a WithScope keeps.
	Scoped bool
}

// CTEReference reads the rows of a CTE. If Working is set, it reads only the rows from the previous iteration of a
// recursive CTE.
type CTEReference struct {
	Base    ColumnID
	With    *CTE
	Working bool
}

// WithScope is a query that defines scoped CTEs. Each of them runs at most once for each run of the query. The columns are
// those of the query's output. The optimizer never merges the query into another, because that would change the number of runs.
type WithScope struct {
	Base  ColumnID
	With  []*CTE
	Query *Select
}

func (*CTEReference) relation() {}
func (*WithScope) relation()    {}
