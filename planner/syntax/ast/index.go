package ast

// CreateIndex is CREATE INDEX.
type CreateIndex struct {
	Pos
	Unique       bool
	Concurrently bool
	IfNotExists  bool
	Name         string // if empty, derived from the table and column names
	Table        TableName
	Only         bool   // ON ONLY
	Method       string // the access method in USING; empty if omitted
	Keys         []IndexKey
	Include      []Ident
	// NullsNotDistinct is true if a unique index treats NULLs as equal.
	NullsNotDistinct bool
	Scope            string // "global" or empty
	// Options holds the storage parameters other than scope.
	Options   []Option
	Where     Expr
	WhereText string
}

// IsBuiltinMethod reports whether a value of CreateIndex.Method selects one of PostgreSQL's own access methods.
func IsBuiltinMethod(method string) bool {
	switch method {
	case "", "btree", "hash", "gin", "gist", "brin", "spgist":
		return true
	}
	return false
}

// IndexKey is one key of an index: a column or an expression.
type IndexKey struct {
	Pos
	Collation *TableName // nil if there is no COLLATE clause
	Column    string     // empty if the key is Expr
	Expr      Expr
	Text      string // the source text of Expr
	Operators string // the operator class
	Desc      bool
	Nulls     NullsOrder
	Excludes  string // the operator after WITH in an exclusion constraint
}

// DropIndex is DROP INDEX.
type DropIndex struct {
	Pos
	Concurrently bool
	IfExists     bool
	Names        []TableName
	Cascade      bool
}

// AlterIndex is ALTER INDEX. To is empty unless the action is RENAME TO. The actions that have no effect in ssmr set no field.
type AlterIndex struct {
	Pos
	IfExists bool
	Name     TableName
	To       Ident
	Attach   *TableName // the index of ATTACH PARTITION
	Options  []Option   // the storage parameters of SET or RESET
	Reset    bool
}

func (*CreateIndex) class() Class { return ddl() }
func (*DropIndex) class() Class   { return ddl() }
func (*AlterIndex) class() Class  { return ddl() }
