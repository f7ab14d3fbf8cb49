package dialect

// tokenKind classifies a token.
type tokenKind uint8

const (
	kindEnd     tokenKind = iota
	kindIdent             // a quoted identifier, or an unquoted one that is not a keyword
	kindKeyword           // text is the keyword in lower case
	kindInteger           // digits
	kindNumeric           // a number with a decimal point or an exponent
	kindString            // text is the decoded value
	kindBits              // B'..'; text is the digits
	kindHex               // X'..'; text is the digits
	kindParam             // $n; text is the digits
	kindOp                // a generic operator (Op in PostgreSQL's grammar)
	kindSymbol            // punctuation, or an operator that has its own precedence level
)

// token is a lexical token of a statement. start and end are byte offsets in the text.
type token struct {
	kind  tokenKind
	class keywordClass // set only for keywords
	start int32
	end   int32
	char  int32 // 1-based character position
	match int32 // index of the matching parenthesis or bracket, or -1
	text  string
}

// isSymbol reports whether the token is the symbol s.
func (t *token) isSymbol(s string) bool { return t.kind == kindSymbol && t.text == s }

// isWord reports whether the token is the keyword w.
func (t *token) isWord(w string) bool { return t.kind == kindKeyword && t.text == w }

// isColID reports whether the token can name a column, a table or most other objects.
func (t *token) isColID() bool {
	return t.kind == kindIdent || t.kind == kindKeyword &&
		(t.class&classMask == unreserved || t.class&classMask == columnName)
}

// isFunctionName reports whether the token can name a function or a type.
func (t *token) isFunctionName() bool {
	return t.kind == kindIdent || t.kind == kindKeyword &&
		(t.class&classMask == unreserved || t.class&classMask == functionName)
}

// isLabel reports whether the token can be a name after AS or a dot.
func (t *token) isLabel() bool { return t.kind == kindIdent || t.kind == kindKeyword }

// isBareLabel reports whether the token can be a column label without AS.
func (t *token) isBareLabel() bool {
	return t.kind == kindIdent || t.kind == kindKeyword && t.class&needsAS == 0
}
