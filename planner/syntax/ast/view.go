package ast

// CreateView is CREATE [OR REPLACE] VIEW.
type CreateView struct {
	Pos
	Replace     bool
	Persistence Persistence
	Name        TableName
	Columns     []Ident // nil means the query's column names
	Options     []Option
	Query       *Select
	Text        string // the source text of Query
	Check       string // the CHECK OPTION: "local", "cascaded", or empty if omitted
}

// RelationKind is the kind of relation that a statement specifies: TABLE, VIEW or MATERIALIZED VIEW.
type RelationKind uint8

// The kinds of relations.
const (
	PlainTable RelationKind = iota
	PlainView
	MaterializedView
)

// String returns the name of the kind as it appears in error messages.
func (k RelationKind) String() string { return [...]string{"table", "view", "materialized view"}[k%3] }

// CreateTableAs is CREATE TABLE ... AS, CREATE MATERIALIZED VIEW, or SELECT ... INTO.
type CreateTableAs struct {
	Pos
	Kind        RelationKind // PlainTable or MaterializedView
	Persistence Persistence
	OnCommit    OnCommit
	IfNotExists bool
	Name        TableName
	Columns     []Ident // nil means the query's column names
	Options     []Option
	Query       *Select
	Execute     *Execute // set instead of Query for AS EXECUTE
	Text        string   // the source text of Query
	Empty       bool     // WITH NO DATA
}

// RefreshView is REFRESH MATERIALIZED VIEW.
type RefreshView struct {
	Pos
	Concurrently bool
	Name         TableName
	Empty        bool // WITH NO DATA
}

func (c *CreateView) class() Class    { return creates(c.Name, c.Persistence) }
func (c *CreateTableAs) class() Class { return creates(c.Name, c.Persistence) }
func (*RefreshView) class() Class     { return ddl() }
