package copydata

import (
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Encoding is a single-byte, ASCII-compatible character encoding for the text and CSV formats.
type Encoding struct {
	name  string // name in PostgreSQL
	chars *charmap.Charmap
}

// encodings lists the supported encodings, with PostgreSQL's name and the standard name as an alias.
var encodings = []struct {
	Encoding
	alias string
}{
	{Encoding{"LATIN1", charmap.ISO8859_1}, "ISO88591"}, {Encoding{"LATIN2", charmap.ISO8859_2}, "ISO88592"},
	{Encoding{"LATIN3", charmap.ISO8859_3}, "ISO88593"}, {Encoding{"LATIN4", charmap.ISO8859_4}, "ISO88594"},
	{Encoding{"LATIN5", charmap.ISO8859_9}, "ISO88599"}, {Encoding{"LATIN6", charmap.ISO8859_10}, "ISO885910"},
	{Encoding{"LATIN7", charmap.ISO8859_13}, "ISO885913"}, {Encoding{"LATIN8", charmap.ISO8859_14}, "ISO885914"},
	{Encoding{"LATIN9", charmap.ISO8859_15}, "ISO885915"}, {Encoding{"LATIN10", charmap.ISO8859_16}, "ISO885916"},
	{Encoding{"ISO_8859_5", charmap.ISO8859_5}, "ISO88595"}, {Encoding{"ISO_8859_6", charmap.ISO8859_6}, "ISO88596"},
	{Encoding{"ISO_8859_7", charmap.ISO8859_7}, "ISO88597"}, {Encoding{"ISO_8859_8", charmap.ISO8859_8}, "ISO88598"},
	{Encoding{"WIN866", charmap.CodePage866}, "WINDOWS866"}, {Encoding{"WIN874", charmap.Windows874}, "WINDOWS874"},
	{Encoding{"WIN1250", charmap.Windows1250}, "WINDOWS1250"}, {Encoding{"WIN1251", charmap.Windows1251}, "WINDOWS1251"},
	{Encoding{"WIN1252", charmap.Windows1252}, "WINDOWS1252"}, {Encoding{"WIN1253", charmap.Windows1253}, "WINDOWS1253"},
	{Encoding{"WIN1254", charmap.Windows1254}, "WINDOWS1254"}, {Encoding{"WIN1255", charmap.Windows1255}, "WINDOWS1255"},
	{Encoding{"WIN1256", charmap.Windows1256}, "WINDOWS1256"}, {Encoding{"WIN1257", charmap.Windows1257}, "WINDOWS1257"},
	{Encoding{"WIN1258", charmap.Windows1258}, "WINDOWS1258"}, {Encoding{"KOI8R", charmap.KOI8R}, "KOI8"},
}

// EncodingNamed looks up an encoding by name, ignoring case, dashes and underscores. It returns nil for UTF-8, and
// error 0A000 for an unsupported encoding.
func EncodingNamed(name string) (*Encoding, *pgerror.Error) {
	bare := strings.ToUpper(strings.NewReplacer("-", "", "_", "").Replace(name))
	if bare == "UTF8" || bare == "UNICODE" || bare == "SQLASCII" {
		return nil, nil
	}
	for i := range encodings {
		if e := &encodings[i]; e.name == bare || e.alias == bare {
			return &e.Encoding, nil
		}
	}
	return nil, pgerror.NotSupported("COPY in encoding %q", name).WithHint("The supported encodings are UTF8 and single-byte encodings such as LATIN1 and WIN1252.")
}

// appendDecoded converts data to UTF-8 and appends it to dst. The result can be up to three times as long as data.
func (e *Encoding) appendDecoded(dst, data []byte) ([]byte, error) {
	for _, b := range data {
		r := e.chars.DecodeByte(b)
		if r == utf8.RuneError {
			return dst, pgerror.New(pgerror.UntranslatableCharacter, "character with byte sequence 0x%02x in encoding %q has no equivalent in encoding \"UTF8\"", b, e.name)
		}
		dst = utf8.AppendRune(dst, r)
	}
	return dst, nil
}

// encode converts line[from:] in place from UTF-8 to the Writer's encoding.
func (w *Writer) encode(line []byte, from int) []byte {
	if w.Encoding == nil {
		return line
	}
	out := line[:from]
	for rest := line[from:]; len(rest) > 0 && !w.interrupted(len(out)); {
		r, size := utf8.DecodeRune(rest)
		b, ok := w.Encoding.chars.EncodeRune(r)
		if !ok {
			w.Fail(pgerror.New(pgerror.UntranslatableCharacter, "character with byte sequence % #x in encoding \"UTF8\" has no equivalent in encoding %q", rest[:size], w.Encoding.name))
			break
		}
		out, rest = append(out, b), rest[size:]
	}
	return out
}
