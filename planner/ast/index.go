package ast

// CreateIndex is CREATE INDEX.
type CreateIndex struct {
	Pos
	Unique      bool
	IfNotExists bool
	Name        string // empty: it is made from those of the table and its columns
	Table       TableName
	Method      string // of USING; empty where none was written
	Keys        []IndexKey
	Include     []Ident
	// NullsNotDistinct says that a NULL equals another one.
	NullsNotDistinct bool
	Scope            string // "global" or empty
	Where            Expr
	WhereText        string
}

// IndexKey is a column of an index, or an expression.
type IndexKey struct {
	Pos
	Column    string // empty: Expr
	Expr      Expr
	Text      string // the source of Expr
	Operators string // the operator class
	Desc      bool
	Nulls     Nulls
}

// DropIndex is DROP INDEX.
type DropIndex struct {
	Pos
	IfExists bool
	Names    []TableName
	Cascade  bool
}

// AlterIndex is ALTER INDEX ... RENAME TO, or with an empty To one that says how PostgreSQL stores the index.
type AlterIndex struct {
	Pos
	IfExists bool
	Name     TableName
	To       Ident
}

func (*CreateIndex) statement() {}
func (*DropIndex) statement()   {}
func (*AlterIndex) statement()  {}
