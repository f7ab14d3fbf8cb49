package ast

// Do is DO: a block of PL/pgSQL without variables and loops, so that it ends after as many statements as
// it has.
type Do struct {
	Pos
	Body Block
}

// Block is BEGIN ... [EXCEPTION WHEN ...] END.
type Block struct {
	Steps    []BlockStep
	Handlers []Handler
}

// BlockStep is one statement of a block: what is set says which.
type BlockStep struct {
	SQL      string   // as it is written
	Block    *Block   // within this one
	Branches []Branch // IF ... ELSIF ... ELSE
	Raise    *Raise
}

// Branch is what an IF does where its condition is true. ELSE has none.
type Branch struct {
	Condition string // a query of one value; empty: always
	Steps     []BlockStep
}

// Raise is RAISE with constant texts.
type Raise struct {
	Severity                    string // ERROR, WARNING, NOTICE, ...
	Code, Message, Detail, Hint string
}

// Handler is what WHEN ... THEN does after errors of some SQLSTATEs.
type Handler struct {
	Codes []string // "": any
	Steps []BlockStep
}

func (*Do) statement() {}
