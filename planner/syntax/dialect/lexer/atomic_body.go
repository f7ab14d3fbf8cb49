package lexer

// atomicBody follows the tokens of a statement to tell whether they are between BEGIN ATOMIC and its END. A semicolon
// in such a body does not end the statement. The zero value is at the start of a statement.
type atomicBody struct {
	state  bodyState
	parens int
}

type bodyState uint8

const (
	atStart       bodyState = iota
	afterCreate             // CREATE [OR REPLACE]
	inHeader                // the statement defines a routine
	afterBegin              // the previous token of the header was BEGIN
	atBodyStart             // a statement of the body, or its END, comes next
	inBody                  // within a statement of the body
	outsideBodies           // the rest of the statement has no body
)

// next consumes a token and reports whether it is a part of the body.
func (b *atomicBody) next(t *Token) bool {
	switch b.state {
	case outsideBodies:
	case atStart:
		if t.IsWord("create") {
			b.state = afterCreate
		} else if !t.IsSymbol(";") {
			b.state = outsideBodies
		}
	case afterCreate:
		if t.IsWord("function") || t.IsWord("procedure") {
			b.state = inHeader
		} else if !t.IsWord("or") && !t.IsWord("replace") {
			b.state = outsideBodies
		}
	case inHeader, afterBegin:
		b.nextInHeader(t)
	case atBodyStart, inBody:
		switch {
		case t.IsSymbol(";"):
			b.state = atBodyStart
		case b.state == atBodyStart && t.IsWord("end"):
			b.state = outsideBodies
		default:
			b.state = inBody
		}
		return true
	}
	return false
}

func (b *atomicBody) nextInHeader(t *Token) {
	began := b.state == afterBegin
	b.state = inHeader
	switch {
	case t.IsSymbol("("):
		b.parens++
	case t.IsSymbol(")"):
		b.parens--
	case b.parens > 0:
	case t.IsWord("begin"):
		b.state = afterBegin
	case began && t.IsWord("atomic"):
		b.state = atBodyStart
	}
}
