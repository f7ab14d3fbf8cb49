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
	ASCIIWord:       {"asciiword", "Word, all ASCII"},
	Word:            {"word", "Word, all letters"},
	NumWord:         {"numword", "Word, letters and digits"},
	Email:           {"email", "Email address"},
	URL:             {"url", "URL"},
	Host:            {"host", "Host"},
	Scientific:      {"sfloat", "Scientific notation"},
	Version:         {"version", "Version number"},
	NumPart:         {"hword_numpart", "Hyphenated word part, letters and digits"},
	Part:            {"hword_part", "Hyphenated word part, all letters"},
	ASCIIPart:       {"hword_asciipart", "Hyphenated word part, all ASCII"},
	Blank:           {"blank", "Space symbols"},
	Tag:             {"tag", "XML tag"},
	Protocol:        {"protocol", "Protocol head"},
	NumHyphenated:   {"numhword", "Hyphenated word, letters and digits"},
	ASCIIHyphenated: {"asciihword", "Hyphenated word, all ASCII"},
	Hyphenated:      {"hword", "Hyphenated word, all letters"},
	URLPath:         {"url_path", "URL path"},
	File:            {"file", "File or path name"},
	Decimal:         {"float", "Decimal notation"},
	SignedInt:       {"int", "Signed integer"},
	UnsignedInt:     {"uint", "Unsigned integer"},
	Entity:          {"entity", "XML entity"},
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
