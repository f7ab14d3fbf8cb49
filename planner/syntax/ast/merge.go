package ast

// Merge is a MERGE statement.
type Merge struct {
	Pos
	With    *With
	Table   Table     // the target table
	Source  TableExpr // the USING clause
	On      Expr
	Clauses []MergeClause
}

// MergeClause is WHEN [NOT] MATCHED [AND condition] THEN action. One of Set, Delete and Insert is set, or none of
// them for DO NOTHING.
type MergeClause struct {
	Pos
	New    bool // true for WHEN NOT MATCHED
	And    Expr // the AND condition, or nil
	Set    []Assignment
	Delete bool
	Insert *Insert // its Source is a single VALUES row, or nil for DEFAULT VALUES
}

func (*Merge) class() Class { return dml() }
