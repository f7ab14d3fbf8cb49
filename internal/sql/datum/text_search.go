package datum

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/textsearch"
)

// UnaccentDictionaryOID identifies the dictionary of the extension unaccent. The extension can be in any schema, so the
// schema in the dictionary's name is ignored.
const UnaccentDictionaryOID = 13210

const unaccentDictionary = "unaccent"

// isTextSearchName reports whether t is regconfig or regdictionary. All of their objects are built in, so their names
// are resolved without the catalog.
func (t Type) isTextSearchName() bool { return t.OID == RegConfig.OID || t.OID == RegDictionary.OID }

// formatBudget is the Budget of a Format, which may be nil.
type formatBudget struct{ *Format }

func (b formatBudget) Spend(units int64) error {
	if m := b.meter(); m != nil {
		return m.Spend(units)
	}
	return nil
}

func (b formatBudget) ReserveValue(bytes int64) error { return b.reserve(bytes) }

func parseTSVector(s string, _ Type, f *Format) (Datum, error) {
	if err := CheckTextMetered(s, f.meter()); err != nil {
		return Datum{}, err
	}
	v, err := textsearch.ParseVector(formatBudget{f}, s)
	return NewByteString(string(v)), err
}

func parseTSVectorBinary(b []byte, _ Type, f *Format) (Datum, error) {
	v, err := textsearch.ParseBinaryVector(formatBudget{f}, b)
	return NewByteString(string(v)), err
}

func appendTSVector(dst []byte, d Datum, _ Type, _ WorkMeter) []byte {
	return textsearch.Vector(d.s).AppendText(dst)
}

func appendTSVectorBinary(dst []byte, d Datum, _ Type, _ WorkMeter) []byte {
	return textsearch.Vector(d.s).AppendBinary(dst)
}

func parseTSQuery(s string, _ Type, f *Format) (Datum, error) {
	if err := CheckTextMetered(s, f.meter()); err != nil {
		return Datum{}, err
	}
	q, err := textsearch.ParseQuery(formatBudget{f}, s, nil)
	return NewByteString(string(q)), err
}

func parseTSQueryBinary(b []byte, _ Type, f *Format) (Datum, error) {
	q, err := textsearch.ParseBinaryQuery(formatBudget{f}, b)
	return NewByteString(string(q)), err
}

func appendTSQuery(dst []byte, d Datum, _ Type, _ WorkMeter) []byte {
	return textsearch.Query(d.s).Tree().AppendText(dst)
}

func appendTSQueryBinary(dst []byte, d Datum, _ Type, _ WorkMeter) []byte {
	return textsearch.Query(d.s).AppendBinary(dst)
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
