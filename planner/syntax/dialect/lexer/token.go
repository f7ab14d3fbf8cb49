package lexer

// Kind classifies a token.
type Kind uint8

// The kinds of tokens.
const (
	KindEnd     Kind = iota // the end of the text
	KindIdent               // a quoted identifier, or an unquoted one that is not a keyword
	KindKeyword             // Text is the keyword in lower case
	KindInteger             // digits
	KindNumeric             // a number with a decimal point or an exponent
	KindString              // Text is the decoded value
	KindBits                // B'..'; Text is the digits
	KindHex                 // X'..'; Text is the digits
	KindParam               // $n; Text is the digits
	KindOp                  // a generic operator (Op in PostgreSQL's grammar)
	KindSymbol              // punctuation, or an operator that has its own precedence level
)

// Token is a lexical token of a statement. Start and End are byte offsets in the text.
type Token struct {
	Kind  Kind
	class keywordClass // set only for keywords
	Start int32
	End   int32
	Char  int32 // 1-based character position
	Match int32 // index of the matching parenthesis or bracket, or -1
	Text  string
}

// IsSymbol reports whether the token is the symbol s.
func (t *Token) IsSymbol(s string) bool { return t.Kind == KindSymbol && t.Text == s }

// IsWord reports whether the token is the keyword w.
func (t *Token) IsWord(w string) bool { return t.Kind == KindKeyword && t.Text == w }

// IsColID reports whether the token can name a column, a table or most other objects.
func (t *Token) IsColID() bool {
	return t.Kind == KindIdent || t.Kind == KindKeyword &&
		(t.class&classMask == unreserved || t.class&classMask == columnName)
}

// IsFunctionName reports whether the token can name a function or a type.
func (t *Token) IsFunctionName() bool {
	return t.Kind == KindIdent || t.Kind == KindKeyword &&
		(t.class&classMask == unreserved || t.class&classMask == functionName)
}

// IsLabel reports whether the token can be a name after AS or a dot.
func (t *Token) IsLabel() bool { return t.Kind == KindIdent || t.Kind == KindKeyword }

// IsBareLabel reports whether the token can be a column label without AS.
func (t *Token) IsBareLabel() bool {
	return t.Kind == KindIdent || t.Kind == KindKeyword && t.class&needsAS == 0
}

// IsReserved reports whether the token is a keyword that can be a name only after AS or a dot.
func (t *Token) IsReserved() bool { return t.class&classMask == reserved }

// IsPunctuation reports whether the token is an operator or a punctuation mark. These need no white space to
// separate them from a name.
func (t *Token) IsPunctuation() bool { return t.Kind == KindOp || t.Kind == KindSymbol }
