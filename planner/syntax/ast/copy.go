package ast

// Copy is a COPY statement. The data is always read from or sent to the client.
type Copy struct {
	Pos
	From    bool
	Table   TableName // used if Query is nil
	Columns []Ident   // nil means all columns, in table order
	Query   Statement // the query in COPY (query) TO
	Options []CopyOption
	Where   Expr
}

// CopyOption is an option of COPY. Options in the legacy syntax (WITH CSV HEADER) are converted to the same form.
type CopyOption struct {
	Pos
	Name    string
	Given   bool   // true if the option has a value
	Text    string // the value, if it is a word, a string or a number
	All     bool   // the value is *
	Columns []Ident
}

func (*Copy) class() Class { return Class{Subject: DataSubject} }
