package analyzer

// ParserOID is the OID of the only parser, which is named "default".
const ParserOID = 3722

// TokenType classifies a token. The values are those of PostgreSQL's ts_token_type.
type TokenType uint8

// The types of tokens. The parts of a hyphenated word or a URL follow the whole as tokens of their own.
const (
	ASCIIWord TokenType = iota + 1
	Word
	NumWord
	Email
	URL
	Host
	Scientific
	Version
	NumPart
	Part
	ASCIIPart
	Blank
	Tag
	Protocol
	NumHyphenated
	ASCIIHyphenated
	Hyphenated
	URLPath
	File
	Decimal
	SignedInt
	UnsignedInt
	Entity

	// LastTokenType is the highest TokenType.
	LastTokenType = Entity
)

var tokenTypes = [...]struct{ alias, description string }{
	ASCIIWord:       {"asciiword", "word of ASCII letters"},
	Word:            {"word", "word with non-ASCII letters"},
	NumWord:         {"numword", "word with digits"},
	Email:           {"email", "e-mail address"},
	URL:             {"url", "host name followed by a path"},
	Host:            {"host", "host name"},
	Scientific:      {"sfloat", "number with an exponent"},
	Version:         {"version", "numbers separated by dots"},
	NumPart:         {"hword_numpart", "part of a compound, with digits"},
	Part:            {"hword_part", "part of a compound, with non-ASCII letters"},
	ASCIIPart:       {"hword_asciipart", "part of a compound, of ASCII letters"},
	Blank:           {"blank", "white space and punctuation"},
	Tag:             {"tag", "markup in angle brackets"},
	Protocol:        {"protocol", "scheme of a URL"},
	NumHyphenated:   {"numhword", "compound with digits"},
	ASCIIHyphenated: {"asciihword", "compound of ASCII letters"},
	Hyphenated:      {"hword", "compound with non-ASCII letters"},
	URLPath:         {"url_path", "path of a URL"},
	File:            {"file", "path of a file"},
	Decimal:         {"float", "number with a fraction"},
	SignedInt:       {"int", "integer with a sign"},
	UnsignedInt:     {"uint", "integer without a sign"},
	Entity:          {"entity", "character reference in markup"},
}

// String returns the type's short name.
func (t TokenType) String() string { return tokenTypes[t].alias }

// Description returns the type's description in ts_token_type.
func (t TokenType) Description() string { return tokenTypes[t].description }

// compound reports whether the following tokens repeat the text of a token of this type.
func (t TokenType) compound() bool {
	return t == URL || t == NumHyphenated || t == ASCIIHyphenated || t == Hyphenated
}

// indexed reports whether tokens of this type go to a dictionary and take a position.
func (t TokenType) indexed() bool { return t != Blank && t != Tag && t != Protocol && t != Entity }

func (t TokenType) number() bool {
	return t == Scientific || t == Version || t == Decimal || t == SignedInt || t == UnsignedInt
}

// Token is a substring of a document.
type Token struct {
	Type TokenType
	Text string
}
