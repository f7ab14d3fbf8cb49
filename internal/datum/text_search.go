package datum

import (
	"strings"

	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/textsearch"
)

// The types of full text search. A tsvector or tsquery is a KindBytes value that holds a textsearch.Vector or a
// textsearch.Query.
var (
	TSVector      = Type{3614, -1}
	TSQuery       = Type{3615, -1}
	RegConfig     = Type{3734, -1}
	RegDictionary = Type{3769, -1}
)

// UnaccentDictionaryOID identifies the dictionary of the extension unaccent. The extension can be in any schema, so the
// schema in the dictionary's name is ignored.
const UnaccentDictionaryOID = 13210

const unaccentDictionary = "unaccent"

func (t Type) isTextSearchValue() bool { return t.OID == TSVector.OID || t.OID == TSQuery.OID }

// isTextSearchName reports whether t is regconfig or regdictionary. All of their objects are built in, so their names
// are resolved without the catalog.
func (t Type) isTextSearchName() bool { return t.OID == RegConfig.OID || t.OID == RegDictionary.OID }

// formatBudget is the textsearch.Budget of a Format, which may be nil.
type formatBudget struct{ *Format }

func (b formatBudget) Spend(units int64) error {
	if m := b.meter(); m != nil {
		return m.Spend(units)
	}
	return nil
}

func (b formatBudget) ReserveValue(bytes int64) error { return b.reserve(bytes) }

func parseTextSearch(s string, t Type, f *Format) (Datum, error) {
	if err := CheckTextMetered(s, f.meter()); err != nil {
		return Datum{}, err
	}
	if t.OID == TSVector.OID {
		v, err := textsearch.ParseVector(formatBudget{f}, s)
		return NewByteString(string(v)), err
	}
	q, err := textsearch.ParseQuery(formatBudget{f}, s, nil)
	return NewByteString(string(q)), err
}

func parseTextSearchBinary(b []byte, t Type, f *Format) (Datum, error) {
	if t.OID == TSVector.OID {
		v, err := textsearch.ParseBinaryVector(formatBudget{f}, b)
		return NewByteString(string(v)), err
	}
	q, err := textsearch.ParseBinaryQuery(formatBudget{f}, b)
	return NewByteString(string(q)), err
}

func appendTextSearch(dst []byte, encoded string, t Type) []byte {
	if t.OID == TSVector.OID {
		return textsearch.Vector(encoded).AppendText(dst)
	}
	return textsearch.Query(encoded).Tree().AppendText(dst)
}

func appendTextSearchBinary(dst []byte, encoded string, t Type) []byte {
	if t.OID == TSVector.OID {
		return textsearch.Vector(encoded).AppendBinary(dst)
	}
	return textsearch.Query(encoded).AppendBinary(dst)
}

// textSearchObject returns the OID and the name of a language's configuration or dictionary, depending on t.
func textSearchObject(l textsearch.Language, t Type) (uint32, string) {
	if t.OID == RegConfig.OID {
		return l.ConfigOID, l.Name
	}
	return l.DictionaryOID, l.DictionaryName()
}

// TextSearchName returns the name for a value of regconfig or regdictionary, or "" if no object has the OID.
func TextSearchName(t Type, oid uint32) string {
	if t.OID == RegDictionary.OID && oid == UnaccentDictionaryOID {
		return unaccentDictionary
	}
	for _, l := range textsearch.Languages() {
		if id, name := textSearchObject(l, t); id == oid {
			return name
		}
	}
	return ""
}

// TextSearchOID resolves the possibly qualified name of a configuration or dictionary, depending on t.
func TextSearchOID(t Type, text string) (uint32, error) {
	parts := strings.SplitN(text, ".", 3)
	for i, part := range parts {
		part = trimSpace(part)
		if n := len(part); n > 2 && part[0] == '"' && part[n-1] == '"' {
			parts[i] = part[1 : n-1]
		} else if parts[i] = strings.ToLower(part); part == "" || strings.ContainsAny(part, " \t\r\n") {
			return 0, pgerror.New(pgerror.InvalidName, "invalid name syntax")
		}
	}
	qualified, kind := strings.Join(parts, "."), "configuration"
	wanted := strings.TrimPrefix(qualified, "pg_catalog.")
	for _, l := range textsearch.Languages() {
		if oid, name := textSearchObject(l, t); name == wanted {
			return oid, nil
		}
	}
	if t.OID == RegDictionary.OID {
		if parts[len(parts)-1] == unaccentDictionary {
			return UnaccentDictionaryOID, nil
		}
		kind = "dictionary"
	}
	if textsearch.LacksStemmer(wanted) {
		return 0, pgerror.NotSupported("text search %s \"%s\"", kind, wanted)
	}
	return 0, pgerror.New(pgerror.UndefinedObject, "text search %s \"%s\" does not exist", kind, qualified)
}
