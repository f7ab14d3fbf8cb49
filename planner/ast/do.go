package ast

// Do is a DO statement. Its PL/pgSQL block has no variables or loops, so each statement in it runs at most once.
type Do struct {
	Pos
	Body Block
}

// Block is a PL/pgSQL block: BEGIN ... [EXCEPTION WHEN ...] END.
type Block struct {
	Steps    []BlockStep
	Handlers []Handler
}

// BlockStep is one statement in a Block. The field that is set determines the kind of statement.
type BlockStep struct {
	SQL      string     // the source text of an SQL statement
	Block    *Block     // a nested block
	Branches []IfBranch // IF ... ELSIF ... ELSE
	Raise    *Raise
}

// IfBranch is one IF, ELSIF or ELSE branch of a PL/pgSQL IF statement.
type IfBranch struct {
	Condition string // a query that returns one value; empty for ELSE
	Steps     []BlockStep
}

// Raise is a PL/pgSQL RAISE statement whose arguments are constant strings.
type Raise struct {
	Severity                    string // ERROR, WARNING, NOTICE, ...
	Code, Message, Detail, Hint string
}

// Handler is an exception handler, WHEN ... THEN ..., for a list of SQLSTATEs.
type Handler struct {
	Codes []string // an empty code matches any error
	Steps []BlockStep
}

func (*Do) statement() {}
